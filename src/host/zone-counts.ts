// SPDX-License-Identifier: Apache-2.0
/** The states of zones as the status, the metrics and the list of zones show them. */

import type { Loop } from "../loop/loop.ts";
import type { ZoneRecord } from "../reconcile/state.ts";

/** A version that the table refuses, as for want of room, leaves an older one in force, or none. */
export function phaseOf(
  { core }: Loop,
  { phase, waiting, inForce }: ZoneRecord,
): ZoneRecord["phase"] {
  if (phase !== "loaded" || waiting === null || core.refusal.length === 0) return phase;
  return inForce ? "stale" : "failed";
}

/**
 * Zones with data in the table, and those that are configured and have none there. `saved`: those
 * whose files have not been read since the start.
 */
export function zoneCounts(loop: Loop) {
  const { size, unsettled } = loop.core.zones;
  let served = size - unsettled.size;
  let stale = 0;
  let failed = 0;
  let saved = 0;
  for (const zone of unsettled.values()) {
    const phase = phaseOf(loop, zone);
    if (zone.inForce) served += 1;
    if (phase === "failed" || phase === "expired") failed += 1;
    if (phase === "stale") stale += 1;
    if (phase === "loading" && zone.inForce) saved += 1;
  }
  return { served, failed, stale, saved };
}
