// SPDX-License-Identifier: Apache-2.0
/**
 * Merges a journal of dynamic updates from an earlier release with the zone's rows in the store.
 * The rows may have been written for another version of the zone file than the journal.
 */
import { nameFromText } from "../../../dns/protocol/names.ts";
import { indexZone } from "../../../dns/zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../../dns/zone/records.ts";
import { type Merged, mergeOwner } from "../../store/journal-merge.ts";
import type { JournalRest } from "../../store/journal-rows.ts";
import type { StoreReader } from "../../store/reader.ts";
import {
  decodeRRset,
  ownerKeys,
  type RRsetRow,
  readZoneHead,
  zoneScope,
} from "../../store/zone-rows.ts";
import { judgeRows } from "./judge.ts";

/**
 * Merges the part of a journal that is not in the store yet, and yields the result for each owner
 * name.
 */
export function* mergeJournal(
  reader: StoreReader,
  { apex, file, owners }: JournalRest,
  journalWins: boolean,
): Generator<Merged> {
  const scope = zoneScope(apex);
  const apexName = nameFromText(apex)!;
  const storedFile = readZoneHead(reader, scope).file;

  for (const changes of owners) {
    const storedRows =
      storedFile === null ? [] : reader.list(scope, ownerKeys(changes.owner)).map(decodeRRset);
    const rows =
      storedFile?.digest === file.digest
        ? storedRows
        : listCountingRows(apexName, changes.inFile, storedRows);
    const merged = mergeOwner(apexName, changes, rows, journalWins);

    // Any change would break the signatures.
    yield file.isSigned ? { rows: [], lost: [...merged.rows, ...merged.lost] } : merged;
  }
}

/** Keeps the rows that still apply on top of the changed file. */
function listCountingRows(
  apex: Uint8Array,
  inFile: readonly RRset[],
  rows: RRsetRow[],
): RRsetRow[] {
  if (rows.length === 0) return rows;
  const value = zoneOfRRsets(apex, inFile);
  const verdicts = [...judgeRows({ value, index: indexZone(value) }, rows)];
  return verdicts.flatMap(({ row, fate }) => (fate === "counts" ? row : []));
}
