// SPDX-License-Identifier: Apache-2.0
/** Merges a journal with the zone's rows, which may belong to another version of the zone file. */
import { nameFromText } from "../../dns/protocol/names.ts";
import { indexZone } from "../../dns/zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../dns/zone/records.ts";
import { mergeZoneRows } from "../../state/merge/records/merge-zone.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import {
  decodeRRset,
  ownerKeys,
  type RRsetRow,
  readZoneHead,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { type Merged, mergeOwner, type OwnerChanges } from "./merge-owner.ts";

export function mergeJournal(
  reader: StoreReader,
  apex: string,
  fileDigest: string,
  owners: readonly OwnerChanges[],
): Merged {
  const scope = zoneScope(apex);
  const apexName = nameFromText(apex)!;
  const storedFile = readZoneHead(reader, scope).file;

  const parts = owners.map((changes) => {
    const storedRows =
      storedFile === null ? [] : reader.list(scope, ownerKeys(changes.owner)).map(decodeRRset);
    const rows =
      storedFile?.digest === fileDigest
        ? storedRows
        : listCountingRows(apexName, changes.inFile, storedRows);
    return mergeOwner(apexName, changes, rows);
  });
  return { rows: parts.flatMap(({ rows }) => rows), lost: parts.flatMap(({ lost }) => lost) };
}

/** Keeps the rows that still apply on top of the changed file. */
function listCountingRows(
  apex: Uint8Array,
  inFile: readonly RRset[],
  rows: RRsetRow[],
): RRsetRow[] {
  if (rows.length === 0) return rows;
  const value = zoneOfRRsets(apex, inFile);
  const verdicts = [...mergeZoneRows({ value, index: indexZone(value) }, rows)];
  return verdicts.flatMap(({ row }) => row ?? []);
}
