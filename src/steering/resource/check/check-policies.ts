// SPDX-License-Identifier: Apache-2.0
/**
 * Validates policies, and the regions of aliases. Every row of a policy (`match`) must be reachable
 * by some client and lead to existing pools.
 *
 * A row that no client can reach is only a warning: it is harmless, and may be right with a finer
 * database.
 */

import { policyIdFromEntry } from "../chain.ts";
import { INVERSE_OPTIONS, NEAREST_OPTIONS } from "../gen/policy-options.ts";
import { isAtOrBelow, type Location, locationRefusal, parseLocation } from "../location.ts";
import { type Path, valueAt } from "../place.ts";
import { aliasesField } from "../schema/schema-aliases.ts";
import { listRuleSteps, MACHINES_DEFAULT } from "../shares.ts";
import { suggestionText } from "../suggest.ts";
import type { GeoMap, GeoMatch, Policy } from "../types.ts";
import { addFinding, addFindingAtKey, type CheckContext, checkReference } from "./check-context.ts";
import { checkOptions } from "./check-options.ts";

export function checkPolicy(policy: Policy, context: CheckContext): void {
  const mapPath = ["policies", policy.id, "map"];
  const isMapKnown = policy.map !== "" && checkReference(context, "maps", policy.map, mapPath);
  const map = context.maps.get(policy.map);

  checkInapplicableOptions(policy, context);
  checkTtlRange(policy, context);
  checkPicker(policy, context);
  checkOptions(policy, context);

  for (const row of policy.match) {
    const [rowPath] = findRowPath(policy, row, context);
    checkRowEntries(policy, row, context);
    // A map that is known but undefined is broken, and its rows' locations are not checked. Without
    // a known map, only their syntax is.
    if (isMapKnown && map !== undefined) checkRowLocation(row, map, rowPath, context);
    else if (!isMapKnown) checkLocationSyntax(row, rowPath, context);
  }
}

/** Warns of options that belong to another order or scorer. */
function checkInapplicableOptions(policy: Policy, context: CheckContext): void {
  const path = ["policies", policy.id];
  for (const key of policy.order === "weight" ? NEAREST_OPTIONS : []) {
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${policy.id}: ${key} has no effect with order: weight`;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }

  const isInverse = policy.scorer === "geo-latency-inverse";
  for (const key of isInverse ? [] : INVERSE_OPTIONS) {
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${policy.id}: ${key} has no effect without scorer: geo-latency-inverse`;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
}

function checkTtlRange(policy: Policy, context: CheckContext): void {
  const { ttlSecs, ttlMinSecs = 0, ttlMaxSecs = ttlSecs } = policy;
  if (ttlMinSecs > ttlSecs || ttlMaxSecs < ttlSecs) {
    const [key, word] = ttlMinSecs > ttlSecs ? ["ttlMinSecs", "more"] : ["ttlMaxSecs", "less"];
    const detail = `policy ${policy.id}: ${key} must not be ${word} than ttlSecs, which is ${ttlSecs}`;
    addFinding(context, "CONFIG_VALUE", ["policies", policy.id, key!], detail);
  }
}

/** Checks that the pools and policies of a row exist, and that none is listed twice. */
function checkRowEntries(policy: Policy, row: GeoMatch, context: CheckContext): void {
  const listed = new Set<string>();
  for (const { entry, path, isShared } of listRowEntries(policy, row, context)) {
    const policyId = policyIdFromEntry(entry);
    if (policyId === null) checkReference(context, "pools", entry, path);
    else checkReference(context, "policies", policyId, path);

    if (listed.has(entry)) {
      const subject = policyId === null ? `pool ${entry}` : entry;
      const detail = `policy ${policy.id}, rule ${row.location}: ${subject} is listed twice`;
      addFinding(context, "CONFIG_POOL_TWICE", path, detail);
    }

    // An entry with a share may be listed again later, for the clients of the other branches.
    if (!isShared) listed.add(entry);
  }
}

function checkPicker({ id, picker, machines, answers }: Policy, context: CheckContext): void {
  const path = ["policies", id];
  const machineCount = machines ?? MACHINES_DEFAULT;
  if (picker !== "name" && machines !== undefined) {
    const detail = `policy ${id}: \`machines\` has no effect without \`picker: name\``;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, "machines"], detail);
  } else if (picker === "name" && answers > machineCount) {
    const detail = `policy ${id}: \`answers\` must not be more than \`machines\`, which is ${machineCount}`;
    addFinding(context, "CONFIG_VALUE", [...path, "answers"], detail);
  }
}

/**
 * Lists the pools and policies of a row, each with its path in the configuration. `isShared` marks
 * an entry that has a share of the clients.
 */
export function listRowEntries(
  policy: Policy,
  row: GeoMatch,
  context: CheckContext,
): readonly { entry: string; path: Path; isShared: boolean }[] {
  const [rowPath, isList] = findRowPath(policy, row, context);
  const overflow = ["policies", policy.id, "overflow"];
  const isOverflowList = Array.isArray(valueAt(context.raw, overflow));

  // A step is one entry, or a list of entries with shares. If the row is written as a list, step i
  // is its item i. In the short form the first step is the row itself, and the others are in
  // `overflow`.
  return listRuleSteps(row).flatMap((step, i) => {
    const overflowPath = isOverflowList ? [...overflow, i - 1] : overflow;
    const path = isList ? [...rowPath, i] : i === 0 ? rowPath : overflowPath;
    if (typeof step === "string") return [{ entry: step, path, isShared: false as boolean }];
    return step.map(({ entry }) => ({ entry, path: [...path, entry], isShared: true }));
  });
}

