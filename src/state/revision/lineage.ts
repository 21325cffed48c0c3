// SPDX-License-Identifier: Apache-2.0
/**
 * Reconciles the cluster state of a server with the one stored in etcd, which may have been
 * restored from a backup.
 *
 * An index alone does not show which state is later, because a restored etcd uses the same numbers
 * again. So a state lists its last changes by their random request ids. These are its "marks".
 *
 * Invariants
 *   G1  A state that has the last change of another one replaces it.
 *   G2  If both have changes of their own, the result has all of them. Those in etcd were made after
 *       the restore, so they come last. Index and number of the revision never fall, because servers
 *       that follow the cluster would refuse that.
 *   G3  The forced states of the two sides have never been checked together. So a state `down` that
 *       etcd had lost returns as a drain, which never leaves clients without an address.
 */
import {
  type ChangeMark,
  type Command,
  currentRevisionNumber,
  pruneRevisions,
  REVISIONS_MAX,
  type SavedCluster,
  type SharedForced,
} from "./changes.ts";
import type { Revision } from "./revision.ts";
import { isRunning, moveRollout } from "./rollout.ts";

/**
 * The most marks of a state. Each takes about 70 bytes, in a value that is written with every
 * change.
 */
const MARKS_MAX = 100;

export function appendChangeMark(
  { index, marks = [] }: SavedCluster,
  command: Exclude<Command, { kind: "part" }>,
): readonly ChangeMark[] {
  const mark = { index, request: command.request, atMs: command.atMs };
  const last = command.kind === "forced" ? { ...mark, subject: command.subject } : mark;
  return [...marks, last].slice(-MARKS_MAX);
}

/**
 * Decides which state is used: this server's own, the one stored in etcd, or the merge of both
 * (`mergeStates`).
 */
export function chooseLaterState(
  own: SavedCluster,
  stored: SavedCluster,
): "own" | "stored" | "both" {
  if (own.index === 0 || hasLastOf(stored.marks, own.marks)) return "stored";
  if (stored.index === 0 || hasLastOf(own.marks, stored.marks)) return "own";

  // Neither has the last change of the other. If they have not diverged, the higher index wins.
  const storedLead = stored.index - own.index;
  if (!isForked(own, stored)) return storedLead >= 0 ? "stored" : "own";

  // A server that was away for long, or belonged to another cluster, has nothing to add. That is
  // assumed if etcd is ahead by more changes than it has marks for, or is ahead and shares no
  // revision with this server. It must also have a later revision in force.
  const isRelated = own.revisions.some((revision) => hasRequest(stored.revisions, revision));
  const isFarAhead = storedLead >= MARKS_MAX || (storedLead > 0 && !isRelated);
  const ownRevision = currentRevisionNumber(own);
  return isFarAhead && ownRevision > 0 && currentRevisionNumber(stored) > ownRevision
    ? "stored"
    : "both";
}

/**
 * Whether each state has changes that the other lacks. A state may have no marks, so the
 * revisions are compared too.
 */
function isForked(own: SavedCluster, stored: SavedCluster): boolean {
  const [ownMarks = [], storedMarks = []] = [own.marks, stored.marks];
  // The same index stands for different changes on the two sides.
  const isReused = (mark: ChangeMark): boolean =>
    !hasRequest(ownMarks, mark) && ownMarks.some(({ index }) => index === mark.index);
  if (storedMarks.some(isReused)) return true;

  // The restored state is older than all that this server lists, and was changed since.
  const [ownAtMs, storedAtMs] = [ownMarks.at(-1)?.atMs, storedMarks.at(-1)?.atMs];
  if (stored.index < own.index && (storedAtMs ?? 0) > (ownAtMs ?? Infinity)) return true;

  if (hasLastOf(own.revisions, stored.revisions)) return false;
  if (hasLastOf(stored.revisions, own.revisions)) return false;
  // Neither has the last revision of the other. They have diverged if they share a revision number.
  return stored.revisions.some(({ number }) =>
    own.revisions.some((revision) => revision.number === number),
  );
}

/**
 * Merges two states that have diverged (G2). `request` and `atMs` identify the merge itself, which
 * counts as a change.
 */
