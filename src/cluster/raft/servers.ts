// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the intended members of a Raft cluster: the servers in the configuration, with the later
 * changes by `azimuth fleet add` and `remove`. It also checks whether such a change is allowed.
 *
 * A removed server stays connected until its vote is no longer needed. So it receives the entry
 * with its removal, and can be the leader until then.
 */
import { listenText, parsePeerAddress } from "../../state/config/listen.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import { currentMembersOf } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { ServerChange } from "../../state/revision/changes.ts";
import type { ServerOptions } from "../../state/revision/documents.ts";

export type ClusterServer = RaftCluster["servers"][number];

/** Lists the intended servers, sorted by name. */
export function listCurrentServers(
  configured: readonly ClusterServer[],
  changes: readonly ServerChange[],
): readonly ClusterServer[] {
  const changed = new Map(changes.map((change) => [change.name, change]));
  const retained = configured.filter(({ name }) => !changed.has(name));
  const added = changes.flatMap(({ name, address, removed }) => {
    const parsed = removed ? null : parsePeerAddress(address);
    return parsed === null ? [] : [{ name, address: parsed }];
  });
  return [...retained, ...added].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Lists the servers to stay connected to: the intended ones, and removed ones that are still
 * members of Raft.
 */
export function listConnectedServers(
  configured: readonly ClusterServer[],
  changes: readonly ServerChange[],
  raft: Raft,
): readonly ClusterServer[] {
  const { voters, learners } = currentMembersOf(raft.log);
  const members = new Set([...voters, ...learners].map(serverOf));
  const leaving = changes.flatMap(({ name, address, removed }) => {
    const parsed = removed && members.has(name) ? parsePeerAddress(address) : null;
    return parsed === null ? [] : [{ name, address: parsed }];
  });
  return [...listCurrentServers(configured, changes), ...leaving];
}

export interface MembershipState {
  readonly servers: readonly ClusterServer[];
  readonly changes: readonly ServerChange[];
  readonly raft: Raft;
  /** Names of the reachable servers, including this one. */
  readonly reachable: ReadonlySet<string>;
}

/**
 * Checks a request to add or remove a server, and returns that server's address. Throws the reason
 * if it is refused.
 */
export function checkServerOptions(options: ServerOptions, cluster: MembershipState): string {
  const { name, removed } = options;
  const { servers, changes } = cluster;
  const known = servers.find((server) => server.name === name);

  if (removed) {
    if (known === undefined) {
      const names = servers.map((server) => server.name).join(", ");
      throw new Error(`there is no server ${name} in the cluster: it has ${names}`);
    }
    checkQuorumWithout(name, cluster);
    return listenText(known.address);
  }

  const previousAddress = changes.find((change) => change.name === name)?.address;
  const text =
    options.address || (known === undefined ? previousAddress : listenText(known.address));
  if (text === undefined) throw new Error(`${name} needs an address, such as 192.0.2.1:5301`);
  const address = parsePeerAddress(text);
  if (address === null) {
    throw new Error(`${text} is not an address with a port that the others can reach`);
  }

  if (known !== undefined && listenText(known.address) === listenText(address)) {
    throw new Error(`${name} is in the cluster already, at ${listenText(address)}`);
  }
  return listenText(address);
}

/**
 * Throws unless the remaining voters have a reachable majority without this server (Q3 of
 * src/state/raft/members.ts).
 */
function checkQuorumWithout(name: string, { raft, reachable }: MembershipState): void {
  const remaining = currentMembersOf(raft.log)
    .voters.map(serverOf)
    .filter((voter) => voter !== name);
  if (remaining.length === 0)
    throw new Error(`${name} is the only server of the cluster, and cannot be removed`);

  const missing = remaining.filter((voter) => !reachable.has(voter));
  if ((remaining.length - missing.length) * 2 > remaining.length) return;
  throw new Error(
    `without ${name} the cluster would have no majority, because ${missing.join(", ")} cannot be reached. First start or remove ${missing.join(", ")}`,
  );
}
