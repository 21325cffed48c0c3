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
import { packagedFile } from "../../reconciler/compile/builtin-map.ts";
import { distanceKm } from "../../steering/geo/distance.ts";
import { stateCode } from "../../steering/geo/states.ts";
import { readRecord } from "../../steering/mmdb/record.ts";

export interface Place {
  /** Proposed for its POP. */
  readonly id: string;
  /** For people: `Ashburn, VA, US`. */
  readonly title: string;
  readonly country: string;
  readonly latitude: number;
  readonly longitude: number;
}

export interface Gazetteer {
  /** `FRA`, `Frankfurt` or `Portland,ME`. Several places if the text is ambiguous; their titles are not. */
  named(text: string): readonly Place[];
  /** The country of an address, or its state in a large country. */
  ofAddress(address: string): Place | null;
}

/** A city is meant without doubt if it has this many times the population of the next one. */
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
  const packed = await readFile(join(dirname(packagedFile()), "places.tsv.gz"));
  const lines = await promisify(gunzip)(packed, { chunkSize: CHUNK_SIZE });
  let database: Reader<Response> | undefined;
  return {
    named(text) {
      const [name = "", ...areas] = text.split(",").map((part) => part.trim());
      const isInAreas = (row: Row): boolean => areas.every((area) => isIn(row, area));
      const airports = /^[a-z]{3}$/i.test(name) ? rowsWith(lines, name.toUpperCase()) : [];
      const found = likeliest(rowsWith(lines, searchKey(name)).filter(isInAreas));
      // `Richmond, CA` is the title of the one in Canada; that in California has a longer one.
      const titled = found.filter(({ title }) => searchKey(title) === searchKey(text));
      const cities = titled.length === 1 ? titled : found;
      // Ulm is a city, and ULM an airport in Minnesota.
      const isCity = airports.length === 0 || (/^[A-Z][a-z]/.test(name) && cities.length > 0);
      return isCity ? cities : airports.filter(isInAreas);
    },
    ofAddress(address) {
      database ??= new Reader(readFileSync(packagedFile()));
      return placeOfRecord(database.get(address));
    },
  };
}

/** `São Paulo` as `sao-paulo`. */
export function searchKey(name: string): string {
  const letters = name.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
  return (letters.match(/[a-z\d]+/g) ?? []).join("-");
}

export const kmBetween = (a: Pick<Place, "latitude" | "longitude">, b: typeof a): number =>
  distanceKm(a.latitude, a.longitude, b.latitude, b.longitude);

interface Row extends Place {
  readonly state: string;
  readonly weight: number;
}

/** `area`: the code or the name of a state or a country. */
function isIn({ state, country }: Row, area: string): boolean {
  const code =
    COUNTRY_WORDS.get(area.toUpperCase()) ?? stateCode(country, area) ?? area.toUpperCase();
  const isNamed = searchKey(countries.get(country)?.name ?? country) === searchKey(area);
  return isNamed || [state, country].includes(code);
}

function rowsWith(lines: Buffer, key: string): Row[] {
  const [rows, wanted] = [[] as Row[], `|${key}|`];
  for (let at = lines.indexOf(wanted); at >= 0; at = lines.indexOf(wanted, at + 1)) {
    const start = lines.lastIndexOf("\n", at) + 1;
    const fields = lines.toString("utf8", start, lines.indexOf("\n", at)).split("\t");
    const [, name, state = "", country = "", latitude, longitude, thousands] = fields;
    rows.push({
      id: key.toLowerCase(),
      title: [name, state, country].filter(Boolean).join(", "),
      state,
      country,
      latitude: Number(latitude),
      longitude: Number(longitude),
      weight: (1 + Number(thousands)) * (at === start ? 1 : OTHER_NAME_WEIGHT),
    });
  }
  return rows;
}

/** The largest city, and those that may be meant as well. */
function likeliest(cities: readonly Row[]): Row[] {
  const [first, ...others] = cities.toSorted((a, b) => b.weight - a.weight);
  if (first === undefined) return [];
  // Namesakes that no state or country tells apart could not be chosen.
  const isRival = (one: Row): boolean =>
    one.weight * CLEAR_LEAD > first.weight &&
    kmBetween(one, first) > NAMESAKE_KM &&
    (one.country !== first.country || one.state !== first.state);
  return [first, ...others.filter(isRival)];
}

function placeOfRecord(value: unknown): Place | null {
  const { country, subdivision, subdivisionName, latitude, longitude } = readRecord(value);
  const whole = countries.get(country);
  if (whole === undefined) return null;
  if (latitude === null || longitude === null) {
    const { name: title, latitude, longitude } = whole;
    return { id: country.toLowerCase(), title, country, latitude, longitude };
  }
  const title = `${subdivisionName ?? subdivision}, ${country}`;
  const [north, east] = [Number(latitude.toFixed(2)), Number(longitude.toFixed(2))];
  const id = searchKey(`${country} ${subdivision}`);
  return { id, title, country, latitude: north, longitude: east };
}
