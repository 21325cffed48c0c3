// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the entries of denial segments (a zone's sorted NSEC or NSEC3 chain) back from the table,
 * and finds them by their keys. The key is the hash for NSEC3, and the encoded owner for NSEC.
 * `ref` is the offset of a segment, and the offsets in its entries count from there. It assumes
 * that the segments are valid.
 */
import { compareOctets } from "../../base/common/octets.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { hashOfLabel } from "../../dns/protocol/hash-label.ts";
import { equalName } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { ownerOfHash } from "../../dns/zone/signed.ts";
import { segmentLength, signaturesAt, type TableViews } from "./reader.ts";
import { readRRset } from "./shard-nodes.ts";

export function denialEntryCount({ u32 }: TableViews, ref: number): number {
  return u32[(ref + layout.SEGMENT_SIZE + layout.DENIAL_ENTRY_COUNT) >> 2]!;
}

export function denialEntryAt(ref: number, i: number): number {
  return ref + layout.SEGMENT_SIZE + layout.DENIAL_SIZE + i * layout.DENIAL_ENTRY_SIZE;
}

export function denialEntryKey({ u8, u16, u32 }: TableViews, ref: number, i: number): Uint8Array {
  const entry = denialEntryAt(ref, i);
  const key = ref + u32[(entry + layout.DENIAL_ENTRY_KEY) >> 2]!;
  return u8.subarray(key, key + u16[(entry + layout.DENIAL_ENTRY_KEY_SIZE) >> 1]!);
}

/**
 * A segment has a list of fixed-size entries, and behind it their "bodies": key and data. This
 * returns the offset in the segment of the body of entry `i`. A body holds no offsets, so it can be
 * copied anywhere. It ends where the next begins; `i` may be one past the last entry.
 */
export function bodyAt(views: TableViews, ref: number, i: number): number {
  if (i === denialEntryCount(views, ref)) return segmentLength(views, ref);
  return views.u32[(denialEntryAt(ref, i) + layout.DENIAL_ENTRY_KEY) >> 2]!;
}

/** The NSEC3 of entry `i` with its signatures; nothing in a chain of NSEC. */
export function readDenialEntryRRsets(
  views: TableViews,
  ref: number,
  i: number,
  apex: Uint8Array,
): RRset[] {
  const entry = denialEntryAt(ref, i);
  const data = views.u32[(entry + layout.DENIAL_ENTRY_DATA) >> 2]!;
  if (data === 0) return [];

  const owner = ownerOfHash(
    views.u8,
    ref + views.u32[(entry + layout.DENIAL_ENTRY_KEY) >> 2]!,
    apex,
  );
  const nsec3 = readRRset(views, ref + data, owner, apex);
  // The only flag of an entry says that RRSIGs follow.
  if (views.u16[(entry + layout.DENIAL_ENTRY_FLAGS) >> 1] === 0) return [nsec3];
  return [nsec3, readRRset(views, signaturesAt(views, ref + data), owner, apex)];
}

/** The NSEC3 records and signatures of all entries of the segment at `ref`. */
export function* readDenial(views: TableViews, ref: number, apex: Uint8Array): Generator<RRset> {
  for (let i = 0; i < denialEntryCount(views, ref); i += 1)
    yield* readDenialEntryRRsets(views, ref, i, apex);
}

/** Negative if the key of entry `i` sorts before `key`. */
function compareEntry(
  { u8, u16, u32 }: TableViews,
  ref: number,
  i: number,
  key: Uint8Array,
): number {
  const entry = denialEntryAt(ref, i);
  const keyAt = ref + u32[(entry + layout.DENIAL_ENTRY_KEY) >> 2]!;
  return compareOctets(
    u8,
    keyAt,
    u16[(entry + layout.DENIAL_ENTRY_KEY_SIZE) >> 1]!,
    key,
    0,
    key.length,
  );
}

/**
 * The number of keys, among `count` ascending ones, that sort before the wanted one. A binary
 * search.
 */
function countBelow(count: number, compare: (i: number) => number): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compare(middle) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Where a key is in a chain, or where it would be inserted. In the second case `isThere` is false,
 * and `entry` may be one past the last of its segment.
 */
