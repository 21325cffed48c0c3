// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the databases of PowerDNS's `geoip-database-files`. It lists the places that a record can
 * distinguish, as a tree of continents, countries and regions, and looks up addresses.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { Reader } from "maxmind";
import { continents, countries } from "../../../base/common/countries.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { GeoRecord } from "../../../steering/geo/types.ts";
import { readMmdb } from "../../../steering/mmdb/mmdb.ts";
import { extractGeoRecord } from "../../../steering/mmdb/record.ts";
import { splitPdnsList } from "./access.ts";

export interface Location {
  /** Its row, such as `EU/DE`. */
  readonly path: string;
  /** Continent, country and region as PowerDNS names them, as far as they are known. */
  readonly codes: readonly string[];
  readonly parts: readonly Location[];
}

export interface Databases {
  /** The files that an Azimuth map can use, for locations and for AS numbers. */
  readonly files: { readonly database?: string; readonly asn?: string };
  /** Why a database is not used; null if all are. */
  readonly problem: string | null;
  readonly world: Location;
  lookUp(address: string): readonly GeoRecord[];
}

/**
 * Parses the setting. An entry is `mmdb:/path;mode=mmap`, or a path whose extension names the
 * driver.
 */
function parseDatabaseFiles(setting: string | undefined, folder: string) {
  return splitPdnsList(setting).map((text) => {
    const [, driver, path = ""] = /^(?:(\w+):)?([^;]*)/.exec(text)!;
    return { isLegacy: (driver ?? path.split(".").at(-1)) === "dat", file: resolve(folder, path) };
  });
}

/** Reads the whole files, which takes seconds for a database of cities. */
export function readPdnsDatabases(setting: string | undefined, folder: string): Databases {
  let problem: string | null = null;
  const usable = parseDatabaseFiles(setting, folder).flatMap(({ file, isLegacy }) => {
    const opened = isLegacy ? null : readMmdb(file);
    if (opened?.value) return { file, records: opened.value.records };
    problem ??= `${file} cannot be used (${opened?.faults[0]?.detail ?? "it is not an MMDB file"})`;
    return [];
  });

  const findDatabaseWith = (field: keyof GeoRecord) =>
    usable.find(({ records }) => records.some((record) => record[field]));
  const places = findDatabaseWith("subdivision") ?? findDatabaseWith("country");
  const asns = findDatabaseWith("asn");
  const locatesNoClient = places === undefined && problem === null;

  let readers: readonly Reader<object>[] | undefined;
  return {
    files: { ...(places && { database: places.file }), ...(asns && { asn: asns.file }) },
    problem: places === undefined || asns === undefined ? problem : null,
    world: locatesNoClient
      ? { path: "default", codes: [], parts: [] }
      : buildWorld(places?.records),
    lookUp(address) {
      readers ??= usable.map(({ file }) => new Reader(readFileSync(file)));
      return readers.map((reader) => extractGeoRecord(reader.get(address)));
    },
  };
}

/**
 * Builds the tree of places. It has all countries, since the next version of a database may add
 * some, but only the regions of `records`.
 */
function buildWorld(records: readonly GeoRecord[] = listIsoRegions()): Location {
  const byCountry = Map.groupBy(records, ({ country }) => country);
  const buildCountry = (code: string, continent: string): Location => {
    const countryRecords = byCountry.get(code) ?? [];
    // Databases disagree on the continent of a few countries. The path has our continent, and the
    // codes have the database's.
    const codes = [countryRecords[0]?.continent || continent, code].map((part) =>
      part.toLowerCase(),
    );
    const regions = new Map(countryRecords.map((record) => [record.subdivision, record]));
    regions.delete("");
    const parts = [...regions.keys()].sort().map((region) => ({
      path: pathOfRecord(regions.get(region)!, "subdivision"),
      codes: [...codes, region.toLowerCase()],
      parts: [],
    }));
    return { path: `${continent}/${code}`, codes, parts };
  };

  const parts = [...continents.keys()].map((path) => ({
    path,
    codes: [path.toLowerCase()],
    parts: [...countries].flatMap(([code, row]) =>
      row.continent === path ? buildCountry(code, path) : [],
    ),
  }));
  return { path: "default", codes: [], parts };
}

const load = createRequire(import.meta.url);
type Standard = typeof import("iso-3166");

function listIsoRegions(): readonly GeoRecord[] {
  const { iso31662 } = load("iso-3166/2.js") as Standard;
  return iso31662.flatMap(({ code, parent }) => {
    const [country = "", subdivision = ""] = code.split("-");
    return parent === country ? { ...extractGeoRecord({}), country, subdivision } : [];
  });
}

/**
 * Creates the function that expands `%co` for a country code. With a legacy database that gives
 * three letters.
 */
export function createCountryNamer(setting: string | undefined): (code: string) => string {
  if (!parseDatabaseFiles(setting, "/")[0]?.isLegacy) return (code) => code;
  const { iso31661Alpha2ToAlpha3: threeLetterCodes } = load("iso-3166/1-a2-to-1-a3.js") as Standard;
  return (code) => threeLetterCodes[code.toUpperCase()]?.toLowerCase() ?? code;
}
