// SPDX-License-Identifier: Apache-2.0
/**
 * Changes the members of the cluster step by step: the intended members are regularly compared with
 * the actual ones (level, not edge). Commands of operators only change the list of intended
 * members.
 */

import { nextMembers } from "../../raft/members.ts";
import type { ClusterAnswers, ServerOptions } from "../../revision/documents.ts";
import type { ChangeService } from "../thread/changes.ts";
import { type ClusterView, historyTrouble } from "../thread/status.ts";
import type { Driver } from "./driver.ts";
import { checkServerOptions } from "./servers.ts";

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
