// SPDX-License-Identifier: Apache-2.0
/**
 * The replicated state machine of a cluster. It applies the commands in the Raft log to the shared
 * state: the revisions of the configuration, the servers, and forced states such as drains.
 *
 * The files of a new revision are sent first, in parts, so that no entry is long and heartbeats are
 * not delayed. Then a `change` command names the list of all its files, its "tree". Files of the
 * previous revision are not sent again.
 *
 * Invariants
 *   V1  The result depends on the entries alone, so it is the same on every server.
 *   V2  A change applies only to the revision that its author has seen: of two concurrent changes
 *       one succeeds.
 *   V3  A change that was sent twice, because its result was lost, is made once.
 *   V4  Every change of the state discards incomplete file transfers, because a saved state does
 *       not contain them, and their senders start again. Otherwise a restarted server would lack
 *       files that the others have.
 */
import type { SnapshotMeta } from "../raft/types.ts";
import { type FileDigest, parseTree, type Revision, type Tree } from "./revision.ts";
import {
  beginRollout,
  isRunning,
  moveRollout,
  type RolloutMove,
  type RolloutPlan,
} from "./rollout.ts";

/** The content of a log entry. */
export type Command =
  | {
      readonly kind: "part";
      readonly digest: FileDigest;
      /** The offset of this part in the file. */
      readonly at: number;
      readonly size: number;
      readonly data: Uint8Array;
    }
  | ({
      readonly kind: "change";
      /** The number of the revision in force that the author has seen (V2). */
      readonly base: number;
      /** If present, the revision is rolled out in stages. */
      readonly plan?: RolloutPlan | undefined;
    } & Omit<Revision, "number" | "rollout">)
  /** Gives the revision that is rolled out to another share of the clients. */
  | ({ readonly kind: "rollout"; readonly request: string } & RolloutMove)
  /** Adds a server, changes its address, or removes it. */
  | ({ readonly kind: "server"; readonly request: string } & ServerChange)
  /**
   * Forces a state on a subject, or ends that if `state` is null. A `subject` of null ends all
   * forced states.
   */
  | {
      readonly kind: "forced";
      readonly request: string;
      readonly subject: string | null;
      readonly state: SharedForced["state"] | null;
      /** Milliseconds of UNIX time. */
      readonly atMs: number;
    };

/**
 * A state that an operator has forced on a POP, a pool or an endpoint. Only the health code
 * interprets it.
 */
export interface SharedForced {
  readonly subject: string;
  /**
   * `until` is in milliseconds of UNIX time, or null for no end. The inner `state` is a word such
   * as "down".
   */
  readonly state: { readonly until: number | null; readonly state?: string };
}

/** Identifies one change of the state, so that two histories can be compared (lineage.ts). */
export interface ChangeMark {
  readonly index: number;
  readonly request: string;
  /** Milliseconds of UNIX time. */
  readonly atMs: number;
  /** Only for a change of forced states. Null means all subjects. */
  readonly subject?: string | null;
}

/**
 * The last change of a server's membership. It applies in addition to the configuration files of
 * the machines.
 */
export interface ServerChange {
  readonly name: string;
  /** Where the others reach it, `192.0.2.1:5301`. */
  readonly address: string;
  readonly removed: boolean;
  /** It was removed by a recovery. */
  readonly isLost?: boolean;
  readonly author: string;
  /** Milliseconds of UNIX time. */
  readonly atMs: number;
}

/** The part of the state that is saved on disk, and that is sent to a server that has lost it. */
export interface SavedCluster {
  /** The last entry that is part of this state. */
  index: number;
  /** The term and the members at that entry. Null or absent if they are unknown, as with etcd. */
  snapshot?: SnapshotMeta | null;
  /** Oldest first. */
  revisions: readonly Revision[];
  /** One for each server at most. */
  servers: readonly ServerChange[];
  /** One for each subject at most; some may have ended. */
  forced: readonly SharedForced[];
  /** The last changes, oldest first. Only with etcd, and absent if there are none. */
  marks?: readonly ChangeMark[];
  /**
   * The term with which the last recovery began this cluster (recovery.ts). Absent if there was
   * none.
   */
  recoveredTerm?: number;
}

export interface ClusterState extends SavedCluster {
  /** Files of the revision in force. */
  tree: Tree;
  /** Files of the revision that is rolled out in stages; none without one. */
  staged: Tree;
  /**
   * Files that are being received; `got` counts their bytes so far. `incomingFrom` is the index of
   * the first entry with one of their parts.
   */
  readonly incoming: Map<FileDigest, { readonly octets: Uint8Array; got: number }>;
  incomingFrom: number;
}

