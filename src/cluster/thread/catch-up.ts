// SPDX-License-Identifier: Apache-2.0
/**
 * Detects when a Raft server has caught up, that is, applied everything that the cluster has
 * committed. It serves none of the states in between, because resolvers would cache the answers of
 * old revisions, even of those that were rolled back. This file also gets urgent changes to a
 * server whose disk accepts no entries.
 */

import type { RaftReport } from "../../runtime/threads/cluster-messages.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Entry, Message } from "../../state/raft/types.ts";
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { AskPeer } from "../raft/peer-questions.ts";
import type { ClusterView } from "./status.ts";

export interface CatchUp {
  /** Call this with each Raft message, even one that cannot be processed. */
  observe(message: Message): void;
  /**
   * True if no later entry is known to be committed, or only a few that arrived during the
   * catch-up.
   */
  isLast(entry: Pick<Entry, "index" | "term">): boolean;
}

/**
 * Under steady changes, a server with a slow disk always lags by some entries. This many are
 * tolerated.
 */
const STEADY_LAG_MAX = 64;

export function createCatchUp(raft: Pick<Raft, "term" | "commit">): CatchUp {
  /**
   * The leader's commit index. This server's own `commit` covers only the entries that have
   * arrived.
   */
  let leaderCommit = 0;
  let wasCurrent = false;
  /** The commit index at the time when this server fell behind. */
  let goal = Number.POSITIVE_INFINITY;
  return {
    observe(message) {
      if (message.kind === "append" && message.term >= raft.term) leaderCommit = message.commit;
    },
    isLast({ index, term }) {
      const knownCommit = Math.max(raft.commit, leaderCommit);
      goal = Math.min(goal, knownCommit);
      if (index < goal || index < knownCommit - STEADY_LAG_MAX) return false;

      goal = Number.POSITIVE_INFINITY;
      // A new leader knows the commit index only once an entry of its own term is committed.
      wasCurrent ||= term === raft.term;
      return wasCurrent;
    },
  };
}

/** True if another server has a later revision, so that followers should connect there. */
export function isBehind({ state, statuses }: Pick<ClusterView, "state" | "statuses">): boolean {
  const ownRevision = state.revisions.at(-1)?.number ?? 0;
  return [...statuses.values()].some(({ revision }) => revision > ownRevision);
}

/**
 * For a server whose disk accepts no entries. Returns a function that fetches the cluster's drains
 * from the server that is furthest ahead, and notices if a staged revision was withdrawn.
 */
export function createDrainFetcher(
  ask: AskPeer,
  post: (report: RaftReport) => void,
  onWithdrawn: () => void,
) {
  let fetchedIndex = 0;
  return async ({ state, statuses }: Pick<ClusterView, "state" | "statuses">): Promise<void> => {
    const candidates = [...statuses].map(([name, { history }]) => ({
      name,
      index: history?.committed.index ?? 0,
    }));
    const [best] = candidates.sort((a, b) => b.index - a.index);
    if (best === undefined || best.index <= fetchedIndex) return;

    const saved = (await ask(best.name, { kind: "state" })) as SavedCluster;
    const { index } = saved;
    // An equal index is accepted, because the local state may include an entry that was neither
    // saved nor announced.
    if (index < state.index || index <= fetchedIndex) return;

    fetchedIndex = index;
    if (announceUrgent(saved, state, post)) onWithdrawn();
  };
}

/**
 * Announces the urgent parts of a `later` state that cannot be saved, which need no disk: the
 * drains, and the withdrawal of the staged revision of the `own` state. Returns true if that was
 * withdrawn.
 */
export function announceUrgent(
  later: SavedCluster,
  own: Pick<SavedCluster, "revisions">,
  post: (report: RaftReport) => void,
): boolean {
  post({ kind: "forced", index: later.index, list: later.forced });

  const staged = own.revisions.findLast(({ rollout }) => rollout !== undefined);
  if (staged === undefined) return false;

  // Followers get only the revisions that are served, so a missing one counts as withdrawn too.
  const { rollout } = later.revisions.find(({ number }) => number === staged.number) ?? {};
  if ((rollout?.percent ?? 0) > 0) return false;
  post({ kind: "staged", staged: null });
  return true;
}
