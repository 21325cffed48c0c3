// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the client subnet (ECS) with which the target of an ALIAS is looked up for a region: the
 * first /24 of the region's largest public IPv4 network in the map.
 */
import { ipv4Text } from "../../base/common/address.ts";
import type { AliasRegions } from "../../base/common/alias-id.ts";
import { leafLayers } from "../../base/layout/table.ts";
import { matchLocation } from "../../steering/geo/location.ts";
import { covers, type Prefix, parsePrefix, v4Octets } from "../../steering/geo/prefix.ts";
import { privatePrefixes } from "../../steering/geo/private.ts";
import { readMapNetworks } from "../table/map-networks.ts";
import { readMapRegions } from "../table/map-regions.ts";
import type { TableViews } from "../table/reader.ts";

/** Gives a subnet for each row of `regions`; null where the map has no public network. */
export type SubnetsOf = (regions: AliasRegions["regions"]) => readonly (string | null)[];

const SUBNET_BITS = 24;

/** Reads the map at `ref` once. The returned function caches its results. */
export function createSubnetChooser(views: TableViews, ref: number): SubnetsOf {
  const places = readMapRegions(views, ref) ?? [];
  const largest = findLargestNetworks(views, ref);
  const cache = new Map<string, readonly (string | null)[]>();

  const choose: SubnetsOf = (rows) => {
    const best = rows.map((): Prefix | null => null);
    for (const [region, network] of largest) {
      const row = places[region] === undefined ? -1 : matchLocation(places[region], rows);
      if (row >= 0 && network.length < (best[row]?.length ?? Infinity)) best[row] = network;
    }
    return best.map(
      (network) => network && `${ipv4Text(network.octets.with(3, 0))}/${SUBNET_BITS}`,
    );
  };

  return (rows) => {
    const key = rows.map(({ location }) => location).join("\n");
    if (!cache.has(key)) cache.set(key, choose(rows));
    return cache.get(key)!;
  };
}

/**
 * The largest public network of each region; among equally large ones, that with the lowest
 * address.
 */
function findLargestNetworks(views: TableViews, ref: number): ReadonlyMap<number, Prefix> {
  const { starts, leaves } = readMapNetworks(views, ref);
  const privateNetworks = privatePrefixes.map((text) => parsePrefix(text) as Prefix);
  const largest = new Map<number, Prefix>();

  for (let i = 0; i < leaves.length; i += 1) {
    const leaf = leaves[i]!;
    const region = leaf & 0xffff;
    const length = (leaf >> 16) & 0xff;
    if (leaf >>> 24 === leafLayers.DEFAULT || leaf >>> 24 === leafLayers.PRIVATE) continue;
    if (length >= (largest.get(region)?.length ?? Infinity)) continue;
    const network: Prefix = { family: 4, octets: v4Octets(starts[i]!), length };
    if (!privateNetworks.some((range) => covers(range, network))) largest.set(region, network);
  }
  return largest;
}