export interface KeyPlace {
  /** An index into the list of segments. */
  readonly segment: number;
  readonly entry: number;
  readonly isThere: boolean;
}

/**
 * Searches the segments by their first keys, and then the entries of one. `refs` has at least one
 * segment.
 */
export function locateDenialKey(views: TableViews, refs: Uint32Array, key: Uint8Array): KeyPlace {
  const compareFirst = (i: number): number => compareEntry(views, refs[i]!, 0, key);
  const next = countBelow(refs.length, compareFirst);
  if (next < refs.length && compareFirst(next) === 0) {
    return { segment: next, entry: 0, isThere: true };
  }

  // `next` is the first segment that begins above the key, so the key belongs to the one before. A
  // key below all others belongs to segment 0.
  const segment = Math.max(0, next - 1);
  const ref = refs[segment]!;
  const count = denialEntryCount(views, ref);
  const entry = countBelow(count, (i) => compareEntry(views, ref, i, key));
  return { segment, entry, isThere: entry < count && compareEntry(views, ref, entry, key) === 0 };
}

/** The NSEC3 of an owner, given in lower case, with its signatures; empty if the chain has none. */
export function findNsec3ByOwner(
  views: TableViews,
  { apex, denialRefs }: { readonly apex: Uint8Array; readonly denialRefs: Uint32Array },
  owner: Uint8Array,
): RRset[] {
  const hash = denialRefs.length === 0 ? null : hashOfLabel(owner, 0);
  // The owner of an NSEC3 is a hash label directly below the apex.
  if (hash === null || !equalName(owner.subarray(1 + owner[0]!), apex)) return [];
  const { segment, entry, isThere } = locateDenialKey(views, denialRefs, hash);
  return isThere ? readDenialEntryRRsets(views, denialRefs[segment]!, entry, apex) : [];
}

/**
 * The NSEC3 records, with their signatures, that are in the segments `refs` but not in the segments
 * `others`.
 */
export function* listNsec3NotIn(
  views: TableViews,
  apex: Uint8Array,
  refs: Uint32Array,
  others: Uint32Array,
): Generator<RRset> {
  for (const ref of refs) {
    // Entries without data mean a chain of NSEC, which has no NSEC3 at all.
    if (views.u32[(denialEntryAt(ref, 0) + layout.DENIAL_ENTRY_DATA) >> 2] === 0) return;
    // Looks each entry up in `others`, and skips the whole run of equal entries that begins there.
    for (let i = 0; i < denialEntryCount(views, ref); ) {
      const place =
        others.length === 0 ? null : locateDenialKey(views, others, denialEntryKey(views, ref, i));
      const equalCount = place?.isThere
        ? countEqualEntries(views, ref, i, others[place.segment]!, place.entry)
        : 0;
      // The entry is missing from `others`, or has other content there.
      if (equalCount === 0) yield* readDenialEntryRRsets(views, ref, i, apex);
      i += Math.max(1, equalCount);
    }
  }
}

/**
 * Counts the consecutive entries that are equal in two segments: in the one at offset `a` from
 * entry `i` on, and in the one at offset `b` from entry `k` on.
 */
function countEqualEntries(views: TableViews, a: number, i: number, b: number, k: number): number {
  const { u32 } = views;
  const count = Math.min(denialEntryCount(views, a) - i, denialEntryCount(views, b) - k);
  const [aFrom, bFrom] = [bodyAt(views, a, i), bodyAt(views, b, k)];
  const size = Math.min(segmentLength(views, a) - aFrom, segmentLength(views, b) - bFrom);

  // Compares the bodies of both segments as one run of words, up to the first difference.
  let equalOctets = 0;
  while (
    equalOctets < size &&
    u32[(a + aFrom + equalOctets) >> 2] === u32[(b + bFrom + equalOctets) >> 2]
  )
    equalOctets += 4;

  // An entry is equal if its body ends within the equal octets, and at the same place in both.
  let equalCount = 0;
  for (; equalCount < count; equalCount += 1) {
    const end = bodyAt(views, a, i + equalCount + 1) - aFrom;
    if (end > equalOctets || end !== bodyAt(views, b, k + equalCount + 1) - bFrom) break;
  }
  return equalCount;
}
