// SPDX-License-Identifier: Apache-2.0
/**
 * Extra safety checks around Raft, based on a summary of its history that each server sends to the
 * others. Raft assumes that each disk keeps what was written to it, but operators restore backups
 * and copy machines.
 *
 * Invariants
 *   H1  A server with the history of another cluster is not admitted, and its reports are ignored.
 *       Entries of two clusters can have equal indexes and terms, so Raft would mix them.
 *   H2  No server votes for a log, its own included, that lacks an entry which a reachable server
 *       knows to be committed.
 *   H3  A "suspect" server, whose log was restored or has lost its end, may have been the only
 *       other one with such an entry. Until it has caught up, it takes part in elections only while
 *       it reaches all voters.
 *   H4  A saved state was committed, even if the log has lost its entries. A shorter log gets no
 *       vote, because its new entries would be mistaken for those that the state contains. If no
 *       other server can send them, the log restarts after the state, and the others get that state
 *       as a snapshot.
 */

import {
  currentMembersOf,
  lastIndex as lastIndexOf,
  lastTerm as lastTermOf,
  termAt,
} from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Message, NodeId, SnapshotMeta } from "../../state/raft/types.ts";
import type { SavedCluster } from "../../state/revision/changes.ts";

/** Part of the status that servers send each other. */
export interface History {
  /** The ids of the server and of the members in its log; empty without a log. */
  readonly ids: readonly NodeId[];
  /** The last entry that it knows to be committed. */
  readonly committed: { readonly index: number; readonly term: number };
  /** The first and the last revision that it keeps, each with the id of its request. */
  readonly revisions: readonly { readonly number: number; readonly request: string }[];
  /** True once an entry has changed its saved state. */
  readonly hasState: boolean;
  /** See `SavedCluster`. */
  readonly recoveredTerm?: number;
}

type State = Pick<SavedCluster, "index" | "revisions" | "recoveredTerm">;
/** By name. */
type Statuses = ReadonlyMap<string, { readonly history?: History }>;

export function summariseHistory({ id, log, commit }: Raft, state: State): History {
  const { voters, learners } = currentMembersOf(log);
  // After a restart only the saved state shows how much was committed. Its index is used if the log
  // has that entry.
  const index = state.index > commit && termAt(log, state.index) !== null ? state.index : commit;
  const ends = [...state.revisions.slice(0, 1), ...state.revisions.slice(-1)];

  return {
    ids: voters.length === 0 ? [] : [...new Set([id, ...voters, ...learners])],
    committed: { index, term: termAt(log, index) ?? 0 },
    revisions: ends.map(({ number, request }) => ({ number, request })),
    hasState: state.index > 0,
    ...(state.recoveredTerm && { recoveredTerm: state.recoveredTerm }),
  };
}

/**
 * True if `other` is the history of another cluster (H1): it has a revision of the same number from
 * another request, or both have a log and share no member id. Ids and requests are random, so two
 * clusters have none in common.
 */
export function isForeign(other: History | undefined, own: History, { revisions }: State): boolean {
  if (other === undefined) return false;
  for (const { number, request } of other.revisions) {
    if (revisions.some((ours) => ours.number === number && ours.request !== request)) return true;
  }

  const { ids } = other;
  return ids.length > 0 && own.ids.length > 0 && !ids.some((id) => own.ids.includes(id));
}

/** What this server knows when it judges an election. */
interface Electorate {
  readonly raft: Raft;
  /** The saved state, with the index of the last entry that changed it. */
  readonly state: Pick<State, "index">;
  /** Those of the other reachable servers. */
  readonly statuses: Statuses;
  /** This server's log may lack entries that it has acknowledged (H3). */
  readonly isSuspect: boolean;
}

/**
 * Whether a request for votes, from this server or another, may pass (H2, H3, H4). The candidate's
 * log ends at `lastIndex` and `lastTerm`. It must reach the saved state, and the last committed
 * entry of every reachable server.
 */
export function mayElect(
  { lastIndex, lastTerm }: Pick<Extract<Message, { kind: "vote" }>, "lastIndex" | "lastTerm">,
  view: Electorate,
): boolean {
  if (mustWait(view) || lastIndex < view.state.index) return false;
  return [...view.statuses.values()].every(({ history }) => {
    const { index = 0, term = 0 } = history?.committed ?? {};
    return lastTerm > term || (lastTerm === term && lastIndex >= index);
  });
}

/**
 * Returns the point at which a log that is shorter than the saved state must restart (H4); null if
 * it need not, or not yet. `savedAtStart` is the index of the state at the start. A state that
 * arrived later is ahead of the log only until the leader has sent the rest.
 */
export function findResumePoint(
  view: Electorate & { readonly state: Pick<SavedCluster, "snapshot"> },
  savedAtStart: number,
): SnapshotMeta | null {
  const { raft, state, statuses } = view;
  const { log } = raft;
  const isShort = lastIndexOf(log) > 0 && lastIndexOf(log) < savedAtStart;
  if (!isShort || raft.leader !== "" || mustWait(view)) return null;

  const { index, snapshot } = state;
  const canSendLostEntries = ({ history }: { readonly history?: History }): boolean =>
    (history?.committed.index ?? 0) >= index;
  if ([...statuses.values()].some(canSendLostEntries)) return null;

  // Without the term and the members at that index, those at the end of the log are taken.
  return snapshot ?? { index, term: lastTermOf(log), members: currentMembersOf(log) };
}

/** A suspect server takes no part in elections while a voter is unreachable (H3). */
function mustWait({ raft, statuses, isSuspect }: Electorate): boolean {
  const isReachable = (id: NodeId): boolean => id === raft.id || statuses.has(serverOf(id));
  return isSuspect && !currentMembersOf(raft.log).voters.every(isReachable);
}

/**
 * True once this server has applied an entry of the current term, and everything that the leader
 * reports as committed. It is then no longer suspect (H3).
 */
export function hasCaughtUp(raft: Raft, statuses: Statuses): boolean {
  if (raft.leader === "" || termAt(raft.log, raft.applied) !== raft.term) return false;
  if (raft.leader === raft.id) return true;
  const leader = statuses.get(serverOf(raft.leader));
  return leader !== undefined && raft.applied >= (leader.history?.committed.index ?? 0);
}
