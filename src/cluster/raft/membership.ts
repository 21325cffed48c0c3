// SPDX-License-Identifier: Apache-2.0
/**
 * Changes the members of the cluster step by step: the intended members are regularly compared with
 * the actual ones (level, not edge). Commands of operators only change the list of intended
 * members.
 */

import { attempts } from "../../base/system/attempts.ts";
import { nextMembers } from "../../state/raft/members.ts";
import type { ClusterAnswers, ServerOptions } from "../../state/revision/documents.ts";
import type { ChangeService } from "../thread/changes.ts";
import { type ClusterView, historyTrouble } from "../thread/status.ts";
import type { Driver } from "./driver.ts";
import type { Peers } from "./peers.ts";
import { type ClusterServer, checkServerOptions } from "./servers.ts";

/** The leader lets a removed server go at its next poll, unless it needs its vote. Milliseconds. */
const DISMISSAL_MS_MAX = 5000;

/** Begins the cluster if that is this server's part, or has the leader admit new servers. */
export function checkMembers(driver: Driver, view: ClusterView, now: number): void {
  if (historyTrouble(view) !== "" || view.portTrouble) return;
  const { name, servers, state, raft, own, statuses } = view;
  const others = servers.filter((one) => one.name !== name);
  const present = [own.id, ...[...statuses.values()].map(({ id }) => id)];
  if (own.isMember) {
    const gone = state.servers.filter(({ removed }) => removed).map((one) => one.name);
    const next = raft.role === "leader" ? nextMembers(raft, present, now, gone) : null;
    if (next !== null) driver.proposeMembers(next);
    return;
  }
  const isFirst = others.every((one) => name < one.name);
  const areFree = others.every((one) => statuses.get(one.name)?.isMember === false);
  if (isFirst && areFree) driver.found(present);
}

/** Takes a server in, or removes it, if that can be. */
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
