// SPDX-License-Identifier: Apache-2.0
/**
 * The intended members of the cluster: the servers in the configurations of the machines, with
 * later changes by operators.
 *
 * A removed server stays connected until its vote is no longer needed. So it receives the entry
 * with its removal, and can be the leader until then.
 */
import { listenText, peerAddress } from "../../state/config/listen.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import { membersOf } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { ServerChange } from "../../state/revision/changes.ts";
import type { ServerOptions } from "../../state/revision/documents.ts";

export type ClusterServer = RaftCluster["servers"][number];

/** All servers of the cluster. */
export function currentServers(
  configured: readonly ClusterServer[],
  changes: readonly ServerChange[],
): readonly ClusterServer[] {
  const changed = new Map(changes.map((one) => [one.name, one]));
  const retained = configured.filter(({ name }) => !changed.has(name));
  const others = changes.flatMap(({ name, address, removed }) => {
    const parsed = removed ? null : peerAddress(address);
    return parsed === null ? [] : [{ name, address: parsed }];
  });
  return [...retained, ...others].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Those and the ones that are still members, though they were removed. */
export function connectedServers(
  configured: readonly ClusterServer[],
  changes: readonly ServerChange[],
  raft: Raft,
): readonly ClusterServer[] {
  const { voters, learners } = membersOf(raft.log);
  const members = new Set([...voters, ...learners].map(serverOf));
  const leaving = changes.flatMap(({ name, address, removed }) => {
    const parsed = removed && members.has(name) ? peerAddress(address) : null;
    return parsed === null ? [] : [{ name, address: parsed }];
  });
  return [...currentServers(configured, changes), ...leaving];
}

/** The input of the guards. */
export interface Present {
  readonly servers: readonly ClusterServer[];
  readonly changes: readonly ServerChange[];
  readonly raft: Raft;
  /** Names of those that answer, this one too. */
  readonly reachable: ReadonlySet<string>;
}

/** The address that is meant; throws with the reason if the request is refused. */
export function checkServerOptions(options: ServerOptions, present: Present): string {
  const { name, removed } = options;
  const { servers, changes } = present;
  const known = servers.find((one) => one.name === name);
  if (removed) {
    if (known === undefined) {
      const names = servers.map((one) => one.name).join(", ");
      throw new Error(`there is no server ${name} in the cluster: it has ${names}`);
    }
    refuseLoss(name, present);
    return listenText(known.address);
  }
  const before = changes.find((one) => one.name === name)?.address;
  const text = options.address || (known === undefined ? before : listenText(known.address));
  if (text === undefined) throw new Error(`${name} needs an address, such as 192.0.2.1:5301`);
  const address = peerAddress(text);
  if (address === null) {
    throw new Error(`${text} is not an address with a port that the others can reach`);
  }
  if (known !== undefined && listenText(known.address) === listenText(address)) {
    throw new Error(`${name} is in the cluster already, at ${listenText(address)}`);
  }
  return listenText(address);
}

/** Those that are left have to be able to decide without it (Q3 of src/state/raft/members.ts). */
function refuseLoss(name: string, { raft, reachable }: Present): void {
  const rest = membersOf(raft.log)
    .voters.map(serverOf)
    .filter((one) => one !== name);
  if (rest.length === 0)
    throw new Error(`${name} is the only server of the cluster, and cannot be removed`);
  const missing = rest.filter((one) => !reachable.has(one));
  if ((rest.length - missing.length) * 2 > rest.length) return;
  throw new Error(
    `without ${name} the cluster would have no majority, because ${missing.join(", ")} cannot be reached. First start or remove ${missing.join(", ")}`,
  );
}
