// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the places of a gdnsd map to our locations.
 *
 * gdnsd looks for the keys below a country at any depth of its database: `FR => { Paris => … }`
 * applies to Paris in any region, unless the region has its own key. Our locations include every
 * level, and the innermost applies. So each record of the database is looked up as in gdnsd, and
 * the rows are made from the results. Without the database a short key is read as a region, and
 * other keys get a note. As in gdnsd, the case of ASCII letters in a key does not matter.
 */
import { continentOf, continents } from "../../../base/common/countries.ts";
import { cleanPart } from "../../../steering/geo/location.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import type { GeoRecord, WalkedDatabase } from "../../../steering/geo/types.ts";
import { type Draft, note } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import type { Hash, Value } from "./text.ts";

export interface PlaceContext {
  readonly draft: Draft;
  /** Null if it cannot be read. */
  readonly database: WalkedDatabase | null;
  /** What a value means: datacenters in failover order. */
  readonly listOf: (value: Value) => readonly string[];
}

/** Datacenters by location; `default` for all others. */
export type Rows = Map<string, readonly string[]>;

/** The rows of `map => { … }`; `otherwise` where it has no `default`. */
export function rowsOf(context: PlaceContext, map: Hash, otherwise: readonly string[]): Rows {
  const top = map.entries.get("default");
  const rows: Rows = new Map([["default", top === undefined ? otherwise : context.listOf(top)]]);
  const known = Map.groupBy(context.database?.records ?? [], ({ country }) => country);
  for (const [continent, value] of placesIn(map)) {
    if (!continents.has(continent)) {
      const text = `it is not a continent (${[...continents.keys()].join(", ")})`;
      const isUnused = context.database?.records.every((record) => record.continent !== continent);
      const effect = isUnused ? HARMLESS : undefined;
      note(context.draft, value.at, `map: ${continent} is left out: ${text}`, effect);
      continue;
    }
    const own = value.kind === "hash" ? value.entries.get("default") : value;
    if (own !== undefined) rows.set(continent, context.listOf(own));
    if (value.kind !== "hash") continue;
    for (const [country, inner] of placesIn(value)) {
      const records = known.get(country) ?? [];
      addCountry(context, rows, { continent, country, value: inner, records });
    }
  }
  moveCountries(context, rows, map, known);
  return rows;
}

const upper = (key: string): string => key.replace(/[a-z]+/g, (letters) => letters.toUpperCase());

const cache = new WeakMap<Hash, ReadonlyMap<string, Value>>();

/** The entries beside `default`, with keys in upper case. Of equal keys the first one counts. */
function placesIn(hash: Hash): ReadonlyMap<string, Value> {
  const before = cache.get(hash);
  if (before !== undefined) return before;
  const places = new Map<string, Value>();
  for (const [key, value] of hash.entries) {
    if (key !== "default" && !places.has(upper(key))) places.set(upper(key), value);
  }
  cache.set(hash, places);
  return places;
}

/** The records of the database, by country. */
type Countries = ReadonlyMap<string, readonly GeoRecord[]>;

interface CountryKey {
  /** The one below which it is written. */
  readonly continent: string;
  readonly country: string;
  readonly value: Value;
  /** Of that country, on any continent. */
  readonly records: readonly GeoRecord[];
}

function addCountry(context: PlaceContext, rows: Rows, key: CountryKey): void {
  const { draft, database, listOf } = context;
  const { continent, country, value } = key;
  const records = key.records.filter((record) => (record.continent || continent) === continent);
  const ours = continentOf(country);
  if (ours === null) {
    const text = `map: ${country} is left out: it is not a country (ISO 3166-1)`;
    note(draft, value.at, text, database !== null && records.length === 0 ? HARMLESS : undefined);
    return;
  }
  if (records.length === 0 && key.records.length > 0) {
    const text = `the database has it in ${key.records[0]!.continent}, so gdnsd never finds it in ${continent}`;
    note(draft, value.at, `map: ${country} is left out: ${text}`, HARMLESS);
    return;
  }

  const path = `${ours}/${country}`;
  const own = value.kind === "hash" ? value.entries.get("default") : value;
  const list = own === undefined ? null : listOf(own);
  if (list !== null) rows.set(path, list);
  if (value.kind !== "hash") return;
  const usual = list ?? rows.get(continent) ?? rows.get("default")!;
  if (records.length > 0) addRegions(context, rows, { country: value, usual, records });
  else guessRegions(context, rows, path, value);
}

