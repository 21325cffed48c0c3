// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks "newcomers": machines that an operator has added to a pool, and that have never been up.
 * Such a machine has carried no clients, so `minUpRatio` must not count it as failed. With two
 * working machines and a ratio of 0.7, a third one that is still being installed would otherwise
 * send all clients to the next pool. starts.ts does the same for discovered endpoints.
 *
 * Invariants
 *   new-until-up  A newcomer stays one until it is in service for the first time, also over a restart.
 *   new-needs-company  A change that keeps less than half of a pool's machines has no newcomers. Otherwise
 *       the first one of ten new machines would get the clients of all ten.
 */
import type { EndpointVerdict } from "../health/verdict.ts";
import { findResource } from "../resource/changes.ts";
import type { DesiredState, Endpoint, Pool } from "../resource/types.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import type { SteeringCore } from "./state.ts";

type Pools = Pick<DesiredState, "pools">;

/** An endpoint with another address is another machine. */
export function describeMachine(pool: string, { id, host, target, v4, v6 }: Endpoint): string {
  return `${pool}/${id} ${host ?? target ?? `${v4} ${v6}`}`;
}

/** The machines that `after` adds to pools of `before`, as `describeMachine` gives them. */
export function listNewcomers(before: Pools, after: Pools): string[] {
  return after.pools.flatMap((pool) => {
    const old = findResource(before.pools, pool.id);
    if (old === undefined || old.endpoints === pool.endpoints) return [];

    const [known, wanted] = [listWrittenMachines(old), listWrittenMachines(pool)];
    const added = [...wanted].filter((machine) => !known.has(machine));
    const keptCount = wanted.size - added.length;
    const hasCompany = keptCount > 0 && keptCount >= known.size / 2;
    return hasCompany ? added : [];
  });
}

function listWrittenMachines({ id, endpoints }: Pool): Set<string> {
  const written = endpoints.filter(({ from }) => from === undefined);
  return new Set(written.map((endpoint) => describeMachine(id, endpoint)));
}

/** Adds the newcomers of the wanted configuration, and forgets those that it does not have. */
export function noteNewcomers(core: SteeringCore, before: Pools): void {
  const { newcomers, desired } = core;
  if (newcomers.size > 0) {
    const wanted = new Set(desired.pools.flatMap((pool) => [...listWrittenMachines(pool)]));
    for (const machine of newcomers) if (!wanted.has(machine)) newcomers.delete(machine);
  }
  for (const machine of listNewcomers(before, desired)) newcomers.add(machine);
}

/** Marks the verdicts of newcomers. Removes those from the set that are in service. */
export function markNewcomers(
  { endpoints }: EndpointIndex,
  newcomers: Set<string>,
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (newcomers.size === 0) return verdicts;

  return verdicts.map((verdict, i) => {
    const machine = describeMachine(endpoints[i]!.pool, endpoints[i]!.endpoint);
    if (verdict.status === "up" || verdict.status === "degraded") newcomers.delete(machine);
    return newcomers.has(machine) ? { ...verdict, isNew: true } : verdict;
  });
}
