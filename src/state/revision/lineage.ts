// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the state of a server with that in an etcd, which may have been restored from a backup.
 *
 * An index alone does not tell which state is the later one: a restored etcd counts the same numbers
 * again. So a state lists its last changes by their random requests.
 *
 * Invariants
 *   G1  A state that has the last change of another one replaces it.
 *   G2  If both have changes of their own, the result has all of them. Those in etcd were made after
 *       the restore, so they come last. Index and number of the revision never fall, because servers
 *       that follow the cluster would refuse that.
 *   G3  No guard has seen the forced states of both sides together. So a state `down` that etcd had
 *       lost returns as a drain, which takes the last address from nobody.
 */
import {
  type ChangeMark,
  type Command,
  currentNumber,
  pruneRevisions,
  REVISIONS_MAX,
  type SavedCluster,
  type SharedForced,
} from "./changes.ts";
import type { Revision } from "./revision.ts";
import { isRunning, moveRollout } from "./rollout.ts";

/** Changes that a state lists: some 70 octets each, in a value that is written with each change. */
const MARKS_MAX = 100;

/** The list of `state` after this command has changed it. */
export function marksAfter(
  { index, marks = [] }: SavedCluster,
  command: Exclude<Command, { kind: "part" }>,
): readonly ChangeMark[] {
  const mark = { index, request: command.request, atMs: command.atMs };
  const last = command.kind === "forced" ? { ...mark, subject: command.subject } : mark;
  return [...marks, last].slice(-MARKS_MAX);
}

/** Which state counts; `both`: see `mergeStates`. */
export function laterState(own: SavedCluster, stored: SavedCluster): "own" | "stored" | "both" {
  if (own.index === 0 || hasLastOf(stored.marks, own.marks)) return "stored";
  if (stored.index === 0 || hasLastOf(own.marks, stored.marks)) return "own";
  const ahead = stored.index - own.index;
  if (!isForked(own, stored)) return ahead >= 0 ? "stored" : "own";
  // A server that was away for long, or belonged to another cluster, has nothing to add.
  const isRelated = own.revisions.some((one) => has(stored.revisions, one));
  const isFarAhead = ahead >= MARKS_MAX || (ahead > 0 && !isRelated);
  const number = currentNumber(own);
  return isFarAhead && number > 0 && currentNumber(stored) > number ? "stored" : "both";
}

/** Earlier versions write no marks, so the revisions are compared too. */
function isForked(own: SavedCluster, stored: SavedCluster): boolean {
  const [ownMarks = [], storedMarks = []] = [own.marks, stored.marks];
  const isReused = (one: ChangeMark): boolean =>
    !has(ownMarks, one) && ownMarks.some(({ index }) => index === one.index);
  if (storedMarks.some(isReused)) return true;
  // The restored state is older than all that this server lists, and was changed since.
  const [ownAtMs, storedAtMs] = [ownMarks.at(-1)?.atMs, storedMarks.at(-1)?.atMs];
  if (stored.index < own.index && (storedAtMs ?? 0) > (ownAtMs ?? Infinity)) return true;
  if (hasLastOf(own.revisions, stored.revisions)) return false;
  if (hasLastOf(stored.revisions, own.revisions)) return false;
  return stored.revisions.some(({ number }) => own.revisions.some((one) => one.number === number));
}

/** G2. `request` and `atMs` are those of this change. */
export function mergeStates(
  own: SavedCluster,
  stored: SavedCluster,
  { request, atMs }: Pick<ChangeMark, "request" | "atMs">,
): SavedCluster {
  const index = Math.max(own.index, stored.index) + 1;
  const { marks = [] } = own;
  const later = after(stored.marks ?? [], marks, MARKS_MAX);
  const servers = [...own.servers, ...stored.servers].toSorted((a, b) => a.atMs - b.atMs);
  const added = [...later.map((one) => ({ ...one, index })), { index, request, atMs }];
  return {
    index,
    revisions: mergeRevisions(own.revisions, stored.revisions, request, atMs),
    servers: [...new Map(servers.map((one) => [one.name, one])).values()],
    forced: mergeForced(own.forced, stored, later),
    marks: [...marks, ...added].slice(-MARKS_MAX),
  };
}

function mergeRevisions(
  own: readonly Revision[],
  stored: readonly Revision[],
  request: string,
  atMs: number,
): readonly Revision[] {
  const later = after(stored, own, REVISIONS_MAX);
  let all: readonly Revision[] = own.map((one) => {
    const { rollout } = stored.find(({ request }) => request === one.request) ?? {};
    if (rollout !== undefined && rollout.step > (one.rollout?.step ?? 0))
      return { ...one, rollout };
    return one;
  });
  const last = all.at(-1);
  if (later.length > 0 && isRunning(last?.rollout)) {
    const reason = "another revision was made after etcd was restored";
    const move = { revision: last.number, step: last.rollout.step, percent: 0, author: "" };
    const rollout = moveRollout(last.rollout, { ...move, reason, atMs }, request);
    all = all.with(-1, { ...last, rollout });
  }
  for (const one of later) {
    const number = Math.max(one.number, (all.at(-1)?.number ?? 0) + 1);
    all = pruneRevisions([...all, { ...one, number }]);
  }
  return all;
}

function mergeForced(
  own: readonly SharedForced[],
  { forced: stored, marks }: SavedCluster,
  later: readonly ChangeMark[],
): readonly SharedForced[] {
  const subjects = later.flatMap(({ subject }) => (subject === undefined ? [] : [subject]));
  if (subjects.includes(null)) return stored;
  const changed = new Set(marks === undefined ? stored.map(({ subject }) => subject) : subjects);
  const kept = own.filter(({ subject }) => !changed.has(subject));
  // G3.
  const softened = kept.map((one) => {
    const other = stored.find(({ subject }) => subject === one.subject);
    const isUnseen = one.state.state === "down" && other?.state.state !== "down";
    return isUnseen ? { ...one, state: { ...one.state, state: "draining" } } : one;
  });
  return [...softened, ...stored.filter(({ subject }) => changed.has(subject))];
}

interface Requested {
  readonly request: string;
  readonly atMs: number;
}

function has(list: readonly Requested[], { request }: Requested): boolean {
  return list.some((one) => one.request === request);
}

function hasLastOf(list: readonly Requested[] = [], other: readonly Requested[] = []): boolean {
  return other.length > 0 && has(list, other.at(-1)!);
}

/** What `list` has after the last element that `known` has too, or has dropped for its limit `max`. */
function after<T extends Requested>(
  list: readonly T[],
  known: readonly Requested[],
  max: number,
): readonly T[] {
  const common = list.findLastIndex((one) => has(known, one));
  if (common >= 0 || known.length < max) return list.slice(common + 1);
  return list.filter(({ atMs }) => atMs > known[0]!.atMs);
}
