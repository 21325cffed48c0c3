// SPDX-License-Identifier: Apache-2.0
/**
 * Rebuilds the stored settings of a zone that was created by API and later moved into the files by
 * an export. Version 0.3.0 deleted them from the store, so a rollback would lose the zone. They are
 * taken from the revision that first had the zone in its configuration.
 */

import {
  putStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "../../../reconciler/desired/stored-zone-rows.ts";
import { settleHome } from "../../../state/merge/settings/exported-zones.ts";
import { reconstructApiSettings } from "../../../state/merge/settings/fields.ts";
import type { AddDoubt } from "../../../state/store/doubt-rows.ts";
import { versionAt } from "../../../state/store/history-rows.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { Put } from "../../../state/store/transaction.ts";
import { EXPORTED_REMOTES } from "../../../steering/resource/address-remote.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import { type Ancestor, walkConfigChanges } from "./ancestry.ts";
import { findNewExportPoint, isEarlierExport, isExportedPath } from "./recognition.ts";

/**
 * Returns the write of the zone's row, or nothing if the zone was added to the files by hand.
 * `last` is the newest of the revisions that led to the one in force, its "ancestors".
 */
export async function rebuildSettingsRows(
  reader: StoreReader,
  last: Ancestor,
  apex: string,
  row: StoredZone,
  addDoubt: AddDoubt,
): Promise<Put[]> {
  for (const ancestor of walkConfigChanges(last)) {
    const config = await ancestor.config();
    const zone = config && findZoneByApex(config.state, apex);
    if (!zone) break;

    // Go further back until the revision that added the zone.
    const before = await ancestor.parent()?.config();
    if (before && findZoneByApex(before.state, apex)) continue;

    const isExported = isSecondary(zone)
      ? await isExportedSecondary(reader, ancestor, zone)
      : isExportedPath(config.pathOf(zone));
    if (!isExported) break;

    // The export was only inferred. So the review of a rollback warns that these settings are kept.
    addDoubt(ancestor.digest, "kept", `the settings of ${apex}`);
    // Give the row the settings that the API had. `settleHome` then notes in it that the files of
    // this revision have taken the zone over.
    const files = { ...config.state, revision: ancestor.number };
    return [
      putStoredZone(
        apex,
        settleHome(files, apex, { ...row, settings: reconstructApiSettings(files, zone) }),
      ),
    ];
  }
  return [];
}

/**
 * Whether `ancestor` added this secondary zone by an export. Two things must hold:
 *
 *   1. The API once had the zone. So the store has a deleted row for it, or a live row while the
 *      zone has a primary that an export has written. A live row alone may have only attributes.
 *   2. The revision is an export. One of version 0.3.0 is recognized by its form. A later one names
 *      its "export point", the version of the store at which it was made. The row must have changed
 *      after that, or it may be from an earlier zone of this name.
 */
async function isExportedSecondary(
  reader: StoreReader,
  ancestor: Ancestor,
  { apex, transfer }: Zone,
): Promise<boolean> {
  const row = reader.get({ scope: ZONES_SCOPE, key: apex });
  if (!row) return false;

  const isDeleted = !row.value;
  const hasExportedPrimary = transfer.primaries.some((id) => id.startsWith(EXPORTED_REMOTES));
  if (!isDeleted && !hasExportedPrimary) return false;

  const point = findNewExportPoint(ancestor);
  return point === undefined ? isEarlierExport(reader, ancestor) : row.version > versionAt(point);
}
