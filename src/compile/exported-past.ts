// SPDX-License-Identifier: Apache-2.0
/** Reads from an exported zone file the records of the API that version 0.3.0 has deleted from the store. */
import type { Zone } from "../resource/types.ts";
import type { Put } from "../store/transaction.ts";
import { encodeTaken, putApplied, putTaken } from "../store/zone-past.ts";
import { RRSET_KEYS, readZoneHead, rowKey, zoneScope } from "../store/zone-rows.ts";
import { serialIn } from "../store/zone-rule.ts";
import { rrsetsOf } from "../zone/owner-index.ts";
import { readerOf } from "./stored-rows.ts";
import { readZone } from "./zone.ts";

export interface ExportedPastJob {
  readonly stateFolder: string;
  readonly zone: Zone;
}

/** The rows of src/store/zone-past.ts for the first file of a zone. None if the rows belong to another file. */
export function readExportedPast(job: ExportedPastJob): Put[] {
  const [reader, scope] = [readerOf(job.stateFolder), zoneScope(job.zone.apex)];
  const { zone, digest, exported } = readZone(job.zone);
  const { file, fileVersion } = readZoneHead(reader, scope);
  if (zone === null || digest !== file?.digest) return [];
  const origin = { serial: serialIn(zone), version: fileVersion - 1, replaced: null };
  // An RRset that was added to the file by hand has no row, not even a deleted one.
  const ofApi = new Set(reader.keysBetween(scope, RRSET_KEYS, origin.version));
  const puts = putApplied(reader, scope, exported);
  for (const rrset of rrsetsOf(zone.value, zone.index)) {
    const [key, row] = [rowKey(rrset), { ...rrset, base: "" }];
    if (ofApi.has(key)) puts.push(putTaken(scope, key, encodeTaken([{ ...origin, row }], [])));
  }
  return puts;
}
