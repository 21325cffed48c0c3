// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of the commands apply, rollback, revision, history, diff and fleet. Each returns the exit code.
 *
 * `apply` and `rollback` both end in `propose`, which shows the differences and the review, asks for confirmation,
 * sends the change, and waits until the servers serve it.
 *
 * A change names the revision that it was compared with, its "base". If another operator has made a
 * later one meanwhile, the servers refuse the change, so that nobody overwrites what they have not
 * seen. `askClusterOrExit` ends the command if the cluster does not answer, and `catchCommandEnd`
 * turns that into its exit code. In a `ClusterDocument`, `subscribers` are the followers: servers
 * that copy from the cluster without voting.
 */

import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Fault, hasError } from "../../base/common/faults.ts";
import { textOf } from "../../base/common/text.ts";
import type { SharedFiles } from "../../cluster/client.ts";
import { refusesAsOlder } from "../../cluster/fixed-texts.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { jsonText, printDocument, printFaults, refuse } from "../../runtime/terminal/context.ts";
import { findTokenFile, type RemoteOptions } from "../../runtime/terminal/remote.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { type Distrust } from "../../state/config/bounds.ts";
import { revisionBefore } from "../../state/revision/changes.ts";
import type {
  ChangeResult,
  ClusterDocument,
  ClusterMember,
  RevisionFiles,
  RolloutDocument,
  StagesRequest,
} from "../../state/revision/documents.ts";
import { assessClusterCondition, assessRevisionProgress } from "../../state/revision/progress.ts";
import {
  type FileDigest,
  rollbackReason,
  SHARED_CONFIG_NAME,
  treeText,
  wasInForce,
} from "../../state/revision/revision.ts";
import { describeBusyRollout } from "../../state/revision/rollout.ts";
import { restoreKeptSecrets } from "./kept-secrets.ts";
import { confirmReview, type ReviewOptions } from "./review.ts";
import { formatRollout, NOT_STAGED } from "./rollout-text.ts";
import {
  askClusterOrExit,
  type ClusterActions,
  type ClusterContext,
  catchCommandEnd,
} from "./run-context.ts";
import {
  describeRevisionObstacles,
  describeServerDifferences,
  describeWhereInForce,
} from "./served-text.ts";
import { formatFileDiff, formatFleet, formatRevisionHistory } from "./text.ts";

export interface ChangeOptions extends ReviewOptions, RemoteOptions {
  readonly yes?: true;
  readonly reason?: string;
  readonly dryRun?: true;
  /** The number of the revision that must be in force. */
  readonly base?: string;
}

/** How long to wait for a stage of a rollout, or for a new server. All times are milliseconds. */
const WATCH_MS = 30_000;
/** How long to wait until all servers serve a revision. It is long, because the command fails afterwards. */
const SERVED_MS = 120_000;
const POLL_MS = 200;
/**
 * How long a follower may refuse this cluster as outdated before the command fails. It also refuses
 * a lagging voter of its own cluster, but only briefly.
 */
const REFUSED_AS_OLDER_MS = 10_000;
/** Servers differ for a moment after each change. `fleet` reports only a difference that lasts this long. */
const SETTLE_MS = 4000;
/** A running server connects within this time after it was added. */
const CONNECT_MS = 3000;
/** A server with a new address takes longer, because it must first learn that address. */
const MOVE_MS = 10_000;
/** For a file with more bytes, a diff shows only the size and the digest. */
const SHOWN_MAX = 16 * 1024 * 1024;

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

    const proposal = { ...toProposal(shared), staged, ends: null, printed: faults };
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

/**
 * Reads the files for a revision, and puts the real secrets in place of the placeholders of an
 * export.
 */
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

function toProposal({ files }: SharedFiles): Pick<Proposal, "files" | "contents"> {
  return {
    files: files.map(({ path, digest }) => [path, digest] as const),
    contents: new Map(files.map(({ digest, octets }) => [digest, octets])),
  };
}

/** Prints the number of the revision in force, or of the latest one that has the files of `config`. */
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

export function runClusterStatus(context: ClusterContext): Promise<number> {
  return catchCommandEnd(async () => {
    // "unsettled" may be only a moment after a change, so wait for it to pass.
    const cluster = await waitForCluster(
      context,
      SETTLE_MS,
      (document) => assessClusterCondition(document) !== "unsettled",
    );
    // The server could not open its port for the cluster.
    if (cluster.lacksPort) {
      context.terminal.err(
        `azimuth: the server is not participating in the cluster: ${printable(cluster.trouble)}\n`,
      );
      // The same codes as for a cluster thread that has failed.
      return context.remote ? exitCodes.NEGATIVE : exitCodes.UNREACHABLE;
    }

    printDocument(context, cluster, formatFleet);
    return assessClusterCondition(cluster) === "sound" ? exitCodes.GOOD : exitCodes.NEGATIVE;
  });
}

