// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the difference between two parsed zones, as whole RRsets.
 *
 * It compares RRsets and not records, because an RRset is what the table stores and what an answer
 * carries. A changed RRset is both removed and added. The order of the result is canonical, so that
 * two servers that compare the same zones get the same octets.
 *
 * Invariants
 *   D1  With diffZones(a, b) applied, a holds the same RRsets as b.
 *   D2  The result depends on the RRsets alone, not on the order of records in the texts.
 *   D3  Both lists ascend by canonical owner (RFC 4034 §6.1), then type.
 */
import { Type } from "../protocol/iana.ts";
import {
  findRRset,
  indexZone,
  rrsetEnd,
  rrsetTtl,
  rrsetValue,
  type ZoneIndex,
} from "./owner-index.ts";
import {
  compareRRsets,
  coveredType,
  equalRecords,
  type RRset,
  recordRdataAt,
  recordRdataSize,
  recordType,
} from "./records.ts";
import { findSignatureRange } from "./signed.ts";
import type { ZoneValue } from "./value.ts";

export interface ZoneDiff {
  readonly removed: readonly RRset[];
  readonly added: readonly RRset[];
}

/**
 * Returns the RRsets to remove from `before` and to add to it to get `after`. Their RDATA shares
 * memory with the zones.
 */
export function diffZones(
  before: ZoneValue,
  after: ZoneValue,
  beforeIndex: ZoneIndex = indexZone(before),
  afterIndex: ZoneIndex = indexZone(after),
): ZoneDiff {
  return {
    removed: subtractZones(before, beforeIndex, after, afterIndex),
    added: subtractZones(after, afterIndex, before, beforeIndex),
  };
}

/**
 * Lists the RRsets of `a` that are missing or different in `b`. An index lists the records by owner
 * and type in `order`, so an RRset is a range `[from, to)` of that.
 */
function subtractZones(a: ZoneValue, aIndex: ZoneIndex, b: ZoneValue, bIndex: ZoneIndex): RRset[] {
  const rrsets: RRset[] = [];
  for (let owner = 0; owner < aIndex.ownerCount; owner += 1) {
    const hash = aIndex.ownerHash[owner]!;
    const size = aIndex.ownerSize[owner]!;
    // The number of the same owner in `b`, or -1.
    const bOwner = bIndex.findHashed(hash, a.octets, aIndex.ownerAt[owner]!, size);
    for (let from = aIndex.start[owner]!; from < aIndex.start[owner + 1]!; ) {
      const to = rrsetEnd(a, aIndex, owner, from);
      const bFrom = findCounterpart(b, bIndex, bOwner, a, aIndex.order[from]!);
      const isUnchanged =
        bFrom >= 0 &&
        to - from === rrsetEnd(b, bIndex, bOwner, bFrom) - bFrom &&
        areRRsetsEqual(a, aIndex, from, to, b, bIndex, bFrom);
      if (!isUnchanged) rrsets.push(rrsetValue(a, aIndex, from, to));
      from = to;
    }
  }
  return rrsets.sort(compareRRsets);
}

/**
 * Finds the RRset in `b` that corresponds to `record` of `a`. Returns its position in
 * `bIndex.order`, or −1.
 */
function findCounterpart(
  b: ZoneValue,
  bIndex: ZoneIndex,
  owner: number,
  a: ZoneValue,
  record: number,
): number {
  const type = recordType(a, record);
  if (type !== Type.RRSIG) return findRRset(b, bIndex, owner, type);
  // The RRSIGs of an owner form one RRset for each type that they cover.
  if (owner < 0) return -1;
  const [from, to] = findSignatureRange(b, bIndex, owner, coveredType(a, record));
  return from < to ? from : -1;
}

/**
 * Whether the RRset `aIndex.order[from, to)` has the same TTL and RDATA as the one at `bFrom`,
 * which has as many records.
 */
function areRRsetsEqual(
  a: ZoneValue,
  aIndex: ZoneIndex,
  from: number,
  to: number,
  b: ZoneValue,
  bIndex: ZoneIndex,
  bFrom: number,
): boolean {
  const size = to - from;
  if (rrsetTtl(a, aIndex, from, to) !== rrsetTtl(b, bIndex, bFrom, bFrom + size)) return false;

  // Both indexes sort an RRset by RDATA, so its records can be compared in pairs.
  for (let i = 0; i < size; i += 1) {
    const aRecord = aIndex.order[from + i]!;
    const bRecord = bIndex.order[bFrom + i]!;
    const rdataSize = recordRdataSize(a, aRecord);
    if (rdataSize !== recordRdataSize(b, bRecord)) return false;
    const aAt = recordRdataAt(a, aRecord);
    const bAt = recordRdataAt(b, bRecord);
    for (let k = 0; k < rdataSize; k += 1)
      if (a.octets[aAt + k] !== b.octets[bAt + k]) return false;
  }
  return true;
}

/**
 * Builds a difference from the old and new version of each RRset. Null means that the RRset does
 * not exist.
 */
export function diffOfPairs(
  pairs: Iterable<{ readonly before: RRset | null; readonly now: RRset | null }>,
): ZoneDiff {
  const removed: RRset[] = [];
  const added: RRset[] = [];
  for (const { before, now } of pairs) {
    if (before !== null && now !== null && before.ttl === now.ttl && equalRecords(before, now)) {
      continue;
    }
    if (before !== null) removed.push(before);
    if (now !== null) added.push(now);
  }

  return { removed: removed.sort(compareRRsets), added: added.sort(compareRRsets) };
}
