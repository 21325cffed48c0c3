// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the changes of one name in a journal with the zone file and with the rows in the store.
 *
 * Records that either side has added are added, and those that either has removed are removed. The
 * sides conflict if both have replaced the same record, or if the sum is not a valid RRset. Then
 * the journal wins, since it was written after a return to its release, and the row is reported as
 * lost. The file wins over both.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { equalName } from "../../dns/protocol/names.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { excludes } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { baseOf, describeBase, type RRsetRow } from "../../state/store/zone-rows.ts";

/** The net effect of a journal on one RRset. Serials of a SOA are zero. */
export interface RRsetChange {
  readonly type: number;
  readonly removed: readonly Uint8Array[];
  readonly added: readonly Uint8Array[];
  /** The TTL of the added records; null if there are none. */
  readonly ttl: number | null;
}

export interface OwnerChanges {
  readonly owner: Uint8Array;
  readonly inFile: readonly RRset[];
  readonly changes: readonly RRsetChange[];
}

export interface Merged {
  /** The rows that have to be written. */
  readonly rows: readonly RRsetRow[];
  /** RRsets as the losing side had them; without records if it had deleted them. */
  readonly lost: readonly RRset[];
}

const SINGLE_RECORD_TYPES: readonly number[] = [Type.SOA, Type.CNAME, Type.DNAME];

const isSingleType = (type: number): boolean => SINGLE_RECORD_TYPES.includes(type);

/** `stored` has the rows of this owner that apply. */
export function mergeOwner(
  apex: Uint8Array,
  { owner, inFile, changes }: OwnerChanges,
  stored: readonly RRsetRow[],
): Merged {
  const before = new Map<number, RRset>([...inFile, ...stored].map((rrset) => [rrset.type, rrset]));
  const after = new Map(before);
  const lost: RRset[] = [];
  const findInFile = (type: number): RRset =>
    inFile.find((rrset) => rrset.type === type) ?? { owner, type, ttl: 0, rdatas: [] };

  for (const change of changes) {
    const { type } = change;
    const row = stored.find((rrset) => rrset.type === type);
    const isRequired = equalName(owner, apex) && (type === Type.NS || type === Type.SOA);
    const { merged, loser } = mergeRRsetChange(change, findInFile(type), row, isRequired);
    if (loser !== undefined) lost.push(loser);
    if (merged !== undefined) after.set(type, merged);
  }

  // Each changed RRset gets a row, unless it cannot coexist with another one, as beside a CNAME.
  const rows = changes.flatMap(({ type }) => {
    const merged = after.get(type);
    if (merged === undefined || baseOf(merged) === baseOf(before.get(type) ?? null)) return [];

    const clashes = (other: RRset): boolean =>
      other.rdatas.length > 0 && excludes(other.type, type);
    if (merged.rdatas.length === 0 || ![...after.values()].some(clashes)) {
      return { ...merged, ...describeBase(findInFile(type)) };
    }
    lost.push(merged);
    return [];
  });
  return { rows, lost };
}

/**
 * Merges the journal's change of one RRset with its row, if there is one. Without `merged` the RRset stays as it is.
 * `loser` is the version that has lost a conflict. An RRset that `isRequired` must not become empty.
 */
function mergeRRsetChange(
  change: RRsetChange,
  file: RRset,
  row: RRsetRow | undefined,
  isRequired: boolean,
): { readonly merged?: RRset; readonly loser?: RRset } {
  const { type } = change;
  // `inJournal` is the file with the journal's change alone, and `sum` the row with that change.
  const inJournal = applyChange(file, change);
  const sum = row === undefined ? inJournal : applyChange(row, withoutEchoes(change, file));
  const isValid = ({ rdatas: { length } }: RRset): boolean =>
    length === 0 ? !isRequired : length === 1 || !isSingleType(type);

  const canCombine = isValid(sum) && !(row && replacesTwice(change, file, row));
  if (canCombine) {
    // The records combine, but both sides have set a different TTL.
    const hasTtlConflict =
      row && row.ttl !== sum.ttl && row.ttl !== file.ttl && row.rdatas.length > 0;
    return hasTtlConflict ? { merged: sum, loser: row } : { merged: sum };
  }

  if (row !== undefined && isValid(inJournal)) return { merged: inJournal, loser: row };
  return { loser: isSingleType(type) ? { ...inJournal, rdatas: change.added } : inJournal };
}

const hasRdata = ({ type, rdatas }: Pick<RRset, "type" | "rdatas">, rdata: Uint8Array): boolean =>
  rdatas.some((other) => equalRdata(type, other, rdata));

function applyChange({ owner, type, ...old }: RRset, { removed, added, ttl }: RRsetChange): RRset {
  const kept = old.rdatas.filter(
    (rdata) => !hasRdata({ type, rdatas: [...removed, ...added] }, rdata),
  );
  return { owner, type, ttl: ttl ?? old.ttl, rdatas: [...kept, ...added] };
}

/**
 * Removes what only looks like a change. A journal writes a new TTL as the removal and addition of
 * all records, and a new record repeats the old TTL.
 */
function withoutEchoes({ type, removed, added, ttl }: RRsetChange, file: RRset): RRsetChange {
  return {
    type,
    removed: removed.filter((rdata) => !hasRdata({ type, rdatas: added }, rdata)),
    added: added.filter((rdata) => !hasRdata({ type, rdatas: removed }, rdata)),
    ttl: file.rdatas.length > 0 && ttl === file.ttl ? null : ttl,
  };
}

/**
 * Whether the journal has replaced a record that the row has replaced by another one, or has
 * deleted with its RRset.
 */
function replacesTwice(change: RRsetChange, file: RRset, row: RRset): boolean {
  const { type, removed, added } = withoutEchoes(change, file);
  const isOnlyInRow = (rdata: Uint8Array): boolean =>
    !hasRdata(file, rdata) && !hasRdata({ type, rdatas: added }, rdata);
  return (
    removed.some((rdata) => !hasRdata(row, rdata)) &&
    added.some((rdata) => !hasRdata(row, rdata)) &&
    (row.rdatas.length === 0 || row.rdatas.some(isOnlyInRow))
  );
}
