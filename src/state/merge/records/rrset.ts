// SPDX-License-Identifier: Apache-2.0
/**
 * Merges two changes of one RRset against what both began with. An RRset has two fields: its TTL and its
 * data. The records are one field, since a mixture of two sets is a set that nobody wrote.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { baseOf, type RRsetRow } from "../../store/zone-rows.ts";

export interface MergedRRset {
  /** Without records if it is deleted. */
  readonly rrset: RRset;
  /** The field that both have changed, to different values. */
  readonly conflict: "data" | "ttl" | null;
}

/** `other` has no records if it does not exist. `ttls`: those that the base of the row may have. */
export function mergeRRset(
  row: RRsetRow,
  other: RRset,
  ttls: readonly number[],
  winner: "row" | "other",
): MergedRRset {
  const [ours, theirs] = [baseOf(row), baseOf(other)];
  if (ours === theirs || ours === row.base) return { rrset: other, conflict: null };
  if (theirs === row.base) return { rrset: row, conflict: null };

  // Both sides have changed something. A base is only a digest, so trying TTLs shows which side has kept the data.
  const won = winner === "row" ? row : other;
  /** The TTL of the base, if this RRset still has its data. */
  const findBaseTtl = (rrset: RRset): number | undefined =>
    row.base === ""
      ? undefined
      : [row.ttl, other.ttl, ...ttls].find((ttl) => baseOf({ ...rrset, ttl }) === row.base);
  const baseTtlInOther = findBaseTtl(other);
  // A deletion does not conflict with a new TTL.
  if (baseTtlInOther !== undefined && ours === "") return { rrset: row, conflict: null };

  // Both have changed the data, or `other` has deleted what the row has changed.
  const baseTtl = baseTtlInOther ?? findBaseTtl(row);
  if (baseTtl === undefined || theirs === "") {
    const hasSameData = baseOf({ ...row, ttl: other.ttl }) === theirs;
    return { rrset: won, conflict: hasSameData ? "ttl" : "data" };
  }

  // At most one side has changed the data.
  const newTtls = new Set([row.ttl, other.ttl].filter((ttl) => ttl !== baseTtl));
  const [ttl = baseTtl] = newTtls.size > 1 ? [won.ttl] : newTtls;
  const data = baseTtlInOther === undefined ? other : row;
  return { rrset: { ...data, ttl }, conflict: newTtls.size > 1 ? "ttl" : null };
}

/** The row with the TTL of its base, if it has changed nothing else. */
export function withoutTtlChange(row: RRsetRow, ttls: readonly number[]): RRsetRow {
  return { ...row, ttl: ttls.find((ttl) => baseOf({ ...row, ttl }) === row.base) ?? row.ttl };
}

/** Joins consecutive changes into one. Edits of the file between them are left out. */
export function squashRows(rows: readonly RRsetRow[], ttls: readonly number[]): RRsetRow {
  return rows.reduce((sum, row) => ({
    ...mergeRRset(row, sum, ttls, "row").rrset,
    base: sum.base,
  }));
}
