// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the histories of servers. Raft assumes that each disk keeps what was written to it, but
 * operators restore backups and copy machines.
 *
 * Invariants
 *   H1  A server with the history of another cluster is not taken in, and its reports do not count.
 *       Entries of two clusters can have equal indexes and terms, so Raft would mix them.
 *   H2  No server votes for a log, its own included, that lacks an entry which a reachable server
 *       knows to be committed.
 *   H3  A server whose log was restored or has lost its end may have been the only other one with such
 *       an entry. Until it has caught up, it takes part in elections only while it reaches all voters.
 *   H4  A saved state was committed, even if the log has lost its entries. No shorter log gets a vote:
 *       its new entries would be taken for those that the state has. If no other server sends them,
 *       the log goes on behind the state, and the others get that state as a snapshot.
 */

import {
  lastIndex as lastIndexOf,
  lastTerm as lastTermOf,
  membersOf,
  termAt,
} from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Message, NodeId, SnapshotMeta } from "../../state/raft/types.ts";
import type { SavedCluster } from "../../state/revision/changes.ts";

/** Part of the status that servers send each other. */
export interface History {
  /** The server and the members that its log names; none without a log. */
  readonly ids: readonly NodeId[];
  /** The last entry that it knows to be committed. */
  readonly committed: { readonly index: number; readonly term: number };
  /** The first and the last one that it keeps. */
  readonly revisions: readonly { readonly number: number; readonly request: string }[];
  /** Some entry has changed its saved state. */
  readonly hasState: boolean;
  /** See `SavedCluster`. */
  readonly recoveredTerm?: number;
}

type State = Pick<SavedCluster, "index" | "revisions" | "recoveredTerm">;
/** By name. Servers of earlier versions send no history. */
type Statuses = ReadonlyMap<string, { readonly history?: History }>;

export function historyOf({ id, log, commit }: Raft, state: State): History {
  const { voters, learners } = membersOf(log);
  // After a restart only the saved state shows how much was committed.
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

/** H1. Ids and requests are random, so two clusters have none in common. */
export function isForeign(other: History | undefined, own: History, { revisions }: State): boolean {
  if (other === undefined) return false;
  for (const { number, request } of other.revisions) {
    if (revisions.some((ours) => ours.number === number && ours.request !== request)) return true;
  }
  const { ids } = other;
  return ids.length > 0 && own.ids.length > 0 && !ids.some((id) => own.ids.includes(id));
}

interface Electorate {
  readonly raft: Raft;
  readonly state: Pick<State, "index">;
  readonly statuses: Statuses;
  readonly isSuspect: boolean;
}

/** H2, H3, H4: whether a request for votes, of this server or of another one, may pass. */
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
 * H4: where the log has to go on now; null if it need not. `savedAtStart`: the index of the state then.
 * A state that has come since then is ahead of the log only until the leader has sent the rest.
 */
export function resumePoint(
  view: Electorate & { readonly state: Pick<SavedCluster, "snapshot"> },
  savedAtStart: number,
): SnapshotMeta | null {
  const { raft, state, statuses } = view;
  const { log } = raft;
  const isShort = lastIndexOf(log) > 0 && lastIndexOf(log) < savedAtStart;
  if (!isShort || raft.leader !== "" || mustWait(view)) return null;
  const { index, snapshot } = state;
  const isElsewhere = ({ history }: { readonly history?: History }): boolean =>
    (history?.committed.index ?? 0) >= index;
  if ([...statuses.values()].some(isElsewhere)) return null;
  // Earlier versions have saved the index alone.
  return snapshot ?? { index, term: lastTermOf(log), members: membersOf(log) };
}

/** H3. */
function mustWait({ raft, statuses, isSuspect }: Electorate): boolean {
  const isHere = (id: NodeId): boolean => id === raft.id || statuses.has(serverOf(id));
  return isSuspect && !membersOf(raft.log).voters.every(isHere);
}

/** H3: it has on disk all that the leader has reported as committed, with an entry of this term. */
export function hasCaughtUp(raft: Raft, statuses: Statuses): boolean {
  if (raft.leader === "" || termAt(raft.log, raft.applied) !== raft.term) return false;
  if (raft.leader === raft.id) return true;
  const leader = statuses.get(serverOf(raft.leader));
  return leader !== undefined && raft.applied >= (leader.history?.committed.index ?? 0);
}
