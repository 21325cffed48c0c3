// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of apply, rollback, revision, history, diff, fleet.
 *
 * A change applies only to the revision that was compared and shown. If there is a later one when
 * the change arrives, the servers refuse it.
 */
import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Fault, hasError } from "../../base/faults.ts";
import type { SharedFiles } from "../../cluster/client.ts";
import { revisionBefore } from "../../revision/changes.ts";
import type {
  ClusterDocument,
  ClusterMember,
  RevisionFiles,
  RolloutDocument,
  StagesRequest,
} from "../../revision/documents.ts";
import { conditionOf, progressOf } from "../../revision/progress.ts";
import {
  type FileDigest,
  rollbackReason,
  SHARED_CONFIG_NAME,
  treeText,
  wasInForce,
} from "../../revision/revision.ts";
import { busyText } from "../../revision/rollout.ts";
import { jsonText, printDocument, printFaults, refuse } from "../../terminal/context.ts";
import { printable } from "../../terminal/table.ts";
import { isColoured } from "../../terminal/terminal.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { restoreKeptSecrets } from "./kept-secrets.ts";
import { confirmReview, type ReviewOptions } from "./review.ts";
import { NOT_STAGED, rolloutText } from "./rollout-text.ts";
import { ask, type ClusterContext, endWith } from "./run-context.ts";
import { differenceLines, inForceLines, obstacleLines } from "./served-text.ts";
import { clusterText, diffText, historyText } from "./text.ts";

export interface ChangeOptions extends ReviewOptions {
  readonly yes?: true;
  readonly reason?: string;
  readonly dryRun?: true;
  /** The number of the revision that must be in force. */
  readonly base?: string;
}

/** The longest that a change is watched on its way into force. Milliseconds. */
const WATCH_MS = 30_000;
/** The same where the end of the wait is a failure: large zones and servers that start take their time. */
const SERVED_MS = 120_000;
const POLL_MS = 200;
/** A difference that lasts so long is not that of a change on its way. Milliseconds. */
const SETTLE_MS = 4000;
/** A running server that was added is connected by then. */
const CONNECT_MS = 3000;
/** One with a new address has to learn of it first. */
const MOVE_MS = 10_000;
/** Octets of a file whose difference is shown. */
const SHOWN_MAX = 16 * 1024 * 1024;

/** `staged`: only a part of the clients gets it at first. */
export function runApply(
  context: ClusterContext,
  config: string,
  options: ChangeOptions,
  staged?: StagesRequest,
): Promise<number> {
  return endWith(async () => {
    const { faults, leftToServers = [] } = await context.actions.check(config, true);
    printFaults(context, faults);
    if (hasError(faults)) return exitCodes.NEGATIVE;

    const shared = await readSharedFiles(context, config);
    if ("error" in shared) return refuse(context, { error: shared.error });

    const proposal = { ...proposed(shared), staged, ends: null, printed: faults };
    return propose(context, proposal, { ...options, isCheckPartial: leftToServers.length > 0 });
  });
}

/** A dry run of `apply`. A refusal is printed as Markdown too, so that the pull request shows its reason. */
export async function runMarkdownPreview(
  context: ClusterContext,
  config: string,
  options: ChangeOptions,
  staged?: StagesRequest,
): Promise<number> {
  const { terminal } = context;
  const preview = new (await import("./markdown-preview.ts")).MarkdownPreview();
  const note = (text: string): void => {
    preview.addNotes(text);
    terminal.err(text);
  };
  const collecting: ClusterContext = {
    ...context,
    color: "never",
    terminal: { ...terminal, out: note, err: note },
    onDiff: (path, lines) => preview.addFile(path, lines),
  };

  const code = await runApply(collecting, config, { ...options, dryRun: true }, staged);
  terminal.out(preview.text(code === exitCodes.GOOD));
  return code;
}

async function readSharedFiles(context: ClusterContext, config: string) {
  const shared = await context.actions.sharedFiles(config);
  return "error" in shared ? shared : restoreKeptSecrets(context, shared);
}

