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

/** Returns the zone's row, or nothing if the zone was added to the files by hand. */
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

    addDoubt(ancestor.digest, "kept", `the settings of ${apex}`);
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
 * A secondary has no file by which to recognize an export. Its row is no proof either: a zone added
 * by hand may have one for its attributes, or from an earlier zone of that name.
 */
async function isExportedSecondary(
  reader: StoreReader,
  ancestor: Ancestor,
  { apex, transfer }: Zone,
): Promise<boolean> {
  const row = reader.get({ scope: ZONES_SCOPE, key: apex });
  if (!row || (row.value && !transfer.primaries.some((id) => id.startsWith(EXPORTED_REMOTES))))
    return false;

  const point = findNewExportPoint(ancestor);
  return point === undefined ? isEarlierExport(reader, ancestor) : row.version > versionAt(point);
}
