// SPDX-License-Identifier: Apache-2.0
/** The rows that count beside a changed file, and what the store has to get so that they belong to it. */
import type { Rebase } from "../dataplane/transfer-link.ts";
import type { StoreReader } from "../store/reader.ts";
import type { Put } from "../store/transaction.ts";
import {
  type ChangedFile,
  encodeTaken,
  forgetApplied,
  putApplied,
  putKnownFile,
  putTaken,
  putTtls,
  readZonePast,
  type ZonePast,
} from "../store/zone-past.ts";
import { putRRset, type RRsetRow, rowKey } from "../store/zone-rows.ts";
import {
  isChange,
  isOverride,
  judgeRows,
  overrideText,
  rrsetsAt,
  type ScannedFile,
} from "../store/zone-rule.ts";
import type { Taken } from "../store/zone-seen.ts";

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
  const taken = new Map<string, readonly Taken[]>();
  let kept = 0;
  let { isStale } = past.exported;
  const mayBeTakenOut = (row: RRsetRow): boolean =>
    !past.exported.later.has(rowKey(row)) && !past.isUnexported(row) && isChange(row);
  let addedSize = 0;
  const fits = (): boolean => past.takenSize + addedSize <= TAKEN_SIZE_MAX;
  for (const verdict of judgeRows(file, rows(), past)) {
    const { row, fate, stored, taken: changes = [] } = verdict;
    if (isOverride(verdict)) overridden.push(overrideText(verdict));
    if (past.exported.mayBeEdited && fate === "counts") isStale ||= mayBeTakenOut(row);
    if (fate === "counts") kept += 1;
    else if (stored !== undefined) dropped.push(rowKey(row));
    if (fate === "counts" && row !== stored) merged.push(row);
    const key = rowKey(row);
    if (past.taken.has(key)) taken.set(key, changes);
    else if (changes.length > 0 && !isFlushed && fits()) {
      taken.set(key, changes);
      addedSize += sizeOf([putTaken(scope, key, encodeTaken(changes, []))]);
    }
  }
  if (!fits()) for (const key of taken.keys()) if (!past.taken.has(key)) taken.delete(key);
  const ttls = merged.flatMap(({ owner }) => rrsetsAt(file, owner).map(({ ttl }) => ttl));
  const own = [...merged.map((row) => putRRset(scope, row)), ...putTtls(reader, scope, ttls)];
  const puts = [...own, ...pastPuts(input, past, taken, TAKEN_SIZE_MAX - sizeOf(own))];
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

const sizeOf = (puts: readonly Put[]): number =>
  puts.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);

/** The rows of zone-past.ts beside the changed file. Above `room` octets, changes that have returned become plain rows. */
function pastPuts(
  { reader, scope, file }: RebaseInput,
  past: ZonePast,
  taken: ReadonlyMap<string, readonly Taken[]>,
  room: number,
): Put[] {
  const applied = putApplied(reader, scope, file.exported);
  if (taken.size === 0 && !past.isCluster) return applied;
  const ahead = [...taken.values()].flat().filter(({ isAhead }) => isAhead);
  const lacks = [...new Set(ahead.flatMap(({ version }) => version ?? []))];
  const changed = [...taken].flatMap(([key, changes]) => {
    const text = encodeTaken(changes, lacks);
    const before = encodeTaken(past.taken.get(key) ?? [], past.files[0]!.lacks);
    return text === before
      ? []
      : { ...putTaken(scope, key, text), isAhead: changes.at(-1)?.isAhead };
  });
  const known = putKnownFile(scope, past, file.digest, lacks);
  if (sizeOf(changed) <= room || !changed.some(({ isAhead }) => isAhead))
    return [...applied, known, ...changed];
  const rest = changed.map((put) => (put.isAhead ? { ...put, value: null } : put));
  return [forgetApplied(scope), known, ...rest];
}
