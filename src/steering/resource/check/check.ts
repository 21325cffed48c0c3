// SPDX-License-Identifier: Apache-2.0
/**
 * Checks that concern several resources: references to missing ones, unused ones, and more of them
 * than the table can hold.
 *
 * The checks of maps, policies and steered names are in files of their own. `checkState` runs all
 * checks, whatever they find, so one run shows everything.
 */

import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { ENDPOINTS_MAX, POLICY_REGIONS_MAX } from "../../../base/layout/limits.ts";
import { findChangedPolicies, listOuterPolicies, namedBy } from "../chain.ts";
import { createPolicyFilter, policyChanges } from "../changes.ts";
import type { Decoded } from "../decode/decode.ts";
import type { WrittenSteer } from "../decode/decode-zones.ts";
import { countPolicyRows } from "../equal-policies.ts";
import { type Path, type PlaceOf, placeNowhere, valueAt } from "../place.ts";
import type { SectionName } from "../schema/schema.ts";
import type { Period, PlainState, Policy, Pool, Pop, Probe } from "../types.ts";
import type { DiscoverySource } from "../types-sources.ts";
import { checkChains, checkSkip } from "./check-chains.ts";
import { add, addAtKey, type CheckContext, createContext, refer, WORDS } from "./check-context.ts";
import { checkHosts, hasHosts } from "./check-hosts.ts";
import { checkMap, checkPop } from "./check-maps.ts";
import { checkAliases, checkPolicy, checkSteer } from "./check-policies.ts";
import { checkProbeTls, checkProbeUse, probesNamedBy } from "./check-probes.ts";

/** Indices of POPs and maps are 16 bits wide in the table (src/base/layout/table.ts). */
const INDEX_COUNT_MAX = 65_535;
/** From this part of a limit on, a configuration gets a warning. */
const NEAR_RATIO = 0.9;

/** Everything that is wrong with a state whose shapes are right. Pure. */
export function checkState(decoded: Decoded, raw: unknown, placeOf: PlaceOf): readonly Fault[] {
  const context = createContext(decoded, raw, placeOf);
  checkResources(context, keepPassed(null, decoded.state));
  checkUse(context, checkAliases(context));
  checkCapacities(context);
  return context.faults;
}

/** The checks that have found nothing in a state. */
export interface PassedChecks {
  readonly state: PlainState;
  /** By their resource or a text. */
  readonly general: Set<object | string>;
  /** Ids of the policies whose own check has not passed. */
  readonly duePolicies: Set<string>;
  /** By id of a policy: the checks of the ways in which names use it. */
  readonly byPolicy: Map<string, Set<object | string>>;
  /** Groups of steered names that have all passed. It is replaced when the check of a name may no longer hold. */
  readonly names: WeakSet<object>;
}

/** Those that still hold for `state`. It uses up `last`. */
export function keepPassed(last: PassedChecks | null, state: PlainState): PassedChecks {
  const common = ["written", "loads", "sources", "pops", "probes", "maps"] as const;
  if (last === null || common.some((part) => last.state[part] !== state[part])) {
    const duePolicies = new Set(state.policies.map(({ id }) => id));
    return { state, general: new Set(), duePolicies, byPolicy: new Map(), names: new WeakSet() };
  }
  if (last.state.pools === state.pools && last.state.policies === state.policies) return last;

  const { duePolicies, byPolicy } = last;
  const count = byPolicy.size;
  const { put, removed } = policyChanges(last.state, state);
  // An equal policy may be written differently, and the checks also read that.
  for (const id of [...findChangedPolicies(last.state, state), ...put.map(({ id }) => id)]) {
    byPolicy.delete(id);
    duePolicies.add(id);
  }
  for (const id of removed) duePolicies.delete(id);

  const general = new Set(state.pools.filter((pool) => last.general.has(pool)));
  const names = byPolicy.size === count ? last.names : new WeakSet();
  return { state, general, duePolicies, byPolicy, names };
}

/** All names that use a policy in the same way pass or fail together. */
const describeUse = ({ steered, typesPath }: WrittenSteer): string =>
  typesPath === null ? "default types" : steered.types.join();

