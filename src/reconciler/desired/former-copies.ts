// SPDX-License-Identifier: Apache-2.0
/**
 * Deletes the outdated saved copy of a zone that becomes a secondary again. A former secondary
 * keeps its copy in the state folder while it is a primary. If it were used again, that copy would
 * replace the newer data in service, or count as expired, until a primary answers.
 */

import { removeSavedZones } from "../../state/store/saved-zones.ts";
import { diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Zones = Pick<DesiredState, "zones">;

/**
 * Must be called before `after` is in force. The copy is not deleted earlier, when the zone becomes
 * a primary, because it is the last version until the new file is loaded. If that never happened
 * (`isLoaded` is false), the copy stays.
 */
export function removeFormerCopies(
  before: Zones,
  after: Zones,
  isLoaded: (apex: string) => boolean,
): void {
  if (before.zones.length === 0) return;
  const returning = diffZones(before, after).put.filter((zone) => {
    const former = isSecondary(zone) ? findZoneByApex(before, zone.apex) : undefined;
    return former !== undefined && isPrimary(former) && isLoaded(zone.apex);
  });
  removeSavedZones(returning.map(({ file }) => file));
}
