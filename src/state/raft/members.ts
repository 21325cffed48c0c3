// SPDX-License-Identifier: Apache-2.0
/**
 * Founds a Raft cluster, and moves its members step by step towards the intended ones: the servers
 * in the configuration, each with its present disk.
 *
 * A server that lost its disk does not know its votes and acknowledgements any more. It must not
 * return under its old id, so each new log has a new id: `ns3/5f2c…`. The leader removes the old
 * id, lets the new one copy all data, and then makes it a voter, one step at a time (P4 of
 * replication.ts).
 *
 * Invariants
 *   Q1  A cluster is founded by all its servers together, each without a log. So servers that have
 *       lost their logs can never found a second cluster.
 *   Q2  An id is removed only if its server has left the cluster, or if it does not respond and
 *       there is another id with the same server name.
 *   Q3  No voter is removed if the remaining ones could not form a majority: the removal could be
 *       neither committed nor undone.
 */
import { assert } from "../../base/common/assert.ts";
import { appendEntries, currentMembersOf, lastIndex } from "./log.ts";
import { type Raft, resetElectionTimer, setTerm } from "./state.ts";
import type { Entry, Members, NodeId } from "./types.ts";

/** `ns3/5f2c…` is the server ns3. */
export function serverOf(id: NodeId): string {
  return id.slice(0, id.lastIndexOf("/"));
}

/** Returns the first entry of the log. `ids` has one id for each configured server (Q1). */
export function foundingEntry(ids: readonly NodeId[]): Entry {
  const members = { voters: [...ids].sort(), learners: [] };
  return { index: 1, term: 1, kind: "members", members };
}

/**
 * Founds a cluster of these servers, including this one. One server may do so alone if none of them
 * has a log. The others learn the members from the log.
 */
export function found(raft: Raft, ids: readonly NodeId[], now: number): void {
  assert(lastIndex(raft.log) === 0, "only a server without a log can found a cluster");
  appendEntries(raft.log, [foundingEntry(ids)]);
  setTerm(raft, Math.max(1, raft.term), raft.vote);
  resetElectionTimer(raft, now);
}

/**
 * Returns the members after the next single step towards the ids that are `present`, or null if
 * nothing is to be done. `gone` names the servers that have been removed from the cluster.
 */
export function nextMembers(
  raft: Raft,
  present: readonly NodeId[],
  now: number,
  gone: readonly string[] = [],
): Members | null {
  const { voters, learners } = currentMembersOf(raft.log);
  const isAlive = (id: NodeId): boolean => {
    const peer = raft.peers.get(id);
    return (
      id === raft.id ||
      (peer !== undefined && now - peer.lastContactAt <= 2 * raft.timing.electionMs)
    );
  };

  // Whether the id is to be removed (Q2).
  const isObsolete = (id: NodeId): boolean =>
    gone.includes(serverOf(id)) ||
    (!isAlive(id) &&
      !present.includes(id) &&
      present.some((other) => serverOf(other) === serverOf(id)));

  // A voter is removed only if the remaining ones still have a live majority (Q3).
  const canSpare = (id: NodeId): boolean => {
    const rest = voters.filter((other) => other !== id);
    return rest.filter(isAlive).length * 2 > rest.length;
  };

  const obsoleteVoter = voters.find((id) => isObsolete(id) && canSpare(id));
  if (obsoleteVoter !== undefined)
    return { voters: voters.filter((id) => id !== obsoleteVoter), learners };

  const obsoleteLearner = learners.find(isObsolete);
  if (obsoleteLearner !== undefined)
    return { voters, learners: learners.filter((id) => id !== obsoleteLearner) };

  const readyLearner = learners.find((id) => isAlive(id) && hasCaughtUp(raft, id));
  if (readyLearner !== undefined) {
    return {
      voters: [...voters, readyLearner].sort(),
      learners: learners.filter((id) => id !== readyLearner),
    };
  }

  const excludedServers = [...[...voters, ...learners].map(serverOf), ...gone];
  const fresh = present.find((id) => !excludedServers.includes(serverOf(id)));
  return fresh === undefined ? null : { voters, learners: [...learners, fresh] };
}

/**
 * A learner is promoted only if it lacks few entries. Otherwise it could delay every commit until
 * it has caught up.
 */
function hasCaughtUp({ log, peers }: Raft, id: NodeId): boolean {
  return (peers.get(id)?.match ?? 0) >= lastIndex(log) - LAG_MAX;
}

const LAG_MAX = 16;