export function runRollback(
  context: ClusterContext,
  revision: number,
  options: ChangeOptions,
): Promise<number> {
  return endWith(async () => {
    const earlier = await earlierFiles(context, revision);
    if ("error" in earlier) return refuse(context, earlier);
    const reason = rollbackReason(revision, options.reason);
    const rollout = await ask(context, { kind: "rollout" });
    const ends = rollout.percent > 0 && rollout.percent < 100 ? rollout : null;
    if (ends?.revision === revision) {
      context.terminal.err(
        `azimuth: revision ${revision} is being rolled out. \`azimuth rollout promote --to 100\` gives it to all clients, \`azimuth rollout abort\` withdraws it\n`,
      );
      return exitCodes.NEGATIVE;
    }
    return propose(context, { ...earlier, ends }, { ...options, reason });
  });
}

async function earlierFiles(context: ClusterContext, revision: number) {
  if (revision > 0) {
    const { files } = await ask(context, { kind: "files", revision });
    return { files, contents: new Map() };
  }
  if (context.remote)
    return {
      error:
        "each server keeps its own revision 0: run the command on that server, without --server",
    };
  const own = await context.actions.readOwnFiles(dirname(context.socketPath));
  return "error" in own ? own : proposed(own);
}

function proposed({ files }: SharedFiles): Pick<Proposal, "files" | "contents"> {
  return {
    files: files.map(({ path, digest }) => [path, digest] as const),
    contents: new Map(files.map(({ digest, octets }) => [digest, octets])),
  };
}

/** Prints the number of the revision in force, or of the latest one that has the files of `config`. */
export function runRevision(context: ClusterContext, config: string | null): Promise<number> {
  return endWith(async () => {
    const { terminal } = context;
    const print = (revision: number): number => {
      terminal.out(context.json ? jsonText({ revision }) : `${revision}\n`);
      return exitCodes.GOOD;
    };
    const inForce = (await ask(context, { kind: "files", revision: null })).revision?.number ?? 0;
    if (config === null) return print(inForce);
    const shared = await readSharedFiles(context, config);
    if ("error" in shared) return refuse(context, { error: shared.error });
    const wanted = treeText(new Map(shared.files.map(({ path, digest }) => [path, digest])));
    const history = await ask(context, { kind: "history" });
    for (const { number } of history.filter(wasInForce).reverse()) {
      const { files } = await ask(context, { kind: "files", revision: number });
      if (treeText(new Map(files)) === wanted) return print(number);
    }
    terminal.err(`azimuth: no revision has the files of ${printable(config)}\n`);
    return exitCodes.NEGATIVE;
  });
}

export function runHistory(context: ClusterContext): Promise<number> {
  return endWith(async () => {
    printDocument(context, await ask(context, { kind: "history" }), historyText);
    return exitCodes.GOOD;
  });
}

export function runClusterStatus(context: ClusterContext): Promise<number> {
  return endWith(async () => {
    const cluster = await clusterWhen(
      context,
      SETTLE_MS,
      (one) => conditionOf(one) !== "unsettled",
    );
    if (cluster.lacksPort) {
      context.terminal.err(
        `azimuth: the server is not participating in the cluster: ${printable(cluster.trouble)}\n`,
      );
      // The same codes as for a cluster thread that has failed.
      return context.remote ? exitCodes.NEGATIVE : exitCodes.UNREACHABLE;
    }

    printDocument(context, cluster, clusterText);
    return conditionOf(cluster) === "sound" ? exitCodes.GOOD : exitCodes.NEGATIVE;
  });
}

