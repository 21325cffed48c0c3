// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the row of `maps` for an imported route (form.ts). It has only the databases, networks and
 * AS numbers that the route's rows need.
 */
import { continents } from "../../base/common/countries.ts";
import { parsePrefix, printPrefix } from "../geo/prefix.ts";
import { collectTiers, type Geography, listRecordSets, type Route } from "./form.ts";
import { omitDefaults } from "./ids.ts";
import type { PolicyTarget } from "./policies.ts";
import { isPlace, mapRouteRows } from "./rows.ts";

/** Maps distinguish IPv6 clients by this many bits. */
export const V6_LENGTH_MAX = 64;
/** An uninhabited island: a row for it affects no real client. */
export const UNINHABITED = "AN/HM";

type Target = Omit<PolicyTarget, "map">;

/**
 * Returns the id of the map, and the route without the rows for networks that the map lacks.
 * `target.put` writes a row under the first free id of a list, or finds an equal row; `target.stem`
 * is the prefix of generated ids.
 */
export function writeMap(target: Target, geography: Geography, route: Route) {
  const locations = new Set(
    [...collectTiers(route)].flatMap((tier) => ("rows" in tier ? [...tier.rows.keys()] : [])),
  );
  const networks = selectRules(locations, "net", geography.networks, (text) =>
    normalizePrefix(target, text),
  );
  const asns = selectRules(locations, "asn", geography.asns, (asn) => asn);
  const isNearest = listRecordSets(route).some((set) => set.isNearest);
  const locationSettings = chooseLocationSettings(
    geography,
    [...locations].filter(isPlace),
    isNearest,
  );

  const fields = omitDefaults(
    { networks: {}, asns: {} },
    {
      ...locationSettings,
      asn: asns.size === 0 ? undefined : geography.asn,
      networks: Object.fromEntries([...networks].map(([id, prefixes]) => [id, { prefixes }])),
      asns: Object.fromEntries([...asns].map(([id, numbers]) => [id, { asns: numbers }])),
    },
  );

  // A map with a database is called `world`. One with only a default location treats all clients
  // alike. A map with networks or AS numbers is specific to this name, and gets its stem.
  const genericId =
    Object.keys(locationSettings).length > 1 || "database" in locationSettings
      ? "world"
      : "everybody";
  const wanted = networks.size + asns.size > 0 ? [target.stem] : [genericId, target.stem];

  // Whether the map has this location. `slice(4)` removes `net/` or `asn/`.
  const isInMap = (location: string): boolean =>
    location === "default" ||
    isPlace(location) ||
    (location.startsWith("net/") ? networks : asns).has(location.slice(4));
  const fitted = mapRouteRows(route, (rows) => {
    const kept = new Map([...rows].filter(([location]) => isInMap(location)));
    // If unknown clients are placed on the island UNINHABITED, the island gets a copy of the row
    // `default`. Otherwise they would get the row of its continent.
    const usesIsland = geography.unknown === undefined && locationSettings.default === UNINHABITED;
    if (usesIsland && kept.size > 1) kept.set(UNINHABITED, rows.get("default") ?? []);
    return kept;
  });

  return { map: target.put("maps", wanted, fields), route: fitted };
}

/**
 * Selects the groups of networks or AS numbers that have a row. A map refuses an entry that is in
 * two groups, so the first keeps it.
 */
function selectRules<T>(
  locations: ReadonlySet<string>,
  kind: string,
  groups: Readonly<Record<string, readonly T[]>> = {},
  normalize: (entry: T) => T | null,
): ReadonlyMap<string, readonly T[]> {
  const seen = new Set<T>();
  const rules = new Map<string, readonly T[]>();

  for (const location of locations) {
    const id = location.slice(kind.length + 1);
    if (!location.startsWith(`${kind}/`) || !Object.hasOwn(groups, id)) continue;
    const entries = groups[id]!.map(normalize);
    const unclaimed = new Set(
      entries.filter((entry): entry is T => entry !== null && !seen.has(entry)),
    );

    for (const entry of unclaimed) seen.add(entry);
    if (unclaimed.size > 0) rules.set(id, [...unclaimed]);
  }
  return rules;
}

/**
 * Returns the canonical prefix. Null if a map cannot have it, which is reported through `differs`.
 */
function normalizePrefix({ differs }: Target, text: string): string | null {
  const prefix = parsePrefix(text);
  if (typeof prefix !== "string" && prefix.length <= V6_LENGTH_MAX) return printPrefix(prefix);
  const reason =
    typeof prefix === "string"
      ? prefix
      : `IPv6 prefixes longer than /${V6_LENGTH_MAX} are not supported`;
  differs(`the network ${text} is left out: ${reason}`);
  return null;
}

interface Places {
  readonly database?: string;
  readonly city?: string;
  readonly country?: string;
  readonly granularity?: string;
  readonly default?: string;
}

/**
 * Chooses the database, the granularity and the default location that these rows need. `rows` has
 * their location paths. There are three cases: no row needs a place, so no database is written; the
 * map uses `database`, or the built-in one; or it uses a `city` or `country` file.
 */
function chooseLocationSettings(
  geography: Geography,
  rows: readonly string[],
  isNearest: boolean,
): Places {
  // A map without a database must have a default location, and any will do.
  if (rows.length === 0 && !isNearest) return { default: "EU" };

  const { database, city, country, unknown } = geography;
  // The parts of the longest path: 1 for a continent, 2 a country, 3 a subdivision, 4 a city.
  const depth = rows.reduce((most, row) => Math.max(most, row.split("/").length), 0);
  if (database !== undefined || (city ?? country) === undefined) {
    return {
      database: database ?? "builtin",
      ...(depth === 4 && { granularity: "city" }),
      ...(unknown !== undefined && { default: unknown }),
    };
  }

  // A map with a `city` or `country` file needs a default location. A continent without a row gives
  // unknown clients the row `default`. Antarctica is tried first.
  const defaultLocation =
    unknown ?? ["AN", ...continents.keys()].find((continent) => !rows.includes(continent));
  if (city === undefined) return { country: country!, default: defaultLocation ?? UNINHABITED };
  const granularity = depth === 4 ? "city" : "subdivision";
  return {
    city,
    ...((depth > 2 || isNearest) && { granularity }),
    default: defaultLocation ?? UNINHABITED,
  };
}
