// SPDX-License-Identifier: Apache-2.0
/**
 * The codes (ISO 3166-2) of states in all countries, for databases that have only their names. Those are partly
 * English, which the Unicode CLDR has, and partly the local ones of the standard. Both libraries are loaded when a
 * map first needs them. `src/steering/geo/states.ts` goes first: it has the spellings of vendors for the large countries.
 *
 * Invariant
 *   no-guess  A name that fits two codes has none. Neither have a city and the province of the same name, if both
 *       fit one code. A row with that code is then a finding.
 */
import { createRequire } from "node:module";
import { hasStateCodes, type StateCodes, stateCode } from "../../steering/geo/states.ts";
import type { WalkedDatabase } from "../../steering/geo/types.ts";

/** Kinds of states, which one source writes and the other does not. */
const KINDS =
  /\b(autonomous|canton|city|community|county|department|district|governorate|municipality|oblast|of|prefecture|province|region|state|territory)\b|-do$/g;

/** Names in DB-IP's database that the libraries lack or cannot tell apart, for states with many clients. */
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

const spelled = (): (readonly [string, string])[] =>
  Object.entries(SPELLINGS).flatMap(([country, rows]) =>
    [...rows.matchAll(/(\w+) ([^,]+)/g)].flatMap(([, code, names]) =>
      names!.split("/").map((name) => [`${country} ${name}`, code!] as const),
    ),
  );

const plain = (name: string): string => name.normalize("NFD").toLowerCase();
const letters = (name: string): string => name.replace(/[^a-z]/g, "");

/** The spelling as it is, and without its kind. */
function keysOf(country: string, name: string): readonly string[] {
  const text = plain(name);
  return [`${country} ${letters(text)}`, `${country}~${letters(text.replace(KINDS, ""))}`];
}

export function stateCodesOf(database: WalkedDatabase | null): StateCodes {
  let codes: ReadonlyMap<string, string> | undefined;
  return (country, name) => {
    if (hasStateCodes(country)) return stateCode(country, name);
    if (!isName(name)) return null;
    codes ??= matchNames(database!);
    return codes.get(`${country} ${name}`) ?? null;
  };
}

/** Codes have capitals and digits alone. */
const isName = (text: string): boolean => /[a-z]/.test(text);

/** By country and name. */
function matchNames({ records }: WalkedDatabase): ReadonlyMap<string, string> {
  const known = readLibraries();
  const names = new Map(records.map((one) => [`${one.country} ${one.subdivision}`, one]));
  const found = [...names].flatMap(([key, { country, subdivision }]) => {
    const codes = keysOf(country, subdivision).flatMap((one) => known.get(one) ?? [])[0];
    return codes?.size === 1 && isName(subdivision) ? { key, country, code: [...codes][0]! } : [];
  });
  const alike = Map.groupBy(found, ({ country, code }) => `${country} ${code}`);
  // Other names with one code are spellings of one state, as Berlin and State of Berlin.
  const sure = [...alike.values()]
    .filter((group) => group.length === 1 || !group.some(({ key }) => /\bcity\b/i.test(key)))
    .flat();
  return new Map([...sure.map(({ key, code }) => [key, code] as const), ...spelled()]);
}

/** Codes by the keys of their names. Only states of the first level, which are those that databases have. */
function readLibraries(): ReadonlyMap<string, ReadonlySet<string>> {
  const load = createRequire(import.meta.url);
  const { iso31662 } = load("iso-3166/2.js") as Pick<typeof import("iso-3166"), "iso31662">;
  const english: Readonly<Record<string, string>> = load(
    "cldr-subdivisions-full/subdivisions/en/en.json",
  ).subdivisions.localeDisplayNames.subdivisions;
  const known = new Map<string, Set<string>>();
  for (const { code: whole, name, parent } of iso31662) {
    const [country = "", code = ""] = whole.split("-");
    if (parent !== country) continue;
    const names = [name, english[`${country}${code}`.toLowerCase()] ?? name];
    for (const key of names.flatMap((one) => keysOf(country, one)))
      known.set(key, (known.get(key) ?? new Set<string>()).add(code));
  }
  return known;
}