export function hasSteerPassed({ byPolicy }: PassedChecks, steer: WrittenSteer): boolean {
  return byPolicy.get(steer.steered.policy)?.has(describeUse(steer)) ?? false;
}

/** The checks of chains and of hosts also read the names that have passed. */
export function needsAllSteers({ pools, policies }: PlainState): boolean {
  return listOuterPolicies(policies).length > 0 || pools.some(hasHosts);
}

/** `checkState` without the search for unused resources, and without the checks that have `passed`. */
export function checkChanged(
  decoded: Decoded,
  raw: unknown,
  placeOf: PlaceOf,
  passed: PassedChecks,
): readonly Fault[] {
  const context = createContext(decoded, raw, placeOf);
  checkResources(context, passed);
  return context.faults;
}

const listSkipping = createPolicyFilter(({ skip }) => Boolean(skip));

function checkResources(context: CheckContext, passed: PassedChecks): void {
  const { state, steers } = context.decoded;
  const checkOnce = <T extends object>(
    subject: T,
    check: (subject: T, context: CheckContext) => void,
    key: object | string = subject,
    keys = passed.general,
  ): void => {
    if (keys.has(key)) return;
    const before = context.faults.length;
    check(subject, context);
    if (context.faults.length === before) keys.add(key);
  };

  for (const pop of state.pops) {
    checkPop(pop, context);
    checkPeriod(pop.active, ["pops", pop.id], context);
  }
  for (const probe of state.probes) checkProbe(probe, context);
  checkOnce(context, checkProbeUse, "probes");
  checkOnce(context, checkProbeTls, "TLS");
  for (const source of state.sources ?? []) checkSource(source, context);
  for (const pool of state.pools) checkOnce(pool, checkPool);
  for (const map of state.maps) checkOnce(map, checkMap);
  checkDuePolicies(context, passed);
  // The findings of chains also depend on which policies have names.
  if (listOuterPolicies(state.policies).length > 0) checkChains(context);
  else checkOnce(context, checkChains, "chains");
  checkHosts(context);
  for (const policy of listSkipping(state.policies)) checkSkip(policy, context);
  for (const steer of steers) {
    const ofPolicy = passed.byPolicy.get(steer.steered.policy) ?? new Set();
    checkOnce(steer, checkSteer, describeUse(steer), ofPolicy);
  }
  for (const { id, key } of state.remotes) {
    if (key !== null) refer(context, "keys", key, ["remotes", id, "key"]);
  }
  checkLimits(context);
}

function checkDuePolicies(context: CheckContext, { duePolicies, byPolicy }: PassedChecks): void {
  for (const id of [...duePolicies].sort()) {
    const before = context.faults.length;
    checkPolicy(context.policies.get(id)!, context);
    if (context.faults.length === before) duePolicies.delete(id);
    getOrCompute(byPolicy, id, () => new Set());
  }
}

/** The part of `checkState` that is about `policies` and the steered names, each by itself (edit.ts). */
export function checkRows(
  decoded: Decoded,
  policies: readonly Policy[],
  raw: unknown,
): readonly Fault[] {
  const context = createContext(decoded, raw, placeNowhere(""));
  for (const policy of policies) {
    checkPolicy(policy, context);
    checkSkip(policy, context);
  }
  for (const steer of decoded.steers) checkSteer(steer, context);
  return context.faults;
}

/**
 * One that ends before it begins would keep its row out of service for ever. Who writes 18:00 means the
 * clock on a wall, and a server cannot know which.
 */
function checkPeriod(active: Period | undefined, path: Path, context: CheckContext): void {
  if (active?.weekly !== undefined) {
    const at = [...path, "active"];
    if (valueAt(context.raw, [...at, "timeZone"]) === undefined) {
      const detail = `${path.at(-1)}: weekly needs a timeZone, such as Europe/Berlin or UTC`;
      addAtKey(context, "CONFIG_KEY_MISSING", [...at, "weekly"], detail);
    }
  }
  const except = [...path, "active", "except"];
  if (active?.weekly === undefined && valueAt(context.raw, except) !== undefined) {
    const detail = `${path.at(-1)}: \`except\` can be used only with \`weekly\`, such as \`weekly: weekdays 18:00-23:00\``;
    addAtKey(context, "CONFIG_KEY_MISSING", except, detail);
  }
  const { fromMs = null, untilMs = null } = active ?? {};
  if (fromMs === null || untilMs === null || fromMs < untilMs) return;
  const detail = `${path.at(-1)}: until must be later than from`;
  add(context, "CONFIG_VALUE", [...path, "active", "until"], detail);
}

