// SPDX-License-Identifier: Apache-2.0
/**
 * Derives regions from the records of a database: the name of a record at the granularity of a map,
 * and the coordinates of each name. The name is a location *path*:
 * continent/country/subdivision/city, cut off at the granularity, such as `EU/DE`.
 * `listPathAncestors` lists a path itself and then each path that contains it, the finest first.
 *
 * Coordinates of countries and continents are those of countries.ts, so that they do not move with
 * every database. Those of subdivisions and cities are the mean of their networks. It is computed
 * from unit vectors, since the mean of longitudes 179 and −179 is on the other side of the Earth.
 *
 * Invariants
 *   R1  A mean does not depend on the order of records: vectors are integers, so their sums are exact.
 *   R2  The region of a record is as coarse as the granularity of the map or as the data of the
 *       record, whichever is coarser.
 */
import { continentOf, continents, countries } from "../../base/common/countries.ts";
import { type GeoLayer, geoLayers } from "./layers.ts";
import { cleanPathPart, listPathAncestors, NO_SUBDIVISION } from "./location.ts";
import { findStateCode, type StateCodes } from "./states.ts";
import type { GeoRecord, MapRules, WalkedDatabase } from "./types.ts";

export interface Point {
  readonly latitude: number;
  readonly longitude: number;
}

/** The mean coordinates of subdivisions and cities, by location path. */
export type Means = ReadonlyMap<string, Point>;

type Granularity = MapRules["granularity"];

/** The number of parts of a path at each granularity. */
const depths = { continent: 1, country: 2, subdivision: 3, city: 4 } as const;

/** Layers by the depth of a path. Index 0 is the empty path. */
const layersByDepth: readonly GeoLayer[] = [
  geoLayers.DEFAULT,
  geoLayers.CONTINENT,
  geoLayers.COUNTRY,
  geoLayers.SUBDIVISION,
  geoLayers.CITY,
];

/**
 * Country codes that some databases use for "somewhere in Europe" or "in Asia/Pacific", with their
 * continents.
 */
const vagueCodes: ReadonlyMap<string, string> = new Map([
  ["EU", "EU"],
  ["AP", "AS"],
]);

/** The location path of a record at a granularity (R2). "" if the record has no place. */
export function pathOfRecord(record: GeoRecord, granularity: Granularity): string {
  const continent = continentOf(record.country);
  // Without a known country, only the continent can be given.
  if (continent === null) {
    const vague = vagueCodes.get(record.country) ?? record.continent;
    return continents.has(vague) ? vague : "";
  }

  const depth = depths[granularity];
  if (depth === 1) return continent;

  const country = `${continent}/${record.country}`;
  const subdivision = cleanName(record.subdivision);
  const city = cleanName(record.city);
  // A city without a subdivision has a placeholder in its path.
  if (depth === 4 && city !== "") return `${country}/${subdivision || NO_SUBDIVISION}/${city}`;
  return depth >= 3 && subdivision !== "" ? `${country}/${subdivision}` : country;
}

/** Shortens a location path to the granularity of a map. */
export function truncatePath(path: string, granularity: Granularity): string {
  const parts = path.split("/").slice(0, depths[granularity]);
  // The first ancestor is the path itself, unless it ends in the placeholder for no subdivision.
  return listPathAncestors(parts.join("/"))[0]!;
}

/**
 * Maps each path to its other spelling: with the subdivision's name if the database has both name
 * and code, or else with the code.
 */
export function buildPathAliases(
  database: WalkedDatabase | null,
  granularity: Granularity,
  codeOf: StateCodes = findStateCode,
): ReadonlyMap<string, string> {
  const aliases = new Map<string, string>();
  if (depths[granularity] < 3) return aliases;

  // Caches `codeOf`. Null if a subdivision has no known code.
  const codes = new Map<string, string | null>();
  for (const record of database?.records ?? []) {
    const name = `${record.country} ${record.subdivision}`;
    if (!codes.has(name)) codes.set(name, codeOf(record.country, record.subdivision));
    // The other spelling. A record with `subdivisionName` has the code in `subdivision`.
    const subdivision = record.subdivisionName ?? codes.get(name)!;
    if (subdivision === null || subdivision === record.subdivision) continue;

    const path = pathOfRecord(record, granularity);
    if (aliases.has(path)) continue;
    const alias = pathOfRecord({ ...record, subdivision }, granularity);
    if (alias !== path) aliases.set(path, alias);
  }
  return aliases;
}

