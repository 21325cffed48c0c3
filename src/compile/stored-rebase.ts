// SPDX-License-Identifier: Apache-2.0
/** The rows that count beside a changed file, and what the store has to get so that they belong to it. */
import type { Rebase } from "../dataplane/transfer-link.ts";
import type { StoreReader } from "../store/reader.ts";
import type { Put } from "../store/transaction.ts";
import {
  type ChangedFile,
  putApplied,
  putTaken,
  putTtls,
  readZonePast,
} from "../store/zone-past.ts";
import { baseOf, putRRset, type RRsetRow, rowKey } from "../store/zone-rows.ts";
import {
  isOverride,
  judgeRows,
  overrideText,
  rrsetsAt,
  type ScannedFile,
} from "../store/zone-rule.ts";

export interface RebaseInput {
  readonly reader: StoreReader;
  readonly scope: string;
  readonly file: ScannedFile & ChangedFile;
  /** The file was written by a flush, which hands the changes over for good. */
  readonly isFlushed: boolean;
}

export interface Rebased extends Omit<Rebase, "fileSerial"> {
  readonly counted: Iterable<RRsetRow>;
  readonly overridden: readonly string[];
  /** The file is an export, and the merge may have gone wrong. */
  readonly isStale?: boolean;
}

/** What files have taken up comes and goes in one transaction, which a cluster must accept. Octets. */
const TAKEN_SIZE_MAX = 6 * 1024 * 1024;

/** `rows` are read twice, since there may be too many to be held. */
export function rebaseRows(input: RebaseInput, rows: () => Iterable<RRsetRow>): Rebased {
  const { reader, scope, file, isFlushed } = input;
  const past = readZonePast(reader, scope, file);
  const merged: RRsetRow[] = [];
  const [dropped, overridden]: [string[], string[]] = [[], []];
  const [changed, added]: [Put[], Put[]] = [[], []];
  let kept = 0;
  let { isStale } = past.exported;
  const mayBeTakenOut = (row: RRsetRow): boolean =>
    !past.exported.later.has(rowKey(row)) && !past.isUnexported(row) && baseOf(row) !== row.base;
  let size = past.takenSize;
  for (const verdict of judgeRows(file, rows(), past)) {
    const { row, fate, stored, taken } = verdict;
    if (isOverride(verdict)) overridden.push(overrideText(verdict));
    if (past.exported.mayBeEdited && fate === "counts") isStale ||= mayBeTakenOut(row);
    if (fate === "counts") kept += 1;
    else if (stored !== undefined) dropped.push(rowKey(row));
    if (fate === "counts" && row !== stored) merged.push(row);
    if (taken === undefined) continue;
    const put = putTaken(scope, rowKey(row), taken);
    if (past.taken.has(rowKey(row))) changed.push(put);
    else if (!isFlushed && size <= TAKEN_SIZE_MAX) {
      added.push(put);
      size += put.key.length + put.value!.length;
    }
  }
  const ttls = merged.flatMap(({ owner }) => rrsetsAt(file, owner).map(({ ttl }) => ttl));
  const puts = [
    ...merged.map((row) => putRRset(scope, row)),
    ...putTtls(reader, scope, ttls),
    ...putApplied(reader, scope, file.exported),
    ...changed,
    ...(size <= TAKEN_SIZE_MAX ? added : []),
  ];
  function* counted(): Generator<RRsetRow> {
    yield* merged;
    if (kept === merged.length) return;
    const replaced = new Set([...dropped, ...merged.map(rowKey)]);
    for (const row of rows()) if (!replaced.has(rowKey(row))) yield row;
  }
  return {
    counted: counted(),
    overridden,
    isStale,
    dropped: kept === 0 ? "all" : dropped,
    puts: puts.map(({ key, value }) => [key, value && Buffer.from(value).toString("base64")]),
    isMerged: merged.length > 0,
  };
}
