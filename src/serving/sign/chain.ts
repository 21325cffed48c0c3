// SPDX-License-Identifier: Apache-2.0
/**
 * The order of a zone's NSEC or NSEC3 chain, and the RDATA of its records.
 *
 * A "link" is one NSEC or NSEC3 record of the chain. It is identified by its sort key in a denial
 * segment (table/denial-key.ts): the hash for NSEC3, the encoded name for NSEC. The published
 * segments already hold the order, so an edit only lists added and removed keys. In a new chain all
 * keys are `added`.
 *
 * RFC 4034 §4.1 NSEC; RFC 4035 §2.3 which names and types; RFC 5155 §3.2, §7.1 NSEC3.
 */
import { compareOctets } from "../../base/common/octets.ts";
import { SHA1_SIZE, sha1 } from "../../base/common/sha1.ts";
import { NODE_FLAG_OCCLUDED } from "../../base/layout/gen/enums.ts";
import { DENIAL_KEY_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { NAME_SIZE_MAX } from "../../dns/protocol/names.ts";
import { sortKeys } from "../table/build/build-denial.ts";
import { createWriter, putOctets } from "../table/build/writer.ts";
import { denialEntryCount, denialEntryKey, locateDenialKey } from "../table/denial-entries.ts";
import { putNameKey } from "../table/denial-key.ts";
import type { TableViews } from "../table/reader.ts";
import { apexKey } from "../table/table-image.ts";
import { NSEC3_PARAMETERS } from "./apex.ts";
import type { SigningSpec } from "./types.ts";

export type Denial = SigningSpec["denial"];

/**
 * Sorted key `i` is `octets[at[i], at[i + 1])`. `order[i]` is its index in the order of insertion.
 */
export interface SortedKeys {
  readonly octets: Uint8Array;
  readonly at: Uint32Array;
  readonly order: Uint32Array;
}

/**
 * The published chain that an edit starts from. Its keys are "kept", apart from those in `removed`.
 */
export interface KeptChain {
  readonly views: TableViews;
  /** The offsets of the segments in `views`, in the order of their keys. */
  readonly refs: Uint32Array;
  /**
   * The chain keys that the edit removes. `apexKey` turns any octets into a string for this set.
   */
  readonly removed: ReadonlySet<string>;
}

export interface Chain {
  /** Null for a new chain. */
  readonly kept: KeptChain | null;
  readonly added: SortedKeys;
}

/**
 * Whether a node gets a link. An occluded node, one below a cut or a DNAME, gets none. Only NSEC3
 * has links for empty non-terminals.
 */
export function isLink(denial: Denial, flags: number, typeCount: number): boolean {
  return (flags & NODE_FLAG_OCCLUDED) === 0 && (denial === "nsec3" || typeCount > 0);
}

/** The offset of each label of a name, which has at most 127. */
const labelAt = new Uint8Array(128);
const scratch = new Uint8Array(DENIAL_KEY_SIZE_MAX);

/** The key of the name that has these labels in front of the apex. */
export function chainKeyFromLabels(
  denial: Denial,
  labels: Uint8Array,
  apex: Uint8Array,
): Uint8Array {
  if (denial === "nsec3") {
    const hash = new Uint8Array(SHA1_SIZE);
    scratch.set(labels);
    scratch.set(apex, labels.length);
    sha1(scratch, 0, labels.length + apex.length, hash, 0);
    return hash;
  }

  let count = 0;
  for (let offset = 0; offset < labels.length; offset += 1 + labels[offset]!)
    labelAt[count++] = offset;
  return scratch.slice(0, putNameKey(scratch, labels, labelAt, 0, count));
}

export function chainKeyFromName(denial: Denial, name: Uint8Array, apex: Uint8Array): Uint8Array {
  return chainKeyFromLabels(denial, name.subarray(0, name.length - apex.length), apex);
}

/**
 * The inverse of `chainKeyFromName`, for NSEC. A key has the labels below the apex from right to
 * left. Each ends with 0, and the octets 0 and 1 are escaped as 1 1 and 1 2. So `www.eu` has the
 * key `eu`, 0, `www`, 0.
 */
export function nameFromChainKey(key: Uint8Array, apex: Uint8Array): Uint8Array {
  // The name is built from its end: the apex first, then each label in front of the last.
  let from = NAME_SIZE_MAX - apex.length;
  scratch.set(apex, from);
  for (let i = 0; i < key.length; i += 1) {
    // Measures the label, then copies it without the escapes.
    let size = 0;
    for (let k = i; key[k] !== 0; k += key[k] === 1 ? 2 : 1) size += 1;
    from -= 1 + size;
    scratch[from] = size;
    for (let to = from + 1; key[i] !== 0; i += 1) {
      scratch[to++] = key[i] === 1 ? key[++i]! - 1 : key[i]!;
    }
  }
  return scratch.slice(from, NAME_SIZE_MAX);
}

/**
 * Sorts the keys that `list` passes to `add`. They are copied into their order, so that a search
 * reads less memory.
 */
export function collectSortedKeys(list: (add: (key: Uint8Array) => void) => void): SortedKeys {
  const w = createWriter(64);
  const ends = [0];
  list((key) => ends.push(putOctets(w, key) + key.length));
  const order = sortKeys(w.octets, Uint32Array.from(ends));

  const octets = new Uint8Array(w.at);
  const at = new Uint32Array(ends.length);
  for (let i = 0, to = 0; i < order.length; i += 1) {
    const end = ends[order[i]! + 1]!;
    for (let from = ends[order[i]!]!; from < end; from += 1) octets[to++] = w.octets[from]!;
    at[i + 1] = to;
  }
  return { octets, at, order };
}

export function sortedKeyAt({ octets, at }: SortedKeys, i: number): Uint8Array {
  return octets.subarray(at[i]!, at[i + 1]!);
}

/** The key that follows `key`; after the last one, the first. */
export function findNextChainKey(chain: Chain, key: Uint8Array): Uint8Array {
  return findLowestKeyAbove(chain, key) ?? findLowestKeyAbove(chain, null)!;
}

/**
 * The lowest key above `key`, among the added and the kept ones. A null `key` is lower than all
 * keys.
 */
function findLowestKeyAbove({ kept, added }: Chain, key: Uint8Array | null): Uint8Array | null {
  const nextAdded = findAddedKeyAbove(added, key);
  if (kept === null) return nextAdded;

  // Walks the kept keys above `key`, and returns the first that is not removed, unless `nextAdded`
  // comes before it.
  const { views, refs, removed } = kept;
  // The walk starts at the first entry above `key`: where `key` would be inserted, or behind it if
  // it exists.
  const place = key === null ? null : locateDenialKey(views, refs, key);
  let entry = place === null ? 0 : place.entry + (place.isThere ? 1 : 0);
  for (let segment = place?.segment ?? 0; segment < refs.length; segment += 1, entry = 0) {
    for (; entry < denialEntryCount(views, refs[segment]!); entry += 1) {
      const keptKey = denialEntryKey(views, refs[segment]!, entry);
      if (nextAdded !== null && isKeyBelow(nextAdded, keptKey)) return nextAdded;
      if (removed.size === 0 || !removed.has(apexKey(keptKey))) return keptKey;
    }
  }
  return nextAdded;
}

/** Finds the lowest added key above `key` by binary search. */
function findAddedKeyAbove(added: SortedKeys, key: Uint8Array | null): Uint8Array | null {
  const { octets, at, order } = added;
  let low = 0;
  for (let high = key === null ? 0 : order.length; low < high; ) {
    const middle = (low + high) >>> 1;
    const from = at[middle]!;
    const size = at[middle + 1]! - from;
    if (compareOctets(octets, from, size, key!, 0, key!.length) <= 0) low = middle + 1;
    else high = middle;
  }
  return low < order.length ? sortedKeyAt(added, low) : null;
}

function isKeyBelow(key: Uint8Array, other: Uint8Array): boolean {
  return compareOctets(key, 0, key.length, other, 0, other.length) < 0;
}

/**
 * The published key that precedes an added or removed key. The edit changes the successor of that
 * link, and of no other published one.
 */
export function findKeptKeyBefore({ views, refs }: KeptChain, key: Uint8Array): Uint8Array {
  const { segment, entry } = locateDenialKey(views, refs, key);
  if (entry > 0) return denialEntryKey(views, refs[segment]!, entry - 1);
  // The key is the first of its segment, so take the last of the segment before. Segment 0 wraps
  // around to the last one.
  const ref = refs.at(segment - 1)!;
  return denialEntryKey(views, ref, denialEntryCount(views, ref) - 1);
}

/** The type bitmap of RFC 4034 §4.1.2. `types` must be in ascending order. */
export function encodeNsecTypeBitmap(types: readonly number[]): number[] {
  const octets: number[] = [];
  // The bitmap is a series of windows of 256 types. Each has its number, its length and then one
  // bit for each type. `windowStart` is the offset of the current one.
  let windowStart = -1;
  for (const type of types) {
    if (octets[windowStart] !== type >> 8) windowStart = octets.push(type >> 8, 0) - 2;
    const offset = windowStart + 2 + ((type & 0xff) >> 3);
    while (octets.length <= offset) octets.push(0);
    octets[offset]! |= 0x80 >> (type & 7);
    octets[windowStart + 1] = offset - windowStart - 1;
  }
  return octets;
}

/** Where the bitmap begins in the RDATA of an NSEC3. */
export const NSEC3_BITMAP_AT = NSEC3_PARAMETERS.length + 1 + SHA1_SIZE;

export const denialType = (denial: Denial): number => (denial === "nsec" ? Type.NSEC : Type.NSEC3);

/** The RDATA of a link. `nextKey` is the chain key of its successor. */
export function encodeDenialRdata(
  denial: Denial,
  apex: Uint8Array,
  nextKey: Uint8Array,
  bitmap: ArrayLike<number>,
): Uint8Array {
  const next = denial === "nsec" ? nameFromChainKey(nextKey, apex) : nextKey;
  const bitmapAt = denial === "nsec" ? next.length : NSEC3_BITMAP_AT;

  const rdata = new Uint8Array(bitmapAt + bitmap.length);
  if (denial === "nsec3") rdata.set([...NSEC3_PARAMETERS, SHA1_SIZE]);
  rdata.set(next, bitmapAt - next.length);
  rdata.set(bitmap, bitmapAt);
  return rdata;
}
