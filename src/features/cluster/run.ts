// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of the commands apply, rollback, revision, history and diff. Each returns the exit
 * code.
 *
 * `apply` and `rollback` both end in `propose` (propose.ts).
 *
 * `askClusterOrExit` ends the command if the cluster does not answer, and `catchCommandEnd` turns
 * that into its exit code.
 */

import { dirname } from "node:path";
import { hasError } from "../../base/common/faults.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { jsonText, printDocument, printFaults, refuse } from "../../runtime/terminal/context.ts";
import { findTokenFile, type RemoteOptions } from "../../runtime/terminal/remote.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { Distrust } from "../../state/config/bounds.ts";
import { revisionBefore } from "../../state/revision/changes.ts";
import type { RevisionFiles, StagesRequest } from "../../state/revision/documents.ts";
import { rollbackReason, treeText, wasInForce } from "../../state/revision/revision.ts";
import { restoreKeptSecrets } from "./kept-secrets.ts";
import { type ChangeOptions, propose, toProposal } from "./propose.ts";
import {
  askClusterOrExit,
  type ClusterActions,
  type ClusterContext,
  catchCommandEnd,
} from "./run-context.ts";
import { showChanges } from "./show-changes.ts";
import { formatRevisionHistory } from "./text.ts";

/** With `staged`, only a share of the clients gets the revision at first. */
export function runApply(
  context: ClusterContext,
  config: string,
  options: ChangeOptions,
  staged?: StagesRequest,
): Promise<number> {
  return catchCommandEnd(async () => {
    const distrust = chooseDistrust(context, options);
    // `true`: the servers may be on other machines. `leftToServers` lists what only they can check,
    // such as their secrets.
    const { faults, leftToServers = [] } = await context.actions.check(config, true, distrust);
    printFaults(context, faults);
    if (hasError(faults)) return exitCodes.NEGATIVE;

    const shared = await readSharedFiles(context, config, distrust);
    if ("error" in shared) return refuse(context, { error: shared.error });

    const { describeIgnoredNode } = await import("./ignored-node.ts");
    const ignored = describeIgnoredNode(config, context.serverConfig);
    if (ignored !== null) context.terminal.err(`azimuth: ${printable(ignored)}\n`);

    const { files, contents } = toProposal(shared);
    const openCheckout = async (inForce: RevisionFiles) =>
      (await import("./checkout.ts")).openCheckout(context, config, files, inForce);
    const proposal = { files, contents, staged, ends: null, printed: faults, openCheckout };
    return propose(context, proposal, { ...options, isCheckPartial: leftToServers.length > 0 });
  });
}

/** A dry run of `apply`. A refusal is printed as Markdown too, so that the pull request shows its reason. */
export async function runMarkdownPreview(
  call: Call<ChangeOptions, ClusterActions>,
  config: string,
  staged?: StagesRequest,
): Promise<Outcome> {
  const { terminal, options } = call;
  const preview = new (await import("./markdown-preview.ts")).MarkdownPreview();
  const note = (text: string): void => {
    preview.addNotes(text);
    terminal.err(text);
  };
  // A copy of the call whose output goes into the Markdown, and to the standard error.
  const collecting: typeof call = {
    ...call,
    color: "never",
    terminal: { ...terminal, out: note, err: note },
  };

  // Finding the server can fail too, for example if the job has not been given its token.
  const outcome = await withServer(collecting, (server) => {
    const context: ClusterContext = {
      ...server,
      onDiff: (path, lines) => preview.addFile(path, lines),
    };
    return runApply(context, config, { ...options, dryRun: true }, staged);
  });
  if (typeof outcome !== "number") preview.addNotes(`azimuth: ${printable(outcome.misuse)}\n`);

  terminal.out(preview.text(outcome === exitCodes.GOOD));
  return outcome;
}

/**
 * Returns the restrictions for reading the configuration, or undefined for none. A checkout is a
 * copy of the configuration that others may have edited, such as one in a pull request. Files that
 * go to another machine (`remote`) or into a pull request (`onDiff`) are always restricted like
 * one, even if the line that marks them as a checkout was removed.
 */
