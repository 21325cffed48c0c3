// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the signatures of an RRset in a block of variants (layout/table.ts T10). The key is the sum
 * of the hashes of its RDATAs, and the block is a perfect hash table (variant-index.ts). Kernels,
 * builder and verifier all use this code; nothing is allocated.
 *
 * Why the data and not the numbers of endpoints: steering and zones are replaced one after the
 * other, and endpoints may share an address. Why a sum: the order of the records does not matter.
 *
 * Invariants
 *   VK1  Each record is added once, in canonical form.
 *   VK2  The results are part of the table format.
 *
 * Twin: native/src/variant_key.hh.
 */
import { mixHash } from "../../base/common/hash.ts";
import {
  VARIANT_ENTRY_HIGH,
  VARIANT_ENTRY_LOW,
  VARIANT_KEY_SIZE,
  VARIANTS_BUCKET_MASK,
  VARIANTS_COUNT,
  VARIANTS_KEY_COUNT,
  VARIANTS_SIZE,
  VARIANTS_STRIDE,
} from "../../base/layout/gen/table.ts";
import type { TableViews } from "./reader.ts";

/** Adds the RDATA octets[at, at + size) to the hash in `sum`: the high word, then the low one. */
export function addRecordToHash(
  sum: Int32Array,
  seed: number,
  octets: Uint8Array,
  at: number,
  size: number,
): void {
  let high = seed;
  let low = size;
  for (let i = 0; i < size; i += 4) {
    let word = 0;
    for (let j = 0; j < 4 && i + j < size; j += 1) word |= octets[at + i + j]! << (j * 8);
    high = mixHash(high ^ word) | 0;
    low = mixHash((low + high) | 0) | 0;
  }
  sum[0] = (sum[0]! + high) | 0;
  sum[1] = (sum[1]! + low) | 0;
}

/**
 * The index of the entry that a hash gets with the pilot of its bucket. `count` must be above 0.
 */
export function variantEntryIndex(low: number, pilot: number, count: number): number {
  return (mixHash(low ^ pilot) >>> 1) % count;
}

/** Where the pilots of the block at `block` begin. */
export function pilotsAt({ u16 }: TableViews, block: number): number {
  return block + VARIANTS_SIZE + u16[(block + VARIANTS_KEY_COUNT) >> 1]! * VARIANT_KEY_SIZE;
}

/** Where its entries begin. */
export function entriesAt(views: TableViews, block: number): number {
  return pilotsAt(views, block) + (views.u32[(block + VARIANTS_BUCKET_MASK) >> 2]! + 1) * 4;
}

/** The offset of the VariantEntry for the hash in `sum`; 0 if the block has none. */
export function findVariantEntry(views: TableViews, block: number, sum: Int32Array): number {
  const { u16, i32 } = views;
  const count = i32[(block + VARIANTS_COUNT) >> 2]!;
  if (count === 0) return 0;
  const bucket = sum[0]! & i32[(block + VARIANTS_BUCKET_MASK) >> 2]!;
  const place = variantEntryIndex(sum[1]!, i32[(pilotsAt(views, block) >> 2) + bucket]!, count);
  const entry = entriesAt(views, block) + place * u16[(block + VARIANTS_STRIDE) >> 1]!;
  if (i32[(entry + VARIANT_ENTRY_HIGH) >> 2] !== sum[0]) return 0;
  return i32[(entry + VARIANT_ENTRY_LOW) >> 2] === sum[1] ? entry : 0;
}
