// SPDX-License-Identifier: Apache-2.0
/** Clients in every region of a map, in both address families. */
import { getOrCompute } from "../../base/common/remembered.ts";
import { networksOf, v6NetworksOf } from "../../serving/table/map-networks.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { geoLayers, regionOf } from "../../steering/geo/layers.ts";
import {
  keyHigh,
  keyLow,
  type Prefix,
  parsePrefix,
  printPrefix,
  v4Octets,
} from "../../steering/geo/prefix.ts";
import type { FoldedMap } from "../../steering/geo/types.ts";
import type { Clients } from "./types.ts";

export interface RegionMap {
  /** Those of IPv4 first, and the largest first. The first subnet of each is in its largest network. */
  readonly regions: readonly Clients[];
  findRegion(subnet: string): string;
}

type Columns = Omit<FoldedMap, "regions">;

/** Of one region. A server that hashes its clients needs many for a fair sample. */
const NETWORKS_MAX = 512;
/** Resolvers send no longer subnets (RFC 7871 §11.1). */
const SUBNET_BITS = { 4: 24, 6: 56 } as const;
/** A small region counts as a network of so many subnets, and so does each region of IPv6. */
const SIZE_MIN = 256;

/** No client has such an address. */
const isReserved = (v4: number): boolean => v4 < 2 ** 24 || v4 >>> 24 === 127 || v4 >>> 24 >= 224;
const readLength = (leaf: number): number => (leaf >>> 16) & 0xff;

/** `map`: where its segment stands. */
export function readRegionMap(table: TableViews, map: number): RegionMap {
  const [v4, v6] = [networksOf(table, map), v6NetworksOf(table, map)];
  return createRegionMap(v4.regions, {
    v4Starts: v4.starts,
    v4Leaves: v4.leaves,
    v6High: v6.highs,
    v6Low: v6.lows,
    v6Leaves: v6.leaves,
  });
}

/** `names`: of the regions, by their numbers in the leaves. */
export function createRegionMap(names: readonly string[], columns: Columns): RegionMap {
  const { v4Starts, v4Leaves, v6High, v6Low, v6Leaves } = columns;
  const v4At = (row: number): Prefix => ({
    family: 4,
    octets: v4Octets(v4Starts[row]!),
    length: readLength(v4Leaves[row]!),
  });
  const v6At = (row: number): Prefix => {
    const octets = new Uint8Array(16);
    octets.set([...v4Octets(v6High[row]!), ...v4Octets(v6Low[row]!)]);
    return { family: 6, octets, length: readLength(v6Leaves[row]!) };
  };

  const v4 = groupByRegion(v4Leaves, (row) => !isReserved(v4Starts[row]!)).map((rows) => {
    const leaf = v4Leaves[rows[0]!]!;
    const size = rows.reduce((sum, row) => sum + 2 ** (24 - readLength(v4Leaves[row]!)), 0);
    return {
      region: names[regionOf(leaf)]!,
      size: leaf >>> 24 === geoLayers.DEFAULT ? 0 : size,
      subnet: sampleNetworks(rows, v4Leaves, v4At),
    };
  });
  const v6 = groupByRegion(v6Leaves, (row) => v6High[row]! >>> 29 === 1).map((rows) => ({
    region: names[regionOf(v6Leaves[rows[0]!]!)]!,
    size: 0,
    subnet: sampleNetworks(rows, v6Leaves, v6At),
  }));

  // The size of an IPv6 network shows little about its clients.
  const sizes = new Map(v4.map(({ region, size }) => [region, size]));
  const largestFirst = (a: { region: string }, b: { region: string }): number =>
    (sizes.get(b.region) ?? 0) - (sizes.get(a.region) ?? 0);
  const regions = [...v4.sort(largestFirst), ...v6.sort(largestFirst)];

  // A map without networks has one for everybody, which begins with reserved addresses.
  if (regions.length === 0) {
    const network: Prefix = { family: 4, octets: v4Octets(2 ** 27), length: 5 };
    regions.push({ region: names[0]!, size: 0, subnet: (i) => subnetIn(network, i) });
  }

  const total = regions.reduce((sum, { size }) => sum + Math.max(SIZE_MIN, size), 0);
  return {
    regions: regions.map(({ size, ...rest }) => ({
      ...rest,
      part: Math.max(SIZE_MIN, size) / total,
    })),
    findRegion: (subnet) => names[regionOf(findLeaf(columns, parsePrefix(subnet) as Prefix))]!,
  };
}

/** The rows of the networks of each region. A private subnet is ignored, so it shows nothing. */
function groupByRegion(leaves: Uint32Array, isUsable: (row: number) => boolean): number[][] {
  const groups = new Map<number, number[]>();
  const createGroup = (): number[] => [];
  for (let row = 0; row < leaves.length; row += 1) {
    const leaf = leaves[row]!;
    if (leaf >>> 24 !== geoLayers.PRIVATE && isUsable(row))
      getOrCompute(groups, leaf & 0xff00_ffff, createGroup).push(row);
  }
  return [...groups.values()];
}

/** The largest network comes first, since other databases are most likely to agree on its place. */
function sampleNetworks(
  rows: readonly number[],
  leaves: Uint32Array,
  networkAt: (row: number) => Prefix,
): Clients["subnet"] {
  const largest = rows.reduce((a, b) => (readLength(leaves[b]!) < readLength(leaves[a]!) ? b : a));
  const length = Math.min(rows.length, NETWORKS_MAX);
  const spread = Array.from({ length }, (_, i) => rows[Math.floor((i * rows.length) / length)]!);
  const sample = [largest, ...spread.filter((row) => row !== largest)];
  return (i) => subnetIn(networkAt(sample[i % sample.length]!), Math.floor(i / sample.length));
}

function findLeaf(columns: Columns, { family, octets }: Prefix): number {
  const { v4Starts, v4Leaves, v6High, v6Low, v6Leaves } = columns;
  const [high, low] = [keyHigh(octets), keyLow(octets)];
  const beginsLater = (row: number): boolean =>
    family === 4 ? v4Starts[row]! > high : (v6High[row]! - high || v6Low[row]! - low) > 0;

  const leaves = family === 4 ? v4Leaves : v6Leaves;
  let [first, last] = [0, leaves.length - 1];
  while (first < last) {
    const middle = (first + last + 1) >> 1;
    if (beginsLater(middle)) last = middle - 1;
    else first = middle;
  }
  return leaves[first]!;
}

/** The subnet of that number in a network; a single address where the network is a subnet itself. */
function subnetIn({ family, octets, length }: Prefix, number: number): string {
  const bits = length <= SUBNET_BITS[family] ? SUBNET_BITS[family] : 8 * octets.length;
  const own = octets.slice();
  // From the highest bit down, so that few subnets lie far apart.
  for (let [bit, rest] = [length, number]; bit < bits && rest > 0; bit += 1, rest >>= 1) {
    if (rest & 1) own[bit >> 3]! |= 0x80 >> (bit & 7);
  }
  return printPrefix({ family, octets: own, length: bits });
}
