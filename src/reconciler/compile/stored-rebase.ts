// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the merge of a zone's rows with its changed file (src/state/merge/records) into the rows that are served on top of
 * that file, and into the writes that make them belong to it.
 */

import type { FaultKey } from "../../base/common/faults.ts";
import type { Rebase } from "../../runtime/dataplane/zone-change.ts";
import { PAST_KEYS, returnedText } from "../../state/merge/past.ts";
import { describeOverride } from "../../state/merge/records/merge-rrset.ts";
import { mergeZoneRows } from "../../state/merge/records/merge-zone.ts";
import { rrsetText, type ScannedFile } from "../../state/merge/records/zone-file.ts";
import { type ChangedFile, readZonePast } from "../../state/merge/records/zone-past.ts";
import { createPacker } from "../../state/store/packed-puts.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import {
  decodeRRset,
  encodeRRset,
  type RRsetRow,
  readRRsetRows,
  rowKey,
} from "../../state/store/zone-rows.ts";

export interface RebaseInput {
  readonly reader: StoreReader;
  readonly scope: string;
  readonly file: ScannedFile & ChangedFile;
  /** The file was written by a flush, which moves the stored changes into the file for good. */
  readonly isFlushed: boolean;
  /** Called before a great many rows are read. */
  readonly onMany: () => void;
}

export type MergeWarning = readonly [key: FaultKey, detail: string];

export interface Rebased extends Omit<Rebase, "fileSerial"> {
  readonly servedRows: Iterable<RRsetRow>;
  /** The RRsets that the file overrides, as "name TYPE". */
  readonly overridden: readonly string[];
  readonly warnings?: readonly MergeWarning[];
}

/** Writes above this size count as a large rebase. */
const LARGE_SIZE = 1024 * 1024;

export function rebaseRows({ reader, scope, file, isFlushed, onMany }: RebaseInput): Rebased {
  const past = readZonePast(reader, scope, file, onMany);
  // The rows are read twice, since there may be too many to hold.
  const readRows = () => readRRsetRows(reader, scope, onMany);
  // Example: file B is A plus a record copied from the API. Deleting that line gives A again, which
  // counts as a rollback, so the API's record returns. The author may have meant to delete it, and
  // gets a warning. `upTo` is equal if both files come from the same export, or from none.
  const { isEdit, from, to } = past.step;
  const warnsOfReturns = !isEdit && from.upTo === to.upTo && !past.losesFile;

  const newRows = createPacker();
  const pastRows = createPacker();
  const droppedKeys: string[] = [];
  const rewrittenKeys: string[] = [];
  const overridden: string[] = [];
  const returned: string[] = [];
  let keepsRows = false;
  let writesRows = false;
  for (const { key, stored, row, lost, pastText } of mergeZoneRows(file, readRows(), past)) {
    // `stored` is the row in the store, `row` the one to serve, and `lost` what the file overrides.
    // `pastText` is undefined if the past stays, and null if it is deleted.
    if (row && !stored && warnsOfReturns) returned.push(rrsetText(row));
    if (lost) overridden.push(describeOverride(lost));
    // A flush changes the pasts that exist, and begins none.
    const writesPast = pastText !== undefined && (!isFlushed || past.read(key) !== null);
    if (writesPast) pastRows.add(PAST_KEYS + key, pastText === null ? null : Buffer.from(pastText));

    if (row === undefined) {
      if (stored) droppedKeys.push(key);
    } else if (row === stored) {
      keepsRows = true;
    } else {
      writesRows = true;
      newRows.add(key, encodeRRset(row));
      if (stored) rewrittenKeys.push(key);
    }
  }
  for (const { key, value } of past.fileWrites) pastRows.add(key, value);

  function* listServedRows(): Generator<RRsetRow> {
    for (const [key, value] of newRows.rows()) yield decodeRRset({ key, value: value! });
    if (!keepsRows) return;

    const replaced = new Set([...droppedKeys, ...rewrittenKeys]);
    for (const row of readRows()) if (!replaced.has(rowKey(row))) yield row;
  }

  const warnings: MergeWarning[] = [];
  // A flush writes a file without an export line.
  if (past.warning !== undefined && !isFlushed) warnings.push(past.warning);
  if (returned.length > 0) warnings.push(["ZONE_CHANGE_RETURNS", returnedText(returned)]);

  const puts = [...newRows.finish(), ...pastRows.finish()];
  const writeSize = [...puts, ...droppedKeys].reduce((sum, text) => sum + text.length, 0);
  return {
    servedRows: listServedRows(),
    overridden,
    warnings,
    dropped: keepsRows || writesRows ? droppedKeys : "all",
    puts,
    isLarge: writeSize > LARGE_SIZE,
  };
}
