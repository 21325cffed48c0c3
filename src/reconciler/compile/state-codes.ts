// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the ISO 3166-2 code of a state or province, for location databases that have only its name.
 * Some names are English, as in the Unicode CLDR, and others are the local ones of the standard.
 * Both libraries are loaded when a map first needs them. `src/steering/geo/states.ts` takes
 * precedence: it has the vendors' spellings for the large countries.
 *
 * Invariant
 *   no-guess  A name that fits two codes gets none. If a city and a province of the same name both fit one
 *       code, neither gets it. A rule of the map that uses such a code is then reported.
 */
import { createRequire } from "node:module";
import { findStateCode, hasStateCodes, type StateCodes } from "../../steering/geo/states.ts";
import type { WalkedDatabase } from "../../steering/geo/types.ts";

/** Words for the kind of a state, which one source includes in the name and another does not. */
const KINDS =
  /\b(autonomous|canton|city|community|county|department|district|governorate|municipality|oblast|of|prefecture|province|region|state|territory)\b|-do$/g;

/**
 * Names in DB-IP's database that the libraries lack or cannot tell apart, for states with many
 * clients. Commas separate the states of a country. Each has its code, and then its names with
 * slashes between them.
 */
const SPELLINGS = {
  AR: "B Buenos Aires, C Buenos Aires F.D.",
  BE: "BRU Brussels Capital",
  CH: "BS Basel-City, SG Saint Gall",
  CO: "DC Bogota D.C.",
  CZ: "10 Prague/Hlavni mesto Praha, 64 South Moravian",
  DE: "HB Bremen/City state Bremen/Free Hanseatic City of Bremen, HH Free and Hanseatic City of Hamburg",
  DK: "81 North Denmark, 82 Central Jutland, 83 South Denmark",
  ES: "CL Castille and Leon, CM Castille-La Mancha, NC Navarre, VC Valencia",
  FR: "ARA Rhone-Alpes, BFC Bourgogne, NAQ New Aquitaine, NOR Normandy, PAC Provence",
  IT: "32 Trentino-Alto Adige, 57 The Marches, 77 Basilicate",
  MX: "CMX Mexico City, MEX Mexico",
  VN: "SG Ho Chi Minh City (HCMC)",
};

/** Returns SPELLINGS as pairs such as ["BE Brussels Capital", "BRU"]. */
const listExtraSpellings = (): (readonly [string, string])[] =>
  Object.entries(SPELLINGS).flatMap(([country, rows]) =>
    [...rows.matchAll(/(\w+) ([^,]+)/g)].flatMap(([, code, names]) =>
      names!.split("/").map((name) => [`${country} ${name}`, code!] as const),
    ),
  );

const normalizeName = (name: string): string => name.normalize("NFD").toLowerCase();
const keepLetters = (name: string): string => name.replace(/[^a-z]/g, "");

/**
 * Returns two lookup keys for a name, the more exact one first: with all its letters, and without
 * the words of KINDS. "State of Berlin" gives "DE stateofberlin" and "DE~berlin".
 */
function listLookupKeys(country: string, name: string): readonly [string, string] {
  const text = normalizeName(name);
  return [`${country} ${keepLetters(text)}`, `${country}~${keepLetters(text.replace(KINDS, ""))}`];
}

export function createStateCodeLookup(database: WalkedDatabase | null): StateCodes {
  let codes: ReadonlyMap<string, string> | undefined;
  return (country, name) => {
    if (hasStateCodes(country)) return findStateCode(country, name);
    if (!isName(name)) return null;
    codes ??= matchNames(database!);
    return codes.get(`${country} ${name}`) ?? null;
  };
}

/** A code has only capitals and digits, so a text with a small letter is a name. */
const isName = (text: string): boolean => /[a-z]/.test(text);

function matchNames({ records }: WalkedDatabase): ReadonlyMap<string, string> {
  const codesByKey = readLibraries();
  const names = new Map(
    records.map((record) => [`${record.country} ${record.subdivision}`, record]),
  );

  const matches: { key: string; country: string; code: string }[] = [];
  for (const [key, { country, subdivision }] of names) {
    const [exactKey, looseKey] = listLookupKeys(country, subdivision);
    const codes = codesByKey.get(exactKey) ?? codesByKey.get(looseKey);
    if (codes?.size === 1 && isName(subdivision))
      matches.push({ key, country, code: [...codes][0]! });
  }

  const matchesByCode = Map.groupBy(matches, ({ country, code }) => `${country} ${code}`);
  // Unless one is a city, several names with one code are spellings of one state, such as Berlin
  // and State of Berlin.
  const unambiguous = [...matchesByCode.values()]
    .filter((group) => group.length === 1 || !group.some(({ key }) => /\bcity\b/i.test(key)))
    .flat();
  return new Map([
    ...unambiguous.map(({ key, code }) => [key, code] as const),
    ...listExtraSpellings(),
  ]);
}

/** Returns the codes by lookup key, for first-level subdivisions only: databases have no others. */
function readLibraries(): ReadonlyMap<string, ReadonlySet<string>> {
  const load = createRequire(import.meta.url);
  const { iso31662 } = load("iso-3166/2.js") as Pick<typeof import("iso-3166"), "iso31662">;
  const english: Readonly<Record<string, string>> = load(
    "cldr-subdivisions-full/subdivisions/en/en.json",
  ).subdivisions.localeDisplayNames.subdivisions;

  const codesByKey = new Map<string, Set<string>>();
  for (const { code: fullCode, name, parent } of iso31662) {
    const [country = "", code = ""] = fullCode.split("-");
    if (parent !== country) continue;
    const names = [name, english[`${country}${code}`.toLowerCase()] ?? name];
    for (const key of names.flatMap((spelling) => listLookupKeys(country, spelling)))
      codesByKey.set(key, (codesByKey.get(key) ?? new Set<string>()).add(code));
  }
  return codesByKey;
}
