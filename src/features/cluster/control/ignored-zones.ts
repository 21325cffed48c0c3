// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the edits in a proposed revision that will not be served, because the API has deleted their
 * zone or created it again.
 */
import { sameValue } from "../../../base/common/same-value.ts";
import { deletedZoneText, ignoredZoneText } from "../../../state/merge/settings/zone-row.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import { sameNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import type { ChangedZone } from "./changed-zones.ts";

export interface IgnoredZones {
  /** Findings that need `force` if `node.requireForce` is set. */
  readonly harms: readonly string[];
  readonly warnings: readonly string[];
}

/**
 * `present` and `next` are the states of the files alone. `served` has all zones after the change.
 */
export function reviewIgnoredZones(
  changed: readonly ChangedZone[],
  [present, next]: readonly [DesiredState, DesiredState],
  served: DesiredState,
  isInStore: (apex: string) => boolean,
): IgnoredZones {
  const withNewFile = new Set(changed.map(({ apex }) => apex));
  const harms: string[] = [];
  const warnings: string[] = [];

  const candidates =
    next === present ? changed.flatMap(({ apex }) => findZoneByApex(next, apex) ?? []) : next.zones;
  for (const zone of candidates) {
    const { apex } = zone;
    const servedZone = findZoneByApex(served, apex);
    if (servedZone !== undefined && !servedZone.isFromApi) continue;

    // The path of a file differs between any two revisions.
    const old = findZoneByApex(present, apex);
    const hasSameSettings =
      old !== undefined &&
      sameValue(old, zone, "file", "steered") &&
      sameNames(old.steered, zone.steered);
    if (hasSameSettings && !withNewFile.has(apex)) continue;

    if (servedZone !== undefined) harms.push(ignoredZoneText(apex));
    // Only a warning: an export may contain a zone that was deleted before the export was first
    // applied.
    else if (old === undefined) warnings.push(deletedZoneText(apex));
    else if (isInStore(apex)) harms.push(deletedZoneText(apex));
  }
  return { harms, warnings };
}