export function layerOfPath(path: string): GeoLayer {
  return path === "" ? geoLayers.DEFAULT : layersByDepth[path.split("/").length]!;
}

/**
 * Computes the mean coordinates of each subdivision and city that has networks in the database
 * (R1).
 */
export function computeMeanCoordinates(database: WalkedDatabase | null): Means {
  const means = new Map<string, Point>();
  if (database === null) return means;

  const counts = countNetworksByRecord(database);
  const sums = new Map<string, { x: number; y: number; z: number }>();
  for (const [index, record] of database.records.entries()) {
    if (record.latitude === null || record.longitude === null || counts[index] === 0) continue;
    const vector = unitVector(record.latitude, record.longitude);
    for (const path of listPathAncestors(pathOfRecord(record, "city"))) {
      if (layerOfPath(path) < geoLayers.SUBDIVISION) break;
      const sum = sums.get(path) ?? { x: 0, y: 0, z: 0 };
      sum.x += vector.x * counts[index]!;
      sum.y += vector.y * counts[index]!;
      sum.z += vector.z * counts[index]!;
      sums.set(path, sum);
    }
  }

  for (const [path, sum] of sums) {
    // Vectors that cancel out have no direction.
    if (sum.x === 0 && sum.y === 0 && sum.z === 0) continue;
    means.set(path, {
      latitude: toRoundedDegrees(Math.atan2(sum.z, Math.hypot(sum.x, sum.y))),
      longitude: toRoundedDegrees(Math.atan2(sum.y, sum.x)),
    });
  }
  return means;
}

/** Returns the coordinates of a path, or else of the nearest path that contains it. Null for "". */
export function pointOfPath(path: string, means: Means): Point | null {
  for (const name of listPathAncestors(path)) {
    const mean = means.get(name);
    if (mean !== undefined) return mean;
    const [continent = "", country, ...finer] = name.split("/");
    // A subdivision or city without a mean is skipped. Countries and continents have fixed
    // coordinates.
    if (finer.length > 0) continue;
    const row = country === undefined ? continents.get(continent) : countries.get(country);
    if (row !== undefined) return { latitude: row.latitude, longitude: row.longitude };
  }
  return null;
}

/** Whether some record has places as fine as the granularity. */
export function isFineEnough(database: WalkedDatabase, granularity: Granularity): boolean {
  const layer = layersByDepth[depths[granularity]]!;
  return database.records.some((record) => layerOfPath(pathOfRecord(record, granularity)) >= layer);
}

function countNetworksByRecord(database: WalkedDatabase): Float64Array {
  const counts = new Float64Array(database.records.length);
  for (const list of [database.v4Records, database.v6Records]) {
    for (let i = 0; i < list.length; i += 1) counts[list[i]!]! += 1;
  }
  return counts;
}

/** Makes a name fit for a path. "" if it is empty or would look like the placeholder. */
function cleanName(name: string): string {
  const clean = cleanPathPart(name);
  return clean === NO_SUBDIVISION ? "" : clean;
}

/**
 * Integer components, scaled by a million. Sums of 2^33 networks stay exact, and one unit is six
 * metres.
 */
function unitVector(latitude: number, longitude: number): { x: number; y: number; z: number } {
  const phi = (latitude * Math.PI) / 180;
  const lambda = (longitude * Math.PI) / 180;
  return {
    x: Math.round(Math.cos(phi) * Math.cos(lambda) * 1e6),
    y: Math.round(Math.cos(phi) * Math.sin(lambda) * 1e6),
    z: Math.round(Math.sin(phi) * 1e6),
  };
}

/**
 * Rounds to four decimals, about ten metres, so that explanations show a short number. `+ 0` turns
 * -0 into 0.
 */
function toRoundedDegrees(radians: number): number {
  return Math.round((radians * 180e4) / Math.PI) / 1e4 + 0;
}
