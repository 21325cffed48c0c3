// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies a Map, which gives the region of each client address: aligned networks cover both
 * address spaces without gap or overlap, the buckets lead to them, and every leaf names a region. A
 * "bucket" has the networks with the same top 16 bits; its word is the index of the first. A "leaf"
 * is the word of one network: region | prefix length << 16 | layer << 24. The layer says what kind
 * of data has placed it.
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

/** Buckets begin at 0, do not fall, and end at `count` (build-map.ts M1). */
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

function isLeaf(leaf: number, regionCount: number, lengthMax: number): boolean {
  return (
    (leaf & 0xffff) < regionCount &&
    ((leaf >>> 16) & 0xff) <= lengthMax &&
    leaf >>> 24 <= LEAF_LAYER_RESOLVERS
  );
}

function checkV4(part: Part, regionCount: number): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_MAP", part, 0, `IPv4: ${detail}`);
  const count = field(part, layout.MAP_V4_COUNT);
  const buckets = field(part, layout.MAP_V4_BUCKETS);
  const keys = field(part, layout.MAP_V4_KEYS);
  const leaves = field(part, layout.MAP_V4_LEAVES);
  if (!holds(part, keys, count, 2) || !holds(part, leaves, count, 4)) return bad("cut off");
  if (!checkBuckets(part, buckets, count)) return bad("the buckets do not count the networks");

  let end = 0;
  for (let bucket = 0; bucket < MAP_BUCKETS; bucket += 1) {
    const to = word(part, buckets + bucket * 4 + 4);
    for (let i = word(part, buckets + bucket * 4); i < to; i += 1) {
      const leaf = word(part, leaves + i * 4);
      // The key has the low 16 bits of the network's first address.
      const start = bucket * 0x10000 + half(part, keys + i * 2);
      if (!isLeaf(leaf, regionCount, 32)) return bad(`network ${i} has no leaf`);
      const size = 2 ** (32 - ((leaf >>> 16) & 0xff));
      if (start !== end || start % size !== 0) return bad(`network ${i} leaves a gap`);
      end = start + size;
    }
  }
  return end === 2 ** 32 ? null : bad("the space is not covered");
}

/**
 * Like `checkV4`, for the upper 64 bits. The end of a network is kept in two words, since a number
 * cannot hold 64 bits.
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
    if (i < word(part, bucket) || i >= word(part, bucket + 4)) return bad(`network ${i}: bucket`);
    if (!isLeaf(leaf, regionCount, 64)) return bad(`network ${i} has no leaf`);
    if (high !== endHigh || low !== endLow) return bad(`network ${i} leaves a gap`);

    const length = (leaf >>> 16) & 0xff;
    // A network of /32 or shorter ends in the high word. A longer one ends in the low word, which
    // may carry.
    if (length <= 32) {
      const size = 2 ** (32 - length);
      if (low !== 0 || high % size !== 0) return bad(`network ${i} is not aligned`);
      endHigh = high + size;
    } else {
      const size = 2 ** (64 - length);
      if (low % size !== 0) return bad(`network ${i} is not aligned`);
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
 * A map has either no index of slices or a complete one (map-slices.ts). Its buckets must be
 * verified first.
 */
function checkSliceIndex(part: Part): boolean {
  // The index lies in front of the IPv4 buckets. If they leave no room for it, there is none.
  if (field(part, layout.MAP_V4_BUCKETS) <= SLICE_INDEX_AT) return true;
  const words = countSliceWords(field(part, layout.MAP_V6_COUNT));
  if (!holds(part, SLICE_INDEX_AT, words, 4)) return false;

  const buckets = field(part, layout.MAP_V6_BUCKETS);
  const highs = field(part, layout.MAP_V6_HIGH);
  for (let bucket = 0; bucket < MAP_BUCKETS; bucket += 1) {
    const first = word(part, buckets + bucket * 4);
    const end = word(part, buckets + bucket * 4 + 4);
    const slices = countSlices(end - first);
    if (slices < 1) continue;

    // A slice is an equal part of a bucket's addresses. Its word must be the index of the first
    // network that does not start before it.
    let i = first;
    for (let slice = 0; slice <= slices; slice += 1) {
      while (i < end && findSlice(word(part, highs + i * 4), slices) < slice) i += 1;
      if (word(part, SLICE_INDEX_AT + (countSliceWords(first) + slice) * 4) !== i) return false;
    }
  }
  return true;
}