export function mergeStates(
  own: SavedCluster,
  stored: SavedCluster,
  { request, atMs }: Pick<ChangeMark, "request" | "atMs">,
): SavedCluster {
  const index = Math.max(own.index, stored.index) + 1;
  const { marks = [] } = own;
  const laterMarks = listChangesAfter(stored.marks ?? [], marks, MARKS_MAX);
  const servers = [...own.servers, ...stored.servers].toSorted((a, b) => a.atMs - b.atMs);
  // The changes from etcd get the index of the merge.
  const added = [...laterMarks.map((mark) => ({ ...mark, index })), { index, request, atMs }];
  return {
    index,
    revisions: mergeRevisions(own.revisions, stored.revisions, request, atMs),
    servers: [...new Map(servers.map((server) => [server.name, server])).values()],
    forced: mergeForced(own.forced, stored, laterMarks),
    marks: [...marks, ...added].slice(-MARKS_MAX),
  };
}

/**
 * Appends the revisions that only etcd has, renumbered if needed. A running rollout is then
 * withdrawn.
 */
function mergeRevisions(
  own: readonly Revision[],
  stored: readonly Revision[],
  request: string,
  atMs: number,
): readonly Revision[] {
  const later = listChangesAfter(stored, own, REVISIONS_MAX);
  // For a revision that both have, the rollout that has made more steps counts.
  let merged: readonly Revision[] = own.map((revision) => {
    const { rollout } = stored.find(({ request }) => request === revision.request) ?? {};
    if (rollout !== undefined && rollout.step > (revision.rollout?.step ?? 0))
      return { ...revision, rollout };
    return revision;
  });

  const last = merged.at(-1);
  if (later.length > 0 && isRunning(last?.rollout)) {
    const reason = "another revision was made after etcd was restored";
    const move = { revision: last.number, step: last.rollout.step, percent: 0, author: "" };
    const rollout = moveRollout(last.rollout, { ...move, reason, atMs }, request);
    merged = merged.with(-1, { ...last, rollout });
  }

  for (const revision of later) {
    const number = Math.max(revision.number, (merged.at(-1)?.number ?? 0) + 1);
    merged = pruneRevisions([...merged, { ...revision, number }]);
  }
  return merged;
}

function mergeForced(
  own: readonly SharedForced[],
  { forced: stored, marks }: SavedCluster,
  later: readonly ChangeMark[],
): readonly SharedForced[] {
  // The subject null means that a change has ended all forced states.
  const subjects = later.flatMap(({ subject }) => (subject === undefined ? [] : [subject]));
  if (subjects.includes(null)) return stored;

  // Without marks, each stored subject counts as changed.
  const changed = new Set(marks === undefined ? stored.map(({ subject }) => subject) : subjects);
  const kept = own.filter(({ subject }) => !changed.has(subject));

  // A state `down` that etcd lacks becomes a drain (G3).
  const softened = kept.map((forced) => {
    const other = stored.find(({ subject }) => subject === forced.subject);
    const isUnseen = forced.state.state === "down" && other?.state.state !== "down";
    return isUnseen ? { ...forced, state: { ...forced.state, state: "draining" } } : forced;
  });
  return [...softened, ...stored.filter(({ subject }) => changed.has(subject))];
}

interface Requested {
  readonly request: string;
  readonly atMs: number;
}

function hasRequest(list: readonly Requested[], { request }: Requested): boolean {
  return list.some((change) => change.request === request);
}

function hasLastOf(list: readonly Requested[] = [], other: readonly Requested[] = []): boolean {
  return other.length > 0 && hasRequest(list, other.at(-1)!);
}

/**
 * Returns the changes in `list` after the last one that `known` has too, or that `known` has
 * dropped because of its limit `max`.
 */
function listChangesAfter<T extends Requested>(
  list: readonly T[],
  known: readonly Requested[],
  max: number,
): readonly T[] {
  const common = list.findLastIndex((change) => hasRequest(known, change));
  if (common >= 0 || known.length < max) return list.slice(common + 1);
  return list.filter(({ atMs }) => atMs > known[0]!.atMs);
}
