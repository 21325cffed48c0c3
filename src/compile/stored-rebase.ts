// SPDX-License-Identifier: Apache-2.0
/** The rows that count beside a changed file, and what the store has to get so that they belong to it. */

import { type Fault, type FaultKey, fault } from "../base/faults.ts";
import type { Rebase } from "../dataplane/transfer-link.ts";
import { nameToText } from "../dns/names.ts";
import { createPacker, unpackPuts } from "../store/packed-puts.ts";
import type { StoreReader } from "../store/reader.ts";
import type { Put } from "../store/transaction.ts";
import { staleExportText } from "../store/zone-export.ts";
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
} from "../store/zone-past.ts";
import { decodeRRset, putRRset, type RRsetRow, rowKey } from "../store/zone-rows.ts";
import {
  isChange,
  isOverride,
  judgeRows,
  overrideText,
  rrsetsAt,
  type ScannedFile,
  type Verdict,
} from "../store/zone-rule.ts";
import { goneBefore } from "../store/zone-seen.ts";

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
/** Each later edit reads all that files have taken up, within the memory of one thread. */
const TAKEN_SIZE_MAX = 128 * MIB;
const LARGE_SIZE = MIB;

/** `rows` are read twice, since there may be too many to be held. */
export function rebaseRows(input: RebaseInput, rows: () => Iterable<RRsetRow>): Rebased | Fault {
  const { reader, scope, file } = input;
  const past = readZonePast(reader, scope, file, input.onMany);
  const [merged, others] = [createPacker(), createPacker()];
  const [dropped, rewritten, overridden]: [string[], string[], string[]] = [[], [], []];
  const next = createNextPast(input, past);
  const ttls = new Set<number>();
  let kept = 0;
  let { isStale } = past.exported;
  for (const verdict of judgeRows(file, rows(), past)) {
    const { row, fate, stored } = verdict;
    const key = rowKey(row);
    next.add(key, verdict);
    if (next.isTooLarge()) return tooLarge(file);
    if (isOverride(verdict)) overridden.push(overrideText(verdict));
    if (fate !== "counts") {
      if (stored !== undefined) dropped.push(key);
      continue;
    }
    kept += 1;
    if (past.exported.mayBeEdited)
      isStale ||= !past.exported.later.has(key) && !past.isUnexported(row) && isChange(row);
    if (row === stored) continue;
    merged.add(putRRset(scope, row));
    rewritten.push(key);
    for (const { ttl } of rrsetsAt(file, row.owner)) ttls.add(ttl);
  }
  for (const put of putTtls(reader, scope, ttls)) others.add(put);
  for (const put of next.puts()) others.add(put);
  const puts = [...merged.finish(), ...others.finish()];
  function* counted(): Generator<RRsetRow> {
    for (const { key, value } of unpackPuts(scope, merged.finish()))
      if (value !== null) yield decodeRRset({ key, value });
    if (kept === rewritten.length) return;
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
    isMerged: rewritten.length > 0,
    isLarge: size > LARGE_SIZE,
  };
}

function tooLarge({ value: { apex, files } }: ScannedFile): Fault {
  const detail = `the file of ${nameToText(apex)} has more than ${TAKEN_SIZE_MAX / MIB} MiB of run-time changes, which no rollback could restore. Keep this zone as it was before the export`;
  return fault("ZONE_EXPORT_LARGE", { file: files[0]!, line: 0, column: 0 }, detail);
}

/** Collects the rows of zone-past.ts beside the changed file. */
function createNextPast({ reader, scope, file, isFlushed }: RebaseInput, past: ZonePast) {
  /** Of the changes that are not as the store has them. They are encoded without `lacks`, which is known last. */
  const texts = new Map<string, string | null>();
  const lacking = new Set<number>();
  const isExpired = past.takenSize > TAKEN_SIZE_MAX / 2 ? goneBefore(past.files) : () => false;
  const isRollback = past.known !== undefined || past.losesFile;
  let [size, hasNew] = [0, false];
  return {
    add(key: string, { taken = [], isUntouched }: Verdict): void {
      let text = past.taken.get(key) ?? null;
      if (text === null && (taken.length === 0 || isFlushed)) return;
      hasNew ||= text === null;
      if (!isUntouched) {
        text = isExpired(taken) ? null : encodeTaken(taken, []);
        texts.set(key, text);
      }
      if (text !== null) size += key.length + text.length;
      for (const { isAhead, version } of taken)
        if (isAhead && version !== undefined) lacking.add(version);
    },
    isTooLarge: (): boolean => hasNew && !isRollback && size > TAKEN_SIZE_MAX,
    *puts(): Generator<Put> {
      yield* putApplied(reader, scope, file.exported);
      if (past.taken.size + texts.size === 0 && !past.isCluster) return;
      const lacks = [...lacking];
      yield putKnownFile(scope, past, file.digest, lacks);
      const changed = (key: string, text: string | null): Put[] =>
        text === past.taken.get(key) ? [] : [putTaken(scope, key, text)];
      for (const [key, text] of texts)
        yield* changed(
          key,
          lacks.length === 0 ? text : encodeTaken(decodeTaken(key, text, []), lacks),
        );
      if (`${lacks}` === `${past.files[0]?.lacks}`) return;
      for (const key of past.taken.keys())
        if (!texts.has(key)) yield* changed(key, encodeTaken(past.takenOf(key), lacks));
    },
  };
}
