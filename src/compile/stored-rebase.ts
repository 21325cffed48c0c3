// SPDX-License-Identifier: Apache-2.0
/** The rows that count beside a changed file, and what the store has to get so that they belong to it. */

import { deflateRawSync } from "node:zlib";
import type { FaultKey } from "../base/faults.ts";
import type { Rebase } from "../dataplane/transfer-link.ts";
import { nameToText } from "../dns/names.ts";
import type { StoreReader } from "../store/reader.ts";
import type { Put } from "../store/transaction.ts";
import { staleExportText } from "../store/zone-export.ts";
import {
  areUndone,
  type ChangedFile,
  encodeTaken,
  forgetApplied,
  putApplied,
  putForgotten,
  putKnownFile,
  putTaken,
  putTtls,
  readForgotten,
  readZonePast,
  type ZonePast,
} from "../store/zone-past.ts";
import { ownerKeys, putRRset, type RRsetRow, rowKey } from "../store/zone-rows.ts";
import {
  isChange,
  isOverride,
  judgeRows,
  overrideText,
  rrsetsAt,
  type ScannedFile,
  serialIn,
} from "../store/zone-rule.ts";
import type { Taken } from "../store/zone-seen.ts";
import { serialNewer } from "../zone/serial.ts";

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
/** Each later edit reads all that files have taken up. */
const TAKEN_SIZE_MAX = 32 * MIB;
/** Up to this, rows fit into one transaction of a cluster even if they cannot be compressed. */
const PLAIN_SIZE_MAX = 6 * MIB;
/** The deletion of the rows that they replace may take as much again. */
const COMPRESSED_SIZE_MAX = 3 * MIB;

/** `rows` are read twice, since there may be too many to be held. */
export function rebaseRows(input: RebaseInput, rows: () => Iterable<RRsetRow>): Rebased {
  const { reader, scope, file, isFlushed } = input;
  const past = readZonePast(reader, scope, file, input.onMany);
  const merged: RRsetRow[] = [];
  const [dropped, overridden]: [string[], string[]] = [[], []];
  const taken = new Map<string, readonly Taken[]>();
  let kept = 0;
  let { isStale } = past.exported;
  const mayBeTakenOut = (row: RRsetRow): boolean =>
    !past.exported.later.has(rowKey(row)) && !past.isUnexported(row) && isChange(row);
  let [addedSize, hasNew] = [0, false];
  // A zone that returns to the API cannot be served without its SOA and NS.
  const apexKeys = ownerKeys(file.value.apex);
  const isKept = (key: string): boolean => past.taken.has(key) || key.startsWith(apexKeys);
  const fits = (): boolean => past.takenSize + addedSize <= TAKEN_SIZE_MAX;
  for (const verdict of judgeRows(file, rows(), past)) {
    const { row, fate, stored, taken: changes = [] } = verdict;
    if (isOverride(verdict)) overridden.push(overrideText(verdict));
    if (past.exported.mayBeEdited && fate === "counts") isStale ||= mayBeTakenOut(row);
    if (fate === "counts") kept += 1;
    else if (stored !== undefined) dropped.push(rowKey(row));
    if (fate === "counts" && row !== stored) merged.push(row);
    const key = rowKey(row);
    const isNew = !past.taken.has(key) && changes.length > 0 && !isFlushed;
    hasNew ||= isNew && !isKept(key);
    if (past.taken.has(key)) taken.set(key, changes);
    else if (isNew && (fits() || isKept(key))) {
      taken.set(key, changes);
      addedSize += sizeOf([putTaken(scope, key, encodeTaken(changes, []))]);
    }
  }
  // They come and go in one transaction.
  const remembered = (): Put[] =>
    [...taken].flatMap(([key, all]) =>
      areUndone(all) ? [] : putTaken(scope, key, encodeTaken(all, [])),
    );
  const isSmall = past.takenSize + addedSize <= PLAIN_SIZE_MAX;
  const isTooLarge = hasNew && !isSmall && !(fits() && compresses(remembered()));
  for (const key of isTooLarge ? taken.keys() : []) if (!isKept(key)) taken.delete(key);
  const ttls = merged.flatMap(({ owner }) => rrsetsAt(file, owner).map(({ ttl }) => ttl));
  const own = [...merged.map((row) => putRRset(scope, row)), ...putTtls(reader, scope, ttls)];
  const puts = [...own, ...pastPuts(input, past, taken, own)];
  if (isTooLarge) puts.push(...putForgotten(reader, scope, serialIn(file) ?? 0));
  function* counted(): Generator<RRsetRow> {
    yield* merged;
    if (kept === merged.length) return;
    const replaced = new Set([...dropped, ...merged.map(rowKey)]);
    for (const row of rows()) if (!replaced.has(rowKey(row))) yield row;
  }
  return {
    counted: counted(),
    overridden,
    warnings: [...warningsOf(input, past, { isStale, isTooLarge })],
    dropped: kept === 0 ? "all" : dropped,
    puts: puts.map(({ key, value }) => [key, value && Buffer.from(value).toString("base64")]),
    isMerged: merged.length > 0,
  };
}

