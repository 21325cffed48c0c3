// SPDX-License-Identifier: Apache-2.0
/**
 * Rebases the stored rows of a zone onto its changed file. A row is an RRset that was changed at
 * run time, and its "base" is the digest of that RRset in the file. The merge
 * (src/state/merge/records) gives a verdict for each row: it still "counts" and is served, the file
 * has absorbed it, or the file overrides it. This file turns the verdicts into the rows that are
 * served on top of the new file, and into the writes that record this file as their base. The
 * "past" of a zone is the history that later merges need. It lists the recent files, and the
 * changes that files have "taken" up, so that such a change can return if an older file does.
 */

import type { FaultKey } from "../../base/common/faults.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import type { Rebase } from "../../runtime/dataplane/zone-change.ts";
import { staleExportText } from "../../state/merge/records/export-line.ts";
import {
  describeOverride,
  judgeRows,
  listFileRRsetsAt,
  type ScannedFile,
} from "../../state/merge/records/judge.ts";
import {
  type ChangedFile,
  decodeTaken,
  encodeTaken,
  putAppliedExport,
  putKnownFile,
  putTaken,
  putTtls,
  readZonePast,
  type ZonePast,
} from "../../state/merge/records/past.ts";
import { createLongGoneTest } from "../../state/merge/records/seen.ts";
import { isChange, isOverride, type Verdict } from "../../state/merge/records/verdict.ts";
import { createPacker } from "../../state/store/packed-puts.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Put } from "../../state/store/transaction.ts";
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

const MIB = 1024 * 1024;
/**
 * Each edit of the file reads all remembered changes. Above this size, RRsets that were added and
 * deleted again before all recent files are forgotten.
 */
const EXPIRY_SIZE = 64 * MIB;
/** Writes above this size count as a large rebase. */
const LARGE_SIZE = MIB;

/**
 * Returns the rows to serve and the writes for the store. `rows` is read twice, since there may be
 * too many to hold.
 */
export function rebaseRows(input: RebaseInput, rows: () => Iterable<RRsetRow>): Rebased {
  const { reader, scope, file } = input;
  const past = readZonePast(reader, scope, file, input.onMany);
  const nextPast = createNextPast(input, past);
  const verdicts = collectVerdicts(file, rows(), past, nextPast);
  const { mergedRows, droppedKeys, overridden, baseTtls, keptCount, isStale } = verdicts;

  const pastRows = createPacker();
  for (const { key, value } of putTtls(reader, scope, baseTtls)) pastRows.add(key, value);
  for (const { key, value } of nextPast.puts()) pastRows.add(key, value);
  const puts = [...mergedRows.finish(), ...pastRows.finish()];

  const staleWarning = staleExportText(`this export of ${nameToText(file.value.apex)}`);
  const writeSize = [...puts, ...droppedKeys].reduce((sum, text) => sum + text.length, 0);
  return {
    servedRows: listCountingRows(verdicts, rows),
    overridden,
    warnings: isStale ? [["ZONE_EXPORT_STALE", staleWarning]] : [],
    dropped: keptCount === 0 ? "all" : droppedKeys,
    puts,
    isLarge: writeSize > LARGE_SIZE,
  };
}

function collectVerdicts(
  file: RebaseInput["file"],
  rows: Iterable<RRsetRow>,
  past: ZonePast,
  nextPast: ReturnType<typeof createNextPast>,
) {
  const mergedRows = createPacker();
  // The stored rows that are deleted, and those that a merged row replaces.
  const droppedKeys: string[] = [];
  const rewrittenKeys: string[] = [];
  const overridden: string[] = [];
  // The TTLs that the file has at the owners of merged rows. A later merge rebuilds a base from its
  // digest by trying these TTLs.
  const baseTtls = new Set<number>();
  // The rows that count, and how many of them are written to the store.
  let keptCount = 0;
  let writtenCount = 0;
  let { isStale } = past.exported;

  for (const verdict of judgeRows(file, rows, past)) {
    // `row` is the change as merged with the file. `stored` is the row in the store, if there is
    // one.
    const { row, fate, stored } = verdict;
    const key = rowKey(row);
    nextPast.add(key, verdict);
    if (isOverride(verdict)) overridden.push(describeOverride(verdict));
    if (fate !== "counts") {
      if (stored !== undefined) droppedKeys.push(key);
      continue;
    }

    keptCount += 1;
    // An export is a zone file that was written with the rows in it. `mayBeEdited` means that it is
    // unknown which rows those were. The export is then reported as stale if it lacks a row that it
    // should have: one that is older than the export, is of a kind that exports include, and
    // changes something.
    if (past.exported.mayBeEdited)
      isStale ||= !past.exported.later.has(key) && !past.isUnexported(row) && isChange(row);
    if (row === stored) continue;

    mergedRows.add(key, encodeRRset(row));
    writtenCount += 1;
    if (stored !== undefined) rewrittenKeys.push(key);
    for (const { ttl } of listFileRRsetsAt(file, row.owner)) baseTtls.add(ttl);
  }

  return {
    mergedRows,
    droppedKeys,
    rewrittenKeys,
    overridden,
    baseTtls,
    keptCount,
    writtenCount,
    isStale,
  };
}

