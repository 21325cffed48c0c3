// SPDX-License-Identifier: Apache-2.0
/**
 * Deletes the outdated saved copy of a zone that becomes a secondary again. A former secondary
 * keeps its copy in the state folder while it is a primary. If it were used again, that copy would
 * replace the newer data in service, or count as expired, until a primary answers.
 */

import { removeSavedZone } from "../../state/files/saved-zone.ts";
import { diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Zones = Pick<DesiredState, "zones">;

/**
 * Must be called before `after` is in force. The copy is not deleted earlier, when the zone becomes
 * a primary, because the operator may need it to make the zone file.
 */
export function removeFormerCopies(
  before: Zones,
  after: Zones,
  isLoaded: (apex: string) => boolean,
): void {
  if (before.zones.length === 0) return;
  for (const { apex, file } of diffZones(before, after).put.filter(isSecondary)) {
    const former = findZoneByApex(before, apex);
    if (former === undefined || !isPrimary(former) || former.file === file) continue;
    if (isLoaded(apex)) removeSavedZone(file);
  }
}
