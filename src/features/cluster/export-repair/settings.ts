// SPDX-License-Identifier: Apache-2.0
/** The row of a zone that an export has brought into the files, with the settings that it had there. */

import {
  putStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "../../../reconciler/desired/stored-zone-rows.ts";
import { settleHome } from "../../../state/merge/settings/exported-zones.ts";
import { exportedSettings } from "../../../state/merge/settings/fields.ts";
import type { AddDoubt } from "../../../state/store/doubt-rows.ts";
import { versionAt } from "../../../state/store/history-rows.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { Put } from "../../../state/store/transaction.ts";
import { EXPORTED_REMOTES } from "../../../steering/resource/address-remote.ts";
import { zoneAt } from "../../../steering/resource/changes.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import { type Ancestor, configurations } from "./ancestry.ts";
import { isEarlierExport, isExportedPath, newExportPoint } from "./recognition.ts";

export async function settingsRows(
  reader: StoreReader,
  last: Ancestor,
  apex: string,
  row: StoredZone,
  doubt: AddDoubt,
): Promise<Put[]> {
  for (const one of configurations(last)) {
    const config = await one.config();
    const zone = config && zoneAt(config.state, apex);
    if (!zone) break;
    const before = await one.parent()?.config();
    if (before && zoneAt(before.state, apex)) continue;
    const isExported = isSecondary(zone)
      ? await isExportedSecondary(reader, one, zone)
      : isExportedPath(config.pathOf(zone));
    if (!isExported) break;
    doubt(one.digest, "kept", `the settings of ${apex}`);
    const files = { ...config.state, revision: one.number };
    return [
      putStoredZone(
        apex,
        settleHome(files, apex, { ...row, settings: exportedSettings(files, zone) }),
      ),
    ];
  }
  return [];
}

/** One that was added by hand may have a row too: for its attributes, or of an earlier zone. */
async function isExportedSecondary(
  reader: StoreReader,
  one: Ancestor,
  { apex, transfer }: Zone,
): Promise<boolean> {
  const row = reader.get({ scope: ZONES_SCOPE, key: apex });
  if (!row || (row.value && !transfer.primaries.some((id) => id.startsWith(EXPORTED_REMOTES))))
    return false;
  const point = newExportPoint(one);
  return point === undefined ? isEarlierExport(reader, one) : row.version > versionAt(point);
}
