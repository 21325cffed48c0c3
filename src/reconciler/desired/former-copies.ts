// SPDX-License-Identifier: Apache-2.0
/**
 * A zone that was a secondary once still has its copy in the state folder. If it becomes one again
 * after a time with a file of its own, that copy would replace the newer data in service, or have
 * expired, until a primary answers.
 */

import { removeSavedZone } from "../../state/files/saved-zone.ts";
import { zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import { isPrimary, isSecondary } from "../../steering/resource/roles.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Zones = Pick<DesiredState, "zones">;

/**
 * To be called before `after` is in force. Copies are not removed when a zone gets its file, because
 * the operator may still need them to make that file.
 */
export function removeFormerCopies(
  before: Zones,
  after: Zones,
  isLoaded: (apex: string) => boolean,
): void {
  if (before.zones.length === 0) return;
  for (const { apex, file } of zoneChanges(before, after).put.filter(isSecondary)) {
    const former = zoneAt(before, apex);
    if (former === undefined || !isPrimary(former) || former.file === file) continue;
    if (isLoaded(apex)) removeSavedZone(file);
  }
}
