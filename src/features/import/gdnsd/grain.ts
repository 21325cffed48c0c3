// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the granularity of a map that is imported from gdnsd.
 *
 * gdnsd merges places with the same datacenters, so cities cost it nothing. In Azimuth each city
 * would be a region, and the largest databases have more cities than a map may have regions. With
 * such a database, a city with its own datacenters becomes a list of networks, and distances are
 * measured from regions.
 */

import { REGIONS_MAX } from "../../../base/layout/limits.ts";
import { type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { WalkedDatabase } from "../../../steering/geo/types.ts";
import { freeId } from "../../../steering/translate/ids.ts";
import { type Draft, note, type Place } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import { cutTo } from "./nets.ts";
import type { Rows } from "./places.ts";

/** Each policy has a row for each region, so a few dozen policies must have room too. */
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
  /** Rows of cities may give way to networks. */
  readonly rows: Rows;
  readonly networks: Networks;
}

const GRANULARITIES = ["country", "continent", "country", "subdivision", "city"] as const;

export function granularityOf(request: GranularityInput): (typeof GRANULARITIES)[number] {
  const { draft, at, map, database, byDistance, rows } = request;
  const cities = new Set(database?.records.map((record) => pathOfRecord(record, "city")));
  const isFew = cities.size <= CITIES_MAX;
  if (!isFew) citiesAsNetworks(request);
  const depth = depthOf(rows);
  if (!byDistance) return GRANULARITIES[depth]!;
  if (isFew && cities.size > 0) return "city";
  const text = `clients are located by region, since the database has too many cities (${cities.size})`;
  if (!isFew) note(draft, at, `map ${map}: ${text}`);
  return depth === 4 ? "city" : "subdivision";
}

/** Parts of the deepest location: 0 for none, 1 for continents, 4 for cities. */
function depthOf(rows: Rows): number {
  const places = [...rows.keys()].filter((path) => path !== "default" && !path.startsWith("net/"));
  return Math.max(0, ...places.map((path) => path.split("/").length));
}

function citiesAsNetworks({ draft, at, map, database, rows, networks }: GranularityInput): void {
  const found = new Map<string, string[]>();
  for (const path of rows.keys()) if (path.split("/").length === 4) found.set(path, []);
  if (database === null || found.size === 0) return;
  const lists = database.records.map((record) => found.get(pathOfRecord(record, "city")));
  const { v4Starts, v4Lengths, v4Records, v6High, v6Low, v6Lengths, v6Records } = database;
  v4Records.forEach((record, i) => {
    lists[record]?.push(printPrefix(prefixOfWords([v4Starts[i]!], v4Lengths[i]!)));
  });
  v6Records.forEach((record, i) => {
    lists[record]?.push(printPrefix(prefixOfWords([v6High[i]!, v6Low[i]!, 0, 0], v6Lengths[i]!)));
  });
  const isTaken = coverOf(Object.values(networks).flatMap(({ prefixes }) => prefixes));
  for (const [path, all] of found) {
    const list = rows.get(path)!;
    rows.delete(path);
    const prefixes = all.filter((prefix) => !isTaken(prefix));
    if (prefixes.length > PREFIXES_MAX) {
      note(
        draft,
        at,
        `map ${map}: ${path} is left out: it has ${prefixes.length} networks, but the limit is ${PREFIXES_MAX}`,
      );
      continue;
    }
    const id = freeId(path.split("/").slice(1).join("-"), new Map(Object.entries(networks)));
    networks[id] = { prefixes };
    rows.set(`net/${id}`, list);
    const text = "has a copy of networks from the database: import again when the database changes";
    note(draft, at, `map ${map}: ${path} ${text}`, HARMLESS);
  }
}

/** Whether a network lies in one of these: they go before places, whatever their length. */
function coverOf(networks: readonly string[]): (prefix: string) => boolean {
  const taken = new Set(networks);
  const lengths = new Set(networks.map((one) => Number(one.slice(one.indexOf("/") + 1))));
  return (text) => {
    const { family, octets, length } = parsePrefix(text) as Prefix;
    return [...lengths].some((outer) => {
      const prefix = { family, octets: cutTo(octets, outer), length: outer };
      return outer <= length && taken.has(printPrefix(prefix));
    });
  };
}

/** From words of 32 bits, one for IPv4 and four for IPv6. */
export function prefixOfWords(words: readonly number[], length: number): Prefix {
  const octets = Uint8Array.from(words.flatMap((word) => [24, 16, 8, 0].map((by) => word >>> by)));
  return { family: words.length === 1 ? 4 : 6, octets, length };
}
