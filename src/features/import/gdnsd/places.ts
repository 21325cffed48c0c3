// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the places of a gdnsd map to rows. gdnsd nests them: `EU => { DE => { BY => [dc1],
 * default => [dc2] } }`. A row has a location, such as `EU/DE/BY`, and its list of datacenters.
 *
 * gdnsd lets a map skip levels below a country: `FR => { Paris => … }` applies to Paris in any
 * region, unless the region has its own key. Our locations include every level, and the innermost
 * applies. So each record of the database is looked up as in gdnsd, and the rows are made from the
 * results. Without the database a short key is read as a region, and other keys get a note. As in
 * gdnsd, the case of ASCII letters in a key does not matter.
 */
import { continentOf, continents } from "../../../base/common/countries.ts";
import { cleanPathPart } from "../../../steering/geo/location.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { GeoRecord, WalkedDatabase } from "../../../steering/geo/types.ts";
import { type Draft, note } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import type { Hash, Value } from "./text.ts";

export interface PlaceContext {
  readonly draft: Draft;
  /** Null if it cannot be read. */
  readonly database: WalkedDatabase | null;
  /** Reads a value as a list of datacenters in failover order. */
  readonly listOf: (value: Value) => readonly string[];
}

/** Datacenters by location; `default` for all others. */
export type Rows = Map<string, readonly string[]>;

/** Converts `map => { … }` to rows. `otherwise` applies if it has no `default`. */
export function convertGdnsdPlaces(
  context: PlaceContext,
  map: Hash,
  otherwise: readonly string[],
): Rows {
  const defaultValue = map.entries.get("default");
  const rows: Rows = new Map([
    ["default", defaultValue === undefined ? otherwise : context.listOf(defaultValue)],
  ]);
  const recordsByCountry = Map.groupBy(context.database?.records ?? [], ({ country }) => country);

  for (const [continent, value] of listPlaces(map)) {
    if (!continents.has(continent)) {
      const text = `it is not a continent (${[...continents.keys()].join(", ")})`;
      // HARMLESS marks a note that changes no answer: here, because gdnsd never matched the key
      // either.
      const isUnused = context.database?.records.every((record) => record.continent !== continent);
      const effect = isUnused ? HARMLESS : undefined;
      note(context.draft, value.at, `map: ${continent} is left out: ${text}`, effect);
      continue;
    }

    // At each level, a value is either a list of datacenters, or a hash of inner places with an
    // optional `default`.
    const continentDefault = value.kind === "hash" ? value.entries.get("default") : value;
    if (continentDefault !== undefined) rows.set(continent, context.listOf(continentDefault));
    if (value.kind !== "hash") continue;
    for (const [country, countryValue] of listPlaces(value)) {
      const records = recordsByCountry.get(country) ?? [];
      addCountry(context, rows, { continent, country, value: countryValue, records });
    }
  }

  addCountriesOfOtherContinents(context, rows, map, recordsByCountry);
  return rows;
}

const upperAscii = (key: string): string =>
  key.replace(/[a-z]+/g, (letters) => letters.toUpperCase());

const cache = new WeakMap<Hash, ReadonlyMap<string, Value>>();

/**
 * Returns the entries other than `default`, with keys in upper case. If keys are then equal, the
 * first one counts.
 */
function listPlaces(hash: Hash): ReadonlyMap<string, Value> {
  const cached = cache.get(hash);
  if (cached !== undefined) return cached;
  const places = new Map<string, Value>();
  for (const [key, value] of hash.entries) {
    if (key !== "default" && !places.has(upperAscii(key))) places.set(upperAscii(key), value);
  }
  cache.set(hash, places);
  return places;
}

/** The records of the database, by country. */
type Countries = ReadonlyMap<string, readonly GeoRecord[]>;

interface CountryKey {
  /** The continent under which the map lists the country. */
  readonly continent: string;
  readonly country: string;
  readonly value: Value;
  /** The database records of that country, on any continent. */
  readonly records: readonly GeoRecord[];
}

/** Adds the rows for one country of the map, and for the places in it. */
function addCountry(context: PlaceContext, rows: Rows, key: CountryKey): void {
  const { draft, database, listOf } = context;
  const { continent, country, value } = key;
  // Only records on the map's continent, or without a continent, reach this key in gdnsd.
  const records = key.records.filter((record) => (record.continent || continent) === continent);
  const ourContinent = continentOf(country);
  if (ourContinent === null) {
    const text = `map: ${country} is left out: it is not a country (ISO 3166-1)`;
    note(draft, value.at, text, database !== null && records.length === 0 ? HARMLESS : undefined);
    return;
  }
  if (records.length === 0 && key.records.length > 0) {
    const text = `the database has it in ${key.records[0]!.continent}, so gdnsd never finds it in ${continent}`;
    note(draft, value.at, `map: ${country} is left out: ${text}`, HARMLESS);
    return;
  }

  const path = `${ourContinent}/${country}`;
  const countryDefault = value.kind === "hash" ? value.entries.get("default") : value;
  const list = countryDefault === undefined ? null : listOf(countryDefault);
  if (list !== null) rows.set(path, list);
  if (value.kind !== "hash") return;

  const usual = list ?? rows.get(continent) ?? rows.get("default")!;
  if (records.length > 0) addRegions(context, rows, { country: value, usual, records });
  else guessRegions(context, rows, path, value);
}

interface Country {
  /** The country's hash in the map. */
  readonly country: Hash;
  /** Datacenters of the country as a whole. */
  readonly usual: readonly string[];
  readonly records: readonly GeoRecord[];
}

/**
 * Adds a row for each region that differs from its country, and for each city that differs from its
 * region.
 */
function addRegions(context: PlaceContext, rows: Rows, { country, usual, records }: Country): void {
  const matchedKeys = new Set<string>();
  const regions = Map.groupBy(records, (record) => pathOfRecord(record, "subdivision"));
  for (const [region, regionRecords] of regions) {
    const lists = new Map(
      regionRecords.map((record) => [
        pathOfRecord(record, "city"),
        lookUp(context, country, record, usual, matchedKeys),
      ]),
    );
    // The region's row is what a city without its own key would get.
    const otherCity = { ...regionRecords[0]!, city: "" };
    const regionList = lookUp(context, country, otherCity, usual, matchedKeys);
    if (regionList.join() !== usual.join()) rows.set(region, regionList);
    for (const [city, list] of lists) if (list.join() !== regionList.join()) rows.set(city, list);
  }

  // An unmatched key may be a second-level region that gdnsd does match, unless the database has no
  // regions at all.
  const effect = records.every(({ subdivision }) => subdivision === "") ? HARMLESS : undefined;
  for (const [key, value] of country.entries) {
    if (key === "default" || matchedKeys.has(upperAscii(key))) continue;
    const text = "it matches no city and no first-level region in the database";
    note(context.draft, value.at, `map: ${key} is left out: ${text}`, effect);
  }
}

/**
 * Looks up a record below its country as gdnsd does: first its region, then its city. If the region
 * has no key, the city is looked for directly in the country. The result is the matching list, or
 * else the innermost `default`, or else `usual`. The keys that match are added to `matchedKeys`.
 */
function lookUp(
  { listOf }: PlaceContext,
  country: Hash,
  { subdivision, city }: GeoRecord,
  usual: readonly string[],
  matchedKeys: Set<string>,
): readonly string[] {
  let list = usual;
  let hash = country;
  for (const name of [subdivision, city]) {
    const value = listPlaces(hash).get(upperAscii(name));
    if (value === undefined) continue;
    matchedKeys.add(upperAscii(name));
    if (value.kind !== "hash") return listOf(value);
    const defaultValue = value.entries.get("default");
    if (defaultValue !== undefined) list = listOf(defaultValue);
    hash = value;
  }
  return list;
}

/**
 * Adds rows for a country of which there are no database records. Short keys are taken for regions.
 */
function guessRegions(
  { draft, database, listOf }: PlaceContext,
  rows: Rows,
  path: string,
  country: Hash,
): void {
  const addRow = (location: string, value: Value): void => {
    const datacenters = value.kind === "hash" ? value.entries.get("default") : value;
    if (datacenters !== undefined) rows.set(location, listOf(datacenters));
  };

  for (const [key, value] of country.entries) {
    if (key === "default") continue;
    const region = upperAscii(key);
    // `Ulm` is a city, `by` and `BY` are a region.
    if (!/^(?:[A-Z0-9]{1,3}|[a-z0-9]{1,3})$/.test(key)) {
      const text = `write \`${path}/<region>/${key}\` in \`match\``;
      const effect = database === null ? undefined : HARMLESS;
      note(
        draft,
        value.at,
        `map: ${key} is left out, since its region is not known: ${text}`,
        effect,
      );
      continue;
    }

    addRow(`${path}/${region}`, value);
    for (const [city, cityValue] of value.kind === "hash" ? value.entries : []) {
      // Normalize the name as our locations do, since two spaces in a row would be refused.
      const name = cleanPathPart(city);
      if (city !== "default" && name !== "") addRow(`${path}/${region}/${name}`, cityValue);
    }
  }
}

