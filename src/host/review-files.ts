// SPDX-License-Identifier: Apache-2.0
/** The review of other files: of an edit, of a revision, or of a rollback. */

import { settleHome, zoneOfFiles } from "../desired/exported-zones.ts";
import { zoneChanges } from "../resource/changes.ts";
import type { DesiredState } from "../resource/types.ts";
import { servedNames } from "../review/served-names.ts";
import { reviewZones } from "../review/zones.ts";
import type { Host } from "./service.ts";

export function reviewFiles(
  { memory, storedZones }: Pick<Host, "memory" | "storedZones">,
  before: DesiredState,
  after: DesiredState,
): readonly string[] {
  const { removed, put } = zoneChanges(before, after);
  const ended = removed.filter((apex) => {
    const row = storedZones.rowOf(apex);
    // It may be deleted by API already, or return to the API.
    return (
      !row || (zoneOfFiles(before, apex, row) && settleHome(after, apex, row).settings === null)
    );
  });
  return reviewZones(before, { removed: ended, put }, servedNames(memory));
}
