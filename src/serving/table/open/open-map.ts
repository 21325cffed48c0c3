// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies a Map, which gives the region of each client address. It has a sorted list of networks
 * for each address family. They must be aligned and cover the address space without gap or overlap.
 *
 * Words of this file:
 *   leaf    The word of one network: region | prefix length << 16 | layer << 24. The layer is the
 *           kind of data that has placed it, such as a country or an ASN.
 *   bucket  The networks whose first addresses have the same top 16 bits. Its word is the index of
 *           its first network.
 *   slice   An equal part of the addresses of an IPv6 bucket, for a second index (map-slices.ts).
 *   part    The segment. `half` and `word` read 16 and 32 bits of it, and `field` a word of its
 *           header. `holds(part, at, count, width)` is true if that list lies inside it.
 *
 * One pass over the networks is enough: each must begin where the previous one ended. So every
 * address has exactly one leaf, and a search cannot miss.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { LEAF_LAYER_RESOLVERS } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { REGIONS_MAX } from "../../../base/layout/limits.ts";
import { DEGREES_UNKNOWN, MAP_BUCKETS } from "../build/build-map.ts";
import { countSlices, countSliceWords, findSlice, SLICE_INDEX_AT } from "../map-slices.ts";
import { field, half, holds, holdsText, makeSegmentFault, type Part, word } from "./part.ts";

export function checkMap(part: Part): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_MAP", part, 0, detail);
  const regionCount = field(part, layout.MAP_REGION_COUNT);
  const regions = field(part, layout.MAP_REGIONS);
  if (regionCount === 0 || regionCount > REGIONS_MAX) return bad(`${regionCount} regions`);
  if (!holds(part, regions, regionCount, layout.REGION_ROW_SIZE)) return bad("regions are cut off");

  for (let i = 0; i < regionCount; i += 1) {
    const row = regions + i * layout.REGION_ROW_SIZE;
    if (!holdsText(part, word(part, row + layout.REGION_ROW_NAME))) return bad("a region's name");
    const latitude = word(part, row + layout.REGION_ROW_LATITUDE);
    const longitude = word(part, row + layout.REGION_ROW_LONGITUDE);
    if (!isDegrees(latitude, 90) || !isDegrees(longitude, 180)) return bad("a region's place");
  }

  if (!holdsText(part, field(part, layout.MAP_NAME))) return bad("the name is cut off");
  return checkV4(part, regionCount) ?? checkV6(part, regionCount);
}

/** Whether a word holds at most `limit` degrees in either direction, or the mark for unknown. */
export function isDegrees(value: number, limit: number): boolean {
  // The word is signed, in millionths of a degree.
  return value === DEGREES_UNKNOWN || Math.abs(value | 0) <= limit * 1e6;
}

/**
 * Whether the words of the buckets at `at` begin with 0, never fall, and end with `count`, the
 * number of networks.
 */
function checkBuckets(part: Part, at: number, count: number): boolean {
  if (!holds(part, at, MAP_BUCKETS + 1, 4) || word(part, at) !== 0) return false;
  let previous = 0;
  for (let b = 1; b <= MAP_BUCKETS; b += 1) {
    const current = word(part, at + b * 4);
    if (current < previous) return false;
    previous = current;
  }
  return previous === count;
}

/**
 * Whether a leaf's region exists, its prefix length is at most `lengthMax`, and its layer is known.
 * LEAF_LAYER_RESOLVERS is the highest layer.
 */
function isLeaf(leaf: number, regionCount: number, lengthMax: number): boolean {
  return (
    (leaf & 0xffff) < regionCount &&
    ((leaf >>> 16) & 0xff) <= lengthMax &&
    leaf >>> 24 <= LEAF_LAYER_RESOLVERS
  );
}

/** For at most 32 bits. `**` and `%` call the C library, which would take most of the time of a check. */
const powerOfTwo = (bits: number): number => (bits === 32 ? 2 ** 32 : (1 << bits) >>> 0);
const isAligned = (address: number, size: number): boolean => (address & (size - 1)) === 0;