function* warningsOf(
  { reader, scope, file }: RebaseInput,
  { fileSerial }: ZonePast,
  { isStale, isTooLarge }: { readonly isStale: boolean; readonly isTooLarge: boolean },
): Generator<MergeWarning> {
  const apex = nameToText(file.value.apex);
  const changes = "more changes by API than the server can remember";
  if (isStale) yield ["ZONE_EXPORT_STALE", staleExportText(`this export of ${apex}`)];
  if (isTooLarge)
    yield [
      "ZONE_EXPORT_LARGE",
      `${apex}: a rollback will lose records, because this file has ${changes}`,
    ];
  const has = (serial: number | null | undefined, taken: number): boolean =>
    typeof serial === "number" && !serialNewer(taken, serial);
  const lost = readForgotten(reader, scope).find(
    (one) => has(fileSerial, one) && !has(serialIn(file), one),
  );
  if (lost !== undefined)
    yield [
      "ZONE_EXPORT_LARGE",
      `${apex}: records are lost until the file with serial ${lost} is applied again, because it had ${changes}`,
    ];
}

const sizeOf = (puts: readonly Put[]): number =>
  puts.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);

function compresses(puts: readonly Put[]): boolean {
  const parts = puts.flatMap(({ key, value }) => [Buffer.from(key), ...(value ? [value] : [])]);
  return deflateRawSync(Buffer.concat(parts), { level: 1 }).length <= COMPRESSED_SIZE_MAX;
}

/** The rows of zone-past.ts beside the changed file. Without room beside `own`, changes that have returned become plain rows. */
function pastPuts(
  { reader, scope, file }: RebaseInput,
  past: ZonePast,
  taken: ReadonlyMap<string, readonly Taken[]>,
  own: readonly Put[],
): Put[] {
  const applied = putApplied(reader, scope, file.exported);
  if (taken.size === 0 && !past.isCluster) return applied;
  const ahead = [...taken.values()].flat().filter(({ isAhead }) => isAhead);
  const lacks = [...new Set(ahead.flatMap(({ version }) => version ?? []))];
  const lacksTheSame = `${lacks}` === `${past.files[0]?.lacks}`;
  const changed = [...taken].flatMap(([key, changes]) => {
    if (lacksTheSame && changes === past.taken.get(key)) return [];
    const text = encodeTaken(changes, lacks);
    const before = encodeTaken(past.taken.get(key) ?? [], past.files[0]!.lacks);
    return text === before
      ? []
      : { ...putTaken(scope, key, text), isAhead: changes.at(-1)?.isAhead };
  });
  const known = putKnownFile(scope, past, file.digest, lacks);
  const all = [...own, ...changed];
  if (!changed.some(({ isAhead }) => isAhead) || sizeOf(all) <= PLAIN_SIZE_MAX || compresses(all))
    return [...applied, known, ...changed];
  const rest = changed.map((put) => (put.isAhead ? { ...put, value: null } : put));
  return [forgetApplied(scope), known, ...rest];
}
