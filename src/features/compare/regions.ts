// SPDX-License-Identifier: Apache-2.0
/** Clients in every region of a map, in both address families. */
import { geoLayers } from "../../geo/layers.ts";
import { type Prefix, printPrefix, v4Octets } from "../../geo/prefix.ts";
import { networksOf, v6NetworksOf } from "../../table/map-networks.ts";
import type { TableViews } from "../../table/reader.ts";
import type { Clients } from "./types.ts";

/** Of one region. A server that hashes its clients needs many for a fair sample. */
const NETWORKS_MAX = 512;
/** Resolvers send no longer subnets (RFC 7871 §11.1). */
const SUBNET_BITS = { 4: 24, 6: 56 } as const;
/** A small region counts as a network of so many subnets, and so does each region of IPv6. */
const SIZE_MIN = 256;

/** No client has such an address. */
const isReserved = (v4: number): boolean => v4 < 2 ** 24 || v4 >>> 24 === 127 || v4 >>> 24 >= 224;

/** `map`: where its segment stands. */
export function regionsOf(table: TableViews, map: number): readonly Clients[] {
  const [v4, v6] = [networksOf(table, map), v6NetworksOf(table, map)];
  const bitsOf = (leaf: number): number => (leaf >>> 16) & 0xff;
  const v4At = (i: number): Prefix => ({
    family: 4,
    octets: v4Octets(v4.starts[i]!),
    length: bitsOf(v4.leaves[i]!),
  });
  const v6At = (i: number): Prefix => {
    const octets = new Uint8Array(16);
    octets.set([...v4Octets(v6.highs[i]!), ...v4Octets(v6.lows[i]!)]);
    return { family: 6, octets, length: bitsOf(v6.leaves[i]!) };
  };
  const regions = [
    ...byRegion(v4.leaves, (i) => !isReserved(v4.starts[i]!)).map((rows) => {
      const isUnknown = v4.leaves[rows[0]!]! >>> 24 === geoLayers.DEFAULT;
      const size = rows.reduce((sum, i) => sum + 2 ** (24 - bitsOf(v4.leaves[i]!)), 0);
      return { networks: spread(rows).map(v4At), size: isUnknown ? 0 : size };
    }),
    ...byRegion(v6.leaves, (i) => v6.highs[i]! >>> 29 === 1).map((rows) => {
      return { networks: spread(rows).map(v6At), size: 0 };
    }),
  ];
  // A map without networks has one for everybody, which begins with reserved addresses.
  if (regions.length === 0)
    regions.push({ networks: [{ family: 4, octets: v4Octets(2 ** 27), length: 5 }], size: 0 });
  const total = regions.reduce((sum, { size }) => sum + Math.max(SIZE_MIN, size), 0);
  return regions.map(({ networks, size }) => ({
    part: Math.max(SIZE_MIN, size) / total,
    plan: "",
    subnet: (i) => subnetIn(networks[i % networks.length]!, Math.floor(i / networks.length)),
  }));
}

/** The numbers of the networks of each region. A private subnet is ignored, so it shows nothing. */
function byRegion(leaves: Uint32Array, isUsable: (i: number) => boolean): number[][] {
  const rows = leaves.keys().filter((i) => leaves[i]! >>> 24 !== geoLayers.PRIVATE && isUsable(i));
  return [...Map.groupBy(rows, (i) => leaves[i]! & 0xff00_ffff).values()];
}

function spread(rows: readonly number[]): readonly number[] {
  const length = Math.min(rows.length, NETWORKS_MAX);
  return Array.from({ length }, (_, i) => rows[Math.floor((i * rows.length) / length)]!);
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
