// SPDX-License-Identifier: Apache-2.0
/**
 * Detects when a server has applied all that the cluster has agreed on. Until then nothing is served of it:
 * resolvers would keep the answers of old revisions, also of those that were rolled back.
 */

import type { RaftReport } from "../../runtime/threads/messages.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Entry, Message } from "../../state/raft/types.ts";
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { AskPeer } from "../raft/peer-questions.ts";
import type { ClusterView } from "./status.ts";

export interface CatchUp {
  /** To be called with each message, also while it cannot be taken in. */
  observe(message: Message): void;
  /** No later entry is known to be committed; or only a few, which came while it caught up. */
  isLast(entry: Pick<Entry, "index" | "term">): boolean;
}

/** Under steady changes a server with a slow disk is always behind by some entries. */
const STEADY_LAG_MAX = 64;

export function createCatchUp(raft: Pick<Raft, "term" | "commit">): CatchUp {
  /** The own `commit` ends with the entries that have arrived. */
  let leaderCommit = 0;
  let wasCurrent = false;
  /** What was committed when it fell behind. */
  let goal = Number.POSITIVE_INFINITY;
  return {
    observe(message) {
      if (message.kind === "append" && message.term >= raft.term) leaderCommit = message.commit;
    },
    isLast({ index, term }) {
      const known = Math.max(raft.commit, leaderCommit);
      goal = Math.min(goal, known);
      if (index < goal || index < known - STEADY_LAG_MAX) return false;
      goal = Number.POSITIVE_INFINITY;
      // A new leader knows how much is committed only when an entry of its own is.
      wasCurrent ||= term === raft.term;
      return wasCurrent;
    },
  };
}

/** Another server has a later revision, so followers are better served there. */
export function isBehind({ state, statuses }: Pick<ClusterView, "state" | "statuses">): boolean {
  const own = state.revisions.at(-1)?.number ?? 0;
  return [...statuses.values()].some(({ revision }) => revision > own);
}

/**
 * For a server whose disk takes no entries: gives what fetches the common drains from the server that is
 * furthest ahead, and with them the withdrawal of a staged revision.
 */
export function createDrainFetcher(
  ask: AskPeer,
  post: (report: RaftReport) => void,
  onWithdrawn: () => void,
) {
  let fetched = 0;
  return async ({ state, statuses }: Pick<ClusterView, "state" | "statuses">): Promise<void> => {
    const ahead = [...statuses].map(([name, { history }]) => ({
      name,
      index: history?.committed.index ?? 0,
    }));
    const [best] = ahead.sort((a, b) => b.index - a.index);
    if (best === undefined || best.index <= fetched) return;
    const saved = (await ask(best.name, { kind: "state" })) as SavedCluster;
    const { index } = saved;
    // The own state may have an entry that is not saved, and not announced.
    if (index < state.index || index <= fetched) return;
    fetched = index;
    if (announceUrgent(saved, state, post)) onWithdrawn();
  };
}

/**
 * Announces what needs no disk of a `later` state that cannot be saved, and may be urgent: the drains, and
 * that the last staged revision of the `own` state was withdrawn. True if it was.
 */
export function announceUrgent(
  later: SavedCluster,
  own: Pick<SavedCluster, "revisions">,
  post: (report: RaftReport) => void,
): boolean {
  post({ kind: "forced", index: later.index, list: later.forced });
  const staged = own.revisions.findLast(({ rollout }) => rollout !== undefined);
  if (staged === undefined) return false;
  // Servers that follow the cluster get only the revisions that are served.
  const { rollout } = later.revisions.find(({ number }) => number === staged.number) ?? {};
  if ((rollout?.percent ?? 0) > 0) return false;
  post({ kind: "staged", staged: null });
  return true;
}
