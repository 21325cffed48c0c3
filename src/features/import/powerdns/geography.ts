// SPDX-License-Identifier: Apache-2.0
/** The databases of `geoip-database-files`: the places that PowerDNS can name, and what lies where. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { Reader } from "maxmind";
import { continents, countries } from "../../../base/common/countries.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { GeoRecord } from "../../../steering/geo/types.ts";
import { readMmdb } from "../../../steering/mmdb/mmdb.ts";
import { readRecord } from "../../../steering/mmdb/record.ts";
import { listOf } from "./access.ts";

export interface Location {
  /** Its row, such as `EU/DE`. */
  readonly path: string;
  /** Continent, country and region as PowerDNS names them, as far as they are known. */
  readonly codes: readonly string[];
  readonly parts: readonly Location[];
}

export interface Databases {
  /** Files that Azimuth can use in their place. */
  readonly files: { readonly database?: string; readonly asn?: string };
  /** Why a database is not used; null if all are. */
  readonly problem: string | null;
  readonly world: Location;
  lookUp(address: string): readonly GeoRecord[];
}

/** `mmdb:/path;mode=mmap`, or a path whose ending is the driver. */
function filesOf(setting: string | undefined, folder: string) {
  return listOf(setting).map((text) => {
    const [, driver, path = ""] = /^(?:(\w+):)?([^;]*)/.exec(text)!;
    return { isLegacy: (driver ?? path.split(".").at(-1)) === "dat", file: resolve(folder, path) };
  });
}

/** It reads whole files, which takes seconds for cities. */
export function readDatabases(setting: string | undefined, folder: string): Databases {
  let problem: string | null = null;
  const usable = filesOf(setting, folder).flatMap(({ file, isLegacy }) => {
    const read = isLegacy ? null : readMmdb(file);
    if (read?.value) return { file, records: read.value.records };
    problem ??= `${file} cannot be used (${read?.faults[0]?.detail ?? "it is not an MMDB file"})`;
    return [];
  });
  const having = (field: keyof GeoRecord) =>
    usable.find(({ records }) => records.some((record) => record[field]));
  const places = having("subdivision") ?? having("country");
  const asns = having("asn");
  const isBlind = places === undefined && problem === null;
  let readers: readonly Reader<object>[] | undefined;
  return {
    files: { ...(places && { database: places.file }), ...(asns && { asn: asns.file }) },
    problem: places === undefined || asns === undefined ? problem : null,
    world: isBlind ? { path: "default", codes: [], parts: [] } : worldOf(places?.records),
    lookUp(address) {
      readers ??= usable.map(({ file }) => new Reader(readFileSync(file)));
      return readers.map((reader) => readRecord(reader.get(address)));
    },
  };
}

/** All countries, since the next version of a database may have more; but only its own regions. */
function worldOf(records: readonly GeoRecord[] = standardRegions()): Location {
  const byCountry = Map.groupBy(records, ({ country }) => country);
  const countryOf = (code: string, continent: string): Location => {
    const own = byCountry.get(code) ?? [];
    // Databases disagree on the continent of a few countries. The row has ours, the codes theirs.
    const codes = [own[0]?.continent || continent, code].map((one) => one.toLowerCase());
    const regions = new Map(own.map((record) => [record.subdivision, record]));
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
      row.continent === path ? countryOf(code, path) : [],
    ),
  }));
  return { path: "default", codes: [], parts };
}

const load = createRequire(import.meta.url);
type Standard = typeof import("iso-3166");

function standardRegions(): readonly GeoRecord[] {
  const { iso31662 } = load("iso-3166/2.js") as Standard;
  return iso31662.flatMap(({ code, parent }) => {
    const [country = "", subdivision = ""] = code.split("-");
    return parent === country ? { ...readRecord({}), country, subdivision } : [];
  });
}

/** What `%co` makes of the code of a country: databases of the legacy format have three letters. */
export function countryNamer(setting: string | undefined): (code: string) => string {
  if (!filesOf(setting, "/")[0]?.isLegacy) return (code) => code;
  const { iso31661Alpha2ToAlpha3: long } = load("iso-3166/1-a2-to-1-a3.js") as Standard;
  return (code) => long[code.toUpperCase()]?.toLowerCase() ?? code;
}
