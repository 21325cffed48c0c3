// SPDX-License-Identifier: Apache-2.0
/**
 * The second index of a map's IPv6 networks, which shortens the search for a client's address. The
 * first index divides the addresses into 65,536 buckets by their top 16 bits (build/build-map.ts).
 * But nearly all networks are in fifty buckets, with up to a hundred thousand in one. So each
 * bucket is divided again, into equal slices of address bits 16 to 31, one for about four networks.
 *
 * Invariants
 *   S1  The index has a word for every four networks. Those of a bucket begin at a quarter of the number of its first
 *       network, so no reference to them is stored.
 *   S2  Word s of a bucket counts all networks that start before its slice s. One more word follows the last slice.
 *   S3  The index lies between the fields of the Map and `v4Buckets`. A map without room there has no index, and
 *       is searched by bucket.
 *
 * Twin: native/src/map_slices.hh.
 */
import { MAP_SIZE, SEGMENT_SIZE } from "../../base/layout/gen/table.ts";

/** Where the index begins in its segment. */
export const SLICE_INDEX_AT = SEGMENT_SIZE + MAP_SIZE;

/** The words of the index that belong to the first `networks` networks. */
export const countSliceWords = (networks: number): number => networks >>> 2;

/** The number of slices of a bucket with this many networks. Below 1, the bucket is not divided. */
export const countSlices = (networks: number): number =>
  Math.min(countSliceWords(networks) - 1, 0x7fff);

/** The slice of the address that begins with the 32 bits of `high`. */
export const findSlice = (high: number, slices: number): number =>
  Math.imul(high & 0xffff, slices) >> 16;

/** `buckets` and `highs` are `v6Buckets` and `v6High` of the Map. */
export function buildSliceIndex(buckets: Uint32Array, highs: Uint32Array): Uint32Array {
  const index = new Uint32Array(countSliceWords(highs.length));

  for (let bucket = 0; bucket + 1 < buckets.length; bucket += 1) {
    const first = buckets[bucket]!;
    const end = buckets[bucket + 1]!;
    const slices = countSlices(end - first);
    if (slices < 1) continue;

    let network = first;
    for (let slice = 0; slice <= slices; slice += 1) {
      while (network < end && findSlice(highs[network]!, slices) < slice) network += 1;
      index[countSliceWords(first) + slice] = network;
    }
  }
  return index;
}
