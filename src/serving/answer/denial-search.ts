// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the NSEC or NSEC3 record that matches or covers a name. A zone's records are sorted by key
 * and split into denial segments. The search first selects a segment by its first key, and then an
 * entry in it.
 *
 * The key is the hash of the owner for NSEC3 (`proof.hashed`), and its labels from the apex
 * outwards for NSEC. Each entry also has the start of its key as a number, the prefix. In a large
 * zone the entries are not in the processor's cache, and reading the whole key would add one more
 * memory access to each step.
 *
 * Why interpolation: hashes are evenly distributed, so the first guess of a position is nearly
 * right. Two or three steps replace eleven of a binary search.
 *
 * Invariants
 *   DS1  The result does not depend on the path: interpolation and binary search find the same
 *        entry.
 *   DS2  At most DENIAL_SEARCH_STEPS_MAX steps, whatever the keys are.
 *
 * Perl, Itai and Avni 1978 (interpolation search). Twin: native/src/kernel/denial_search.cc.
 */
import { compareOctets } from "../../base/common/octets.ts";
import {
  DENIAL_ENTRY_COUNT,
  DENIAL_ENTRY_KEY,
  DENIAL_ENTRY_KEY_SIZE,
  DENIAL_ENTRY_PREFIX,
  DENIAL_ENTRY_SIZE,
  DENIAL_SIZE,
  SEGMENT_SIZE,
  ZONE_DENIAL_COUNT,
  ZONE_DENIALS,
} from "../../base/layout/gen/table.ts";
import { DENIAL_GUESSES_MAX, DENIAL_SEARCH_STEPS_MAX } from "../../base/layout/limits.ts";
import { keyPrefix } from "../table/denial-key.ts";
import type { Kernel } from "./scratch.ts";

/** Offset of the first entry in a denial segment. */
const ENTRIES = SEGMENT_SIZE + DENIAL_SIZE;

/**
 * Finds the last entry whose key is at most `key`. If there is none, it takes the last entry of the
 * zone, because the chain is a ring. Fills `proof.segment`, `proof.entry` and `proof.exact`.
 */
export function searchDenial(k: Kernel, key: Uint8Array, size: number): void {
  const { proof: p, table } = k;
  const prefix = keyPrefix(key, 0, size);
  const segmentsUpToKey = searchSegments(k, prefix, key, size);
  const wrapsAround = segmentsUpToKey === 0;
  const zone = p.found.zone + SEGMENT_SIZE;
  const segmentList = (p.found.zone + table.u32[(zone + ZONE_DENIALS) >> 2]!) >> 2;
  p.segment =
    table.u32[
      segmentList +
        (wrapsAround ? table.u32[(zone + ZONE_DENIAL_COUNT) >> 2]! : segmentsUpToKey) -
        1
    ]!;

  const entries = table.u32[(p.segment + SEGMENT_SIZE + DENIAL_ENTRY_COUNT) >> 2]!;
  // `low` counts the entries of the segment whose key is at most `key`. The first is known to be
  // one. After a wrap-around the search is skipped, which leaves the last entry.
  let low = wrapsAround ? entries : 1;
  let high = entries;
  for (let step = 0; step < DENIAL_SEARCH_STEPS_MAX && low < high; step += 1) {
    const middle = (low + high) >>> 1;
    if (compareEntry(k, middle, prefix, key, size) <= 0) low = middle + 1;
    else high = middle;
  }

  p.entry = entryAt(p.segment, low - 1);
  p.exact = compareEntry(k, low - 1, prefix, key, size) === 0 ? 1 : 0;
}

/** Returns the number of segments whose first key is at most `key`. */
function searchSegments(k: Kernel, prefix: number, key: Uint8Array, size: number): number {
  const { proof: p, table } = k;
  const zone = p.found.zone + SEGMENT_SIZE;
  const segmentList = (p.found.zone + table.u32[(zone + ZONE_DENIALS) >> 2]!) >> 2;

  let low = 0;
  let high = table.u32[(zone + ZONE_DENIAL_COUNT) >> 2]!;
  // No prefix before `low` is greater than `from`, none from `high` on is less than `to`.
  let from = 0;
  let to = 0x100000000;
  for (let step = 0; step < DENIAL_SEARCH_STEPS_MAX && low < high; step += 1) {
    let middle = (low + high) >>> 1;
    if (p.hashed !== 0 && step < DENIAL_GUESSES_MAX && to > from) {
      const guess = low + Math.floor(((prefix - from) / (to - from)) * (high - low));
      middle = guess < high ? guess : high - 1;
    }

    p.segment = table.u32[segmentList + middle]!;
    const firstPrefix = table.u32[(entryAt(p.segment, 0) + DENIAL_ENTRY_PREFIX) >> 2]!;
    if (compareEntry(k, 0, prefix, key, size) <= 0) {
      low = middle + 1;
      from = firstPrefix;
    } else {
      high = middle;
      to = firstPrefix;
    }
  }
  return low;
}

/** Compares the key of entry `i` of `proof.segment` with `key`. Usually their prefixes decide. */
function compareEntry(k: Kernel, i: number, prefix: number, key: Uint8Array, size: number): number {
  const { table } = k;
  const { segment } = k.proof;
  const entry = entryAt(segment, i);
  const entryPrefix = table.u32[(entry + DENIAL_ENTRY_PREFIX) >> 2]!;
  if (entryPrefix !== prefix) return entryPrefix < prefix ? -1 : 1;

  const keyAt = segment + table.u32[(entry + DENIAL_ENTRY_KEY) >> 2]!;
  const keySize = table.u16[(entry + DENIAL_ENTRY_KEY_SIZE) >> 1]!;
  return compareOctets(table.u8, keyAt, keySize, key, 0, size);
}

function entryAt(segment: number, i: number): number {
  return segment + ENTRIES + i * DENIAL_ENTRY_SIZE;
}
