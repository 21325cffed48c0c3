// SPDX-License-Identifier: Apache-2.0
/** Finds a map in the table by its id, and a network in it by its region. It copies no networks. */

import * as layout from "../../base/layout/gen/table.ts";
import { leafLayers } from "../../base/layout/table.ts";
import { type Prefix, v4Octets } from "../../steering/geo/prefix.ts";
import { MAP_BUCKETS } from "./build/build-map.ts";
import { regionName } from "./map-regions.ts";
import { readText, type TableViews } from "./reader.ts";

const fieldOf = ({ u32 }: TableViews, segment: number, offset: number): number =>
  u32[(segment + layout.SEGMENT_SIZE + offset) >> 2]!;

/** The ref of the map with this id; null if there is none. */
export function findMapById(table: TableViews, root: number, id: string): number | null {
  const first = (root + fieldOf(table, root, layout.DIRECTORY_MAPS)) >> 2;
  const maps = table.u32.subarray(first, first + fieldOf(table, root, layout.DIRECTORY_MAP_COUNT));
  const hasId = (map: number) => readText(table, map + fieldOf(table, map, layout.MAP_NAME)) === id;
  return maps.find(hasId) ?? null;
}

export function regionNames(table: TableViews, map: number): readonly string[] {
  const length = fieldOf(table, map, layout.MAP_REGION_COUNT);
  return Array.from({ length }, (_, region) => regionName(table, map, region));
}

/**
 * The largest IPv4 network in these regions, or else the largest IPv6 one. Null if they have none.
 */
export function findLargestNetwork(
  table: TableViews,
  map: number,
  regions: readonly number[],
): Prefix | null {
  if (regions.length === 0) return null;

  const isWanted = new Uint8Array(fieldOf(table, map, layout.MAP_REGION_COUNT));
  for (const region of regions) isWanted[region] = 1;
  const words = (offset: number, count: number): Uint32Array => {
    const first = (map + fieldOf(table, map, offset)) >> 2;
    return table.u32.subarray(first, first + count);
  };

  const v4 = findLargestLeaf(
    words(layout.MAP_V4_LEAVES, fieldOf(table, map, layout.MAP_V4_COUNT)),
    isWanted,
  );
  if (v4 !== null) {
    const bucket = words(layout.MAP_V4_BUCKETS, MAP_BUCKETS).findLastIndex(
      (firstIndex) => firstIndex <= v4.at,
    );
    const key = table.u16[((map + fieldOf(table, map, layout.MAP_V4_KEYS)) >> 1) + v4.at]!;
    return { family: 4, octets: v4Octets(bucket * 0x10000 + key), length: v4.length };
  }

  const count = fieldOf(table, map, layout.MAP_V6_COUNT);
  const v6 = findLargestLeaf(words(layout.MAP_V6_LEAVES, count), isWanted);
  if (v6 === null) return null;
  const octets = new Uint8Array(16);
  octets.set(v4Octets(words(layout.MAP_V6_HIGH, count)[v6.at]!));
  octets.set(v4Octets(words(layout.MAP_V6_LOW, count)[v6.at]!), 4);
  return { family: 6, octets, length: v6.length };
}

/**
 * The index and prefix length of the largest network in the wanted regions. Private ones do not
 * count, because a private client subnet in a query is ignored.
 */
function findLargestLeaf(
  leaves: Uint32Array,
  isWanted: Uint8Array,
): { at: number; length: number } | null {
  let at = -1;
  let length = 0xff;
  for (let i = 0; i < leaves.length; i += 1) {
    const leaf = leaves[i]!;
    if (isWanted[leaf & 0xffff] === 0 || leaf >>> 24 === leafLayers.PRIVATE) continue;
    if (((leaf >>> 16) & 0xff) < length) [at, length] = [i, (leaf >>> 16) & 0xff];
  }
  return at < 0 ? null : { at, length };
}
