// SPDX-License-Identifier: Apache-2.0
/**
 * Checks of policies and steered names: every row can be reached and leads to pools, and the
 * endpoints have records of the types that a name needs.
 *
 * A row that no client can reach is a warning and not an error: it harms nobody, and becomes right
 * with a finer database. A policy without endpoints for a needed type is an error, because its
 * answers would be empty.
 */

import { namedPolicy, reachOf } from "../chain.ts";
import type { WrittenSteer } from "../decode/decode-zones.ts";
import { INVERSE_OPTIONS, NEAREST_OPTIONS } from "../gen/policy-options.ts";
import { isAtOrBelow, type Location, locationRefusal, parseLocation } from "../location.ts";
import { type Path, valueAt } from "../place.ts";
import { sampleEndpoints } from "../sample-endpoints.ts";
import { aliasesField } from "../schema/schema-aliases.ts";
import { MACHINES_DEFAULT, stepsOf } from "../shares.ts";
import { suggestionText } from "../suggest.ts";
import type { Endpoint, GeoMap, GeoMatch, Policy, Pool } from "../types.ts";
import { add, addAtKey, type CheckContext, refer } from "./check-context.ts";
import { checkOptions } from "./check-options.ts";

export function checkPolicy(policy: Policy, context: CheckContext): void {
  const path = ["policies", policy.id];
  const known = policy.map !== "" && refer(context, "maps", policy.map, [...path, "map"]);
  const map = context.maps.get(policy.map);
  for (const key of policy.order === "weight" ? NEAREST_OPTIONS : []) {
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${policy.id}: ${key} has no effect with order: weight`;
    addAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
  const isInverse = policy.scorer === "geo-latency-inverse";
  for (const key of isInverse ? [] : INVERSE_OPTIONS) {
    if (valueAt(context.raw, [...path, key]) === undefined) continue;
    const detail = `policy ${policy.id}: ${key} has no effect without scorer: geo-latency-inverse`;
    addAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
  }
  const { ttlSecs, ttlMinSecs = 0, ttlMaxSecs = ttlSecs } = policy;
  if (ttlMinSecs > ttlSecs || ttlMaxSecs < ttlSecs) {
    const [key, word] = ttlMinSecs > ttlSecs ? ["ttlMinSecs", "more"] : ["ttlMaxSecs", "less"];
    const detail = `policy ${policy.id}: ${key} must not be ${word} than ttlSecs, which is ${ttlSecs}`;
    add(context, "CONFIG_VALUE", [...path, key!], detail);
  }
  checkPicker(policy, context);
  checkOptions(policy, context);
  for (const row of policy.match) {
    const [at] = pathOf(policy, row, context);
    const alone = new Set<string>();
    for (const { entry, path: written, isShared } of entriesOf(policy, row, context)) {
      const named = namedPolicy(entry);
      if (named === null) refer(context, "pools", entry, written);
      else refer(context, "policies", named, written);
      // What has a share may come again, for the clients of the other branches.
      if (alone.has(entry)) {
        const what = named === null ? `pool ${entry}` : entry;
        const detail = `policy ${policy.id}, rule ${row.location}: ${what} is listed twice`;
        add(context, "CONFIG_POOL_TWICE", written, detail);
      }
      if (!isShared) alone.add(entry);
    }
    if (known && map !== undefined) checkRow(row, map, at, context);
    else if (!known) checkForm(row, at, context);
  }
}

function checkPicker({ id, picker, machines, answers }: Policy, context: CheckContext): void {
  const path = ["policies", id];
  const used = machines ?? MACHINES_DEFAULT;
  if (picker !== "name" && machines !== undefined) {
    const detail = `policy ${id}: \`machines\` has no effect without \`picker: name\``;
    addAtKey(context, "CONFIG_NO_EFFECT", [...path, "machines"], detail);
  } else if (picker === "name" && answers > used) {
    const detail = `policy ${id}: \`answers\` must not be more than \`machines\`, which is ${used}`;
    add(context, "CONFIG_VALUE", [...path, "answers"], detail);
  }
}

/** The pools and policies of a row, and where each is written. */
export function entriesOf(
  policy: Policy,
  row: GeoMatch,
  context: CheckContext,
): readonly { entry: string; path: Path; isShared: boolean }[] {
  const [at, isList] = pathOf(policy, row, context);
  const overflow = ["policies", policy.id, "overflow"];
  const isOverflowList = Array.isArray(valueAt(context.raw, overflow));
  return stepsOf(row).flatMap((step, i) => {
    const later = isOverflowList ? [...overflow, i - 1] : overflow;
    const path = isList ? [...at, i] : i === 0 ? at : later;
    if (typeof step === "string") return [{ entry: step, path, isShared: false as boolean }];
    return step.map(({ entry }) => ({ entry, path: [...path, entry], isShared: true }));
  });
}