function checkProbe(probe: Probe, context: CheckContext): void {
  const lastMs = (probe.retries + 1) * probe.timeoutMs;
  if (lastMs <= probe.intervalMs) return;
  const detail =
    `probe ${probe.id}: ${probe.retries + 1} attempts of ${probe.timeoutMs} ms take ` +
    `${lastMs} ms, but the interval is ${probe.intervalMs} ms: lower timeoutMs or retries, or raise intervalMs`;
  addAtKey(context, "CONFIG_PROBE_SLOW", ["probes", probe.id], detail);
}

function checkSource({ id, pop, pops }: DiscoverySource, context: CheckContext): void {
  if (pop !== null) refer(context, "pops", pop, ["sources", id, "pop"]);
  for (const [label, one] of Object.entries(pops)) {
    refer(context, "pops", one, ["sources", id, "pops", label]);
  }
}

function checkPool(pool: Pool, context: CheckContext): void {
  const path = ["pools", pool.id];
  checkPeriod(pool.active, path, context);
  for (const { id, active } of pool.endpoints) {
    checkPeriod(active, [...path, "endpoints", id], context);
  }
  if (typeof pool.load === "string") refer(context, "loads", pool.load, [...path, "load"]);
  for (const id of pool.discover ?? []) refer(context, "sources", id, [...path, "discover"]);
  const isEmpty = pool.endpoints.length === 0 && pool.discover === undefined;
  if (isEmpty && !context.decoded.broken.pools.has(pool.id)) {
    addAtKey(
      context,
      "CONFIG_POOL_EMPTY",
      path,
      `pool ${pool.id} has neither endpoints nor discover`,
    );
  }
  checkAddresses(pool, context);
  for (const endpoint of pool.endpoints) {
    const at = [...path, "endpoints", endpoint.id];
    refer(context, "pops", endpoint.pop, [...at, "pop"]);
    if (endpoint.host !== undefined) {
      if (endpoint.v4 === null && endpoint.v6 === null) continue;
      const detail = `endpoint ${pool.id}/${endpoint.id}: give either host or addresses, not both`;
      addAtKey(context, "CONFIG_KEYS_EXCLUSIVE", [...at, "host"], detail);
    }
    if (endpoint.v4 !== null || endpoint.v6 !== null || endpoint.target !== null) continue;
    if (endpoint.records !== undefined) continue;
    const detail = `endpoint ${pool.id}/${endpoint.id} has neither v4, v6, host, target nor records`;
    addAtKey(context, "CONFIG_ENDPOINT_EMPTY", at, detail);
  }
}

/** One finding for a pool, since a list that was made by a program may have the same slip in every line. */
function checkAddresses({ id, endpoints }: Pool, context: CheckContext): void {
  const owners = new Map<string, string>();
  for (const endpoint of endpoints) {
    for (const family of ["v4", "v6"] as const) {
      const address = endpoint[family];
      if (address === null) continue;
      const other = owners.get(address);
      owners.set(address, endpoint.id);
      if (other === undefined) continue;
      const detail = `endpoints ${other} and ${endpoint.id} of pool ${id} both have ${address}`;
      add(context, "CONFIG_ADDRESS_TWICE", ["pools", id, "endpoints", endpoint.id, family], detail);
      return;
    }
  }
}

function checkLimits(context: CheckContext): void {
  const { state } = context.decoded;
  const endpointCount = state.pools.reduce((sum, pool) => sum + pool.endpoints.length, 0);
  const rows: readonly [SectionName, number, number, string][] = [
    ["pools", endpointCount, ENDPOINTS_MAX, "endpoints"],
    ["pops", state.pops.length, INDEX_COUNT_MAX, "POPs"],
    ["maps", state.maps.length, INDEX_COUNT_MAX, "maps"],
  ];
  for (const [section, count, max, words] of rows) {
    const place = () => context.placeOf([section], "key");
    context.faults.push(...limitFaults(count, max, NEAR_RATIO, words, place));
  }
}