function* listCountingRows(
  {
    mergedRows,
    droppedKeys,
    rewrittenKeys,
    keptCount,
    writtenCount,
  }: ReturnType<typeof collectVerdicts>,
  rows: () => Iterable<RRsetRow>,
): Generator<RRsetRow> {
  for (const [key, value] of mergedRows.rows())
    if (value !== null) yield decodeRRset({ key, value });
  if (keptCount === writtenCount) return;

  const replaced = new Set([...droppedKeys, ...rewrittenKeys]);
  for (const row of rows()) if (!replaced.has(rowKey(row))) yield row;
}

/**
 * Collects the history rows (src/state/merge/records/past.ts) for the changed file: for each RRset,
 * the changes that files have taken up. A change is "ahead" if the file is older and lacks it. The
 * file's entry in the history lists the store versions of those changes (`lacks`), and each history
 * row is encoded relative to that list. The list is complete only after the last verdict. So `add`
 * keeps the rows as drafts, and `puts` encodes them again at the end.
 */
function createNextPast({ reader, scope, file, isFlushed }: RebaseInput, past: ZonePast) {
  /**
   * `before` is the history row as it is stored. `after` is the new one, encoded as if the file
   * lacked nothing. It is missing if the history is unchanged, and null if it is deleted.
   */
  const drafts = createPacker<[key: string, before: string | null, after?: string | null]>();
  // The store versions of the remembered changes that this file lacks.
  const lackedVersions = new Set<number>();
  const isGone = createLongGoneTest(past.files);

  return {
    /**
     * `taken` has the changes of the RRset that are to be remembered, and `takenText` the history
     * row that is stored now.
     */
    add(key: string, { taken = [], takenText = null, isUntouched }: Verdict): void {
      if (takenText === null && (taken.length === 0 || isFlushed)) return;

      // The history is unchanged, is forgotten because it is old and too large, or is replaced.
      if (isUntouched) drafts.add(key, takenText);
      else if (isGone(taken) && past.takenSizes().all > EXPIRY_SIZE)
        drafts.add(key, takenText, null);
      else drafts.add(key, takenText, encodeTaken(taken, []));

      for (const { isAhead, version } of taken)
        if (isAhead && version !== undefined) lackedVersions.add(version);
    },
    *puts(): Generator<Put> {
      yield* putAppliedExport(reader, scope, file.exported);
      // A single server without any history needs no list of files.
      if (drafts.finish().length === 0 && !past.isCluster) return;

      const lacks = [...lackedVersions];
      yield putKnownFile(scope, past, file.digest, lacks);

      // Returns a function that converts a history row, encoded relative to `earlierLacks`, to one
      // for this file.
      const createRecoder = (earlierLacks: readonly number[]) => {
        const isSame = `${earlierLacks}` === `${lacks}`;
        return (key: string, text: string | null) =>
          isSame ? text : encodeTaken(decodeTaken(key, text, earlierLacks), lacks);
      };
      // `files[0]` is the file that was in force until now.
      const recodeStored = createRecoder(past.files[0]?.lacks ?? []);
      const recodeDraft = createRecoder([]);
      for (const [key, before, after] of drafts.rows()) {
        const text = after === undefined ? recodeStored(key, before) : recodeDraft(key, after);
        if (text !== before) yield putTaken(scope, key, text);
      }
    },
  };
}
