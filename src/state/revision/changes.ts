// SPDX-License-Identifier: Apache-2.0
/**
 * The state that results from the log: revisions, the members of the cluster, and forced states.
 *
 * Files are sent first, in parts, so that no entry is long and heartbeats are not delayed. Then a
 * change lists all files of the new revision. Files of the previous revision are not sent again.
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

/** The data of an entry. */
export type Command =
  | {
      readonly kind: "part";
      readonly digest: FileDigest;
      /** Octets before it in the file. */
      readonly at: number;
      readonly size: number;
      readonly data: Uint8Array;
    }
  | ({
      readonly kind: "change";
      readonly base: number;
      /** Only a part of the clients gets it at first. */
      readonly plan?: RolloutPlan | undefined;
    } & Omit<Revision, "number" | "rollout">)
  /** Gives the revision that is rolled out to another share of the clients. */
  | ({ readonly kind: "rollout"; readonly request: string } & RolloutMove)
  /** Takes a server in, gives it another address, or removes it. */
  | ({ readonly kind: "server"; readonly request: string } & ServerChange)
  /** Forces something, or ends that (`state` null); `subject` null: everything that is forced. */
  | {
      readonly kind: "forced";
      readonly request: string;
      readonly subject: string | null;
      readonly state: SharedForced["state"] | null;
      /** Milliseconds of UNIX time. */
      readonly atMs: number;
    };

/** What an operator wants of a POP, a pool or an endpoint; what it means is the business of health. */
export interface SharedForced {
  readonly subject: string;
  readonly state: { readonly until: number | null; readonly state?: string };
}

/** A change of the state (lineage.ts). */
export interface ChangeMark {
  readonly index: number;
  readonly request: string;
  /** Milliseconds of UNIX time. */
  readonly atMs: number;
  /** Only of a change of forced states; null: of all. */
  readonly subject?: string | null;
}

/** The last decision about a server, beside the configurations of the machines. */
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

/** What is on disk, and what a server gets that has lost it. */
export interface SavedCluster {
  /** The last entry that is part of this state. */
  index: number;
  /** Term and members at that entry; null or not given with etcd, and from earlier versions. */
  snapshot?: SnapshotMeta | null;
  /** The latest last. */
  revisions: readonly Revision[];
  /** One for each server at most. */
  servers: readonly ServerChange[];
  /** One for each subject at most; some may have ended. */
  forced: readonly SharedForced[];
  /** The last changes, the latest last. Only with etcd, and not from earlier versions. */
  marks?: readonly ChangeMark[];
  /** The term with which the last recovery began this cluster (recovery.ts); not given without one. */
  recoveredTerm?: number;
}

export interface ClusterState extends SavedCluster {
  /** Files of the revision in force. */
  tree: Tree;
  /** Files of the revision that is rolled out in stages; none without one. */
  staged: Tree;
  /** Files on their way, and the first entry that brought some of them. */
  readonly incoming: Map<FileDigest, { readonly octets: Uint8Array; got: number }>;
  incomingFrom: number;
}

/** Revisions that can be shown and restored. */
export const REVISIONS_MAX = 100;
/** Octets of all files of one change. */
export const CHANGE_SIZE_MAX = 256 * 1024 * 1024;
/** Octets of a file that pass in one request of the API, as text. */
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
  /** The share of a rollout is another one. */
  | { readonly kind: "moved"; readonly request: string }
  /** The rollout has ended, or is at another step (O2 of rollout.ts). */
  | { readonly kind: "late"; readonly request: string }
  /** Another change than that of a revision. */
  | { readonly kind: "done"; readonly request: string }
  /** Files are missing: a leader that lost its place took some of the parts with it. */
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