/** Adds a server, gives it a new address, or removes it (`address` null). Then waits until that has taken effect. */
export function runMembership(
  context: ClusterContext,
  name: string,
  address: string | null,
): Promise<number> {
  return catchCommandEnd(async () => {
    const { terminal } = context;
    const removed = address === null;
    const author = terminal.user();

    // `formerEntry` is set if the server is a member already and gets a new address. It stays
    // undefined for the server that is asked, and for the address "", which keeps the previous one.
    const cluster = address ? await askClusterOrExit(context, { kind: "fleet" }) : null;
    const formerEntry = cluster?.members.find(
      (known) => known.name === name && name !== cluster.name,
    );
    await askClusterOrExit(context, {
      kind: "server",
      name,
      address: address ?? "",
      removed,
      author,
    });

    const outcome = await waitForMember(context, name, removed, formerEntry);
    const { member, role, revision, isDone, lacksRevision } = outcome;

    if (!removed && member) printLostByJoining(context, member);
    if (context.json) terminal.out(jsonText({ server: name, role }));
    else if (!lacksRevision)
      terminal.out(`${printable(describeMembership(name, removed, isDone))}\n`);

    if (formerEntry && role === "unreachable") {
      const text = `${name} does not answer at ${address}: start it, open that TCP port, or run \`azimuth move\` on it`;
      terminal.err(`azimuth: warning: ${printable(text)}\n`);
    }
    if (!lacksRevision) return exitCodes.GOOD;

    const text = `${name} belongs to the cluster, but does not serve revision ${revision}`;
    terminal.err(`azimuth: ${printable([text, ...(member?.reasons ?? [])].join(": "))}\n`);
    return exitCodes.NEGATIVE;
  });
}

/**
 * Polls until the server has joined or is gone, or the time is over. `before`: its state at its
 * former address. In the result, `role` is null for a server that is not listed, and
 * `lacksRevision` means that it has joined but does not serve the cluster's revision.
 */
async function waitForMember(
  context: ClusterContext,
  name: string,
  removed: boolean,
  before: ClusterMember | undefined,
) {
  const startedAt = Date.now();
  const connectMs = before ? MOVE_MS : CONNECT_MS;

  for (;;) {
    const { members, revision } = await askClusterOrExit(context, { kind: "fleet" });
    const member = members.find((known) => known.name === name);

    // The connection to its former address stays open for a moment, and proves nothing about the
    // new address. An unchanged `since` shows that it is still that connection.
    const hadAddress = before !== undefined && before.address !== "";
    const isFormerConnection = hadAddress && member?.since === before.since;
    const role = isFormerConnection ? "unreachable" : (member?.role ?? null);

    // Whether the server "serves" the cluster's revision, "refuses" it, or is still "pending".
    const progress = member && assessRevisionProgress(member, revision);
    // Here "follower" is a role in Raft, and "member" is the role of all servers with etcd.
    const isMember = role === "leader" || role === "follower" || role === "member";
    const isDone = removed ? role === null : isMember && progress !== "pending";

    // An unreachable server may be started much later, so it is not awaited for long.
    const waitMs = role === "unreachable" && !removed ? connectMs : WATCH_MS;
    if (isDone || Date.now() >= startedAt + waitMs) {
      const lacksRevision = !removed && isMember && progress !== "serves";
      return { member, role, revision, isDone, lacksRevision };
    }
    await pause(POLL_MS);
  }
}

/** Warns of the zones and names of a server's own files that its first revision has removed. */
function printLostByJoining({ terminal }: ClusterContext, { name, report }: ClusterMember): void {
  for (const harm of report?.ended ?? [])
    terminal.err(`azimuth: warning: ${printable(`on ${name}, ${harm}`)}\n`);
}

