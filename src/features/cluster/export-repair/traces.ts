// SPDX-License-Identifier: Apache-2.0
/** What the store alone says. Without deleted rows, the files may be an export of another cluster. */

import { type StoredZone, ZONES_SCOPE } from "../../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { hasKnownFile } from "../../../state/merge/records/seen.ts";
import { hasFilePast } from "../../../state/merge/settings/home.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import {
  LAST_SERIALS_SCOPE,
  NO_FILE,
  RRSET_KEYS,
  readZoneHead,
  zoneScope,
} from "../../../state/store/zone-rows.ts";
import { hasOwnFile, isSecondary } from "../../../steering/resource/roles.ts";
import type { Zone } from "../../../steering/resource/types.ts";

export interface Trace {
  readonly apex: string;
  /** Its row, if that may have lost the settings. */
  readonly row: StoredZone | null;
  /** Version 0.3.0 has merged its records with the last file. */
  readonly lacksRecords: boolean;
}

/** The version that has deleted the zone. Rows up to it are those of an earlier zone of this name. */
export const deletedAt = (reader: StoreReader, apex: string): number =>
  reader.get({ scope: LAST_SERIALS_SCOPE, key: apex })?.version ?? 0;

export function traceOf({ storedZones, store: { reader } }: Host, zone: Zone): Trace | null {
  const { apex } = zone;
  const scope = zoneScope(apex);
  const head = readZoneHead(reader, scope);
  const since = deletedAt(reader, apex);
  const isMerged = (): boolean =>
    hasOwnFile(zone) &&
    head.file?.revision !== undefined &&
    head.file.digest !== NO_FILE &&
    reader.hasDeleted(scope, RRSET_KEYS, since, head.fileVersion);
  const row = storedZones.rowOf(apex) ?? { settings: null, attributes: {} };
  const lacksSettings =
    row.settings === null &&
    !hasFilePast(row) &&
    (reader.get({ scope: ZONES_SCOPE, key: apex })?.version ?? 0) > since &&
    (isSecondary(zone) ? zone.transfer.catalog === null : isMerged());
  const lacksRecords = !hasKnownFile(reader, scope, head) && isMerged();
  return lacksSettings || lacksRecords
    ? { apex, row: lacksSettings ? row : null, lacksRecords }
    : null;
}