/** The number of revisions that are kept, and so can be shown and restored. */
export const REVISIONS_MAX = 100;
/** The most bytes of all files of one change. */
export const CHANGE_SIZE_MAX = 256 * 1024 * 1024;
/** The most bytes of a file that one API request carries, as text. */
export const PART_MAX = 512 * 1024;

export type Outcome =
  | {
      readonly kind: "accepted";
      readonly revision: Revision;
      /** Files that came with it, its list among them. */
      readonly files: ReadonlyMap<FileDigest, Uint8Array>;
    }
  | { readonly kind: "repeated"; readonly revision: Revision }
  | { readonly kind: "conflict"; readonly request: string; readonly current: number }
  /** A rollout is under way (O1 of rollout.ts). */
  | { readonly kind: "busy"; readonly request: string; readonly rolledOut: RolledOut }
  /** The rollout has moved to another share of the clients. */
  | { readonly kind: "moved"; readonly request: string }
  /** The rollout has ended, or is at another step (O2 of rollout.ts). */
  | { readonly kind: "late"; readonly request: string }
  /** A change of servers or forced states was applied. */
  | { readonly kind: "done"; readonly request: string }
  /** Files are missing, because some parts were lost in a change of leader. */
  | { readonly kind: "incomplete"; readonly request: string };

export const NOTHING_SAVED: SavedCluster = {
  index: 0,
  snapshot: null,
  revisions: [],
  servers: [],
  forced: [],
};

export function createClusterState(): ClusterState {
  const noFiles = { tree: new Map(), staged: new Map() };
  return { ...NOTHING_SAVED, ...noFiles, incoming: new Map(), incomingFrom: 0 };
}

export function toSavedCluster({
  index,
  snapshot = null,
  revisions,
  servers,
  forced,
  marks = [],
  recoveredTerm,
}: ClusterState): SavedCluster {
  const saved = {
    index,
    snapshot,
    revisions,
    servers,
    forced,
    ...(recoveredTerm && { recoveredTerm }),
  };
  return marks.length === 0 ? saved : { ...saved, marks };
}

/**
 * Applies one log entry. Returns null if it has no outcome: it is a part of a file, or the state
 * already includes it.
 */
export function applyCommand(state: ClusterState, index: number, command: Command): Outcome | null {
  if (index <= state.index) return null;

  if (command.kind === "part") {
    applyFilePart(state, index, command);
    return null;
  }

  if (command.kind === "rollout") {
    const outcome = applyRolloutMove(state, command);
    if (outcome.kind === "moved") {
      state.index = index;
      forgetIncoming(state);
    }
    return outcome;
  }

  if (command.kind !== "change") {
    if (command.kind === "server") applyServerChange(state, command);
    else applyForcedState(state, command);
    state.index = index;
    forgetIncoming(state);
    return { kind: "done", request: command.request };
  }

  const outcome = decideChange(state, command);
  if (outcome.kind !== "accepted") return outcome;

  state.revisions = pruneRevisions([...state.revisions, outcome.revision]);
  const tree = decodeTree(outcome.files.get(command.tree)!)!;
  if (outcome.revision.rollout === undefined) state.tree = tree;
  else state.staged = tree;
  state.index = index;
  forgetIncoming(state);
  return outcome;
}

/**
 * Returns the index up to which entries may be dropped when the state is saved. The parts of
 * incomplete changes must stay in the log.
 */
export function findCompactableIndex(
  { incoming, incomingFrom }: ClusterState,
  applied: number,
): number {
  return incoming.size === 0 ? applied : incomingFrom - 1;
}

function applyServerChange(
  state: ClusterState,
  { kind: _, request: __, ...change }: Extract<Command, { kind: "server" }>,
): void {
  state.servers = [...state.servers.filter(({ name }) => name !== change.name), change];
}

function applyForcedState(
  cluster: ClusterState,
  { subject, state, atMs }: Extract<Command, { kind: "forced" }>,
): void {
  // States that have expired are dropped too.
  const remaining = cluster.forced.filter((forced) => {
    const { until } = forced.state;
    return subject !== null && forced.subject !== subject && (until === null || until > atMs);
  });
  cluster.forced =
    subject === null || state === null ? remaining : [...remaining, { subject, state }];
}

function applyRolloutMove(
  state: ClusterState,
  { kind: _, request, ...move }: Extract<Command, { kind: "rollout" }>,
): Outcome {
  const last = state.revisions.at(-1);
  if (last?.rollout?.request === request) return { kind: "moved", request };
  if (!isRunning(last?.rollout) || last.number !== move.revision) return { kind: "late", request };
  if (last.rollout.step !== move.step) return { kind: "late", request };

  const rollout = moveRollout(last.rollout, move, request);
  state.revisions = [...state.revisions.slice(0, -1), { ...last, rollout }];
  if (rollout.percent === 100) state.tree = state.staged;
  if (!isRunning(rollout)) state.staged = new Map();
  return { kind: "moved", request };
}