interface Country {
  readonly country: Hash;
  /** Datacenters of the country as a whole. */
  readonly usual: readonly string[];
  readonly records: readonly GeoRecord[];
}

/** A row for each region that differs from its country, and for each city that differs from its region. */
function addRegions(context: PlaceContext, rows: Rows, { country, usual, records }: Country): void {
  const met = new Set<string>();
  const regions = Map.groupBy(records, (record) => pathOfRecord(record, "subdivision"));
  for (const [region, inside] of regions) {
    const lists = new Map(
      inside.map((record) => [
        pathOfRecord(record, "city"),
        lookUp(context, country, record, usual, met),
      ]),
    );
    // What a city without a key would get.
    const rest = { ...inside[0]!, city: "" };
    const common = lookUp(context, country, rest, usual, met);
    if (common.join() !== usual.join()) rows.set(region, common);
    for (const [city, list] of lists) if (list.join() !== common.join()) rows.set(city, list);
  }
  // A key may be a region of the second level, unless the database has no regions at all.
  const effect = records.every(({ subdivision }) => subdivision === "") ? HARMLESS : undefined;
  for (const [key, value] of country.entries) {
    if (key === "default" || met.has(upper(key))) continue;
    const text = "it matches no city and no first-level region in the database";
    note(context.draft, value.at, `map: ${key} is left out: ${text}`, effect);
  }
}

/** What gdnsd finds for a record below its country; keys that it meets are added to `met`. */
function lookUp(
  { listOf }: PlaceContext,
  country: Hash,
  { subdivision, city }: GeoRecord,
  usual: readonly string[],
  met: Set<string>,
): readonly string[] {
  let list = usual;
  let hash = country;
  for (const name of [subdivision, city]) {
    const value = placesIn(hash).get(upper(name));
    if (value === undefined) continue;
    met.add(upper(name));
    if (value.kind !== "hash") return listOf(value);
    const own = value.entries.get("default");
    if (own !== undefined) list = listOf(own);
    hash = value;
  }
  return list;
}

/** Without records of the country. */
function guessRegions(
  { draft, database, listOf }: PlaceContext,
  rows: Rows,
  path: string,
  country: Hash,
): void {
  const put = (location: string, value: Value): void => {
    const own = value.kind === "hash" ? value.entries.get("default") : value;
    if (own !== undefined) rows.set(location, listOf(own));
  };
  for (const [key, value] of country.entries) {
    if (key === "default") continue;
    const region = upper(key);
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
    put(`${path}/${region}`, value);
    for (const [city, one] of value.kind === "hash" ? value.entries : []) {
      // Written as our regions write the names of cities: a second space would be refused.
      const name = cleanPart(city);
      if (city !== "default" && name !== "") put(`${path}/${region}/${name}`, one);
    }
  }
}

/**
 * gdnsd looks for a country below the continent that the database has for it, which may not be ours. If it
 * has several, the first one stands for all.
 */
function moveCountries(context: PlaceContext, rows: Rows, map: Hash, known: Countries): void {
  const usual = rows.get("default")!;
  for (const [country, records] of known) {
    const ours = continentOf(country);
    if (ours === null) continue;

    const theirs = [...new Set(records.map(({ continent }) => continent || ours))];
    const lists = theirs.map((continent) => {
      const there = placesIn(map).get(continent);
      const value = there?.kind === "hash" ? placesIn(there).get(country) : undefined;
      const own = value?.kind === "hash" ? value.entries.get("default") : value;
      return own === undefined ? (rows.get(continent) ?? usual) : context.listOf(own);
    });
    if (new Set(lists.map(String)).size > 1) {
      const text = `the database has ${country} in ${theirs.join(" and ")}, but Azimuth gives the whole country the same datacenters`;
      note(context.draft, map.at, `map: ${text}`);
    }

    const path = `${ours}/${country}`;
    if (!rows.has(path) && String(rows.get(ours) ?? usual) !== String(lists[0]))
      rows.set(path, lists[0]!);
  }
}
