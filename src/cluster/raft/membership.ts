// SPDX-License-Identifier: Apache-2.0
/**
 * Bootstraps a Raft cluster and changes its members. Commands of operators change only the list of
 * intended servers. The leader regularly compares that list with the actual members, and proposes
 * one step at a time.
 */

import { attempts } from "../../base/system/attempts.ts";
import { nextMembers } from "../../state/raft/members.ts";
import type { ClusterAnswers, ServerOptions } from "../../state/revision/documents.ts";
import type { ChangeService } from "../thread/changes.ts";
import { type ClusterView, describeHistoryTrouble } from "../thread/status.ts";
import type { Driver } from "./driver.ts";
import type { Peers } from "./peers.ts";
import { type ClusterServer, checkServerOptions } from "./servers.ts";

/**
 * The longest wait for a removed server to be disconnected. The leader drops it at its next poll,
 * unless its vote is still needed.
 */
const DISMISSAL_MS_MAX = 5000;

/**
 * On the leader, proposes the next change of members. On a server without a log, bootstraps the
 * cluster if it is the first by name and all others are reachable and have no log either.
 */
export function checkMembers(driver: Driver, view: ClusterView, now: number): void {
  if (describeHistoryTrouble(view) !== "" || view.portTrouble) return;

  const { name, servers, state, raft, own, statuses } = view;
  const others = servers.filter((server) => server.name !== name);
  const reachableIds = [own.id, ...[...statuses.values()].map(({ id }) => id)];

  if (own.isMember) {
    const removedNames = state.servers
      .filter(({ removed }) => removed)
      .map((server) => server.name);
    const next = raft.role === "leader" ? nextMembers(raft, reachableIds, now, removedNames) : null;
    if (next !== null) driver.proposeMembers(next);
    return;
  }

  const isFirst = others.every((other) => name < other.name);
  const areAllUnjoined = others.every((other) => statuses.get(other.name)?.isMember === false);
  if (isFirst && areAllUnjoined) driver.found(reachableIds);
}

/** Adds or removes a server. Throws the reason if that is not allowed. */
export async function changeServer(
  options: ServerOptions,
  changes: ChangeService,
  { name, servers, raft, state, statuses }: ClusterView,
): Promise<ClusterAnswers["server"]> {
  const reachable = new Set([name, ...statuses.keys()]);
  const address = checkServerOptions(options, { servers, changes: state.servers, raft, reachable });
  const { author, removed } = options;
  await changes.changeServer({ name: options.name, address, removed, author, atMs: Date.now() });
  return { kind: "done" };
}

/**
 * Waits until a removed server is disconnected. Until then it can still make changes, such as an invitation that
 * would outlast the operator's next command, `azimuth invite --revoke`.
 */
export async function awaitDismissal(
  name: string,
  listConnected: () => readonly ClusterServer[],
  peers: Pick<Peers, "follow">,
): Promise<void> {
  for await (const _ of attempts({ ms: DISMISSAL_MS_MAX })) {
    const connected = listConnected();
    if (connected.every((server) => server.name !== name)) return peers.follow(connected);
  }
}