/**
 * Drops the oldest revision if there are more than REVISIONS_MAX, but never the one in force,
 * however many were withdrawn after it.
 */
export function pruneRevisions(revisions: readonly Revision[]): readonly Revision[] {
  const current = currentRevision(revisions);
  const oldestDroppable = revisions.findIndex((revision) => revision !== current);
  return revisions.length > REVISIONS_MAX ? revisions.toSpliced(oldestDroppable, 1) : revisions;
}

function applyFilePart(
  state: ClusterState,
  index: number,
  { digest, at, size, data }: Extract<Command, { kind: "part" }>,
): void {
  const { incoming } = state;
  if (at + data.length > size || size > CHANGE_SIZE_MAX) return;

  const partialFile = incoming.get(digest);
  if (partialFile === undefined) {
    let totalSize = size;
    for (const { octets } of incoming.values()) totalSize += octets.length;
    // Drop the files of changes that were begun and never made.
    if (totalSize > CHANGE_SIZE_MAX) forgetIncoming(state);
    if (incoming.size === 0) state.incomingFrom = index;
  }

  const file = partialFile ?? { octets: new Uint8Array(size), got: 0 };
  // Parts must arrive in order. A missing part leaves the file incomplete, and a second copy
  // changes nothing.
  if (at !== file.got || file.octets.length !== size) return;
  incoming.set(digest, file);
  file.octets.set(data, at);
  file.got += data.length;
}

function forgetIncoming(state: ClusterState): void {
  state.incoming.clear();
  state.incomingFrom = 0;
}

/** Decides whether a change becomes a new revision, without changing the state. */
function decideChange(state: ClusterState, command: Extract<Command, { kind: "change" }>): Outcome {
  const { kind: _, base, plan, ...rest } = command;
  const { request } = rest;
  const repeated = state.revisions.findLast((revision) => revision.request === request);
  if (repeated !== undefined) return { kind: "repeated", revision: repeated };

  const rolledOut = stagedRevision(state);
  if (rolledOut !== null) return { kind: "busy", request, rolledOut };
  const current = currentRevisionNumber(state);
  if (base !== current) return { kind: "conflict", request, current };

  const files = new Map<FileDigest, Uint8Array>();
  for (const [digest, { octets, got }] of state.incoming) {
    if (got === octets.length) files.set(digest, octets);
  }

  const treeFile = files.get(command.tree);
  const tree = treeFile === undefined ? null : decodeTree(treeFile);
  const currentDigests = new Set(state.tree.values());
  const isAvailable = (digest: FileDigest): boolean =>
    files.has(digest) || currentDigests.has(digest);
  if (tree === null || ![...tree.values()].every(isAvailable))
    return { kind: "incomplete", request };

  const staged = plan && { rollout: beginRollout(plan, request, rest.atMs) };
  // Withdrawn revisions count too, so that no number is used twice.
  const number = (state.revisions.at(-1)?.number ?? 0) + 1;
  const revision = { ...rest, number, ...staged };
  return { kind: "accepted", revision, files };
}

export type RolledOut = Revision & Required<Pick<Revision, "rollout">>;

interface Listed {
  readonly number: number;
  readonly rollout?: { readonly percent: number } | undefined;
}

/** Returns the revision in force: the last one that has reached all clients. */
export function currentRevision<T extends Listed>(revisions: readonly T[]): T | undefined {
  return revisions.findLast(({ rollout }) => (rollout?.percent ?? 100) === 100);
}

/**
 * Returns the number of the revision that `revision` has replaced. Withdrawn revisions do not
 * count.
 */
export function revisionBefore(revisions: readonly Listed[], revision: number): number {
  return (
    currentRevision(revisions.filter(({ number }) => number < revision))?.number ?? revision - 1
  );
}

export function currentRevisionNumber({ revisions }: Pick<ClusterState, "revisions">): number {
  return currentRevision(revisions)?.number ?? 0;
}

/** The revision that only a part of the clients gets; null without a rollout. */
export function stagedRevision({ revisions }: Pick<ClusterState, "revisions">): RolledOut | null {
  const last = revisions.at(-1);
  return isRunning(last?.rollout) ? (last as RolledOut) : null;
}

function decodeTree(text: Uint8Array): Tree | null {
  return parseTree(new TextDecoder().decode(text));
}
