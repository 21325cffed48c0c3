// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the granularity of a map that is imported from gdnsd: the finest level of places that it
 * distinguishes. A row assigns datacenters to a location, such as `EU/DE/BY/Munich` (continent,
 * country, subdivision, city), or to a list of networks, `net/<id>`.
 *
 * gdnsd merges places with the same datacenters, so cities cost it nothing. In Azimuth each
 * distinguished place is a region of the map, and the largest databases have more cities than a map
 * may have regions. With such a database, a city with its own datacenters becomes a list of
 * networks, and distances are measured from subdivisions.
 */

import { REGIONS_MAX } from "../../../base/layout/limits.ts";
import { type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { type Draft, note, type Place } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import { maskAddressBits } from "./nets.ts";
import type { Rows } from "./places.ts";

/**
 * The most cities for the granularity `city`. Each policy has a row for each region, so a few dozen
 * policies must have room too.
 */
export const CITIES_MAX = REGIONS_MAX / 4;
/** A configuration has at most 8 MiB. */
const PREFIXES_MAX = 100_000;

type Networks = Record<string, { readonly prefixes: readonly string[] }>;

export interface GranularityInput {
  readonly draft: Draft;
  readonly at: Place;
  /** Name of the map, for notes. */
  readonly map: string;
  /** Null if it cannot be read. */
  readonly database: WalkedDatabase | null;
  /** Whether some clients get the nearest datacenters. */
  readonly byDistance: boolean;
  /** The rows of cities may be replaced by rows of networks. */
  readonly rows: Rows;
  /** The map's lists of networks, by id. Those of cities are added here. */
  readonly networks: Networks;
}

/**
 * The granularity needed for locations with this many parts. Without locations (0) it is the
 * default, `country`.
 */
const GRANULARITY_BY_DEPTH = ["country", "continent", "country", "subdivision", "city"] as const;

/**
 * Returns the granularity. If the database has too many cities, it also changes `rows` and
 * `networks`.
 */
export function chooseMapGranularity(
  request: GranularityInput,
): (typeof GRANULARITY_BY_DEPTH)[number] {
  const { draft, at, map, database, byDistance, rows } = request;
  const cities = new Set(database?.records.map((record) => pathOfRecord(record, "city")));
  const hasFewCities = cities.size <= CITIES_MAX;
  if (!hasFewCities) replaceCitiesByNetworks(request);

  const depth = findMaxDepth(rows);
  if (!byDistance) return GRANULARITY_BY_DEPTH[depth]!;
  // Distances need the finest level that fits. `cities` is empty if the database could not be read;
  // then `city` is chosen only if a row names one.
  if (hasFewCities && cities.size > 0) return "city";

  const text = `clients are located by region, since the database has too many cities (${cities.size})`;
  if (!hasFewCities) note(draft, at, `map ${map}: ${text}`);
  return depth === 4 ? "city" : "subdivision";
}

/**
 * Returns the number of parts of the deepest location: 0 for none, 1 for continents, 4 for cities.
 */
function findMaxDepth(rows: Rows): number {
  const places = [...rows.keys()].filter((path) => path !== "default" && !path.startsWith("net/"));
  return Math.max(0, ...places.map((path) => path.split("/").length));
}

/** Replaces the row of each city by a row for the networks that the database has in that city. */
function replaceCitiesByNetworks({
  draft,
  at,
  map,
  database,
  rows,
  networks,
}: GranularityInput): void {
  const prefixesByCity = new Map<string, string[]>();
  for (const path of rows.keys()) if (path.split("/").length === 4) prefixesByCity.set(path, []);
  if (database === null || prefixesByCity.size === 0) return;

  const prefixesByRecord = database.records.map((record) =>
    prefixesByCity.get(pathOfRecord(record, "city")),
  );
  // The database's networks are parallel arrays: first address, prefix length, and index of the
  // record. An IPv6 address has only its first two 32-bit words.
  const { v4Starts, v4Lengths, v4Records, v6High, v6Low, v6Lengths, v6Records } = database;
  v4Records.forEach((record, i) => {
    prefixesByRecord[record]?.push(printPrefix(prefixOfWords([v4Starts[i]!], v4Lengths[i]!)));
  });
  v6Records.forEach((record, i) => {
    prefixesByRecord[record]?.push(
      printPrefix(prefixOfWords([v6High[i]!, v6Low[i]!, 0, 0], v6Lengths[i]!)),
    );
  });

  const isTaken = createCoverTest(Object.values(networks).flatMap(({ prefixes }) => prefixes));
  for (const [path, cityPrefixes] of prefixesByCity) {
    const datacenters = rows.get(path)!;
    rows.delete(path);
    const prefixes = cityPrefixes.filter((prefix) => !isTaken(prefix));
    if (prefixes.length > PREFIXES_MAX) {
      note(
        draft,
        at,
        `map ${map}: ${path} is left out: it has ${prefixes.length} networks, but the limit is ${PREFIXES_MAX}`,
      );
      continue;
    }

    const id = chooseFreeId(path.split("/").slice(1).join("-"), new Map(Object.entries(networks)));
    networks[id] = { prefixes };
    rows.set(`net/${id}`, datacenters);
    const text = "has a copy of networks from the database: import again when the database changes";
    note(draft, at, `map ${map}: ${path} ${text}`, HARMLESS);
  }
}

/**
 * Creates a test for whether a prefix is inside one of these networks. They take precedence over
 * places, whatever their length.
 */
function createCoverTest(networks: readonly string[]): (prefix: string) => boolean {
  const taken = new Set(networks);
  const lengths = new Set(
    networks.map((network) => Number(network.slice(network.indexOf("/") + 1))),
  );
  // Cut the prefix to each length that occurs among the networks, and look that up.
  return (text) => {
    const { family, octets, length } = parsePrefix(text) as Prefix;
    return [...lengths].some((outerLength) => {
      const prefix = { family, octets: maskAddressBits(octets, outerLength), length: outerLength };
      return outerLength <= length && taken.has(printPrefix(prefix));
    });
  };
}

/** Builds a prefix from 32-bit words: one for IPv4, four for IPv6. */
export function prefixOfWords(words: readonly number[], length: number): Prefix {
  // The array keeps the low eight bits of each shifted word.
  const octets = Uint8Array.from(words.flatMap((word) => [24, 16, 8, 0].map((by) => word >>> by)));
  return { family: words.length === 1 ? 4 : 6, octets, length };
}