function checkV4(part: Part, regionCount: number): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_MAP", part, 0, `IPv4: ${detail}`);
  const count = field(part, layout.MAP_V4_COUNT);
  const buckets = field(part, layout.MAP_V4_BUCKETS);
  const keys = field(part, layout.MAP_V4_KEYS);
  const leaves = field(part, layout.MAP_V4_LEAVES);
  if (!holds(part, keys, count, 2) || !holds(part, leaves, count, 4)) return bad("cut off");
  if (!checkBuckets(part, buckets, count)) return bad("the buckets do not count the networks");

  // The address behind the previous network, at which the next one must begin.
  let end = 0;
  for (let bucket = 0; bucket < MAP_BUCKETS; bucket += 1) {
    const to = word(part, buckets + bucket * 4 + 4);
    for (let i = word(part, buckets + bucket * 4); i < to; i += 1) {
      const leaf = word(part, leaves + i * 4);
      // The key has the low 16 bits of the network's first address.
      const start = bucket * 0x10000 + half(part, keys + i * 2);
      if (!isLeaf(leaf, regionCount, 32)) return bad(`network ${i} has no leaf`);
      const addressCount = powerOfTwo(32 - ((leaf >>> 16) & 0xff));
      if (start !== end || !isAligned(start, addressCount)) return bad(`network ${i} leaves a gap`);
      end = start + addressCount;
    }
  }
  return end === 2 ** 32 ? null : bad("the space is not covered");
}

/**
 * Like `checkV4`, for the upper 64 bits of IPv6 addresses. A number cannot hold 64 bits, so each
 * address is two words, `high` and `low`.
 */
function checkV6(part: Part, regionCount: number): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_MAP", part, 0, `IPv6: ${detail}`);
  const count = field(part, layout.MAP_V6_COUNT);
  const buckets = field(part, layout.MAP_V6_BUCKETS);
  const highs = field(part, layout.MAP_V6_HIGH);
  const lows = field(part, layout.MAP_V6_LOW);
  const leaves = field(part, layout.MAP_V6_LEAVES);
  for (const list of [highs, lows, leaves]) {
    if (!holds(part, list, count, 4)) return bad("cut off");
  }
  if (!checkBuckets(part, buckets, count)) return bad("the buckets do not count the networks");

  let endHigh = 0;
  let endLow = 0;
  for (let i = 0; i < count; i += 1) {
    const leaf = word(part, leaves + i * 4);
    const high = word(part, highs + i * 4);
    const low = word(part, lows + i * 4);
    const bucket = buckets + (high >>> 16) * 4;
    // The network must be among those of the bucket that its address selects.
    if (i < word(part, bucket) || i >= word(part, bucket + 4)) return bad(`network ${i}: bucket`);
    if (!isLeaf(leaf, regionCount, 64)) return bad(`network ${i} has no leaf`);
    if (high !== endHigh || low !== endLow) return bad(`network ${i} leaves a gap`);

    const length = (leaf >>> 16) & 0xff;
    // A network of /32 or shorter ends in the high word. A longer one ends in the low word, which
    // may carry.
    if (length <= 32) {
      const size = powerOfTwo(32 - length);
      if (low !== 0 || !isAligned(high, size)) return bad(`network ${i} is not aligned`);
      endHigh = high + size;
    } else {
      const size = powerOfTwo(64 - length);
      if (!isAligned(low, size)) return bad(`network ${i} is not aligned`);
      endLow = low + size;
      if (endLow === 2 ** 32) {
        endLow = 0;
        endHigh += 1;
      }
    }
  }

  if (endHigh !== 2 ** 32) return bad("the space is not covered");
  return checkSliceIndex(part) ? null : bad("the slices do not count the networks");
}

/**
 * Whether the map has either no index of slices or a complete one. The buckets must be verified
 * first.
 */
function checkSliceIndex(part: Part): boolean {
  // No field points to this index. It begins at the fixed offset SLICE_INDEX_AT, and the next thing
  // in the segment is the list of IPv4 buckets. If that list begins there itself, the map has no
  // index.
  if (field(part, layout.MAP_V4_BUCKETS) <= SLICE_INDEX_AT) return true;
  // The index has one word for every four networks. So `countSliceWords(n)` is the size of the
  // index for n networks, and also the position of the words of a bucket whose first network is
  // number n.
  const words = countSliceWords(field(part, layout.MAP_V6_COUNT));
  if (!holds(part, SLICE_INDEX_AT, words, 4)) return false;

  const buckets = field(part, layout.MAP_V6_BUCKETS);
  const highs = field(part, layout.MAP_V6_HIGH);
  for (let bucket = 0; bucket < MAP_BUCKETS; bucket += 1) {
    const first = word(part, buckets + bucket * 4);
    const end = word(part, buckets + bucket * 4 + 4);
    const slices = countSlices(end - first);
    // A bucket with few networks is not divided.
    if (slices < 1) continue;

    // The word of a slice must be the index of the first network that does not start before the
    // slice. One more word follows the last slice, and marks the end of the bucket.
    let i = first;
    for (let slice = 0; slice <= slices; slice += 1) {
      while (i < end && findSlice(word(part, highs + i * 4), slices) < slice) i += 1;
      if (word(part, SLICE_INDEX_AT + (countSliceWords(first) + slice) * 4) !== i) return false;
    }
  }
  return true;
}
