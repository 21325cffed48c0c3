// SPDX-License-Identifier: Apache-2.0
/** Health and load of several endpoints together, such as those of a POP or a pool. */
import type { EndpointCounts } from "./documents.ts";
import { type ControlCore, served } from "./state.ts";

export interface EndpointSummary {
  readonly endpoints: EndpointCounts;
  /** Load ÷ capacity of the fullest resource; null if no endpoint reports both. */
  readonly fullRatio: number | null;
}

/** `indices`: of the endpoints that are served. A host name counts once, not for each address. */
export function summaryOf(core: ControlCore, indices: readonly number[]): EndpointSummary {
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
