// SPDX-License-Identifier: Apache-2.0
/**
 * Explains why a location path is invalid, and suggests the right one: for `DE` it suggests
 * `EU/DE`.
 *
 * src/steering/geo/location.ts defines valid paths. This file only has the messages.
 */
import { continentOf, continents, countries } from "../../base/common/countries.ts";
import { parseLocation } from "../geo/location.ts";
import { findReplacementCountry, guessIntendedCountry } from "./country.ts";
import { suggestionText } from "./suggest.ts";

export { parseLocation };

/** The parts of a location path, from the continent inwards. */
export type Location = readonly string[];

/** Returns what is wrong with a location path, or null if it is valid. */
export function locationRefusal(path: string): string | null {
  if (parseLocation(path) !== null) return null;

  const [first = "", second, ...rest] = path.split("/");
  if (!continents.has(first)) return explainContinent(first);
  if (second !== undefined && continentOf(second) !== first)
    return explainCountry(first, second, rest);
  return "a location has one to four parts, and none may be empty";
}

/** Explains a first part that is not a continent. */
function explainContinent(written: string): string {
  const upper = written.toUpperCase();
  if (continents.has(upper)) return `continents are written in upper case; did you mean ${upper}?`;

  const country = findCountryByName(written) ?? findReplacementCountry(upper) ?? upper;
  const continent = continentOf(country);
  if (continent !== null) {
    return `a country is written after its continent; did you mean ${continent}/${country}?`;
  }

  const suggestion = suggestionText(written, continents.keys());
  return `${JSON.stringify(written)} is not a continent (${[...continents.keys()].join(", ")})${suggestion}`;
}

/** Explains a second part that is not a country of `continent`. `rest` has the parts after it. */
function explainCountry(continent: string, written: string, rest: readonly string[]): string {
  const upper = written.toUpperCase();
  if (continentOf(upper) === continent) {
    const intended = [continent, upper, ...rest].join("/");
    return `countries are written in upper case; did you mean ${intended}?`;
  }

  const country = guessIntendedCountry(written, { continent });
  const refusal = `${JSON.stringify(written)} is not an ISO 3166-1 country`;
  if (country === null) return refusal;

  const intended = [continentOf(country), country, ...rest].join("/");
  if (country !== upper) return `${refusal}; did you mean ${intended}?`;
  return `${countries.get(upper)?.name ?? upper} is on another continent; did you mean ${intended}?`;
}

/**
 * Returns the code for the exact name of a country. It does not guess, because the text may mean a
 * continent.
 */
function findCountryByName(name: string): string | null {
  const lower = name.toLowerCase();
  return [...countries].find(([, row]) => row.name.toLowerCase() === lower)?.[0] ?? null;
}

/** Whether `inner` equals `outer` or is inside it. */
export function isAtOrBelow(inner: Location, outer: Location): boolean {
  return outer.every((part, i) => inner[i] === part);
}
