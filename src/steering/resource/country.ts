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

/** What is known of the place beside its code. */
export interface CountryHint {
  readonly latitude?: number;
  readonly longitude?: number;
  readonly continent?: string;
}

/**
 * Exceptional reservations of ISO 3166-1, withdrawn codes (ISO 3166-3) with what came after them,
 * and EL, which the European Union writes for Greece.
 */
const replaced: ReadonlyMap<string, readonly string[]> = new Map(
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

/** Codes that ISO 3166-1 leaves to its users: they stand for "none" or "unknown", and are no slips. */
const PRIVATE = /^(?:AA|Q[M-Z]|X[A-Z]|ZZ)$/;

/** A slip is not believed to be a country whose centre is farther away. */
const SLIP_KM_MAX = 2000;

/** The country of a code that is in use without being in ISO 3166-1; null for any other code. */
export function replacementOf(code: string, hint: CountryHint = {}): string | null {
  const successors = replaced.get(code) ?? [];
  const inside = successors.filter((one) => isIn(one, hint));
  return byDistance(inside.length > 0 ? inside : successors, hint)[0]?.code ?? null;
}

/** The code that was probably meant by `written`: a wrong code, or a name. Null if it is unclear. */
export function meantCountry(written: string, hint: CountryHint = {}): string | null {
  const code = written.trim().toUpperCase();
  if (countries.has(code)) return code;
  const replacement = replacementOf(code, hint);
  if (replacement !== null || continents.has(code) || PRIVATE.test(code)) return replacement;
  if (code.length > 3) {
    const name = suggest(written, [...countries.values()].map(nameOf));
    return [...countries].find(([, row]) => row.name === name)?.[0] ?? null;
  }
  const similar = [...countries.keys()].filter((one) => isSlip(code, one) && isIn(one, hint));
  const [best, next] = byDistance(similar, hint);
  if (best === undefined || next === undefined) return best?.code ?? null;
  return best.km <= SLIP_KM_MAX && best.km * 2 < next.km ? best.code : null;
}

/** What is wrong with the country of a POP, and which one was meant. */
export function countryRefusal(pop: string, written: string, hint: CountryHint): string {
  const meant = meantCountry(written, hint);
  const refusal = `pops.${pop}.country: ${JSON.stringify(written)} is not a country code`;
  return meant === null ? `${refusal} such as DE` : `${refusal}; did you mean ${meant}?`;
}

function nameOf(row: CountryRow): string {
  return row.name;
}

function isIn(code: string, { continent }: CountryHint): boolean {
  return continent === undefined || countries.get(code)?.continent === continent;
}

/** One letter is wrong, both are swapped, or it is a code of three letters, as DEU is for DE. */
function isSlip(code: string, country: string): boolean {
  const [first, second] = country as unknown as [string, string];
  if (code.length === 3) return code[0] === first && code.includes(second, 1);
  return code[0] === first || code[1] === second || code === second + first;
}

/** The nearest first; without coordinates all are equally far, and their order stays. */
function byDistance(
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
