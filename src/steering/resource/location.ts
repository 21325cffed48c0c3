// SPDX-License-Identifier: Apache-2.0
/**
 * Helpful messages for invalid location paths: for `DE` the message says that Germany is below
 * Europe.
 *
 * src/steering/geo/location.ts defines valid paths. This file only has the messages.
 */
import { continentOf, continents, countries } from "../../base/common/countries.ts";
import { parseLocation } from "../geo/location.ts";
import { meantCountry, replacementOf } from "./country.ts";
import { suggestionText } from "./suggest.ts";

export { parseLocation };

/** The parts of a location path, from the continent inwards. */
export type Location = readonly string[];

/** What is wrong with a location path; null if nothing is. */
export function locationRefusal(path: string): string | null {
  if (parseLocation(path) !== null) return null;
  const [first = "", second, ...rest] = path.split("/");
  if (!continents.has(first)) {
    const upper = first.toUpperCase();
    if (continents.has(upper))
      return `continents are written in upper case; did you mean ${upper}?`;
    const country = countryNamed(first) ?? replacementOf(upper) ?? upper;
    const continent = continentOf(country);
    if (continent !== null) {
      return `a country is written after its continent; did you mean ${continent}/${country}?`;
    }
    const meant = suggestionText(first, continents.keys());
    return `${JSON.stringify(first)} is not a continent (${[...continents.keys()].join(", ")})${meant}`;
  }
  if (second !== undefined && continentOf(second) !== first) {
    const upper = second.toUpperCase();
    if (continentOf(upper) === first) {
      const meant = [first, upper, ...rest].join("/");
      return `countries are written in upper case; did you mean ${meant}?`;
    }
    const country = meantCountry(second, { continent: first });
    const refusal = `${JSON.stringify(second)} is not an ISO 3166-1 country`;
    if (country === null) return refusal;
    const meant = [continentOf(country), country, ...rest].join("/");
    if (country !== upper) return `${refusal}; did you mean ${meant}?`;
    return `${countries.get(upper)?.name ?? upper} is on another continent; did you mean ${meant}?`;
  }
  return "a location has one to four parts, and none may be empty";
}

/** The code of a country that is written out; of nothing else, since it may stand for a continent. */
function countryNamed(name: string): string | null {
  const lower = name.toLowerCase();
  return [...countries].find(([, row]) => row.name.toLowerCase() === lower)?.[0] ?? null;
}

/** Whether `inner` is `outer` or lies in it. */
export function isAtOrBelow(inner: Location, outer: Location): boolean {
  return outer.every((part, i) => inner[i] === part);
}
