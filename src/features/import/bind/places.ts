// SPDX-License-Identifier: Apache-2.0
/** The database in which BIND looks up `geoip`, and the places of it that the lists can tell apart. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { continents, countries } from "../../../base/common/countries.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { packagedFile } from "../../../reconciler/compile/builtin-map.ts";
import { stateCodesOf } from "../../../reconciler/compile/state-codes.ts";
import type { GeoRecord, WalkedDatabase } from "../../../steering/geo/types.ts";
import { readMmdb } from "../../../steering/mmdb/mmdb.ts";
import { readRecord } from "../../../steering/mmdb/record.ts";
import type { PlaceTest } from "./match.ts";

export interface Places {
  /** Null if no list asks for a place. */
  readonly database: WalkedDatabase | null;
  /** `database` and `granularity` of a map that places clients in the same way. */
  readonly fields: object;
  /** The first is that of unknown clients. Those of the database come before those that it lacks. */
  readonly all: readonly GeoRecord[];
  /** Indices of `all`, by record of the database. */
  readonly byRecord: Uint32Array;
  /** Why clients may be placed otherwise than by BIND. */
  readonly differences: readonly string[];
}

/** Where the packages of Debian and Red Hat look without `geoip-directory`. */
export const GEOIP_FOLDER = "/usr/share/GeoIP";
const UNKNOWN = readRecord({});

export function readPlaces(tests: readonly PlaceTest[], folder: string): Places {
  if (tests.length === 0) {
    const byRecord = new Uint32Array(0);
    return { database: null, fields: {}, all: [UNKNOWN], byRecord, differences: [] };
  }
  const { file, database, differences } = openDatabase(tests, folder);
  const hasRegions = tests.some(({ field }) => field === "subdivision");
  const cities = new Set(tests.flatMap(({ field, value }) => (field === "city" ? value : [])));
  const findCode = file === null ? stateCodesOf(database) : () => null;

  const all = [UNKNOWN];
  const indices = new Map<string, number>();
  const add = ({ continent, country, ...finer }: GeoRecord): number => {
    const subdivision = hasRegions
      ? (findCode(country, finer.subdivision) ?? finer.subdivision)
      : "";
    const city = cities.has(finer.city.toUpperCase()) ? finer.city : "";
    const key = [continent, country, subdivision, city].join("/");
    const place = () => ({ ...UNKNOWN, continent, country, subdivision, city });
    return getOrCompute(indices, key, () => all.push(place()) - 1);
  };
  const byRecord = Uint32Array.from(database.records, add);

  // The next version of the database may have more.
  const known = new Set(all.map(({ country }) => country));
  for (const continent of continents.keys()) add({ ...UNKNOWN, continent });
  for (const [country, { continent }] of countries)
    if (!known.has(country)) add({ ...UNKNOWN, continent, country });

  const granularity = hasRegions ? "subdivision" : "country";
  const fields = file === null ? { database: "builtin" } : { database: file, granularity };
  return { database, fields, all, byRecord, differences };
}

/** BIND prefers the database of cities, and the commercial one of each kind. `file` is null for ours. */
function openDatabase(tests: readonly PlaceTest[], folder: string) {
  const locate = (kind: string) =>
    ["GeoIP2", "GeoLite2"]
      .map((maker) => resolve(folder, `${maker}-${kind}.mmdb`))
      .find(existsSync);
  const [city, country] = [locate("City"), locate("Country")];
  const asked = new Set(
    tests.map(({ database }) => (database === "country" ? country : (city ?? country))),
  );
  const file = asked.size === 1 ? [...asked][0] : city;

  const read = file === undefined ? null : readMmdb(file);
  if (read?.value) {
    const differences = asked.size === 1 ? [] : [`geoip db country is looked up in ${file}`];
    return { file: file!, database: read.value, differences };
  }

  const why = read
    ? `${file} cannot be read (${read.faults[0]!.detail})`
    : `${folder} has no GeoIP2 database that BIND would use`;
  const differences = [`${why}, so clients are located with the built-in database`];
  return { file: null, database: readMmdb(packagedFile()).value!, differences };
}
