// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the intended country for a code that is not in ISO 3166-1.
 *
 * `UK` is the usual one: it is the domain of the United Kingdom, whose code is GB. Others were
 * withdrawn, or mean a part of a country. If a country has split up, the coordinates beside the
 * code decide: `SU` at Tallinn is Estonia.
 *
 * Only codes in this table are replaced. A typing error gives a suggestion, and only if one country
 * fits much better than all others: a wrong suggestion is worse than none.
 */
import { type CountryRow, continents, countries } from "../../base/common/countries.ts";
import { distanceKm } from "../geo/distance.ts";
import { suggest } from "./suggest.ts";

/** Other facts about the place, which help to choose a country. */
export interface CountryHint {
  readonly latitude?: number;
  readonly longitude?: number;
  readonly continent?: string;
}

/**
 * Codes that are in use outside ISO 3166-1, with the countries they may mean: its exceptional
 * reservations, withdrawn codes (ISO 3166-3), and EL, which the European Union uses for Greece.
 */
const replacedCodes: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    UK: "GB",
    EL: "GR",
    AC: "SH",
    CP: "FR",
    CQ: "GG",
    DG: "IO",
    EA: "ES",
    FX: "FR",
    IC: "ES",
    TA: "SH",
    AN: "CW SX BQ",
    BU: "MM",
    CS: "RS ME CZ SK",
    CT: "KI",
    DD: "DE",
    DY: "BJ",
    FQ: "AQ TF",
    HV: "BF",
    JT: "UM",
    MI: "UM",
    NH: "VU",
    NQ: "AQ",
    NT: "SA IQ",
    PC: "FM MH MP PW",
    PU: "UM",
    PZ: "PA",
    RH: "ZW",
    TP: "TL",
    VD: "VN",
    WK: "UM",
    SU: "RU UA BY UZ KZ GE AZ LT MD LV KG TJ AM TM EE",
    YD: "YE",
    YU: "RS ME",
    ZR: "CD",
  }).map(([code, successors]) => [code, successors.split(" ")]),
);

/** The user-assigned codes of ISO 3166-1. They mean "none" or "unknown", and are not typos. */
const PRIVATE = /^(?:AA|Q[M-Z]|X[A-Z]|ZZ)$/;

/**
 * A country whose centre is farther from the coordinates is not suggested among several candidates.
 */
const TYPO_KM_MAX = 2000;

/** The country of a code that is in use without being in ISO 3166-1; null for any other code. */
export function findReplacementCountry(code: string, hint: CountryHint = {}): string | null {
  const successors = replacedCodes.get(code) ?? [];
  const onContinent = successors.filter((successor) => isOnContinent(successor, hint));
  return sortByDistance(onContinent.length > 0 ? onContinent : successors, hint)[0]?.code ?? null;
}

/** The code that was probably meant by `written`: a wrong code, or a name. Null if it is unclear. */
export function guessIntendedCountry(written: string, hint: CountryHint = {}): string | null {
  const code = written.trim().toUpperCase();
  if (countries.has(code)) return code;

  const replacement = findReplacementCountry(code, hint);
  // A continent's code or a user-assigned one is no typo, and gets no guess.
  if (replacement !== null || continents.has(code) || PRIVATE.test(code)) return replacement;

  // A longer text is taken for the name of a country.
  if (code.length > 3) {
    const name = suggest(written, [...countries.values()].map(nameOf));
    return [...countries].find(([, row]) => row.name === name)?.[0] ?? null;
  }

  const similar = [...countries.keys()].filter(
    (country) => isLikelyTypo(code, country) && isOnContinent(country, hint),
  );
  // A single candidate is suggested. Among several, the nearest must be close, and less than half
  // as far as the next. Without coordinates all distances are 0, so none wins.
  const [best, next] = sortByDistance(similar, hint);
  if (best === undefined || next === undefined) return best?.code ?? null;
  return best.km <= TYPO_KM_MAX && best.km * 2 < next.km ? best.code : null;
}

/** Builds the message for an unknown country of a POP, with a suggestion if there is one. */
export function describeUnknownCountry(pop: string, written: string, hint: CountryHint): string {
  const meant = guessIntendedCountry(written, hint);
  const refusal = `pops.${pop}.country: ${JSON.stringify(written)} is not a country code`;
  return meant === null ? `${refusal} such as DE` : `${refusal}; did you mean ${meant}?`;
}

function nameOf(row: CountryRow): string {
  return row.name;
}

function isOnContinent(code: string, { continent }: CountryHint): boolean {
  return continent === undefined || countries.get(code)?.continent === continent;
}

/**
 * Whether `code` may be a typo for `country`: one letter is wrong, the letters are swapped, or it
 * has three letters, as DEU for DE.
 */
function isLikelyTypo(code: string, country: string): boolean {
  const [first, second] = country as unknown as [string, string];
  if (code.length === 3) return code[0] === first && code.includes(second, 1);
  return code[0] === first || code[1] === second || code === second + first;
}

/** Sorts the nearest first. Without coordinates, the order is unchanged. */
function sortByDistance(
  codes: readonly string[],
  { latitude, longitude }: CountryHint,
): readonly { readonly code: string; readonly km: number }[] {
  return codes
    .map((code) => {
      const row = countries.get(code)!;
      if (latitude === undefined || longitude === undefined) return { code, km: 0 };
      return { code, km: distanceKm(latitude, longitude, row.latitude, row.longitude) };
    })
    .sort((a, b) => a.km - b.km);
}