/** Takes a server in, or removes it (`address` null), and follows it until that is done. */
export function runMembership(
  context: ClusterContext,
  name: string,
  address: string | null,
): Promise<number> {
  return endWith(async () => {
    const { terminal } = context;
    const removed = address === null;
    const author = terminal.user();
    const known = address ? await ask(context, { kind: "fleet" }) : null;
    const before = known?.members.find((one) => one.name === name && name !== known.name);
    await ask(context, { kind: "server", name, address: address ?? "", removed, author });
    const since = Date.now();
    for (;;) {
      const { members, revision } = await ask(context, { kind: "fleet" });
      const member = members.find((one) => one.name === name);
      // For a moment the connection to its former address is still open.
      const isFormer =
        before !== undefined && before.address !== "" && member?.since === before.since;
      const role = isFormer ? "unreachable" : (member?.role ?? null);
      const progress = member && progressOf(member, revision);
      const isMember = role === "leader" || role === "follower" || role === "member";
      const isDone = removed ? role === null : isMember && progress !== "pending";
      // An unreachable server may be started much later.
      const waitMs =
        role === "unreachable" && !removed ? (before ? MOVE_MS : CONNECT_MS) : WATCH_MS;
      if (!isDone && Date.now() < since + waitMs) {
        await pause(POLL_MS);
        continue;
      }
      if (!removed && member) printEnded(context, member);
      const lacks = !removed && isMember && progress !== "serves";
      if (context.json) terminal.out(jsonText({ server: name, role }));
      else if (!lacks) terminal.out(`${printable(serverText(name, removed, isDone))}\n`);
      if (before && role === "unreachable") {
        const text = `${name} does not answer at ${address}: start it, open that TCP port, or run \`azimuth move\` on it`;
        terminal.err(`azimuth: warning: ${printable(text)}\n`);
      }
      if (!lacks) return exitCodes.GOOD;
      const text = `${name} belongs to the cluster, but does not serve revision ${revision}`;
      terminal.err(`azimuth: ${printable([text, ...(member?.reasons ?? [])].join(": "))}\n`);
      return exitCodes.NEGATIVE;
    }
  });
}

/** What its first revision has ended of a server's own files. */
function printEnded({ terminal }: ClusterContext, { name, report }: ClusterMember): void {
  for (const harm of report?.ended ?? [])
    terminal.err(`azimuth: warning: ${printable(`on ${name}, ${harm}`)}\n`);
}

function serverText(name: string, removed: boolean, isDone: boolean): string {
  if (removed) return `${name} does not belong to the cluster any more.`;
  return isDone
    ? `${name} has joined and is up to date.`
    : `${name} will join as soon as it can be reached.`;
}

export function runDiff(
  context: ClusterContext,
  first: number,
  second: number | null,
): Promise<number> {
  return endWith(async () => {
    const [from, to] =
      second === null
        ? [revisionBefore(await ask(context, { kind: "history" }), first), first]
        : [first, second];
    const filesOf = (revision: number): Promise<RevisionFiles> =>
      revision === 0
        ? Promise.resolve({ revision: null, files: [] })
        : ask(context, { kind: "files", revision });
    const before = await filesOf(from);
    const after = await filesOf(to);
    await showChanges(context, before.files, after.files, new Map());
    return exitCodes.GOOD;
  });
}

type Files = RevisionFiles["files"];

interface Proposal {
  readonly files: Files;
  readonly contents: ReadonlyMap<FileDigest, Uint8Array>;
  readonly staged?: StagesRequest | undefined;
  /** A rollout that has to end before. */
  readonly ends: RolloutDocument | null;
  /** The findings of `check` that the operator has seen. */
  readonly printed?: readonly Fault[];
}

