// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the GeoIP database that BIND uses for `geoip` in `match-clients`, and reduces its records
 * to the places that those lists can distinguish.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { continents, countries } from "../../../base/common/countries.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { findPackagedDatabase } from "../../../reconciler/compile/builtin-map.ts";
import { createStateCodeLookup } from "../../../reconciler/compile/state-codes.ts";
import type { GeoRecord, WalkedDatabase } from "../../../steering/geo/types.ts";
import { readMmdb } from "../../../steering/mmdb/mmdb.ts";
import { extractGeoRecord } from "../../../steering/mmdb/record.ts";
import type { PlaceTest } from "./match.ts";

export interface Places {
  /** Null if no list has a `geoip` test. */
  readonly database: WalkedDatabase | null;
  /** The options `database` and `granularity` for a map that locates clients in the same way. */
  readonly fields: object;
  /**
   * The distinct places: first that of unknown clients, then those of the database, then those that
   * it lacks.
   */
  readonly all: readonly GeoRecord[];
  /** For each record of the database, its index in `all`. */
  readonly byRecord: Uint32Array;
  /** The reasons why clients may be located differently than by BIND. */
  readonly differences: readonly string[];
}

/** Where the packages of Debian and Red Hat look without `geoip-directory`. */
export const GEOIP_FOLDER = "/usr/share/GeoIP";
const UNKNOWN = extractGeoRecord({});

export function readPlaces(tests: readonly PlaceTest[], folder: string): Places {
  if (tests.length === 0) {
    const byRecord = new Uint32Array(0);
    return { database: null, fields: {}, all: [UNKNOWN], byRecord, differences: [] };
  }

  const { file, database, differences } = openDatabase(tests, folder);
  const hasRegions = tests.some(({ field }) => field === "subdivision");
  const cities = new Set(tests.flatMap(({ field, value }) => (field === "city" ? value : [])));
  const findCode = file === null ? createStateCodeLookup(database) : () => null;

  const all = [UNKNOWN];
  const indices = new Map<string, number>();
  const addPlace = ({ continent, country, ...finer }: GeoRecord): number => {
    const subdivision = hasRegions
      ? (findCode(country, finer.subdivision) ?? finer.subdivision)
      : "";
    const city = cities.has(finer.city.toUpperCase()) ? finer.city : "";
    const key = [continent, country, subdivision, city].join("/");
    const place = () => ({ ...UNKNOWN, continent, country, subdivision, city });
    return getOrCompute(indices, key, () => all.push(place()) - 1);
  };
  const byRecord = Uint32Array.from(database.records, addPlace);

  // Add the continents and countries that the database lacks, because its next version may have
  // them.
  const knownCountries = new Set(all.map(({ country }) => country));
  for (const continent of continents.keys()) addPlace({ ...UNKNOWN, continent });
  for (const [country, { continent }] of countries)
    if (!knownCountries.has(country)) addPlace({ ...UNKNOWN, continent, country });

  const granularity = hasRegions ? "subdivision" : "country";
  const fields = file === null ? { database: "builtin" } : { database: file, granularity };
  return { database, fields, all, byRecord, differences };
}

/**
 * BIND prefers the city database to the country one, and the commercial edition to the free one.
 * `file` is null if the built-in database is used instead.
 */
function openDatabase(tests: readonly PlaceTest[], folder: string) {
  const locate = (kind: string) =>
    ["GeoIP2", "GeoLite2"]
      .map((maker) => resolve(folder, `${maker}-${kind}.mmdb`))
      .find(existsSync);
  const [city, country] = [locate("City"), locate("Country")];

  const neededFiles = new Set(
    tests.map(({ database }) => (database === "country" ? country : (city ?? country))),
  );
  const file = neededFiles.size === 1 ? [...neededFiles][0] : city;

  const opened = file === undefined ? null : readMmdb(file);
  if (opened?.value) {
    const differences = neededFiles.size === 1 ? [] : [`geoip db country is looked up in ${file}`];
    return { file: file!, database: opened.value, differences };
  }

  const why = opened
    ? `${file} cannot be read (${opened.faults[0]!.detail})`
    : `${folder} has no GeoIP2 database that BIND would use`;
  const differences = [`${why}, so clients are located with the built-in database`];
  return { file: null, database: readMmdb(findPackagedDatabase()).value!, differences };
}
