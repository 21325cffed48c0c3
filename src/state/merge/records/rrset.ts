// SPDX-License-Identifier: Apache-2.0
/**
 * The three-way merge of one RRset: combines a change by API (a row of the store) and another
 * version, usually the zone file's, against the base that both began with. The base is known only
 * as a digest (`baseOf`), which is "" for a missing RRset. An RRset has two fields: its TTL and its
 * data. All records together are one field, since a mixture of two sets is a set that nobody wrote.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { baseOf, type RRsetRow } from "../../store/zone-rows.ts";

export interface MergedRRset {
  /** It has no records if it is deleted. */
  readonly rrset: RRset;
  /** The field that both have changed, to different values. */
  readonly conflict: "data" | "ttl" | null;
}

/**
 * Merges `row` with `other`, which has no records if it does not exist. `ttls` lists the TTLs that
 * the row's base may have. `winner` decides a conflict.
 */
export function mergeRRset(
  row: RRsetRow,
  other: RRset,
  ttls: readonly number[],
  winner: "row" | "other",
): MergedRRset {
  const [rowDigest, otherDigest] = [baseOf(row), baseOf(other)];
  if (rowDigest === otherDigest || rowDigest === row.base) return { rrset: other, conflict: null };
  if (otherDigest === row.base) return { rrset: row, conflict: null };

  // Both sides have changed something. A base is only a digest, so trying TTLs shows which side has kept the data.
  const winning = winner === "row" ? row : other;
  /** Returns the TTL of the base, if this RRset still has the base's data. */
  const findBaseTtl = (rrset: RRset): number | undefined =>
    row.base === ""
      ? undefined
      : [row.ttl, other.ttl, ...ttls].find((ttl) => baseOf({ ...rrset, ttl }) === row.base);

  const baseTtlInOther = findBaseTtl(other);
  // A deletion does not conflict with a new TTL.
  if (baseTtlInOther !== undefined && rowDigest === "") return { rrset: row, conflict: null };

  // Both have changed the data, or `other` has deleted what the row has changed.
  const baseTtl = baseTtlInOther ?? findBaseTtl(row);
  if (baseTtl === undefined || otherDigest === "") {
    const hasSameData = baseOf({ ...row, ttl: other.ttl }) === otherDigest;
    return { rrset: winning, conflict: hasSameData ? "ttl" : "data" };
  }

  // At most one side has changed the data.
  const newTtls = new Set([row.ttl, other.ttl].filter((ttl) => ttl !== baseTtl));
  const [ttl = baseTtl] = newTtls.size > 1 ? [winning.ttl] : newTtls;
  const data = baseTtlInOther === undefined ? other : row;
  return { rrset: { ...data, ttl }, conflict: newTtls.size > 1 ? "ttl" : null };
}

/** If the row has changed only the TTL, returns it with the TTL of its base. */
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
