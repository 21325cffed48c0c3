// SPDX-License-Identifier: Apache-2.0
/** The rows that count beside a changed file, and what the store has to get so that they belong to it. */

import type { FaultKey } from "../base/faults.ts";
import type { Rebase } from "../dataplane/transfer-link.ts";
import { nameToText } from "../dns/names.ts";
import { staleExportText } from "../merge/records/export-line.ts";
import { judgeRows, overrideText, rrsetsAt, type ScannedFile } from "../merge/records/judge.ts";
import { isChange, isOverride, type Verdict } from "../merge/records/judge-rrset.ts";
import {
  type ChangedFile,
  decodeTaken,
  encodeTaken,
  putApplied,
  putKnownFile,
  putTaken,
  putTtls,
  readZonePast,
  type ZonePast,
} from "../merge/records/past.ts";
import { goneBefore } from "../merge/records/seen.ts";
import { createPacker } from "../store/packed-puts.ts";
import type { StoreReader } from "../store/reader.ts";
import type { Put } from "../store/transaction.ts";
import { decodeRRset, encodeRRset, type RRsetRow, rowKey } from "../store/zone-rows.ts";

export interface RebaseInput {
  readonly reader: StoreReader;
  readonly scope: string;
  readonly file: ScannedFile & ChangedFile;
  /** The file was written by a flush, which hands the changes over for good. */
  readonly isFlushed: boolean;
  /** Is called before a great many rows are read. */
  readonly onMany: () => void;
}

export type MergeWarning = readonly [key: FaultKey, detail: string];

export interface Rebased extends Omit<Rebase, "fileSerial"> {
  readonly counted: Iterable<RRsetRow>;
  readonly overridden: readonly string[];
  readonly warnings?: readonly MergeWarning[];
}

const MIB = 1024 * 1024;
/** Each edit reads all that files have taken up. Above this size, what no known file needs is forgotten. */
const EXPIRY_SIZE = 64 * MIB;
const LARGE_SIZE = MIB;

/** `rows` are read twice, since there may be too many to be held. */
export function rebaseRows(input: RebaseInput, rows: () => Iterable<RRsetRow>): Rebased {
  const { reader, scope, file } = input;
  const past = readZonePast(reader, scope, file, input.onMany);
  const [merged, others] = [createPacker(), createPacker()];
  const [dropped, rewritten, overridden]: [string[], string[], string[]] = [[], [], []];
  const next = createNextPast(input, past);
  const ttls = new Set<number>();
  let [kept, written] = [0, 0];
  let { isStale } = past.exported;
  for (const verdict of judgeRows(file, rows(), past)) {
    const { row, fate, stored } = verdict;
    const key = rowKey(row);
    next.add(key, verdict);
    if (isOverride(verdict)) overridden.push(overrideText(verdict));
    if (fate !== "counts") {
      if (stored !== undefined) dropped.push(key);
      continue;
    }
    kept += 1;
    if (past.exported.mayBeEdited)
      isStale ||= !past.exported.later.has(key) && !past.isUnexported(row) && isChange(row);
    if (row === stored) continue;
    merged.add(key, encodeRRset(row));
    written += 1;
    if (stored !== undefined) rewritten.push(key);
    for (const { ttl } of rrsetsAt(file, row.owner)) ttls.add(ttl);
  }
  for (const { key, value } of putTtls(reader, scope, ttls)) others.add(key, value);
  for (const { key, value } of next.puts()) others.add(key, value);
  const puts = [...merged.finish(), ...others.finish()];
  function* counted(): Generator<RRsetRow> {
    for (const [key, value] of merged.rows()) if (value !== null) yield decodeRRset({ key, value });
    if (kept === written) return;
    const replaced = new Set([...dropped, ...rewritten]);
    for (const row of rows()) if (!replaced.has(rowKey(row))) yield row;
  }
  const stale = staleExportText(`this export of ${nameToText(file.value.apex)}`);
  const size = [...puts, ...dropped].reduce((sum, text) => sum + text.length, 0);
  return {
    counted: counted(),
    overridden,
    warnings: isStale ? [["ZONE_EXPORT_STALE", stale]] : [],
    dropped: kept === 0 ? "all" : dropped,
    puts,
    isMerged: written > 0,
    isLarge: size > LARGE_SIZE,
  };
}

/** Collects the rows of src/merge/records/past.ts beside the changed file. */
function createNextPast({ reader, scope, file, isFlushed }: RebaseInput, past: ZonePast) {
  /** `after` is encoded without `lacks`, which is known last. An untouched row has none. */
  const drafts = createPacker<[key: string, before: string | null, after?: string | null]>();
  const lacking = new Set<number>();
  const isGone = goneBefore(past.files);
  return {
    add(key: string, { taken = [], takenText = null, isUntouched }: Verdict): void {
      if (takenText === null && (taken.length === 0 || isFlushed)) return;
      if (isUntouched) drafts.add(key, takenText);
      else if (isGone(taken) && past.takenSizes().all > EXPIRY_SIZE)
        drafts.add(key, takenText, null);
      else drafts.add(key, takenText, encodeTaken(taken, []));
      for (const { isAhead, version } of taken)
        if (isAhead && version !== undefined) lacking.add(version);
    },
    *puts(): Generator<Put> {
      yield* putApplied(reader, scope, file.exported);
      if (drafts.finish().length === 0 && !past.isCluster) return;
      const [lacks, lacked] = [[...lacking], past.files[0]?.lacks ?? []];
      yield putKnownFile(scope, past, file.digest, lacks);
      const recoder = (from: readonly number[]) => {
        const isSame = `${from}` === `${lacks}`;
        return (key: string, text: string | null) =>
          isSame ? text : encodeTaken(decodeTaken(key, text, from), lacks);
      };
      const [recodeStored, recodeDraft] = [recoder(lacked), recoder([])];
      for (const [key, before, after] of drafts.rows()) {
        const text = after === undefined ? recodeStored(key, before) : recodeDraft(key, after);
        if (text !== before) yield putTaken(scope, key, text);
      }
    },
  };
}