/**
 * Adds rows for countries that the database has on another continent than Azimuth does, since gdnsd
 * looks under the database's continent. If the database has several, the first is used.
 */
function addCountriesOfOtherContinents(
  context: PlaceContext,
  rows: Rows,
  map: Hash,
  recordsByCountry: Countries,
): void {
  const usual = rows.get("default")!;
  for (const [country, records] of recordsByCountry) {
    const ourContinent = continentOf(country);
    if (ourContinent === null) continue;

    const databaseContinents = [
      ...new Set(records.map(({ continent }) => continent || ourContinent)),
    ];
    // The datacenters that gdnsd gives the country under each of these continents: its own list, or
    // else that of the continent, or else the default.
    const lists = databaseContinents.map((continent) => {
      const continentValue = listPlaces(map).get(continent);
      const value =
        continentValue?.kind === "hash" ? listPlaces(continentValue).get(country) : undefined;
      const countryDefault = value?.kind === "hash" ? value.entries.get("default") : value;
      return countryDefault === undefined
        ? (rows.get(continent) ?? usual)
        : context.listOf(countryDefault);
    });
    if (new Set(lists.map(String)).size > 1) {
      const text = `the database has ${country} in ${databaseContinents.join(" and ")}, but Azimuth gives the whole country the same datacenters`;
      note(context.draft, map.at, `map: ${text}`);
    }

    const path = `${ourContinent}/${country}`;
    // Add a row only if the country has none, and would inherit other datacenters from our
    // continent.
    if (!rows.has(path) && String(rows.get(ourContinent) ?? usual) !== String(lists[0]))
      rows.set(path, lists[0]!);
  }
}