/**
 * The rows that all policies take in plan memory: one for each region of a policy's map. Their number
 * is known when the maps are compiled, so this is no part of `checkState`.
 */
export function checkPlanRows(
  policies: readonly Policy[],
  regionCounts: ReadonlyMap<string, number>,
  placeOf: PlaceOf,
): readonly Fault[] {
  const count = countPolicyRows(policies, ({ map }) => regionCounts.get(map) ?? 0);
  const words = "plan rows (policies times regions of their maps)";
  const place = () => placeOf(["policies"], "key");
  return limitFaults(count, POLICY_REGIONS_MAX, NEAR_RATIO, words, place);
}

function limitFaults(
  count: number,
  max: number,
  nearRatio: number,
  words: string,
  place: () => Place,
): readonly Fault[] {
  if (count > max)
    return [fault("CONFIG_LIMIT", place(), `${count} ${words} exceed the maximum of ${max}`)];
  if (count <= max * nearRatio) return [];
  return [
    fault("CONFIG_LIMIT_NEAR", place(), `${count} ${words} are close to the maximum of ${max}`),
  ];
}

/** A misspelt resource would limit nothing. Without sources, capacities are for `what-if` alone. */
function checkCapacities(context: CheckContext): void {
  const { state, broken } = context.decoded;
  if ((state.loads ?? []).length === 0 || broken.loads.size > 0) return;
  const known = new Set(state.loads!.flatMap(({ resources = {} }) => Object.keys(resources)));
  const check = ({ capacities }: Pick<Pop, "capacities">, ...path: string[]): void => {
    for (const name in capacities) {
      if (known.has(name)) continue;
      const detail = `no entry in loads defines the resource ${name}`;
      addAtKey(context, "CONFIG_UNUSED", [...path, "capacities", name], detail);
    }
  };
  for (const pop of state.pops) check(pop, "pops", pop.id);
  for (const { id, endpoints } of state.pools) {
    for (const one of endpoints) check(one, "pools", id, "endpoints", one.id);
  }
}

/** What nothing refers to. Not asked where a broken resource might be the one that does. */
function checkUse(context: CheckContext, mapsOfAliases: readonly string[]): void {
  const { state, broken, steers } = context.decoded;
  const steering = steers.map((steer) => steer.steered.policy);
  for (const [section, users, list] of listUses(state, steering, mapsOfAliases)) {
    if (broken[users].size > 0) continue;
    const seen = new Set(list);
    for (const row of state[section as "pools"] ?? []) {
      if (seen.has(row.id)) continue;
      addAtKey(context, "CONFIG_UNUSED", [section, row.id], describeUnused(section, row.id, users));
    }
  }
}

type Users = Pick<PlainState, "pools" | "policies">;

/** For each section: the section of its users, and the ids that these name. `steering`: the policies of names. */
function listUses(
  { pools, policies }: Users,
  steering: Iterable<string>,
  mapsOfAliases: readonly string[] = [],
): readonly [SectionName, SectionName, readonly string[]][] {
  return [
    ["probes", "pools", pools.flatMap(probesNamedBy)],
    ["loads", "pools", pools.flatMap((pool) => pool.load ?? [])],
    ["sources", "pools", pools.flatMap((pool) => pool.discover ?? [])],
    ["maps", "policies", [...policies.map((policy) => policy.map), ...mapsOfAliases]],
    ["pools", "policies", policies.flatMap((p) => p.match.flatMap((row) => row.pools))],
    ["policies", "zones", [...policies.flatMap(namedBy), ...steering]],
  ];
}

const describeUnused = (section: SectionName, id: string, users: SectionName): string =>
  `${WORDS[section]} ${id} is not used by any of the ${users}`;

/** The details of CONFIG_UNUSED that are false for `state`. A check of the files does not see the users that the API has made. */
export function listRefutedUnused(state: Users, steering: Iterable<string>): ReadonlySet<string> {
  return new Set(
    listUses(state, steering).flatMap(([section, users, ids]) =>
      ids.map((id) => describeUnused(section, id, users)),
    ),
  );
}
