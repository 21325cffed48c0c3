// SPDX-License-Identifier: Apache-2.0
/**
 * Generates client subnets in every region of a map, in both address families, so that `azimuth
 * compare` can query from each region. A map is stored as sorted networks in parallel arrays
 * (columns); a row is the index of one network. Each has a leaf, which packs from the top: its
 * layer (8 bits), its prefix length (8 bits) and its region's number (16 bits). The layer says
 * where the network comes from, such as the database, the private ranges or the default.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { readMapNetworks, readMapV6Networks } from "../../serving/table/map-networks.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { geoLayers, regionFromLeaf } from "../../steering/geo/layers.ts";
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
  /**
   * The IPv4 regions come first, and within a family the largest. The first subnet of each is in
   * its largest network.
   */
  readonly regions: readonly Clients[];
  findRegion(subnet: string): string;
}

type Columns = Omit<FoldedMap, "regions">;

/**
 * The most networks sampled in one region. A server that hashes its clients needs many for a fair
 * sample.
 */
const NETWORKS_MAX = 512;
/** Resolvers send no longer subnets (RFC 7871 §11.1). */
const SUBNET_BITS = { 4: 24, 6: 56 } as const;
/** The least weight of a region, in /24 subnets. Small regions and all IPv6 regions get it. */
const SIZE_MIN = 256;

/**
 * Whether an IPv4 address is in 0/8, 127/8, or 224/3 (multicast and above). No client has such an
 * address.
 */
const isReserved = (v4: number): boolean => v4 < 2 ** 24 || v4 >>> 24 === 127 || v4 >>> 24 >= 224;
const readLength = (leaf: number): number => (leaf >>> 16) & 0xff;

/** Reads a map from the answer table. `map` is the reference to its segment. */
export function readRegionMap(table: TableViews, map: number): RegionMap {
  const [v4, v6] = [readMapNetworks(table, map), readMapV6Networks(table, map)];
  return createRegionMap(v4.regions, {
    v4Starts: v4.starts,
    v4Leaves: v4.leaves,
    v6High: v6.highs,
    v6Low: v6.lows,
    v6Leaves: v6.leaves,
  });
}

/** `names` has the name of each region, by its number in the leaves. */
export function createRegionMap(names: readonly string[], columns: Columns): RegionMap {
  const { v4Starts, v4Leaves, v6High, v6Low, v6Leaves } = columns;
  const v4At = (row: number): Prefix => ({
    family: 4,
    octets: v4Octets(v4Starts[row]!),
    length: readLength(v4Leaves[row]!),
  });
  // A map keeps only the first 64 bits of an IPv6 network, as two 32-bit words.
  const v6At = (row: number): Prefix => {
    const octets = new Uint8Array(16);
    octets.set([...v4Octets(v6High[row]!), ...v4Octets(v6Low[row]!)]);
    return { family: 6, octets, length: readLength(v6Leaves[row]!) };
  };

  const v4 = groupByRegion(v4Leaves, (row) => !isReserved(v4Starts[row]!)).map((rows) => {
    const leaf = v4Leaves[rows[0]!]!;
    // The size is in /24 subnets. Addresses that only the default covers count as none.
    const size = rows.reduce((sum, row) => sum + 2 ** (24 - readLength(v4Leaves[row]!)), 0);
    return {
      region: names[regionFromLeaf(leaf)]!,
      size: leaf >>> 24 === geoLayers.DEFAULT ? 0 : size,
      subnet: sampleNetworks(rows, v4Leaves, v4At),
    };
  });
  // Only 2000::/3, the global unicast addresses, whose first three bits are 001.
  const v6 = groupByRegion(v6Leaves, (row) => v6High[row]! >>> 29 === 1).map((rows) => ({
    region: names[regionFromLeaf(v6Leaves[rows[0]!]!)]!,
    size: 0,
    subnet: sampleNetworks(rows, v6Leaves, v6At),
  }));

  // Sort IPv6 regions by their IPv4 size, because the size of an IPv6 network says little about its
  // clients.
  const sizes = new Map(v4.map(({ region, size }) => [region, size]));
  const largestFirst = (a: { region: string }, b: { region: string }): number =>
    (sizes.get(b.region) ?? 0) - (sizes.get(a.region) ?? 0);
  const regions = [...v4.sort(largestFirst), ...v6.sort(largestFirst)];

  // A map without networks has a single one for all addresses, which begins with reserved ones. Use
  // 8.0.0.0/5 instead.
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
    findRegion: (subnet) =>
      names[regionFromLeaf(findLeaf(columns, parsePrefix(subnet) as Prefix))]!,
  };
}

/**
 * Groups the row numbers of the networks by layer and region: the mask removes the prefix length
 * from the leaf. Private networks are skipped, because servers ignore a private client subnet.
 */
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

/**
 * Returns a function that gives the i-th subnet of a region. The largest network comes first, since
 * other databases are most likely to agree on its place.
 */
function sampleNetworks(
  rows: readonly number[],
  leaves: Uint32Array,
  networkAt: (row: number) => Prefix,
): Clients["subnet"] {
  const largest = rows.reduce((a, b) => (readLength(leaves[b]!) < readLength(leaves[a]!) ? b : a));
  const length = Math.min(rows.length, NETWORKS_MAX);
  // Take networks at even distances in the list.
  const spread = Array.from({ length }, (_, i) => rows[Math.floor((i * rows.length) / length)]!);
  const sample = [largest, ...spread.filter((row) => row !== largest)];
  // Go through the networks in turn. Each further round takes the next subnet of each.
  return (i) => subnetIn(networkAt(sample[i % sample.length]!), Math.floor(i / sample.length));
}

/** Finds the leaf of the last network that begins at or before the address, by binary search. */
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

/**
 * Returns the subnet with this number in a network, or a single address if the network is smaller
 * than a client subnet.
 */
function subnetIn({ family, octets, length }: Prefix, number: number): string {
  const bits = length <= SUBNET_BITS[family] ? SUBNET_BITS[family] : 8 * octets.length;
  const subnetOctets = octets.slice();
  // Write the bits of `number`, the lowest first, into the bits after the network's prefix. So the
  // first few subnets are far apart: in 10.0.0.0/8, the numbers 1 and 2 give 10.128.0.0/24 and
  // 10.64.0.0/24.
  for (let [bit, rest] = [length, number]; bit < bits && rest > 0; bit += 1, rest >>= 1) {
    if (rest & 1) subnetOctets[bit >> 3]! |= 0x80 >> (bit & 7);
  }
  return printPrefix({ family, octets: subnetOctets, length: bits });
}
