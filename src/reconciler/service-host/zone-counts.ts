// SPDX-License-Identifier: Apache-2.0
/** Counts the zones by state, for the status, the metrics and the list of zones. */

import { getShownPhase } from "../core/serving.ts";
import type { Loop } from "../jobs/loop.ts";

/**
 * `served` counts the zones with data in the table. `failed` counts those that have failed to load
 * or have expired, and `stale` those that serve an older version after an error. `saved` counts
 * those that are still served from the saved table, because their files have not been published
 * since the start.
 */
export function countZonesByState(loop: Loop) {
  // Only the `unsettled` zones are visited. All others are served in their latest version.
  const { size, unsettled } = loop.core.zones;
  let served = size - unsettled.size;
  let stale = 0;
  let failed = 0;
  let saved = 0;

  // A compiled zone with `isWithSteering` is published only with the new steering, which may wait for other zones.
  const isStartCompiling = !loop.core.hasStarted && loop.core.zones.compiling.size > 0;
  for (const zone of unsettled.values()) {
    const phase = getShownPhase(loop.core, zone);
    if (zone.inForce) served += 1;
    if (phase === "failed" || phase === "expired") failed += 1;
    if (phase === "stale") stale += 1;
    const isUnpublished = phase === "loading" || (isStartCompiling && zone.isWithSteering);
    if (zone.inForce && isUnpublished) saved += 1;
  }
  return { served, failed, stale, saved };
}
