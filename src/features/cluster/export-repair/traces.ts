// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the zones that may need the repair of exports, from the store alone, without reading files.
 * A trace is evidence that version 0.3.0 deleted a zone's settings or changed records when it
 * merged an export. Without deleted rows there is no trace: the files may then be an export of
 * another cluster.
 */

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
  /** The zone's row, if it may have lost its settings; otherwise null. */
  readonly row: StoredZone | null;
  /** Version 0.3.0 merged the zone's records with its last file, so their history is missing. */
  readonly lacksRecords: boolean;
}

/**
 * The version of the store that deleted the zone, or 0. Rows up to it belong to an earlier zone of
 * this name.
 */
export const findDeletionVersion = (reader: StoreReader, apex: string): number =>
  reader.get({ scope: LAST_SERIALS_SCOPE, key: apex })?.version ?? 0;

export function findRepairTrace(
  { storedZones, store: { reader } }: Host,
  zone: Zone,
): Trace | null {
  const { apex } = zone;
  const scope = zoneScope(apex);
  const head = readZoneHead(reader, scope);
  const deletionVersion = findDeletionVersion(reader, apex);

  const hasMergeDeletedRows = (): boolean =>
    hasOwnFile(zone) &&
    head.file?.revision !== undefined &&
    head.file.digest !== NO_FILE &&
    reader.hasDeleted(scope, RRSET_KEYS, deletionVersion, head.fileVersion);

  const row = storedZones.rowOf(apex) ?? { settings: null, attributes: {} };
  const lacksSettings =
    row.settings === null &&
    !hasFilePast(row) &&
    (reader.get({ scope: ZONES_SCOPE, key: apex })?.version ?? 0) > deletionVersion &&
    (isSecondary(zone) ? zone.transfer.catalog === null : hasMergeDeletedRows());
  const lacksRecords = !hasKnownFile(reader, scope, head) && hasMergeDeletedRows();

  return lacksSettings || lacksRecords
    ? { apex, row: lacksSettings ? row : null, lacksRecords }
    : null;
}