export function savedOf({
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

/** Takes one entry in; null if it decides nothing. Entries that are part of the state change nothing. */
export function applyCommand(state: ClusterState, index: number, command: Command): Outcome | null {
  if (index <= state.index) return null;
  if (command.kind === "part") {
    takePart(state, index, command);
    return null;
  }
  if (command.kind === "rollout") {
    const outcome = takeMove(state, command);
    if (outcome.kind === "moved") {
      state.index = index;
      forgetIncoming(state);
    }
    return outcome;
  }
  if (command.kind !== "change") {
    if (command.kind === "server") takeServer(state, command);
    else takeForced(state, command);
    state.index = index;
    forgetIncoming(state);
    return { kind: "done", request: command.request };
  }
  const outcome = decide(state, command);
  if (outcome.kind !== "accepted") return outcome;
  state.revisions = pruneRevisions([...state.revisions, outcome.revision]);
  const tree = treeOf(outcome.files.get(command.tree)!)!;
  if (outcome.revision.rollout === undefined) state.tree = tree;
  else state.staged = tree;
  state.index = index;
  forgetIncoming(state);
  return outcome;
}

/** Entries up to here may be forgotten when the state is saved. */
export function finishedIndex({ incoming, incomingFrom }: ClusterState, applied: number): number {
  return incoming.size === 0 ? applied : incomingFrom - 1;
}

function takeServer(
  state: ClusterState,
  { kind: _, request: __, ...change }: Extract<Command, { kind: "server" }>,
): void {
  state.servers = [...state.servers.filter(({ name }) => name !== change.name), change];
}

function takeForced(
  cluster: ClusterState,
  { subject, state, atMs }: Extract<Command, { kind: "forced" }>,
): void {
  const left = cluster.forced.filter((one) => {
    const { until } = one.state;
    return subject !== null && one.subject !== subject && (until === null || until > atMs);
  });
  cluster.forced = subject === null || state === null ? left : [...left, { subject, state }];
}

function takeMove(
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

/** The latest ones, and always the one in force, however many were withdrawn after it. */
export function pruneRevisions(revisions: readonly Revision[]): readonly Revision[] {
  const current = currentRevision(revisions);
  const first = revisions.findIndex((one) => one !== current);
  return revisions.length > REVISIONS_MAX ? revisions.toSpliced(first, 1) : revisions;
}

function takePart(
  state: ClusterState,
  index: number,
  { digest, at, size, data }: Extract<Command, { kind: "part" }>,
): void {
  const { incoming } = state;
  if (at + data.length > size || size > CHANGE_SIZE_MAX) return;
  const known = incoming.get(digest);
  if (known === undefined) {
    let sum = size;
    for (const { octets } of incoming.values()) sum += octets.length;
    // Changes that were begun and never made.
    if (sum > CHANGE_SIZE_MAX) forgetIncoming(state);
    if (incoming.size === 0) state.incomingFrom = index;
  }
  const file = known ?? { octets: new Uint8Array(size), got: 0 };
  // In order: a part that is missing makes the file incomplete, and a second copy changes nothing.
  if (at !== file.got || file.octets.length !== size) return;
  incoming.set(digest, file);
  file.octets.set(data, at);
  file.got += data.length;
}

function forgetIncoming(state: ClusterState): void {
  state.incoming.clear();
  state.incomingFrom = 0;
}

function decide(state: ClusterState, command: Extract<Command, { kind: "change" }>): Outcome {
  const { kind: _, base, plan, ...rest } = command;
  const { request } = rest;
  const known = state.revisions.findLast((one) => one.request === request);
  if (known !== undefined) return { kind: "repeated", revision: known };
  const rolledOut = stagedRevision(state);
  if (rolledOut !== null) return { kind: "busy", request, rolledOut };
  const current = currentNumber(state);
  if (base !== current) return { kind: "conflict", request, current };
  const files = new Map<FileDigest, Uint8Array>();
  for (const [digest, { octets, got }] of state.incoming) {
    if (got === octets.length) files.set(digest, octets);
  }
  const text = files.get(command.tree);
  const tree = text === undefined ? null : treeOf(text);
  const old = new Set(state.tree.values());
  const isThere = (digest: FileDigest): boolean => files.has(digest) || old.has(digest);
  if (tree === null || ![...tree.values()].every(isThere)) return { kind: "incomplete", request };
  const staged = plan && { rollout: beginRollout(plan, request, rest.atMs) };
  // Also of revisions that were withdrawn none has the same number.
  const number = (state.revisions.at(-1)?.number ?? 0) + 1;
  const revision = { ...rest, number, ...staged };
  return { kind: "accepted", revision, files };
}

export type RolledOut = Revision & Required<Pick<Revision, "rollout">>;

interface Listed {
  readonly number: number;
  readonly rollout?: { readonly percent: number } | undefined;
}

/** The one in force: the last that all clients get, or got. */
export function currentRevision<T extends Listed>(revisions: readonly T[]): T | undefined {
  return revisions.findLast(({ rollout }) => (rollout?.percent ?? 100) === 100);
}

/** The one that a revision has replaced: those that were withdrawn do not count. */
export function revisionBefore(revisions: readonly Listed[], revision: number): number {
  return (
    currentRevision(revisions.filter(({ number }) => number < revision))?.number ?? revision - 1
  );
}

export function currentNumber({ revisions }: Pick<ClusterState, "revisions">): number {
  return currentRevision(revisions)?.number ?? 0;
}

/** The revision that only a part of the clients gets; null without a rollout. */
export function stagedRevision({ revisions }: Pick<ClusterState, "revisions">): RolledOut | null {
  const last = revisions.at(-1);
  return isRunning(last?.rollout) ? (last as RolledOut) : null;
}

function treeOf(text: Uint8Array): Tree | null {
  return parseTree(new TextDecoder().decode(text));
}
