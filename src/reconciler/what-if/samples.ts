// SPDX-License-Identifier: Apache-2.0
/**
 * Picks representative clients for a trial: a few IPv4 addresses of each region, weighted by the
 * number of addresses in the region. When two maps are compared, each pair of old and new region
 * gets its own samples. So a network that changes its region is never missed, even if it is small.
 *
 * Addresses are not users, but they are good enough to compare two configurations. Operators with
 * better data can provide a list of clients (`query-list.ts`). The clients of a zone that is private
 * in both configurations come from its listed networks.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import type { MapNetworks } from "../../serving/table/map-networks.ts";
import { regionFromLeaf } from "../../steering/geo/layers.ts";
import { keyHigh, v4Octets } from "../../steering/geo/prefix.ts";
import { createUsedLeafTest } from "../../steering/geo/sizes.ts";
import type { Admitted } from "./admitted.ts";

export interface SampleClient {
  /** 4 or 16 octets. */
  readonly address: Uint8Array;
  /** The fraction of all clients that this one represents. The fractions add up to 1. */
  readonly part: number;
}

export interface MappedClient extends SampleClient {
  /** Its region in the first map, and in the last. */
  readonly regions: readonly [number, number];
}

/** All addresses with one pair of old and new region and, in a private zone, the same `allowQuery` lists. */
interface Cell {
  /** The number of its addresses that are in use, that is, likely to have clients. */
  size: number;
  /** The number of its addresses that the second walk has passed. */
  passed: number;
  /** The number of samples that it has got so far. */
  picked: number;
  /** The number of samples that it is to get: in proportion to its size, but at least one. */
  wanted: number;
}

/**
 * Returns a function that samples one or two maps. It caches the result, because thousands of
 * policies may use the same maps.
 */
export function createSampler(
  count: number,
): (maps: readonly MapNetworks[], admitted?: Admitted) => readonly MappedClient[] {
  const byFirst = new Map<unknown, Map<unknown, Map<unknown, readonly MappedClient[]>>>();
  return (maps, admitted) => {
    const bySecond = getOrCompute(byFirst, maps[0], () => new Map());
    const byAdmitted = getOrCompute(bySecond, maps[1], () => new Map());
    return getOrCompute(byAdmitted, admitted, () => sampleClients(maps, count, admitted));
  };
}

/**
 * Divides the IPv4 addresses into ranges: range i begins at `starts[i]`. Its leaf, `leaves[i]`, has the region in the low
 * 16 bits, and above them the kind of data that has placed it.
 */
type Partition = Pick<MapNetworks, "starts" | "leaves">;

/** Picks about `count` clients. A first walk measures the cells, and a second picks addresses from them. */
export function sampleClients(
  geoMaps: readonly MapNetworks[],
  count: number,
  admitted: Admitted = [],
): readonly MappedClient[] {
  const isUsedLeaf = createUsedLeafTest(geoMaps.map(({ leaves }) => leaves));
  // The `allowQuery` lists of a private zone act as one more map. Only the addresses in them count as used then:
  // those whose last leaf is not 0.
  const accessMap = partitionByLists(admitted);
  const maps = accessMap === null ? geoMaps : [...geoMaps, accessMap];
  const isUsed = (leaves: readonly number[]): boolean =>
    accessMap === null ? leaves.some(isUsedLeaf) : leaves.at(-1) !== 0;

  const cells = new Map<number, Cell>();
  let usedCount = 0;
  walkRanges(maps, (_, size, key, leaves) => {
    if (accessMap !== null && !isUsed(leaves)) return;
    const cell = cells.get(key) ?? { size: 0, passed: 0, picked: 0, wanted: 1 };
    cells.set(key, cell);
    if (!isUsed(leaves)) return;
    cell.size += size;
    usedCount += size;
  });

  for (const cell of cells.values()) {
    cell.wanted = Math.max(1, Math.round((count * cell.size) / usedCount));
  }

  const samples: MappedClient[] = [];
  walkRanges(maps, (start, size, key, leaves) => {
    const cell = cells.get(key);
    // Unused ranges are skipped, unless the cell has no others.
    if (cell === undefined || (cell.size > 0 && !isUsed(leaves))) return;

    // The samples are spread evenly through the cell. A cell without used addresses gets one of
    // weight 0, which still shows where it is sent.
    const spacing = (cell.size || size) / cell.wanted;
    // Sample k lies at (k + 0.5) × `spacing`, counted along the cell's addresses. This takes those
    // that lie in this range.
    while (cell.picked < cell.wanted && (cell.picked + 0.5) * spacing < cell.passed + size) {
      const address = start + Math.floor((cell.picked + 0.5) * spacing - cell.passed);
      const regions = [
        regionFromLeaf(leaves[0]!),
        regionFromLeaf(leaves[geoMaps.length - 1]!),
      ] as const;
      const part = cell.size / usedCount / cell.wanted;
      samples.push({ address: v4Octets(address), part, regions });
      cell.picked += 1;
    }
    cell.passed += size;
  });
  return samples;
}

/**
 * Divides the addresses by the lists that have them: bit i of a leaf stands for list i. Returns
 * null if the zone is public in one trial, or if no list has an IPv4 network.
 */
function partitionByLists(admitted: Admitted): Partition | null {
  if (admitted.includes(null)) return null;
  const ranges = admitted.flatMap((list, i) =>
    list!
      .filter(({ family }) => family === 4)
      .map(({ octets, length }) => {
        const start = keyHigh(octets);
        return { start, end: start + 2 ** (32 - length), bit: 1 << i };
      }),
  );
  if (ranges.length === 0) return null;

  // An end of 2 ** 32 wraps to 0, which is a start anyway.
  const edges = ranges.flatMap(({ start, end }) => [start, end >>> 0]);
  const starts = Uint32Array.from(new Set([0, ...edges])).sort();
  const leaves = starts.map((at) =>
    ranges.reduce((bits, { start, end, bit }) => (start <= at && at < end ? bits | bit : bits), 0),
  );
  return { starts, leaves };
}

/**
 * Calls `visit` for each range of IPv4 addresses that no map divides, in order. `key` identifies
 * its cell, and `leaves` has each map's entry for it.
 */
function walkRanges(
  maps: readonly Partition[],
  visit: (start: number, size: number, key: number, leaves: readonly number[]) => void,
): void {
  // For each map, the index of the network that contains `start`.
  const positions = maps.map(() => 0);
  // A map has a million networks, so this array is reused for all ranges.
  const leaves = maps.map(() => 0);
  const findEnd = (i: number): number => maps[i]!.starts[positions[i]! + 1] ?? 2 ** 32;
  for (let start = 0; start < 2 ** 32; ) {
    let end = 2 ** 32;
    let key = 0;
    for (let i = 0; i < maps.length; i += 1) {
      end = Math.min(end, findEnd(i));
      leaves[i] = maps[i]!.leaves[positions[i]!]!;
      key = key * 0x10000 + regionFromLeaf(leaves[i]!);
    }

    visit(start, end - start, key, leaves);
    for (let i = 0; i < maps.length; i += 1) if (findEnd(i) === end) positions[i]! += 1;
    start = end;
  }
}
