// SPDX-License-Identifier: Apache-2.0
/** Merges the journal of an earlier release with the rows of the store, which may belong to another file. */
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

/** The rest of a journal beside the rows that the store has now, owner by owner. */
export function* mergeJournal(
  reader: StoreReader,
  { apex, file, owners }: JournalRest,
  journalWins: boolean,
): Generator<Merged> {
  const scope = zoneScope(apex);
  const name = nameFromText(apex)!;
  const stored = readZoneHead(reader, scope).file;
  for (const changes of owners) {
    const all =
      stored === null ? [] : reader.list(scope, ownerKeys(changes.owner)).map(decodeRRset);
    const rows = stored?.digest === file.digest ? all : listCountingRows(name, changes.inFile, all);
    const merged = mergeOwner(name, changes, rows, journalWins);
    // Any change would break the signatures.
    yield file.isSigned ? { rows: [], lost: [...merged.rows, ...merged.lost] } : merged;
  }
}

/** The rows that count beside a changed file. */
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
