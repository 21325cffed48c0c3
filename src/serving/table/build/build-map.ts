// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the Map segment from a "folded" geographic map: one whose databases and rules are merged
 * into a single sorted list of networks. The segment maps a client address to its region, with one
 * index lookup and a short binary search.
 *
 * The networks cover the address space without gaps, so only the first address of each is stored,
 * with its "leaf": a word that holds its region. The top 16 bits of an address choose a "bucket" of
 * the list. This is faster than a binary trie: two loads find the bucket, most buckets have few
 * networks, and the search inside a bucket has a constant bound (MAP_SEARCH_STEPS_MAX). A trie
 * would take up to 24 dependent loads. IPv6 has a second, finer index (map-slices.ts).
 *
 * Invariants
 *   M1  buckets[b] is the number of networks whose first address lies below b << 16.
 *       buckets[65,536] is the number of all networks.
 *   M2  The network of an address in bucket b is the last with a first address ≤ it: at least
 *       buckets[b] − 1 (one that began before the bucket), at most buckets[b + 1] − 1.
 *   M3  Two texts about the regions follow the name. Kernels do not need them, but they let a
 *       starting server make plans before any database is read (map-regions.ts).
 */

import { SEGMENT_KIND_MAP } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import type { FoldedMap, Region } from "../../../steering/geo/types.ts";
import type { Digest } from "../digest.ts";
import { buildSliceIndex } from "../map-slices.ts";
import {
  align,
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put16,
  put32,
  putText,
  putWords,
  sealLeaf,
  skip,
  type Writer,
} from "./writer.ts";

/** The number of buckets of an address family. The array has one more word, for the end. */
export const MAP_BUCKETS = 65536;
/** Marks an unknown latitude or longitude. */
export const DEGREES_UNKNOWN = 0x7fffffff;
/**
 * The number of parts in a location path down to the subdivision: continent/country/subdivision.
 */
export const SUBDIVISION_DEPTH = 3;

/** A map ready to be placed. */
export interface BuiltMap extends BuiltSegment {
  readonly id: string;
  readonly regionCount: number;
}

/** Builds the segment of map `id`. `map` comes from `foldMap` and is not checked again. */
export function buildMap(id: string, map: FoldedMap, digest: Digest): BuiltMap {
  const v4Count = map.v4Starts.length;
  const v6Count = map.v6High.length;
  const room = 2 * 4 * (MAP_BUCKETS + 1) + v4Count * 6 + v6Count * 13 + map.regions.length * 96;
  const w = createWriter(room + 4096);
  const start = beginSegment(w, SEGMENT_KIND_MAP, layout.MAP_SIZE);
  const head = start + layout.SEGMENT_SIZE;

  // Of an IPv6 address only the upper 64 bits are stored, in the words `v6High` and `v6Low`.
  const v6Buckets = buildBuckets(map.v6High);
  // No field points to the second index of IPv6. It directly follows the Map struct.
  putWords(w, buildSliceIndex(v6Buckets, map.v6High));

  put32(w, head + layout.MAP_V4_COUNT, v4Count);
  put32(w, head + layout.MAP_V4_BUCKETS, putWords(w, buildBuckets(map.v4Starts)));
  // The key of an IPv4 network is the low 16 bits of its first address. The bucket gives the rest.
  const keys = skip(w, v4Count * 2);
  for (let i = 0; i < v4Count; i += 1) put16(w, keys + i * 2, map.v4Starts[i]! & 0xffff);
  align(w, 4);
  put32(w, head + layout.MAP_V4_KEYS, keys);
  put32(w, head + layout.MAP_V4_LEAVES, putWords(w, map.v4Leaves));

  put32(w, head + layout.MAP_V6_COUNT, v6Count);
  put32(w, head + layout.MAP_V6_BUCKETS, putWords(w, v6Buckets));
  put32(w, head + layout.MAP_V6_HIGH, putWords(w, map.v6High));
  put32(w, head + layout.MAP_V6_LOW, putWords(w, map.v6Low));
  put32(w, head + layout.MAP_V6_LEAVES, putWords(w, map.v6Leaves));

  put32(w, head + layout.MAP_REGION_COUNT, map.regions.length);
  const regions = skip(w, map.regions.length * layout.REGION_ROW_SIZE);
  put32(w, head + layout.MAP_REGIONS, regions);
  map.regions.forEach((region, i) => {
    const row = regions + i * layout.REGION_ROW_SIZE;
    put32(w, row + layout.REGION_ROW_LATITUDE, microdegrees(region.latitude));
    put32(w, row + layout.REGION_ROW_LONGITUDE, microdegrees(region.longitude));
    put32(w, row + layout.REGION_ROW_NAME, putText(w, region.name));
  });

  put32(w, head + layout.MAP_NAME, putText(w, id));
  putPlaces(w, map.regions);
  endSegment(w, start);
  return { id, regionCount: map.regions.length, ...sealLeaf(w, digest) };
}

/**
 * Writes the two texts about regions (M3). The first has a line for each region whose location is
 * not its name, the second one for each subdivision that has a name beside its code. No name has a
 * tab or a line end (cleanPathPart of src/steering/geo/location.ts).
 */
function putPlaces(w: Writer, regions: readonly Region[]): void {
  const places = regions.filter(({ name, location }) => name !== location);
  // The name of each subdivision, by its path. An `alias` is the location path with the
  // subdivision's name in place of its code.
  const subdivisionNames = new Map<string, string>();
  for (const { location, alias } of regions) {
    const path = location.split("/").slice(0, SUBDIVISION_DEPTH).join("/");
    const subdivision = alias?.split("/")[SUBDIVISION_DEPTH - 1];
    if (subdivision !== undefined && !subdivisionNames.has(path))
      subdivisionNames.set(path, subdivision);
  }
  putText(w, places.map(({ name, location }) => `${name}\t${location}\n`).join(""));
  putText(w, Array.from(subdivisionNames, ([path, name]) => `${path}\t${name}\n`).join(""));
}

/** Builds the bucket array (M1) for sorted first addresses, whose top 16 bits choose the bucket. */
function buildBuckets(starts: Uint32Array): Uint32Array {
  const buckets = new Uint32Array(MAP_BUCKETS + 1);
  for (let i = 0; i < starts.length; i += 1) buckets[(starts[i]! >>> 16) + 1]! += 1;
  for (let b = 0; b < MAP_BUCKETS; b += 1) buckets[b + 1]! += buckets[b]!;
  return buckets;
}

/** Degrees as the table has them: × 10^6, as an unsigned word; DEGREES_UNKNOWN for null. */
export function microdegrees(degrees: number | null): number {
  return degrees === null ? DEGREES_UNKNOWN : Math.round(degrees * 1e6) >>> 0;
}