function describeMembership(name: string, removed: boolean, isDone: boolean): string {
  if (removed) return `${name} does not belong to the cluster any more.`;
  return isDone
    ? `${name} has joined and is up to date.`
    : `${name} will join as soon as it can be reached.`;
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

type Files = RevisionFiles["files"];

interface Proposal {
  readonly files: Files;
  /** The contents of the files that the command has read. Empty if the servers have them all. */
  readonly contents: ReadonlyMap<FileDigest, Uint8Array>;
  readonly staged?: StagesRequest | undefined;
  /** A running rollout that must be withdrawn first. */
  readonly ends: RolloutDocument | null;
  /** The findings of `check` that the operator has seen. */
  readonly printed?: readonly Fault[];
}

/** Shows what would change, asks for confirmation, and makes the change. */
async function propose(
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
  if (refuseIfOutdated(context, before, files, requiredBase)) return exitCodes.NEGATIVE;

  // With `true`, long diffs of geofeeds are shortened.
  const isChange = await showChanges(context, before.files, files, contents, true);
  if (ends !== null && !context.json) {
    const { revision, percent } = ends;
    terminal.out(`Revision ${revision}, which ${percent} % of the clients have, is withdrawn.\n`);
  }
  if (!isChange && ends === null) {
    printUnchanged(context, before, `Nothing changes: revision ${base} has the same files.`);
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

/** Lists the contents that the servers do not have yet. */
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

/**
 * Checks `--base`. If another revision is in force, it prints the error and returns true. If that
 * revision has the same files, the check passes, so that a script can repeat a command that has
 * succeeded.
 */
function refuseIfOutdated(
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
 * Waits until every reachable server and follower serves the revision or refuses it, and prints the result.
 * An unreachable server is named, but is no failure: it gets the revision when it returns.
 */
export async function waitUntilRevisionServed(
  context: ClusterContext,
  revision: number,
): Promise<number> {
  const { terminal } = context;
  const listProgressStates = ({ members, subscribers: followers = [] }: ClusterDocument) =>
    new Set([...members, ...followers].map((server) => assessRevisionProgress(server, revision)));
  const isFollowerSwitching = createSwitchCheck(revision);
  let refusedSince: number | null = null;
  // While a follower refuses the cluster as outdated, the wait ends only when that has lasted too
  // long. Otherwise it ends when no server is pending, and no follower is switching to another
  // server.
  const isOver = (document: ClusterDocument): boolean => {
    refusedSince = isRefusedByFollower(document) ? (refusedSince ?? Date.now()) : null;
    if (refusedSince !== null) return Date.now() - refusedSince >= REFUSED_AS_OLDER_MS;
    return !isFollowerSwitching(document) && !listProgressStates(document).has("pending");
  };
  const cluster = await waitForCluster(context, SERVED_MS, isOver);

  if (!context.json) {
    for (const line of describeWhereInForce(cluster, revision))
      terminal.out(`${printable(line)}\n`);
  }
  for (const line of [
    ...describeRevisionObstacles(cluster, revision),
    ...describeServerDifferences(cluster),
  ]) {
    terminal.err(`azimuth: ${printable(line)}\n`);
  }

  // The review before the first revision knows the records of one server only. So what the others
  // have lost is printed now.
  for (const member of revision === 1 ? cluster.members : []) {
    if (member.name !== cluster.name) printLostByJoining(context, member);
  }

  const states = listProgressStates(cluster);
  const hasFailed = states.has("refuses") || states.has("pending") || isRefusedByFollower(cluster);
  return hasFailed ? exitCodes.NEGATIVE : exitCodes.GOOD;
}

/**
 * Whether a follower refuses this cluster as older than its own state. The follower's revision is
 * then one of another cluster, whatever its number. Such a follower tries one voter after the
 * other, and is absent in between. So recently absent followers count too.
 */
function isRefusedByFollower(cluster: ClusterDocument): boolean {
  const { subscribers = [], absentSubscribers = [] } = cluster;
  const recent = absentSubscribers.filter(
    ({ seenAt }) => Date.now() - Date.parse(seenAt) < REFUSED_AS_OLDER_MS,
  );
  return [...subscribers, ...recent].some(({ reasons }) => reasons?.some(refusesAsOlder));
}

/**
 * Returns a test for a follower that was pending a moment ago, and is absent now. A follower that
 * waits long for signed zones switches to another server, and is absent meanwhile. Without this
 * test it would count as unreachable, and the command would succeed too early.
 */
function createSwitchCheck(revision: number): (cluster: ClusterDocument) => boolean {
  const pendingAt = new Map<string, number>();
  return ({ subscribers = [], absentSubscribers = [] }) => {
    for (const follower of subscribers) {
      if (assessRevisionProgress(follower, revision) === "pending")
        pendingAt.set(follower.name, Date.now());
      else pendingAt.delete(follower.name);
    }

    return absentSubscribers.some(
      ({ name }) => Date.now() < (pendingAt.get(name) ?? 0) + CONNECT_MS,
    );
  };
}

/** Polls the state of the cluster until `isReached` or for `waitMs`, and returns the last one. */
async function waitForCluster(
  context: ClusterContext,
  waitMs: number,
  isReached: (cluster: ClusterDocument) => boolean,
): Promise<ClusterDocument> {
  const until = Date.now() + waitMs;
  for (;;) {
    const cluster = await askClusterOrExit(context, { kind: "fleet" });
    if (isReached(cluster) || Date.now() >= until) return cluster;
    await pause(POLL_MS);
  }
}

/** Waits for the first stage of a rollout. A server that refuses the revision withdraws it at once. */
async function watchFirstStage(context: ClusterContext, revision: number): Promise<number> {
  const { terminal } = context;
  const rollout = await waitForRolloutStage(context, revision);
  if (rollout.revision === revision && rollout.percent === 0) {
    terminal.err(`azimuth: ${formatRollout(rollout, false)}`);
    return exitCodes.NEGATIVE;
  }

  for (const obstacle of rollout.obstacles) terminal.err(`azimuth: ${printable(obstacle)}\n`);
  if (isStagePending(rollout, revision)) return exitCodes.NEGATIVE;

  // A rollout continues without servers that cannot be reached or cannot save it, so these are only named.
  const cluster = await askClusterOrExit(context, { kind: "fleet" });
  for (const line of describeRevisionObstacles(cluster, cluster.revision)) {
    terminal.err(`azimuth: ${printable(line)}\n`);
  }

  if (!context.json) {
    const { percent, policies } = rollout;
    terminal.out(
      `${percent} % of the clients get it now. \`azimuth rollout\` shows the progress.\n`,
    );
    // Only changes of policies go to a share of the clients. Without any, nothing changes before
    // the last stage.
    if (policies?.length === 0) terminal.out(`${NOT_STAGED}\n`);
  }
  return exitCodes.GOOD;
}

/** Waits until every reachable server gives the revision to the agreed share of its clients. */
export async function waitForRolloutStage(
  context: ClusterContext,
  revision: number,
): Promise<RolloutDocument> {
  const until = Date.now() + WATCH_MS;
  for (;;) {
    const rollout = await askClusterOrExit(context, { kind: "rollout" });
    if (!isStagePending(rollout, revision) || Date.now() >= until) return rollout;
    await pause(POLL_MS);
  }
}

/** True while a reachable server gives the revision to a different share than the agreed one. */
export function isStagePending(rollout: RolloutDocument, revision: number): boolean {
  const { percent, servers, obstacles } = rollout;
  if (rollout.revision !== revision) return false;

  // After a withdrawal, `obstacles` lists the servers that still serve the revision.
  if (percent === 0) return obstacles.length > 0;
  return servers.some((server) => server.percent !== percent);
}

/**
 * Prints the diff of each changed file, and returns false if there is none. `contents`: the files that the
 * servers do not have yet.
 *
 * With `isPreview`, long diffs of geofeeds are only counted, or they would hide all others.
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

  const readText = async (digest: FileDigest | undefined): Promise<string> => {
    if (digest === undefined) return "";
    const octets =
      contents.get(digest) ??
      (await askClusterOrExit(context, { kind: "content", digests: [digest] }))[0]!;
    return octets.length > SHOWN_MAX
      ? `${octets.length} bytes, SHA-256 ${digest}\n`
      : textOf(octets);
  };

  if (context.json || paths.length === 0) return paths.length > 0;
  const colour = isColoured(context.terminal, "out", context.color);
  const { briefDiff, diffTexts } = await import("./line-diff.ts");

  const readBoth = async (path: string): Promise<[string, string]> => {
    const earlier = await readText(old.get(path));
    return [earlier, old.get(path) === next.get(path) ? earlier : await readText(next.get(path))];
  };
  // Both configurations are read even if they are the same, because they show which lines are
  // secret and must be masked.
  const configs = await readBoth(SHARED_CONFIG_NAME);
  const findMask = (await import("./diff-mask.ts")).createDiffMasks(configs);

  for (const path of paths) {
    const texts = path === SHARED_CONFIG_NAME ? configs : await readBoth(path);
    const mask = findMask(path);
    // The sign "@" marks the heading of a hunk, which needs no mask.
    const lines = Array.from((isPreview ? briefDiff : diffTexts)(...texts), (line) =>
      line.sign === "@" ? line : { ...line, text: mask(line.text) },
    );

    if (context.onDiff) context.onDiff(path, lines);
    else context.terminal.out(formatFileDiff(path, lines, colour));
  }
  return true;
}
