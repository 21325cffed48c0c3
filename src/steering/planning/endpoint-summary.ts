// SPDX-License-Identifier: Apache-2.0
/**
 * Sums up the health and load of a set of endpoints, such as those of a POP or a pool, for status
 * reports.
 */

import type { IndexedEndpoint } from "../rules/endpoints.ts";
import type { EndpointCounts } from "./report-shapes.ts";
import { type SteeringCore, servingConfiguration } from "./state.ts";

export interface EndpointSummary {
  readonly endpoints: EndpointCounts;
  /** Load ÷ capacity of the fullest resource; null if no endpoint reports both. */
  readonly fullRatio: number | null;
}

/**
 * `indices` refer to the endpoints of the configuration in service. A host endpoint counts once,
 * not for each address.
 */
export function summarizeEndpoints(
  core: SteeringCore,
  indices: readonly number[],
): EndpointSummary {
  const { endpoints: index, verdicts } = servingConfiguration(core);
  const counted = indices.filter((i) => index.endpoints[i]!.parent === undefined);
  const counts = { up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 };
  /** By resource; "" is the load itself. */
  const sums = new Map<string, { load: number; capacity: number }>();

  for (const i of counted) {
    counts[verdicts[i]?.status ?? "unknown"] += 1;
    if ((verdicts[i]?.forced ?? null) !== null) counts.forced += 1;

    const { id: name, endpoint } = index.endpoints[i]!;
    const fact = core.loads.get(name);
    // The capacity of an endpoint that is down would make the others look half empty.
    if (fact === undefined || verdicts[i]?.status === "down") continue;
    const main = { load: fact.load, capacity: fact.capacity || endpoint.capacity };
    for (const [resource, amount] of Object.entries({ "": main, ...fact.resources })) {
      const { load, capacity } = sums.get(resource) ?? { load: 0, capacity: 0 };
      if (amount.capacity > 0)
        sums.set(resource, { load: load + amount.load, capacity: capacity + amount.capacity });
    }
  }

  const ratios = [...sums.values()].map(({ load, capacity }) => load / capacity);
  const fullRatio = ratios.length === 0 ? null : Math.round(100 * Math.max(...ratios)) / 100;
  return { endpoints: { total: counted.length, ...counts }, fullRatio };
}

/**
 * A pool counts as near its target from this part of it: a POP that sends clients away is held at
 * about the target.
 */
const NEAR_TARGET = 0.85;

interface PoolLoad {
  readonly pool: string;
  readonly ratio: number;
  readonly targetRatio: number;
}

/**
 * Finds the POPs that may be called full. For each it gives the fullest of its pools that are near
 * their target.
 */
export function findPopsNearTarget(core: SteeringCore): ReadonlyMap<string, PoolLoad> {
  const fullest = new Map<string, PoolLoad>();
  if (core.loads.size === 0) return fullest;

  const { endpoints: index, verdicts } = core.planned;
  for (const [pool, { service, targetRatio }] of index.pools) {
    for (const { pop, endpoints } of service) {
      const serving = endpoints.filter((i) => ["up", "degraded"].includes(verdicts[i]!.status));
      const ratio = computeUtilisation(
        core,
        serving.map((i) => index.endpoints[i]!),
      );
      const threshold = Math.max(fullest.get(pop.id)?.ratio ?? 0, NEAR_TARGET * targetRatio);
      if (ratio > threshold) fullest.set(pop.id, { pool, ratio, targetRatio });
    }
  }
  return fullest;
}

/** Load ÷ capacity of the scarcest resource; 0 without reports. */
function computeUtilisation(
  { loads }: SteeringCore,
  endpoints: readonly IndexedEndpoint[],
): number {
  const sums = new Map<string, readonly [load: number, capacity: number]>();
  for (const { id, endpoint } of endpoints) {
    const fact = loads.get(id);
    if (fact === undefined) continue;

    const main = { load: fact.load, capacity: fact.capacity || endpoint.capacity };
    for (const [resource, amount] of Object.entries({ "": main, ...fact.resources })) {
      const [load, capacity] = sums.get(resource) ?? [0, 0];
      if (amount.capacity > 0) sums.set(resource, [load + amount.load, capacity + amount.capacity]);
    }
  }

  return Math.max(0, ...sums.values().map(([load, capacity]) => load / capacity));
}
