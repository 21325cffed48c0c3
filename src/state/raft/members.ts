// SPDX-License-Identifier: Apache-2.0
/**
 * Determines the intended members: the servers in the configuration, each with its present disk.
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
import { appendEntries, lastIndex, membersOf } from "./log.ts";
import { type Raft, resetElectionTimer, setTerm } from "./state.ts";
import type { Entry, Members, NodeId } from "./types.ts";

/** `ns3/5f2c…` is the server ns3. */
export function serverOf(id: NodeId): string {
  return id.slice(0, id.lastIndexOf("/"));
}

/** Q1: the first entry of the log. `ids`: one for each server that is configured. */
export function foundingEntry(ids: readonly NodeId[]): Entry {
  const members = { voters: [...ids].sort(), learners: [] };
  return { index: 1, term: 1, kind: "members", members };
}

/**
 * Begins a cluster of these servers, this one among them. One server alone may do so, when none of them
 * has a log; the others learn from the log who they are.
 */
export function found(raft: Raft, ids: readonly NodeId[], now: number): void {
  assert(lastIndex(raft.log) === 0, "only a server without a log can found a cluster");
  appendEntries(raft.log, [foundingEntry(ids)]);
  setTerm(raft, Math.max(1, raft.term), raft.vote);
  resetElectionTimer(raft, now);
}

/**
 * The next step from the members in force to those that are `present`; null if there is none. `gone`: names
 * of servers that are to take part no more.
 */
export function nextMembers(
  raft: Raft,
  present: readonly NodeId[],
  now: number,
  gone: readonly string[] = [],
): Members | null {
  const { voters, learners } = membersOf(raft.log);
  const isAlive = (id: NodeId): boolean => {
    const peer = raft.peers.get(id);
    return (
      id === raft.id ||
      (peer !== undefined && now - peer.lastContactAt <= 2 * raft.timing.electionMs)
    );
  };
  const isOver = (id: NodeId): boolean =>
    gone.includes(serverOf(id)) ||
    (!isAlive(id) &&
      !present.includes(id) &&
      present.some((other) => serverOf(other) === serverOf(id)));
  // Q3.
  const canSpare = (id: NodeId): boolean => {
    const rest = voters.filter((other) => other !== id);
    return rest.filter(isAlive).length * 2 > rest.length;
  };
  const lost = voters.find((id) => isOver(id) && canSpare(id));
  if (lost !== undefined) return { voters: voters.filter((id) => id !== lost), learners };
  const idle = learners.find(isOver);
  if (idle !== undefined) return { voters, learners: learners.filter((id) => id !== idle) };
  const ready = learners.find((id) => isAlive(id) && hasCaughtUp(raft, id));
  if (ready !== undefined) {
    return { voters: [...voters, ready].sort(), learners: learners.filter((id) => id !== ready) };
  }
  const taken = [...[...voters, ...learners].map(serverOf), ...gone];
  const fresh = present.find((id) => !taken.includes(serverOf(id)));
  return fresh === undefined ? null : { voters, learners: [...learners, fresh] };
}

/** A voter that lacks much would hold back every change until it has that. */
function hasCaughtUp({ log, peers }: Raft, id: NodeId): boolean {
  return (peers.get(id)?.match ?? 0) >= lastIndex(log) - LAG_MAX;
}

const LAG_MAX = 16;
