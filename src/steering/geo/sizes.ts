// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the IPv4 addresses of each region of a map, as a first estimate of its number of clients.
 */
import { geoLayers } from "./layers.ts";
import { POWERS_OF_TWO } from "./partition.ts";
import type { FoldedMap, Region } from "./types.ts";

/**
 * Returns a test for whether a network of the map (a leaf; see layers.ts) is likely to have
 * clients. Private space has none. Space that no database knows is mostly unused, but without a
 * database all clients are there.
 */
export function createUsedLeafTest(maps: readonly ArrayLike<number>[]): (leaf: number) => boolean {
  const isPlaced = (leaf: number): boolean =>
    leaf >>> 24 !== geoLayers.DEFAULT && leaf >>> 24 <= geoLayers.CITY;
  const hasDatabase = maps.some((leaves) => Array.prototype.some.call(leaves, isPlaced));
  return (leaf) =>
    leaf >>> 24 !== geoLayers.PRIVATE && !(hasDatabase && leaf >>> 24 === geoLayers.DEFAULT);
}

/** Adds `addresses` to each region, in units of 256 addresses. It is at least 1. */
export function addRegionSizes({
  regions,
  v4Leaves,
}: Pick<FoldedMap, "regions" | "v4Leaves">): readonly Region[] {
  const isUsed = createUsedLeafTest([v4Leaves]);
  const sizes = new Float64Array(regions.length);

  for (let i = 0; i < v4Leaves.length; i += 1) {
    const leaf = v4Leaves[i]!;
    if (!isUsed(leaf)) continue;
    const region = leaf & 0xffff;
    sizes[region] = sizes[region]! + POWERS_OF_TWO[32 - ((leaf >>> 16) & 0xff)]! / 256;
  }

  return regions.map((region, i) => ({ ...region, addresses: Math.max(1, Math.round(sizes[i]!)) }));
}
