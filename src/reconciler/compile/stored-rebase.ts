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
import { decodeRRset, encodeRRset, type RRsetRow, rowKey } from "../../state/store/zone-rows.ts";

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

/** `rows` is read twice, since there may be too many to hold. */
export function rebaseRows(input: RebaseInput, rows: () => Iterable<RRsetRow>): Rebased {
  const { reader, scope, file, isFlushed } = input;
  const past = readZonePast(reader, scope, file, input.onMany);

  const [newRows, pastRows] = [createPacker(), createPacker()];
  const [droppedKeys, rewrittenKeys, overridden]: [string[], string[], string[]] = [[], [], []];
  // Deleting a line that was copied from the API gives the same file as going back does. The author may have meant either.
  const isReturn =
    !past.step.isEdit && past.step.from.upTo === past.step.to.upTo && !past.losesFile;
  const returned: string[] = [];
  let [keptCount, writtenCount] = [0, 0];
  for (const { key, stored, row, lost, pastText } of mergeZoneRows(file, rows(), past)) {
    if (row && !stored && isReturn) returned.push(rrsetText(row));
    if (lost) overridden.push(describeOverride(lost));
    if (pastText !== undefined && (!isFlushed || past.read(key) !== null))
      pastRows.add(PAST_KEYS + key, pastText === null ? null : Buffer.from(pastText));

    if (row === undefined) {
      if (stored) droppedKeys.push(key);
    } else if (row === stored) keptCount += 1;
    else {
      newRows.add(key, encodeRRset(row));
      writtenCount += 1;
      if (stored) rewrittenKeys.push(key);
    }
  }
  for (const { key, value } of past.fileWrites) pastRows.add(key, value);

  function* listServedRows(): Generator<RRsetRow> {
    for (const [key, value] of newRows.rows()) yield decodeRRset({ key, value: value! });
    if (keptCount === 0) return;

    const replaced = new Set([...droppedKeys, ...rewrittenKeys]);
    for (const row of rows()) if (!replaced.has(rowKey(row))) yield row;
  }

  const warnings: [FaultKey, string][] = [];
  // A flush writes a file without an export line.
  if (past.warning !== undefined && !isFlushed) warnings.push(["ZONE_EXPORT_STALE", past.warning]);
  if (returned.length > 0) warnings.push(["ZONE_CHANGE_RETURNS", returnedText(returned)]);

  const puts = [...newRows.finish(), ...pastRows.finish()];
  const writeSize = [...puts, ...droppedKeys].reduce((sum, text) => sum + text.length, 0);
  return {
    servedRows: listServedRows(),
    overridden,
    warnings,
    dropped: keptCount + writtenCount === 0 ? "all" : droppedKeys,
    puts,
    isLarge: writeSize > LARGE_SIZE,
  };
}
