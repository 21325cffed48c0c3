// SPDX-License-Identifier: Apache-2.0
/**
 * Reports a configuration that has more resources or plan rows than the table can hold, or nearly
 * as many.
 */

import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import { ENDPOINTS_MAX, POLICY_REGIONS_MAX } from "../../../base/layout/limits.ts";
import { countPolicyRows } from "../equal-policies.ts";
import type { PlaceOf } from "../place.ts";
import type { SectionName } from "../schema/schema.ts";
import type { Policy } from "../types.ts";
import type { CheckContext } from "./check-context.ts";

/** Indices of POPs and maps are 16 bits wide in the table (src/base/layout/table.ts). */
const INDEX_COUNT_MAX = 65_535;
/** A configuration gets a warning above this share of a limit. */
const NEAR_RATIO = 0.9;

export function checkLimits(context: CheckContext): void {
  const { state } = context.decoded;
  const endpointCount = state.pools.reduce((sum, pool) => sum + pool.endpoints.length, 0);
  const rows: readonly [SectionName, number, number, string][] = [
    ["pools", endpointCount, ENDPOINTS_MAX, "endpoints"],
    ["pops", state.pops.length, INDEX_COUNT_MAX, "POPs"],
    ["maps", state.maps.length, INDEX_COUNT_MAX, "maps"],
  ];
  for (const [section, count, max, noun] of rows) {
    const place = () => context.placeOf([section], "key");
    context.faults.push(...findLimitFaults(count, max, NEAR_RATIO, noun, place));
  }
}

/**
 * Checks the number of rows in plan memory: each policy takes one for each region of its map. The
 * regions are known only after the maps are compiled, so this is not part of `checkState`.
 */
export function checkPlanRows(
  policies: readonly Policy[],
  regionCounts: ReadonlyMap<string, number>,
  placeOf: PlaceOf,
): readonly Fault[] {
  const count = countPolicyRows(policies, ({ map }) => regionCounts.get(map) ?? 0);
  const noun = "plan rows (policies times regions of their maps)";
  const place = () => placeOf(["policies"], "key");
  return findLimitFaults(count, POLICY_REGIONS_MAX, NEAR_RATIO, noun, place);
}

function findLimitFaults(
  count: number,
  max: number,
  nearRatio: number,
  noun: string,
  place: () => Place,
): readonly Fault[] {
  if (count > max)
    return [fault("CONFIG_LIMIT", place(), `${count} ${noun} exceed the maximum of ${max}`)];
  if (count <= max * nearRatio) return [];
  return [
    fault("CONFIG_LIMIT_NEAR", place(), `${count} ${noun} are close to the maximum of ${max}`),
  ];
}