/** Shows what would change, asks, and changes it. */
async function propose(
  context: ClusterContext,
  next: Proposal,
  { yes, dryRun, reason = "", base: expected, ...care }: ChangeOptions,
): Promise<number> {
  const { terminal } = context;
  const before = await ask(context, { kind: "files", revision: null });
  const base = before.revision?.number ?? 0;
  const { files, contents, staged, ends } = next;
  if (isOutdated(context, before, files, expected)) return exitCodes.NEGATIVE;
  const isChange = await showChanges(context, before.files, files, contents, true);
  if (ends !== null && !context.json) {
    const { revision, percent } = ends;
    terminal.out(`Revision ${revision}, which ${percent} % of the clients have, is withdrawn.\n`);
  }
  if (!isChange && ends === null) {
    if (context.json) terminal.out(jsonText({ revision: before.revision, changed: false }));
    else terminal.out(`Nothing changes: revision ${base} has the same files.\n`);
    // A second attempt must not hide that a server has refused the first.
    return dryRun ? exitCodes.GOOD : watch(context, base);
  }
  const read = async (digest: FileDigest): Promise<Uint8Array> =>
    contents.get(digest) ?? (await ask(context, { kind: "content", digests: [digest] }))[0]!;
  const revisions = { before: before.files, after: files, read };
  const asked = staged ? "Give this to some of the clients now?" : "Apply this to all servers?";
  const question = yes || dryRun ? null : asked;
  const forced = await confirmReview(context, revisions, { ...care, question }, next.printed ?? []);
  if (forced === null) return exitCodes.NEGATIVE;
  if (dryRun) return exitCodes.GOOD;
  const author = terminal.user();
  if (ends !== null) await ask(context, { kind: "move", percent: 0, author, reason });
  if (!isChange) {
    if (context.json) terminal.out(jsonText({ revision: before.revision, changed: false }));
    else terminal.out(`Revision ${base} is in force for all clients.\n`);
    return watch(context, base);
  }
  const onServers = new Set(before.files.map(([, digest]) => digest));
  const fresh = [...contents]
    .filter(([digest]) => !onServers.has(digest))
    .map(([, octets]) => octets);
  const request = { kind: "change", base, author, reason, files, contents: fresh, staged } as const;
  const result = await ask(context, { ...request, ...forced });
  if (result.kind === "busy") {
    terminal.err(`azimuth: ${busyText(result.revision, result.percent)}\n`);
    return exitCodes.NEGATIVE;
  }
  if (result.kind === "conflict") {
    terminal.err(
      `azimuth: revision ${result.current} was made meanwhile. \`azimuth diff ${base} ${result.current}\` shows it; then apply again\n`,
    );
    return exitCodes.NEGATIVE;
  }
  const { number } = result.revision;
  if (context.json) terminal.out(jsonText({ revision: result.revision, changed: true }));
  else terminal.out(`Revision ${number} is agreed on.\n`);
  return staged === undefined ? watch(context, number) : watchFirstStage(context, number);
}

/** With `--base`. A command that is repeated after its success changes nothing, and may pass. */
function isOutdated(
  { terminal }: ClusterContext,
  inForce: RevisionFiles,
  files: Files,
  base: string | undefined,
): boolean {
  const number = inForce.revision?.number ?? 0;
  if (base === undefined || Number(base) === number) return false;
  if (treeText(new Map(files)) === treeText(new Map(inForce.files))) return false;
  const hint =
    Number(base) > 0 && Number(base) < number
      ? ` \`azimuth diff ${base} ${number}\` shows what your files may lack`
      : "";
  terminal.err(
    `azimuth: revision ${number} is in force, not ${base}. Nothing was changed.${hint}\n`,
  );
  return true;
}

/**
 * Waits until every server that can be reached serves a revision or refuses it, also those that follow the
 * cluster. One that cannot be reached is named, and is no failure: it gets the revision when it is back.
 */
export async function watch(context: ClusterContext, revision: number): Promise<number> {
  const { terminal } = context;
  const statesOf = ({ members, subscribers: followers = [] }: ClusterDocument) =>
    new Set([...members, ...followers].map((one) => progressOf(one, revision)));
  const isTurning = createTurnCheck(revision);
  const isOver = (one: ClusterDocument): boolean =>
    !isTurning(one) && !statesOf(one).has("pending");
  const cluster = await clusterWhen(context, SERVED_MS, isOver);
  if (!context.json) {
    for (const line of inForceLines(cluster, revision)) terminal.out(`${printable(line)}\n`);
  }
  for (const line of [...obstacleLines(cluster, revision), ...differenceLines(cluster)]) {
    terminal.err(`azimuth: ${printable(line)}\n`);
  }
  // The review before the first revision knows the records of one server only.
  for (const member of revision === 1 ? cluster.members : []) {
    if (member.name !== cluster.name) printEnded(context, member);
  }
  const states = statesOf(cluster);
  return states.has("refuses") || states.has("pending") ? exitCodes.NEGATIVE : exitCodes.GOOD;
}

/** A follower that waits long for signed zones turns to another server, and is absent for a moment. */
function createTurnCheck(revision: number): (cluster: ClusterDocument) => boolean {
  const pendingAt = new Map<string, number>();
  return ({ subscribers = [], absentSubscribers = [] }) => {
    for (const one of subscribers) {
      if (progressOf(one, revision) === "pending") pendingAt.set(one.name, Date.now());
      else pendingAt.delete(one.name);
    }
    return absentSubscribers.some(
      ({ name }) => Date.now() < (pendingAt.get(name) ?? 0) + CONNECT_MS,
    );
  };
}

