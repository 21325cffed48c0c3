// SPDX-License-Identifier: Apache-2.0
/**
 * Proposes a revision for `apply` and `rollback`: shows the differences and the review, asks for
 * confirmation, sends the change, and waits until the servers serve it.
 *
 * A change names the revision that it was compared with, its "base". If another operator has made a
 * later one meanwhile, the servers refuse the change, so that nobody overwrites what they have not
 * seen.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { SharedFiles } from "../../cluster/client.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import type { RemoteOptions } from "../../runtime/terminal/remote.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type {
  ChangeResult,
  RevisionFiles,
  RolloutDocument,
  StagesRequest,
} from "../../state/revision/documents.ts";
import { type FileDigest, treeText } from "../../state/revision/revision.ts";
import { describeBusyRollout } from "../../state/revision/rollout.ts";
import type { Checkout } from "./checkout.ts";
import { confirmReview, type ReviewOptions } from "./review.ts";
import { askClusterOrExit, type ClusterContext } from "./run-context.ts";
import { type Files, showChanges } from "./show-changes.ts";
import { waitUntilRevisionServed, watchFirstStage } from "./wait-served.ts";

export interface ChangeOptions extends ReviewOptions, RemoteOptions {
  readonly yes?: true;
  readonly reason?: string;
  readonly dryRun?: true;
  /** The number of the revision that must be in force. It overrides what a checkout records. */
  readonly base?: string;
}

export function toProposal({ files }: SharedFiles): Pick<Proposal, "files" | "contents"> {
  return {
    files: files.map(({ path, digest }) => [path, digest] as const),
    contents: new Map(files.map(({ digest, octets }) => [digest, octets])),
  };
}

interface Proposal {
  readonly files: Files;
  /** The contents of the files that the command has read. Empty if the servers have them all. */
  readonly contents: ReadonlyMap<FileDigest, Uint8Array>;
  readonly staged?: StagesRequest | undefined;
  /** A running rollout that must be withdrawn first. */
  readonly ends: RolloutDocument | null;
  /** The findings of `check` that the operator has seen. */
  readonly printed?: readonly Fault[];
  /** For `apply`: compares the folder of the files with the revision in force. */
  readonly openCheckout?: (inForce: RevisionFiles) => Promise<Checkout>;
}

export async function propose(
  context: ClusterContext,
  next: Proposal,
  { yes, dryRun, reason = "", base: requiredBase, ...reviewOptions }: ChangeOptions,
): Promise<number> {
  const { terminal } = context;
  // `before` is the revision in force. The change is made only if its number, `base`, is still the
  // latest.
  const before = await askClusterOrExit(context, { kind: "files", revision: null });
  const base = before.revision?.number ?? 0;
  const { files, contents, staged, ends } = next;
  const checkout = await next.openCheckout?.(before);
  const outdated = requiredBase === undefined ? checkout?.outdated : checkBase(base, requiredBase);
  // The files in force undo nothing, so a script can repeat a command that has succeeded.
  if (outdated && treeText(new Map(files)) !== treeText(new Map(before.files))) {
    terminal.err(`azimuth: ${printable(outdated)}\n`);
    return exitCodes.NEGATIVE;
  }

  // With `true`, long diffs of geofeeds are shortened.
  const isChange = await showChanges(context, before.files, files, contents, true);
  if (ends !== null && !context.json) {
    const { revision, percent } = ends;
    terminal.out(`Revision ${revision}, which ${percent} % of the clients have, is withdrawn.\n`);
  }
  if (!isChange && ends === null) {
    printUnchanged(context, before, `Nothing changes: revision ${base} has the same files.`);
    if (!dryRun) checkout?.record(base);
    // Wait anyway, so that a repeated `apply` still fails if a server has refused this revision.
    return dryRun ? exitCodes.GOOD : waitUntilRevisionServed(context, base);
  }

  const read = async (digest: FileDigest): Promise<Uint8Array> =>
    contents.get(digest) ??
    (await askClusterOrExit(context, { kind: "content", digests: [digest] }))[0]!;
  const revisions = { before: before.files, after: files, read };
  const prompt = staged ? "Begin the staged rollout of this change?" : "Apply this to all servers?";
  const question = yes || dryRun ? null : prompt;
  // Null if the change is refused or declined. Otherwise it says whether the request needs `force`.
  const decision = await confirmReview(
    context,
    revisions,
    { ...reviewOptions, question },
    next.printed ?? [],
  );
  if (decision === null) return exitCodes.NEGATIVE;
  if (dryRun) return exitCodes.GOOD;

  const author = terminal.user();
  // A move to 0 percent withdraws the running rollout.
  if (ends !== null) await askClusterOrExit(context, { kind: "move", percent: 0, author, reason });
  // The command was a rollback to the files in force, so the withdrawal was all that it had to do.
  if (!isChange) {
    printUnchanged(context, before, `Revision ${base} is in force for all clients.`);
    return waitUntilRevisionServed(context, base);
  }

  const newContents = listNewContents(before, next);
  const request = { kind: "change", base, author, reason, files } as const;
  const result = await askClusterOrExit(context, {
    ...request,
    ...checkout?.origin,
    contents: newContents,
    staged,
    ...decision,
  });
  // "busy": another revision is being rolled out. "conflict": `base` is no longer the latest.
  if (result.kind === "busy" || result.kind === "conflict") {
    terminal.err(`azimuth: ${describeRefusedChange(result, base)}\n`);
    return exitCodes.NEGATIVE;
  }

  const { number } = result.revision;
  checkout?.record(number);
  if (context.json) terminal.out(jsonText({ revision: result.revision, changed: true }));
  else terminal.out(`Revision ${number} is agreed on.\n`);
  return staged === undefined
    ? waitUntilRevisionServed(context, number)
    : watchFirstStage(context, number);
}

/** Reports that no revision was made. `line` is for output that is not JSON. */
function printUnchanged(
  { terminal, json }: ClusterContext,
  { revision }: RevisionFiles,
  line: string,
): void {
  terminal.out(json ? jsonText({ revision, changed: false }) : `${line}\n`);
}

function listNewContents(before: RevisionFiles, { contents }: Proposal): Uint8Array[] {
  const onServers = new Set(before.files.map(([, digest]) => digest));
  return [...contents].filter(([digest]) => !onServers.has(digest)).map(([, octets]) => octets);
}

function describeRefusedChange(
  result: Extract<ChangeResult, { readonly kind: "busy" | "conflict" }>,
  base: number,
): string {
  if (result.kind === "busy") return describeBusyRollout(result.revision, result.percent);
  return `nothing was changed, because revision ${result.current} was made meanwhile. \`azimuth diff ${base} ${result.current}\` shows it; then apply again`;
}

/** Returns the error if `--base` is not the revision in force, or else null. */
function checkBase(number: number, base: string): string | null {
  if (Number(base) === number) return null;

  const hint =
    Number(base) > 0 && Number(base) < number
      ? ` \`azimuth diff ${base} ${number}\` shows what your files may lack`
      : "";
  return `revision ${number} is in force, not ${base}. Nothing was changed.${hint}`;
}