/**
 * Returns the path at which a row is written, and whether it is a list. The row `default` may be in
 * a short form.
 */
function findRowPath(policy: Policy, row: GeoMatch, context: CheckContext): [Path, boolean] {
  const path = ["policies", policy.id];
  const candidates: Path[] = [[...path, "match", row.location]];
  if (row.location === "default") {
    candidates.push([...path, "pool"], [...path, "pools"], [...path, "shares"]);
  }

  for (const candidate of candidates) {
    const value = valueAt(context.raw, candidate);
    if (value !== undefined) return [candidate, Array.isArray(value)];
  }
  return [path, false];
}

function checkLocationSyntax(row: GeoMatch, path: Path, context: CheckContext): void {
  if (row.location === "default" || /^(net|asn)\//.test(row.location)) return;
  // Only a wrong spelling such as `Default` gets here.
  const isDefault = row.location.toLowerCase() === "default";
  const refusal = isDefault ? "did you mean default?" : locationRefusal(row.location);
  if (refusal === null) return;
  addFindingAtKey(context, "CONFIG_LOCATION", path, `${row.location}: ${refusal}`);
}

/**
 * Checks that some client of the map can match the row: a rule must exist, and a place be
 * reachable.
 */
function checkRowLocation(row: GeoMatch, map: GeoMap, path: Path, context: CheckContext): void {
  if (row.location === "default") return;

  const [kind, name = ""] = row.location.split("/", 2);
  if (kind === "net" || kind === "asn") {
    const rules = (kind === "net" ? map.networks : map.asns).map((rule) => rule.name);
    if (rules.includes(name) || context.decoded.broken.maps.has(map.id)) return;
    const key = kind === "net" ? "networks" : "asns";
    const detail = `${row.location}: map ${map.id} has no ${JSON.stringify(name)} in its ${key}`;
    addFindingAtKey(context, "CONFIG_REFERENCE", path, `${detail}${suggestionText(name, rules)}`);
    return;
  }

  const location = parseLocation(row.location);
  if (location === null) {
    checkLocationSyntax(row, path, context);
    return;
  }

  const reason = explainUnreachable(location, map, context);
  if (reason === null) return;
  addFindingAtKey(context, "CONFIG_LOCATION_UNREACHABLE", path, `${row.location}: ${reason}`);
}

/** The number of parts of a location at each granularity: `EU/DE` has 2. */
const DEPTHS = { continent: 1, country: 2, subdivision: 3, city: 4 } as const;

/** Returns why no client of `map` can be at `location`, or null if one can. */
function explainUnreachable(location: Location, map: GeoMap, context: CheckContext): string | null {
  const countryDepth = map.countryFile === "" ? 0 : DEPTHS.country;
  // A list of resolvers may name locations as fine as a city.
  const hasCities = map.cityFile !== "" || map.resolverFile !== undefined;
  const databaseDepth = hasCities ? DEPTHS.city : map.isBuiltin ? DEPTHS.subdivision : countryDepth;
  if (location.length <= Math.min(databaseDepth, DEPTHS[map.granularity])) return null;

  // Rules and the default location also give clients a location.
  const places = [...map.networks, ...map.asns].map((rule) => rule.location ?? "");
  // The location of a POP is known only when the map is built, so such a rule might match.
  if (places.some((place) => context.ids.pops.has(place))) return null;
  // A rule that is placed in Berlin makes `EU/DE` reachable, even without a database.
  for (const place of [...places, map.defaultLocation]) {
    const inner = parseLocation(place);
    if (inner !== null && isAtOrBelow(inner, location)) return null;
  }

  if (databaseDepth === 0) return `map ${map.id} has no database of countries or cities`;
  if (location.length > databaseDepth && map.isBuiltin)
    return "the built-in database has no cities";
  if (location.length > databaseDepth) return `the database of map ${map.id} has only countries`;
  return `map ${map.id} has granularity ${map.granularity}`;
}

/** Checks the maps and regions under `aliases` of all zones. Returns the ids of these maps. */
export function checkAliases(context: CheckContext): readonly string[] {
  if (!context.decoded.state.zones.some(({ aliases }) => aliases !== undefined)) return [];
  return Object.keys(valueAt(context.raw, ["zones"]) ?? {}).flatMap((zone) => {
    const rows = valueAt(context.raw, ["zones", zone, "aliases"]);
    return Object.entries(aliasesField.safeParse(rows).data ?? {}).map(([owner, row]) => {
      const path = ["zones", zone, "aliases", owner];
      checkReference(context, "maps", row.map, [...path, "map"]);
      const map = context.maps.get(row.map);
      for (const [i, region] of row.regions.entries()) {
        const location = typeof region === "string" ? region : region.region;
        if (map) checkRowLocation({ location, pools: [] }, map, [...path, "regions", i], context);
      }
      return row.map;
    });
  });
}
