// SPDX-License-Identifier: Apache-2.0
/**
 * Changes the members of the cluster step by step: the intended members are regularly compared with
 * the actual ones (level, not edge). Commands of operators only change the list of intended
 * members.
 */

import { nextMembers } from "../../../raft/members.ts";
import type { ClusterAnswers, ServerOptions } from "../../../revision/documents.ts";
import type { ChangeService } from "../thread/changes.ts";
import { historyTrouble, type Known } from "../thread/status.ts";
import type { Driver } from "./driver.ts";
import { checkServerOptions } from "./servers.ts";

/** Begins the cluster if that is this server's part, or has the leader take in who has come. */
export function checkMembers(driver: Driver, known: Known, now: number): void {
  if (historyTrouble(known) !== "") return;
  const { name, servers, state, raft, own, statuses } = known;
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
  wish: ServerOptions,
  changes: ChangeService,
  { name, servers, raft, state, statuses }: Known,
): Promise<ClusterAnswers["server"]> {
  const reachable = new Set([name, ...statuses.keys()]);
  const address = checkServerOptions(wish, { servers, changes: state.servers, raft, reachable });
  const { author, removed } = wish;
  await changes.changeServer({ name: wish.name, address, removed, author, atMs: Date.now() });
  return { kind: "done" };
}
