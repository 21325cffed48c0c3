// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the synthetic clients from around the world for which `azimuth compare` queries both
 * servers.
 *
 * The maps of the new server do not show how the old one divides its clients: it may have rules for
 * states where the maps have countries, or for networks. So the clients also come from the built-in
 * database and from each /8, called a block. A `Clients` value is a class of clients: `subnet(i)`
 * gives its subnets, and `part` is its share of the queries.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { readFolded } from "../../reconciler/compile/folded-file.ts";
import {
  contains,
  type Prefix,
  parsePrefix,
  printPrefix,
  v4Octets,
} from "../../steering/geo/prefix.ts";
import { privatePrefixes } from "../../steering/geo/private.ts";
import { createRegionMap, type RegionMap } from "./regions.ts";
import type { Clients } from "./types.ts";

export interface World {
  /** The built-in map, for names that the configuration does not steer. */
  readonly map: RegionMap;
  /** One client from each continent, and one with IPv6. */
  readonly continents: readonly Clients[];
  /** The other clients for a name that looks static: from each country, large state and /8. */
  readonly further: readonly Clients[];
  /** The clients for a steered name, each within one region of its map. Their parts add up to 1. */
  listSweep(map: RegionMap): readonly Clients[];
}

/** The number of parts of a region's name, such as `NA/US/CA`, that identify an area. */
const DEPTH = { world: 0, continent: 1, country: 2, region: Number.POSITIVE_INFINITY } as const;
/** The most subnets of a client that are considered for a larger sample. */
const SUBNETS_MAX = 256;

let builtinMap: RegionMap | null = null;

/**
 * Creates the clients. `ownMaps` are the maps of the configuration. Returns null if the built-in
 * database is missing or damaged.
 */
export function createWorld(ownMaps: readonly RegionMap[]): World | null {
  builtinMap ??= readBuiltinMap();
  const map = builtinMap;
  if (map === null) return null;

  // From each map of the configuration: one client for each country, and one with IPv6 for each
  // continent.
  const ofOwnMaps = ownMaps.flatMap((ownMap) =>
    pickLargest(ownMap, DEPTH.country, DEPTH.continent),
  );
  const blocks = listBlocks();
  const pickRegions = (from: RegionMap) => pickLargest(from, DEPTH.region, DEPTH.country);
  // A sweep has a client from each region of the swept map and of the built-in one, then those of
  // the configuration's maps, and the blocks.
  const listSweep = remembered((sweptMap: RegionMap) => {
    // For a private subnet that its map lacks, the new server uses the address of this machine
    // instead.
    const ofOthers = ofOwnMaps.filter((clients) => sweptMap === map || !isPrivate(clients));
    return placeClients(
      [...pickRegions(sweptMap), ...pickRegions(map), ...ofOthers, ...blocks],
      sweptMap,
    );
  });
  // Returns the same clients as they are in the sweep of the built-in map, with their region and
  // part there.
  const selectFromSweep = (wanted: readonly Clients[]): Clients[] => {
    const subnets = new Set(wanted.map((clients) => clients.subnet(0)));
    return listSweep(map).filter((clients) => subnets.has(clients.subnet(0)));
  };

  // The clients for static names: all places, and each block in which none of them lies.
  const places = [...pickLargest(map, DEPTH.region, DEPTH.continent), ...ofOwnMaps];
  const readBlock = (clients: Clients): string => clients.subnet(0).split(".")[0]!;
  const reached = new Set(places.map(readBlock));
  const unreached = blocks.filter((block) => !reached.has(readBlock(block)));
  const continents = selectFromSweep(pickLargest(map, DEPTH.continent, DEPTH.world));
  const further = selectFromSweep([...places, ...unreached]).filter(
    (clients) => !continents.includes(clients),
  );
  return { map, continents, further, listSweep };
}

function readBuiltinMap(): RegionMap | null {
  // "" means that the map has no default location.
  const folded = readFolded("");
  const names = folded?.regions.map(({ name }) => name) ?? [];
  return folded && createRegionMap(names, folded);
}

/**
 * Picks the largest region of each area at `depth`, and the largest with IPv6 of each area at
 * `v6Depth`.
 */
