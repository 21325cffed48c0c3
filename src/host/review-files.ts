// SPDX-License-Identifier: Apache-2.0
/** The review of other files: of an edit, of a revision, or of a rollback. */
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
  // The zone of the API takes the place of the file.
  const ended = removed.filter((apex) => !storedZones.rowOf(apex)?.settings);
  return reviewZones(before, { removed: ended, put }, servedNames(memory));
}
