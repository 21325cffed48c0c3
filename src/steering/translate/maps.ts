// SPDX-License-Identifier: Apache-2.0
/** Writes the map that tells the clients of a route's rows apart, and no others. */
import { continents } from "../../base/common/countries.ts";
import { parsePrefix, printPrefix } from "../geo/prefix.ts";
import { type Geography, type Route, setsIn, tiersIn } from "./form.ts";
import { without } from "./ids.ts";
import type { PolicyTarget } from "./policies.ts";
import { isPlace, mapRows } from "./rows.ts";

/** Our maps tell IPv6 clients apart by that many bits. */
export const V6_LENGTH_MAX = 64;
/** An uninhabited island: a row for it affects no real client. */
export const UNINHABITED = "AN/HM";

type Target = Omit<PolicyTarget, "map">;

/** The id of the map, and the route with the rows that fit it. */
export function writeMap(target: Target, geography: Geography, route: Route) {
  const locations = new Set(
    [...tiersIn(route)].flatMap((tier) => ("rows" in tier ? [...tier.rows.keys()] : [])),
  );
  const networks = rulesOf(locations, "net", geography.networks, (one) => prefixOf(target, one));
  const asns = rulesOf(locations, "asn", geography.asns, (one) => one);
  const isNearest = setsIn(route).some((set) => set.isNearest);
  const places = placesOf(geography, [...locations].filter(isPlace), isNearest);
  const fields = without(
    { networks: {}, asns: {} },
    {
      ...places,
      asn: asns.size === 0 ? undefined : geography.asn,
      networks: Object.fromEntries([...networks].map(([id, prefixes]) => [id, { prefixes }])),
      asns: Object.fromEntries([...asns].map(([id, numbers]) => [id, { asns: numbers }])),
    },
  );
  const plain = Object.keys(places).length > 1 || "database" in places ? "world" : "everybody";
  const wanted = networks.size + asns.size > 0 ? [target.stem] : [plain, target.stem];
  const exists = (at: string): boolean =>
    at === "default" || isPlace(at) || (at.startsWith("net/") ? networks : asns).has(at.slice(4));
  const fitted = mapRows(route, (rows) => {
    const kept = new Map([...rows].filter(([at]) => exists(at)));
    const isTaken = geography.unknown === undefined && places.default === UNINHABITED;
    if (isTaken && kept.size > 1) kept.set(UNINHABITED, rows.get("default") ?? []);
    return kept;
  });
  return { map: target.put("maps", wanted, fields), route: fitted };
}

/** The groups that have a row. A map refuses a network or number in two, so the first one keeps it. */
function rulesOf<T>(
  locations: ReadonlySet<string>,
  kind: string,
  groups: Readonly<Record<string, readonly T[]>> = {},
  plain: (one: T) => T | null,
): ReadonlyMap<string, readonly T[]> {
  const seen = new Set<T>();
  const rules = new Map<string, readonly T[]>();
  for (const location of locations) {
    const id = location.slice(kind.length + 1);
    if (!location.startsWith(`${kind}/`) || !Object.hasOwn(groups, id)) continue;
    const all = groups[id]!.map(plain);
    const own = new Set(all.filter((one): one is T => one !== null && !seen.has(one)));
    for (const one of own) seen.add(one);
    if (own.size > 0) rules.set(id, [...own]);
  }
  return rules;
}

function prefixOf({ differs }: Target, text: string): string | null {
  const prefix = parsePrefix(text);
  if (typeof prefix !== "string" && prefix.length <= V6_LENGTH_MAX) return printPrefix(prefix);
  const why =
    typeof prefix === "string"
      ? prefix
      : `IPv6 prefixes longer than /${V6_LENGTH_MAX} are not supported`;
  differs(`the network ${text} is left out: ${why}`);
  return null;
}

interface Places {
  readonly database?: string;
  readonly city?: string;
  readonly country?: string;
  readonly granularity?: string;
  readonly default?: string;
}

function placesOf(geography: Geography, rows: readonly string[], isNearest: boolean): Places {
  if (rows.length === 0 && !isNearest) return { default: "EU" };
  const { database, city, country, unknown } = geography;
  const depth = rows.reduce((most, row) => Math.max(most, row.split("/").length), 0);
  if (database !== undefined || (city ?? country) === undefined) {
    return {
      database: database ?? "builtin",
      ...(depth === 4 && { granularity: "city" }),
      ...(unknown !== undefined && { default: unknown }),
    };
  }
  // Unknown clients get the row of the place where such a map takes them to be.
  const usual = unknown ?? ["AN", ...continents.keys()].find((one) => !rows.includes(one));
  if (city === undefined) return { country: country!, default: usual ?? UNINHABITED };
  const granularity = depth === 4 ? "city" : "subdivision";
  return { city, ...((depth > 2 || isNearest) && { granularity }), default: usual ?? UNINHABITED };
}
