// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates whether the plans of more policies fit into memory. Planning cannot be interrupted, and
 * is needed again at each start, so steering that is too large has to be refused before it is in
 * force.
 */

import { explainShortage, MIB, measureRoom } from "../../base/system/budget/room.ts";
import { listPolicyKinds } from "../../steering/resource/equal-policies.ts";
import type { DesiredState, GeoMap } from "../../steering/resource/types.ts";

type Steering = Pick<DesiredState, "maps" | "policies" | "pools">;

/** The octets that plans take for each region. Equal policies share all this. */
const PER_REGION = {
  policy: 80,
  popOfPolicy: 0.7,
  /** For each POP of each distinct set of pools. */
  popOfPools: 18,
  /** For the new plans while a POP is out. It is divided by the number of POPs. */
  failover: 800,
} as const;
/**
 * The approximate number of regions of a map: `states` with the built-in or a city database,
 * `countries` with a country database.
 */
const REGIONS = { states: 500, countries: 250 } as const;
/** The size that a map with a database has in the table. */
const MAP_SIZE = 12 * MIB;
/**
 * A change makes new plans while the current ones still exist. This share of their size must stay
 * free for that.
 */
const REPLAN_SHARE = 0.6;
/** This much of the replanning fits into the general reserve of memory. */
const RESERVED_SIZE = 32 * MIB;
/** The most garbage that a failover of many policies leaves until the next collection. */
const FAILOVER_GARBAGE_MAX = 60 * MIB;
/** With so much room for each policy, no estimate is needed. */
const PLENTY_PER_POLICY = 4 * MIB;

/** Returns the reason why the growth from `before` to `after` does not fit into memory, or null if it does. */
export function explainSteeringShortage(before: Steering, after: Steering): string | null {
  if (before.policies === after.policies && before.maps === after.maps) return null;
  const plenty = PLENTY_PER_POLICY * after.policies.length + 2 * MAP_SIZE * after.maps.length;
  if (measureRoom() > plenty) return null;

  const { total, failover } = estimateSteering(after);
  const growth = total - estimateSteering(before).total;
  if (growth <= 0) return null;

  const replanning = Math.max(0, REPLAN_SHARE * total - RESERVED_SIZE);
  const garbage = Math.min(failover, FAILOVER_GARBAGE_MAX);
  return explainShortage(growth + replanning + failover + garbage);
}

/**
 * Estimates the octets that the steering takes (`total`), and how many more while a POP is down or
 * drained (`failover`).
 */
export function estimateSteering({ maps, policies, pools }: Steering) {
  const popCounts = new Map(
    pools.map(({ id, endpoints }) => [id, new Set(endpoints.map(({ pop }) => pop)).size]),
  );
  const regionCounts = new Map(maps.map((map) => [map.id, countPlaces(map) + map.networks.length]));

  let total = MAP_SIZE * maps.filter((map) => countPlaces(map) > 1).length;
  let failover = 0;
  const countedPoolSets = new Set<string>();

  // Policies that differ only in their ids are counted once.
  for (const { sample: policy } of listPolicyKinds(policies)) {
    const regions = regionCounts.get(policy.map) ?? 1;
    const used = [...new Set(policy.match.flatMap((rule) => rule.pools))];
    const pops = used.reduce((sum, pool) => sum + (popCounts.get(pool) ?? 0), 0);

    total += regions * (PER_REGION.policy + PER_REGION.popOfPolicy * pops);
    const poolSet = `${policy.map} ${used}`;
    if (!countedPoolSets.has(poolSet)) total += regions * PER_REGION.popOfPools * pops;
    countedPoolSets.add(poolSet);
    if (used.some((pool) => popCounts.get(pool)! > 1))
      failover += (regions * PER_REGION.failover) / pops;
  }
  return { total, failover };
}

/** The regions that a map gets from its database. A map without one has a single region. */
function countPlaces({ isBuiltin, cityFile, countryFile }: GeoMap): number {
  if (isBuiltin || cityFile !== "") return REGIONS.states;
  return countryFile === "" ? 1 : REGIONS.countries;
}