/** Where a row is written, and whether as a list: `default` may have been a short form. */
function pathOf(policy: Policy, row: GeoMatch, context: CheckContext): [Path, boolean] {
  const path = ["policies", policy.id];
  const candidates: Path[] = [[...path, "match", row.location]];
  if (row.location === "default") {
    candidates.push([...path, "pool"], [...path, "pools"], [...path, "shares"]);
  }
  for (const at of candidates) {
    const value = valueAt(context.raw, at);
    if (value !== undefined) return [at, Array.isArray(value)];
  }
  return [path, false];
}

function checkForm(row: GeoMatch, at: Path, context: CheckContext): void {
  if (row.location === "default" || /^(net|asn)\//.test(row.location)) return;
  const isDefault = row.location.toLowerCase() === "default";
  const refusal = isDefault ? "did you mean default?" : locationRefusal(row.location);
  if (refusal === null) return;
  addAtKey(context, "CONFIG_LOCATION", at, `${row.location}: ${refusal}`);
}

function checkRow(row: GeoMatch, map: GeoMap, at: Path, context: CheckContext): void {
  if (row.location === "default") return;
  const [kind, name = ""] = row.location.split("/", 2);
  if (kind === "net" || kind === "asn") {
    const rules = (kind === "net" ? map.networks : map.asns).map((rule) => rule.name);
    if (rules.includes(name) || context.decoded.broken.maps.has(map.id)) return;
    const key = kind === "net" ? "networks" : "asns";
    const detail = `${row.location}: map ${map.id} has no ${JSON.stringify(name)} in its ${key}`;
    addAtKey(context, "CONFIG_REFERENCE", at, `${detail}${suggestionText(name, rules)}`);
    return;
  }
  const location = parseLocation(row.location);
  if (location === null) {
    checkForm(row, at, context);
    return;
  }
  const why = unreachable(location, map, context);
  if (why === null) return;
  addAtKey(context, "CONFIG_LOCATION_UNREACHABLE", at, `${row.location}: ${why}`);
}

const DEPTHS = { continent: 1, country: 2, subdivision: 3, city: 4 } as const;

/** Why no client of `map` can be at `location`; null if one can. */
function unreachable(location: Location, map: GeoMap, context: CheckContext): string | null {
  const countryDepth = map.countryFile === "" ? 0 : DEPTHS.country;
  // What a list of resolvers names may be as fine as a city.
  const isFine = map.cityFile !== "" || map.resolverFile !== undefined;
  const databaseDepth = isFine ? DEPTHS.city : map.isBuiltin ? DEPTHS.subdivision : countryDepth;
  if (location.length <= Math.min(databaseDepth, DEPTHS[map.granularity])) return null;
  // Rules and the default place clients, too.
  const places = [...map.networks, ...map.asns].map((rule) => rule.location ?? "");
  // The location of a POP follows from its coordinates; which it is, the map will tell.
  if (places.some((place) => context.ids.pops.has(place))) return null;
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

/** The maps and regions under `aliases` of all zones. Gives the ids of these maps. */
export function checkAliases(context: CheckContext): readonly string[] {
  if (!context.decoded.state.zones.some(({ aliases }) => aliases !== undefined)) return [];
  return Object.keys(valueAt(context.raw, ["zones"]) ?? {}).flatMap((zone) => {
    const rows = valueAt(context.raw, ["zones", zone, "aliases"]);
    return Object.entries(aliasesField.safeParse(rows).data ?? {}).map(([owner, row]) => {
      const path = ["zones", zone, "aliases", owner];
      refer(context, "maps", row.map, [...path, "map"]);
      const map = context.maps.get(row.map);
      for (const [i, one] of row.regions.entries()) {
        const location = typeof one === "string" ? one : one.region;
        if (map) checkRow({ location, pools: [] }, map, [...path, "regions", i], context);
      }
      return row.map;
    });
  });
}

/** The policy exists, and its endpoints can give what the name is asked for. */
export function checkSteer(steer: WrittenSteer, context: CheckContext): void {
  const { steered, policyPath, typesPath } = steer;
  const { owner, types, policy } = steered;
  const isAlias = types.includes("CNAME");
  if (isAlias && types.length > 1) {
    const detail = `${owner} is steered for ${types.join(", ")}, but a CNAME cannot be combined with other types`;
    add(context, "CONFIG_STEER_CNAME", typesPath ?? policyPath, detail);
  }
  if (!refer(context, "policies", policy, policyPath)) return;
  const endpoints = endpointsOf(policy, context);
  if (endpoints === null || (isAlias && types.length > 1)) return;

  // Of addresses one family is enough; of all else each endpoint must have what is asked for.
  const addresses = types.filter(isAddress);
  const requests = [...(addresses.length > 0 ? [addresses] : []), ...types.filter(isOther)];
  for (const request of requests) {
    const asked = typeof request === "string" ? [request] : ["A", "AAAA"];
    const unfit = endpoints.find(
      ([, e]) => !isEmpty(e) && !asked.some((type) => hasAnswer(e, type)),
    );
    if (unfit === undefined) continue;
    const words = typeof request === "string" ? request : request.join(", ");
    const detail = `${owner} ${words}: endpoint ${unfit[0]} ${lackOf(unfit[1], asked[0]!)}`;
    add(context, "CONFIG_STEER_KIND", typesPath ?? policyPath, detail);
    return;
  }
  if (addresses.length > 0) checkFamilies(steer, addresses, endpoints, context);
}

/** Samples of the written endpoints, and one for each source: with any addresses, and the records of any POP. */
function possibleEndpoints(pool: Pool | undefined): readonly Endpoint[] {
  if (pool === undefined) return [];
  if (pool.discover === undefined) return sampleEndpoints(pool);
  const records = (pool.popRecords ?? []).flatMap((one) => one.records);
  const standIn = { v4: null, v6: null, target: null, host: "", records };
  return [
    ...sampleEndpoints(pool),
    ...pool.discover.map((id) => ({ ...standIn, id: `${id}:*` }) as unknown as Endpoint),
  ];
}

/** Another finding reports it. */
function isEmpty({ v4, v6, host, target, records }: Endpoint): boolean {
  return (v4 ?? v6 ?? host ?? target ?? records) === undefined;
}

const isAddress = (type: string): boolean => type === "A" || type === "AAAA";
const isOther = (type: string): boolean => !isAddress(type);

function hasAnswer({ v4, v6, host, target, records = [] }: Endpoint, type: string): boolean {
  if (host !== undefined && isAddress(type)) return true;
  if (type === "A") return v4 !== null;
  if (type === "AAAA") return v6 !== null;
  return type === "CNAME" ? target !== null : records.some((one) => one.type === type);
}

/** What an endpoint lacks that is asked for `type`, and what it has instead. */
function lackOf({ target, records = [] }: Endpoint, type: string): string {
  if (type === "CNAME") return "has no target";
  if (!isAddress(type)) return `has no ${type} record`;
  if (target !== null)
    return "has a CNAME target but no address: to answer with the addresses of that name, write `host` instead of `target`";
  const types = records.map((one) => one.type).join(", ");
  return `has no address, only records: did you mean types: ${types}?`;
}

/** An asked type that nothing can give. The default types are two requests, of which one is enough. */
function checkFamilies(
  { steered, typesPath, policyPath }: WrittenSteer,
  types: readonly string[],
  endpoints: readonly (readonly [string, Endpoint])[],
  context: CheckContext,
): void {
  const missing = types.filter((type) => !endpoints.some(([, e]) => hasAnswer(e, type)));
  const { owner, policy } = steered;
  // Clients without IPv6 are everywhere; those without IPv4 can be served by IPv6.
  const wanted = types.includes("A") ? "A" : types[0]!;
  const row = missing.includes(wanted) ? undefined : rowWithout(policy, wanted, context);
  if (row !== undefined) {
    const detail = `${owner}: clients of rule ${row} get no answer for ${wanted}, because no endpoint of its pools has one`;
    add(context, "CONFIG_STEER_NO_ADDRESS", typesPath ?? policyPath, detail);
  }
  if (missing.length === 0 || (typesPath === null && missing.length < types.length)) return;
  const detail = `${owner}: no endpoint of policy ${policy} has an answer for ${missing.join(", ")}`;
  add(context, "CONFIG_STEER_NO_ADDRESS", typesPath ?? policyPath, detail);
}

/** The first row of a policy whose own pools have no address of a type; the other rows do not help out. */
function rowWithout(id: string, type: string, context: CheckContext): string | undefined {
  const key = `${id} ${type}`;
  const before = context.rowsWithout.get(key);
  if (before !== undefined) return before ?? undefined;
  const policy = context.policies.get(id)!;
  const found = policy.match.find((row) => {
    const { pools } = reachOf({ ...policy, match: [row] }, context.policies);
    return ![...pools].some((one) =>
      possibleEndpoints(context.pools.get(one)).some((endpoint) => hasAnswer(endpoint, type)),
    );
  });
  context.rowsWithout.set(key, found?.location ?? null);
  return found?.location;
}

/**
 * Endpoints that a policy can answer with, by full id; null if some of it is broken or missing, or
 * there are none, of which other faults tell.
 */
function endpointsOf(
  policyId: string,
  context: CheckContext,
): readonly (readonly [string, Endpoint])[] | null {
  const before = context.endpoints.get(policyId);
  if (before !== undefined) return before;
  const endpoints = collectEndpoints(policyId, context);
  context.endpoints.set(policyId, endpoints);
  return endpoints;
}

function collectEndpoints(policyId: string, context: CheckContext): [string, Endpoint][] | null {
  const { broken } = context.decoded;
  const policy = context.policies.get(policyId);
  if (policy === undefined) return null;
  const reach = reachOf(policy, context.policies);
  if ([...reach.policies].some(({ id }) => broken.policies.has(id))) return null;
  const endpoints: [string, Endpoint][] = [];
  for (const id of reach.pools) {
    const pool = context.pools.get(id);
    if (pool === undefined || broken.pools.has(id)) return null;
    for (const endpoint of possibleEndpoints(pool))
      endpoints.push([`${id}/${endpoint.id}`, endpoint]);
  }
  return endpoints.length === 0 ? null : endpoints;
}
