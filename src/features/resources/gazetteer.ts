// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the place of a city, an airport or an address, for new POPs.
 *
 * data/places.tsv.gz has a line for each place: its search keys between bars, name, state (USA only), country,
 * latitude, longitude, and population in thousands. The key of an airport is its IATA code in upper case. The first
 * key of a city is its main name. The files are read for each request and not kept, since places are rarely needed.
 */

import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { Reader, type Response } from "maxmind";
import { countries } from "../../base/common/countries.ts";
import { findPackagedDatabase } from "../../reconciler/compile/builtin-map.ts";
import { distanceKm } from "../../steering/geo/distance.ts";
import { findStateCode } from "../../steering/geo/states.ts";
import { extractGeoRecord } from "../../steering/mmdb/record.ts";

export interface Place {
  /** The proposed id of a POP at this place. */
  readonly id: string;
  /** For people: `Ashburn, VA, US`. */
  readonly title: string;
  readonly country: string;
  readonly latitude: number;
  readonly longitude: number;
}

export interface Gazetteer {
  /**
   * Finds a place by a text such as `FRA`, `Frankfurt` or `Portland,ME`. An ambiguous text yields
   * several, each with a distinct title.
   */
  named(text: string): readonly Place[];
  /** The country of an address, or its state in a large country. */
  ofAddress(address: string): Place | null;
}

/** A name is unambiguous if its largest city has this many times the population of the next one. */
const CLEAR_LEAD = 5;
/** Weight of a city that is found by another name than its main one. Toronto was once York. */
const OTHER_NAME_WEIGHT = 1 / 20;
/** Namesakes within this distance are one place for steering. Kilometres. */
const NAMESAKE_KM = 100;

/** All places fit in one chunk, which is then not copied. */
const CHUNK_SIZE = 8 * 1024 * 1024;

const COUNTRY_WORDS = new Map([
  ["UK", "GB"],
  ["USA", "US"],
]);

export async function openGazetteer(): Promise<Gazetteer> {
  const packed = await readFile(join(dirname(findPackagedDatabase()), "places.tsv.gz"));
  const lines = await promisify(gunzip)(packed, { chunkSize: CHUNK_SIZE });
  let database: Reader<Response> | undefined;
  return {
    named(text) {
      // In `Portland,ME`, the parts after the name are areas: states or countries.
      const [name = "", ...areas] = text.split(",").map((part) => part.trim());
      const isInAreas = (row: Row): boolean => areas.every((area) => isInArea(row, area));

      const airports = /^[a-z]{3}$/i.test(name) ? findRows(lines, name.toUpperCase()) : [];
      const candidates = pickLikeliest(findRows(lines, searchKey(name)).filter(isInAreas));
      // An exact title wins: `Richmond, CA` is the title of the city in Canada, and that in
      // California has a longer one.
      const titled = candidates.filter(({ title }) => searchKey(title) === searchKey(text));
      const cities = titled.length === 1 ? titled : candidates;

      // Capitals decide between a city and an airport: Ulm is a city, and ULM an airport in
      // Minnesota.
      const isCity = airports.length === 0 || (/^[A-Z][a-z]/.test(name) && cities.length > 0);
      return isCity ? cities : airports.filter(isInAreas);
    },
    ofAddress(address) {
      database ??= new Reader(readFileSync(findPackagedDatabase()));
      return placeOfRecord(database.get(address));
    },
  };
}

/** Normalizes a name for searching: `São Paulo` becomes `sao-paulo`. */
export function searchKey(name: string): string {
  const letters = name.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
  return (letters.match(/[a-z\d]+/g) ?? []).join("-");
}

export const kmBetween = (a: Pick<Place, "latitude" | "longitude">, b: typeof a): number =>
  distanceKm(a.latitude, a.longitude, b.latitude, b.longitude);

interface Row extends Place {
  readonly state: string;
  /**
   * How likely the place is meant: its population, reduced if it was found by another name than its
   * main one.
   */
  readonly weight: number;
}

/** `area` is the code or the name of a state or a country. */
function isInArea({ state, country }: Row, area: string): boolean {
  const code =
    COUNTRY_WORDS.get(area.toUpperCase()) ?? findStateCode(country, area) ?? area.toUpperCase();
  const isNamed = searchKey(countries.get(country)?.name ?? country) === searchKey(area);
  return isNamed || [state, country].includes(code);
}

function findRows(lines: Buffer, key: string): Row[] {
  const [rows, wanted] = [[] as Row[], `|${key}|`];
  for (
    let offset = lines.indexOf(wanted);
    offset >= 0;
    offset = lines.indexOf(wanted, offset + 1)
  ) {
    const start = lines.lastIndexOf("\n", offset) + 1;
    const fields = lines.toString("utf8", start, lines.indexOf("\n", offset)).split("\t");
    const [, name, state = "", country = "", latitude, longitude, thousands] = fields;
    rows.push({
      id: key.toLowerCase(),
      title: [name, state, country].filter(Boolean).join(", "),
      state,
      country,
      latitude: Number(latitude),
      longitude: Number(longitude),
      /** A match at the start of the line is the first key, and so the main name. */
      weight: (1 + Number(thousands)) * (offset === start ? 1 : OTHER_NAME_WEIGHT),
    });
  }
  return rows;
}

/** Returns the largest city, and those of the same name that could be meant too. */
function pickLikeliest(cities: readonly Row[]): Row[] {
  const [first, ...others] = cities.toSorted((a, b) => b.weight - a.weight);
  if (first === undefined) return [];

  // A namesake in the same state and country is no rival, since the user could not select it.
  const isRival = (city: Row): boolean =>
    city.weight * CLEAR_LEAD > first.weight &&
    kmBetween(city, first) > NAMESAKE_KM &&
    (city.country !== first.country || city.state !== first.state);
  return [first, ...others.filter(isRival)];
}

function placeOfRecord(value: unknown): Place | null {
  const { country, subdivision, subdivisionName, latitude, longitude } = extractGeoRecord(value);
  const countryEntry = countries.get(country);
  if (countryEntry === undefined) return null;
  if (latitude === null || longitude === null) {
    const { name: title, latitude, longitude } = countryEntry;
    return { id: country.toLowerCase(), title, country, latitude, longitude };
  }

  const title = `${subdivisionName ?? subdivision}, ${country}`;
  const [north, east] = [Number(latitude.toFixed(2)), Number(longitude.toFixed(2))];
  const id = searchKey(`${country} ${subdivision}`);
  return { id, title, country, latitude: north, longitude: east };
}
