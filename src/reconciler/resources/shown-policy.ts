// SPDX-License-Identifier: Apache-2.0
/**
 * For a dry run, shows which POPs the clients of one policy would get: by region, for drawing a
 * map, and by continent, for a table.
 */

import { continents } from "../../base/common/countries.ts";
import type { ContinentRow } from "../../state/documents/schema-steered-name.ts";
import {
  addDestinationTraffic,
  groupRegionsByDestination,
  type RegionGroups,
} from "../../steering/planning/destinations.ts";
import type { Destination } from "../../steering/planning/report-shapes.ts";
import type { SteeringCore } from "../../steering/planning/state.ts";

export interface ShownPolicy {
  readonly destinations: readonly Destination[];
  readonly continents: readonly ContinentRow[];
}

export function showPolicy(core: SteeringCore, policy: string): ShownPolicy | null {
  const regionGroups = groupRegionsByDestination(core, policy);
  if (regionGroups === null) return null;

  // AN is Antarctica.
  const rows = [...continents]
    .filter(([code]) => code !== "AN")
    .map(([code, { name }]) => ({
      continent: name,
      pops: computeContinentShares(regionGroups, code),
    }));
  return {
    destinations: addDestinationTraffic(regionGroups, null),
    continents: rows.filter(({ pops }) => pops.length > 0),
  };
}

/**
 * Returns the fraction of a continent's clients that each POP gets. Regions are weighted by their
 * number of addresses. Fractions that round to 0 are left out.
 */
function computeContinentShares(
  { regions, groups }: RegionGroups,
  continent: string,
): ContinentRow["pops"] {
  const sized = groups.map(({ of: regionIndices, pops }) => {
    // A name such as `EU/DE/BE` begins with its continent. The region of a provider is split from such a `parent`.
    const continentRegions = regionIndices
      .map((i) => regions[i]!)
      .filter(({ name, parent }) => (parent ?? name).split("/")[0] === continent);
    return { pops, size: continentRegions.reduce((sum, { addresses = 1 }) => sum + addresses, 0) };
  });
  const total = sized.reduce((sum, { size }) => sum + size, 0);
  const differsByFamily = sized.some(
    ({ pops, size }) => size > 0 && pops.some(({ family }) => family),
  );

  // A family of null stands for both.
  const families = differsByFamily ? (["IPv4", "IPv6"] as const) : [null];
  return families.flatMap((family) => {
    const parts = new Map<string, number>();
    for (const { pops, size } of sized) {
      for (const { pop, part } of pops.filter((entry) => !entry.family || entry.family === family))
        parts.set(pop, (parts.get(pop) ?? 0) + (part * size) / total);
    }
    return [...parts]
      .map(([pop, part]) => ({ pop, part: Math.round(100 * part) / 100, family }))
      .filter(({ part }) => part > 0)
      .sort((a, b) => b.part - a.part);
  });
}