/** The state of the cluster as soon as it `holds`, or after `waitMs`. */
async function clusterWhen(
  context: ClusterContext,
  waitMs: number,
  holds: (cluster: ClusterDocument) => boolean,
): Promise<ClusterDocument> {
  const until = Date.now() + waitMs;
  for (;;) {
    const cluster = await ask(context, { kind: "fleet" });
    if (holds(cluster) || Date.now() >= until) return cluster;
    await pause(POLL_MS);
  }
}

/** A server may refuse the revision, and so end its rollout at once. */
async function watchFirstStage(context: ClusterContext, revision: number): Promise<number> {
  const { terminal } = context;
  const rollout = await watchStage(context, revision);
  if (rollout.revision === revision && rollout.percent === 0) {
    terminal.err(`azimuth: ${rolloutText(rollout, false)}`);
    return exitCodes.NEGATIVE;
  }
  for (const one of rollout.obstacles) terminal.err(`azimuth: ${printable(one)}\n`);
  if (isAwaited(rollout, revision)) return exitCodes.NEGATIVE;
  // A rollout goes on without servers that cannot be reached or cannot save it.
  const cluster = await ask(context, { kind: "fleet" });
  for (const line of obstacleLines(cluster, cluster.revision)) {
    terminal.err(`azimuth: ${printable(line)}\n`);
  }
  if (!context.json) {
    const { percent, policies } = rollout;
    terminal.out(
      `${percent} % of the clients get it now. \`azimuth rollout\` shows the progress.\n`,
    );
    if (policies?.length === 0) terminal.out(`${NOT_STAGED}\n`);
  }
  return exitCodes.GOOD;
}

/** Follows a rollout until every server that can be reached serves the present share. */
export async function watchStage(
  context: ClusterContext,
  revision: number,
): Promise<RolloutDocument> {
  const until = Date.now() + WATCH_MS;
  for (;;) {
    const rollout = await ask(context, { kind: "rollout" });
    if (!isAwaited(rollout, revision) || Date.now() >= until) return rollout;
    await pause(POLL_MS);
  }
}

/** A server that can be reached gives the revision to another share than was agreed on. */
export function isAwaited(rollout: RolloutDocument, revision: number): boolean {
  const { percent, servers, obstacles } = rollout;
  if (rollout.revision !== revision) return false;
  return percent === 0 ? obstacles.length > 0 : servers.some((one) => one.percent !== percent);
}

/**
 * Prints the difference of each file; false if there is none. `contents`: what is not on the servers.
 * `isPreview`: it may go to the log of a CI, so it has no secrets. Long differences of geofeeds are only counted,
 * or they would hide all others.
 */
async function showChanges(
  context: ClusterContext,
  before: Files,
  after: Files,
  contents: ReadonlyMap<FileDigest, Uint8Array>,
  isPreview = false,
): Promise<boolean> {
  const [old, next] = [new Map(before), new Map(after)];
  const paths = [...new Set([...old.keys(), ...next.keys()])]
    .filter((path) => old.get(path) !== next.get(path))
    .sort();
  const textOf = async (digest: FileDigest | undefined): Promise<string> => {
    if (digest === undefined) return "";
    const octets =
      contents.get(digest) ?? (await ask(context, { kind: "content", digests: [digest] }))[0]!;
    return octets.length > SHOWN_MAX
      ? `${octets.length} bytes, SHA-256 ${digest}\n`
      : new TextDecoder().decode(octets);
  };
  if (context.json) return paths.length > 0;
  const colour = isColoured(context.terminal, "out", context.color);
  const { briefDiff, diffTexts } = await import("./line-diff.ts");
  for (const path of paths) {
    const texts = [await textOf(old.get(path)), await textOf(next.get(path))] as const;
    let lines = [...(isPreview ? briefDiff : diffTexts)(...texts)];
    if (isPreview && path === SHARED_CONFIG_NAME) {
      const mask = (await import("../../config/inline-secrets.ts")).createSecretMask(texts);
      lines = lines.map((line) => ({ ...line, text: mask(line.text) }));
    }

    if (context.onDiff) context.onDiff(path, lines);
    else context.terminal.out(diffText(path, lines, colour));
  }
  return paths.length > 0;
}
