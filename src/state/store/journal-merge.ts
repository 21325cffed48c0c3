// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the updates of a released version's journal with a zone's file and rows.
 *
 * Records that either side has added are added, and those that either has removed are removed. The sides
 * contradict each other if both have replaced the same record, or if the sum is no valid RRset. Then one
 * keeps its RRset, and that of the other is a loss.
 */
import { Type } from "../../dns/protocol/iana.ts";
import { equalName } from "../../dns/protocol/names.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { excludes } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { baseOf, type RRsetRow } from "./zone-rows.ts";

/** The net effect of a journal on one RRset. Serials of a SOA are zero. */
export interface RRsetChange {
  readonly type: number;
  readonly removed: readonly Uint8Array[];
  readonly added: readonly Uint8Array[];
  /** Of the added records; null without any. */
  readonly ttl: number | null;
}

export interface OwnerChanges {
  readonly owner: Uint8Array;
  readonly inFile: readonly RRset[];
  readonly changes: readonly RRsetChange[];
}

export interface Merged {
  /** Only those that change. */
  readonly rows: readonly RRsetRow[];
  /** RRsets as the losing side had them; without records if it had deleted them. */
  readonly lost: readonly RRset[];
}

const SINGLE_TYPES: readonly number[] = [Type.SOA, Type.CNAME, Type.DNAME];

const isSingleType = (type: number): boolean => SINGLE_TYPES.includes(type);

/** `stored`: the rows of this owner that count. `journalWins`: over them; a file always wins. */
export function mergeOwner(
  apex: Uint8Array,
  { owner, inFile, changes }: OwnerChanges,
  stored: readonly RRsetRow[],
  journalWins: boolean,
): Merged {
  const before = new Map<number, RRset>([...inFile, ...stored].map((one) => [one.type, one]));
  const after = new Map(before);
  const lost: RRset[] = [];
  const fileOf = (type: number): RRset =>
    inFile.find((one) => one.type === type) ?? { owner, type, ttl: 0, rdatas: [] };
  for (const change of changes) {
    const { type } = change;
    const [file, row] = [fileOf(type), stored.find((one) => one.type === type)];
    const own = patched(file, change);
    const sum = row === undefined ? own : patched(row, withoutEchoes(change, file));
    const isNeeded = equalName(owner, apex) && (type === Type.NS || type === Type.SOA);
    const isValid = ({ rdatas: { length } }: RRset): boolean =>
      length === 0 ? !isNeeded : length === 1 || !isSingleType(type);
    if (isValid(sum) && !(row && replacesTwice(change, file, row))) {
      const isTtlTwice =
        row && row.ttl !== sum.ttl && row.ttl !== file.ttl && row.rdatas.length > 0;
      if (isTtlTwice) lost.push(journalWins ? row : own);
      after.set(type, isTtlTwice && !journalWins ? { ...sum, ttl: row.ttl } : sum);
    } else if (row !== undefined && journalWins && isValid(own)) {
      lost.push(row);
      after.set(type, own);
    } else lost.push(isSingleType(type) ? { ...own, rdatas: change.added } : own);
  }
  const rows = changes.flatMap(({ type }) => {
    const now = after.get(type);
    if (now === undefined || baseOf(now) === baseOf(before.get(type) ?? null)) return [];
    const clashes = (one: RRset): boolean => one.rdatas.length > 0 && excludes(one.type, type);
    if (now.rdatas.length === 0 || ![...after.values()].some(clashes)) {
      return { ...now, base: baseOf(fileOf(type)) };
    }
    lost.push(now);
    return [];
  });
  return { rows, lost };
}

const has = ({ type, rdatas }: Pick<RRset, "type" | "rdatas">, rdata: Uint8Array): boolean =>
  rdatas.some((one) => equalRdata(type, one, rdata));

function patched({ owner, type, ...old }: RRset, { removed, added, ttl }: RRsetChange): RRset {
  const kept = old.rdatas.filter((one) => !has({ type, rdatas: [...removed, ...added] }, one));
  return { owner, type, ttl: ttl ?? old.ttl, rdatas: [...kept, ...added] };
}

/** A new TTL removes and adds all records, and a new record repeats the TTL. Neither is meant as a change. */
function withoutEchoes({ type, removed, added, ttl }: RRsetChange, file: RRset): RRsetChange {
  return {
    type,
    removed: removed.filter((one) => !has({ type, rdatas: added }, one)),
    added: added.filter((one) => !has({ type, rdatas: removed }, one)),
    ttl: file.rdatas.length > 0 && ttl === file.ttl ? null : ttl,
  };
}

/** The journal has replaced a record that the row has replaced by another one, or deleted with its RRset. */
function replacesTwice(change: RRsetChange, file: RRset, row: RRset): boolean {
  const { type, removed, added } = withoutEchoes(change, file);
  const isOwn = (one: Uint8Array): boolean => !has(file, one) && !has({ type, rdatas: added }, one);
  return (
    removed.some((one) => !has(row, one)) &&
    added.some((one) => !has(row, one)) &&
    (row.rdatas.length === 0 || row.rdatas.some(isOwn))
  );
}