function pickLargest({ regions }: RegionMap, depth: number, v6Depth: number): Clients[] {
  const pick = (candidates: readonly Clients[], parts: number): Clients[] => {
    const areas = Map.groupBy(candidates, ({ region }) =>
      String(region.split("/").slice(0, parts)),
    );
    // The regions of a map are sorted, so the first of an area is its largest.
    return [...areas.values()].map(([largest]) => largest!);
  };
  const v6 = regions.filter((clients) => clients.subnet(0).includes(":"));
  return [...pick(regions, depth), ...pick(v6, v6Depth)];
}

/**
 * Lists a client for each public /8. These find rules for large networks, and give a large country
 * many draws.
 */
function listBlocks(): Clients[] {
  const firstOctets = Array.from({ length: 256 }, (_, first) => first);
  // Test the last /24 of each block.
  const usable = firstOctets.filter((first) => isPublic((first << 16) | 0xffff));
  return usable.map((first) => ({
    part: 1 / usable.length,
    region: "",
    subnet(i) {
      // `number` is the first 24 bits of the subnet. The constants are arbitrary but odd: odd steps
      // reach every subnet of the block, and large ones keep the subnets far apart. The loop steps
      // on past subnets that are not public.
      let number = (first << 16) | ((first * 40_503 + i * 25_717) & 0xffff);
      while (!isPublic(number)) number = (first << 16) | ((number + 0x4001) & 0xffff);
      return printSubnet(number);
    },
  }));
}

/**
 * Assigns the clients to the regions of the map, without repeated subnets. The clients in one
 * region share its part.
 */
function placeClients(all: readonly Clients[], map: RegionMap): Clients[] {
  const bySubnet = new Map<string, Clients>();
  for (const clients of all) getOrCompute(bySubnet, clients.subnet(0), () => confine(clients, map));
  const placed = [...bySubnet.values()];

  // Scale the clients of each region so that they add up to its part in the map. If the map gives
  // it none, they keep their own.
  const [parts, weights] = [sumByRegion(map.regions), sumByRegion(placed)];
  return placed.map(({ part, ...clients }) => {
    const weight = weights.get(clients.region)!;
    return { ...clients, part: (part / weight) * (parts.get(clients.region) ?? weight) };
  });
}

function sumByRegion(all: readonly Clients[]): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const { region, part } of all) sums.set(region, (sums.get(region) ?? 0) + part);
  return sums;
}

/**
 * Gives the clients the region of their first subnet, and keeps only the subnets in that region.
 * The list is built at its first use.
 */
function confine(clients: Clients, map: RegionMap): Clients {
  const first = clients.subnet(0);
  const region = map.findRegion(first);
  let subnets: readonly string[] | null = null;
  return {
    part: clients.part,
    region,
    subnet(i) {
      if (i === 0) return first;
      subnets ??= Array.from({ length: SUBNETS_MAX }, (_, n) => clients.subnet(n)).filter(
        (subnet) => map.findRegion(subnet) === region,
      );
      return subnets[i % subnets.length]!;
    },
  };
}

const readPrefix = (text: string): Prefix => parsePrefix(text) as Prefix;
const PRIVATE = privatePrefixes.map(readPrefix);
/** Servers ignore private subnets, and some also those of documentation (RFC 5737) and of 6to4 relays. */
const IGNORED = [
  ...PRIVATE,
  ...["192.0.2.0/24", "192.88.99.0/24", "198.51.100.0/24", "203.0.113.0/24"].map(readPrefix),
];

export function isPrivate(clients: Clients): boolean {
  const { octets } = readPrefix(clients.subnet(0));
  return PRIVATE.some((network) => contains(network, octets));
}

/**
 * Whether servers accept this /24 as a client subnet. `number` is the first 24 bits of an IPv4
 * address.
 */
export function isPublic(number: number): boolean {
  const octets = v4Octets(number * 256);
  return !IGNORED.some((network) => contains(network, octets));
}

/** Prints the /24 whose first 24 bits are `number`. */
export function printSubnet(number: number): string {
  return printPrefix({ family: 4, octets: v4Octets(number * 256), length: 24 });
}
