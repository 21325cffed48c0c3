// SPDX-License-Identifier: Apache-2.0
/** Health and load of several endpoints together, such as those of a POP or a pool. */

import type { IndexedEndpoint } from "../rules/endpoints.ts";
import type { EndpointCounts } from "./report-shapes.ts";
import { type SteeringCore, served } from "./state.ts";

export interface EndpointSummary {
  readonly endpoints: EndpointCounts;
  /** Load ÷ capacity of the fullest resource; null if no endpoint reports both. */
  readonly fullRatio: number | null;
}

/** `indices`: of the endpoints that are served. A host name counts once, not for each address. */
export function summaryOf(core: SteeringCore, indices: readonly number[]): EndpointSummary {
  const { endpoints: index, verdicts } = served(core);
  const own = indices.filter((i) => index.endpoints[i]!.parent === undefined);
  const counts = { up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 };
  /** By resource; "" is the load itself. */
  const sums = new Map<string, { load: number; capacity: number }>();
  for (const i of own) {
    counts[verdicts[i]?.status ?? "unknown"] += 1;
    if ((verdicts[i]?.forced ?? null) !== null) counts.forced += 1;
    const { id: name, endpoint } = index.endpoints[i]!;
    const fact = core.loads.get(name);
    // The capacity of an endpoint that is down would make the others look half empty.
    if (fact === undefined || verdicts[i]?.status === "down") continue;
    const main = { load: fact.load, capacity: fact.capacity || endpoint.capacity };
    for (const [resource, one] of Object.entries({ "": main, ...fact.resources })) {
      const { load, capacity } = sums.get(resource) ?? { load: 0, capacity: 0 };
      if (one.capacity > 0)
        sums.set(resource, { load: load + one.load, capacity: capacity + one.capacity });
    }
  }
  const ratios = [...sums.values()].map(({ load, capacity }) => load / capacity);
  const fullRatio = ratios.length === 0 ? null : Math.round(100 * Math.max(...ratios)) / 100;
  return { endpoints: { total: own.length, ...counts }, fullRatio };
}

/** A POP that sends clients away is held at about the target of its pool. */
const NEAR_TARGET = 0.85;

interface PoolLoad {
  readonly pool: string;
  readonly ratio: number;
  readonly targetRatio: number;
}

/** Only these POPs may be called full. Each has its fullest pool of those near their target. */
export function popsNearTarget(core: SteeringCore): ReadonlyMap<string, PoolLoad> {
  const fullest = new Map<string, PoolLoad>();
  if (core.loads.size === 0) return fullest;
  const { endpoints: index, verdicts } = core.planned;
  for (const [pool, { service, targetRatio }] of index.pools) {
    for (const { pop, endpoints } of service) {
      const serving = endpoints.filter((i) => ["up", "degraded"].includes(verdicts[i]!.status));
      const ratio = ratioOf(
        core,
        serving.map((i) => index.endpoints[i]!),
      );
      const least = Math.max(fullest.get(pop.id)?.ratio ?? 0, NEAR_TARGET * targetRatio);
      if (ratio > least) fullest.set(pop.id, { pool, ratio, targetRatio });
    }
  }
  return fullest;
}

/** Load ÷ capacity of the scarcest resource; 0 without reports. */
function ratioOf({ loads }: SteeringCore, endpoints: readonly IndexedEndpoint[]): number {
  const sums = new Map<string, readonly [load: number, capacity: number]>();
  for (const { id, endpoint } of endpoints) {
    const fact = loads.get(id);
    if (fact === undefined) continue;
    const main = { load: fact.load, capacity: fact.capacity || endpoint.capacity };
    for (const [resource, one] of Object.entries({ "": main, ...fact.resources })) {
      const [load, capacity] = sums.get(resource) ?? [0, 0];
      if (one.capacity > 0) sums.set(resource, [load + one.load, capacity + one.capacity]);
    }
  }
  return Math.max(0, ...sums.values().map(([load, capacity]) => load / capacity));
}