function chooseDistrust(context: ClusterContext, options: RemoteOptions): Distrust | undefined {
  if (!context.remote && !context.onDiff) return undefined;
  return { isCheckout: true, tokenFile: findTokenFile(context.terminal, options) };
}

async function readSharedFiles(context: ClusterContext, config: string, distrust?: Distrust) {
  const shared = await context.actions.sharedFiles(config, distrust);
  return "error" in shared ? shared : restoreKeptSecrets(context, shared);
}

export function runRollback(
  context: ClusterContext,
  revision: number,
  options: ChangeOptions,
): Promise<number> {
  return catchCommandEnd(async () => {
    const earlier = await readEarlierFiles(context, revision);
    if ("error" in earlier) return refuse(context, earlier);

    const reason = rollbackReason(revision, options.reason);
    const rollout = await askClusterOrExit(context, { kind: "rollout" });
    const isRollingOut = rollout.percent > 0 && rollout.percent < 100;
    const rolloutToWithdraw = isRollingOut ? rollout : null;
    if (rolloutToWithdraw?.revision === revision) {
      context.terminal.err(
        `azimuth: revision ${revision} is being rolled out. \`azimuth rollout promote --to 100\` gives it to all clients, \`azimuth rollout abort\` withdraws it\n`,
      );
      return exitCodes.NEGATIVE;
    }

    return propose(context, { ...earlier, ends: rolloutToWithdraw }, { ...options, reason });
  });
}

/** Revision 0 means the files that this server had before its first revision. */
async function readEarlierFiles(context: ClusterContext, revision: number) {
  if (revision > 0) {
    const { files } = await askClusterOrExit(context, { kind: "files", revision });
    return { files, contents: new Map() };
  }

  if (context.remote)
    return {
      error:
        "each server keeps its own revision 0: run the command on that server, without --server",
    };
  const ownFiles = await context.actions.readOwnFiles(dirname(context.socketPath));
  return "error" in ownFiles ? ownFiles : toProposal(ownFiles);
}

export function runRevision(
  context: ClusterContext,
  config: string | null,
  options: RemoteOptions = {},
): Promise<number> {
  return catchCommandEnd(async () => {
    const { terminal } = context;
    const print = (revision: number): number => {
      terminal.out(context.json ? jsonText({ revision }) : `${revision}\n`);
      return exitCodes.GOOD;
    };

    // The revision null asks for the one in force.
    const inForce =
      (await askClusterOrExit(context, { kind: "files", revision: null })).revision?.number ?? 0;
    if (config === null) return print(inForce);

    const shared = await readSharedFiles(context, config, chooseDistrust(context, options));
    if ("error" in shared) return refuse(context, { error: shared.error });

    const wanted = treeText(new Map(shared.files.map(({ path, digest }) => [path, digest])));
    const history = await askClusterOrExit(context, { kind: "history" });
    for (const { number } of history.filter(wasInForce).reverse()) {
      const { files } = await askClusterOrExit(context, { kind: "files", revision: number });
      if (treeText(new Map(files)) === wanted) return print(number);
    }

    terminal.err(`azimuth: no revision has the files of ${printable(config)}\n`);
    return exitCodes.NEGATIVE;
  });
}

export function runHistory(context: ClusterContext): Promise<number> {
  return catchCommandEnd(async () => {
    printDocument(
      context,
      await askClusterOrExit(context, { kind: "history" }),
      formatRevisionHistory,
    );
    return exitCodes.GOOD;
  });
}

/**
 * With one revision, compares it with the one that it replaced. Revision 0 stands for no files
 * here.
 */
export function runDiff(
  context: ClusterContext,
  first: number,
  second: number | null,
): Promise<number> {
  return catchCommandEnd(async () => {
    const [from, to] =
      second === null
        ? [revisionBefore(await askClusterOrExit(context, { kind: "history" }), first), first]
        : [first, second];
    const askFiles = (revision: number): Promise<RevisionFiles> =>
      revision === 0
        ? Promise.resolve({ revision: null, files: [] })
        : askClusterOrExit(context, { kind: "files", revision });

    const before = await askFiles(from);
    const after = await askFiles(to);
    await showChanges(context, before.files, after.files, new Map());
    return exitCodes.GOOD;
  });
}
