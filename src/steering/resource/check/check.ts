// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a decoded configuration across its resources: references to missing ones, unused ones,
 * and more of them than the table can hold. After a change, `checkChanged` skips the checks that
 * passed before and are not affected (`PassedChecks`).
 *
 * The checks of maps, policies and steered names are in files of their own. `checkState` runs all
 * checks, even after an error, so one run shows everything.
 */

import { type Fault, fault, type Place } from "../../../base/common/faults.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { ENDPOINTS_MAX, POLICY_REGIONS_MAX } from "../../../base/layout/limits.ts";
import { findChangedPolicies, listOuterPolicies, listReferencedPolicyIds } from "../chain.ts";
import { createPolicyFilter, diffPolicies } from "../changes.ts";
import type { Decoded } from "../decode/decode.ts";
import type { WrittenSteer } from "../decode/decode-zones.ts";
import { countPolicyRows } from "../equal-policies.ts";
import { type Path, type PlaceOf, placeNowhere, valueAt } from "../place.ts";
import type { SectionName } from "../schema/schema.ts";
import type { Period, PlainState, Policy, Pool, Pop, Probe } from "../types.ts";
import type { DiscoverySource } from "../types-sources.ts";
import { checkChains, checkSkip } from "./check-chains.ts";
import {
  addFinding,
  addFindingAtKey,
  type CheckContext,
  checkReference,
  createCheckContext,
  WORDS,
} from "./check-context.ts";
import { checkHosts, hasHosts } from "./check-hosts.ts";
import { checkMap, checkPop } from "./check-maps.ts";
import { checkAliases, checkPolicy, checkSteer } from "./check-policies.ts";
import { checkProbeTls, checkProbeUse, listPoolProbeIds } from "./check-probes.ts";

/** Indices of POPs and maps are 16 bits wide in the table (src/base/layout/table.ts). */
const INDEX_COUNT_MAX = 65_535;
/** A configuration gets a warning above this share of a limit. */
const NEAR_RATIO = 0.9;

/** Returns all faults of a state that has passed the schema. Pure. */
export function checkState(decoded: Decoded, raw: unknown, placeOf: PlaceOf): readonly Fault[] {
  const context = createCheckContext(decoded, raw, placeOf);
  // With null as the last checks, nothing is skipped.
  checkResources(context, retainPassedChecks(null, decoded.state));
  checkUnused(context, checkAliases(context));
  checkCapacities(context);
  return context.faults;
}

/** Remembers which checks found nothing in a state, so that they can be skipped after a change. */
export interface PassedChecks {
  /** The state that the checks were run on. */
  readonly state: PlainState;
  /**
   * Passed checks other than those of policies and steered names. Each is identified by its pool or
   * map object, or by a name such as "TLS".
   */
  readonly general: Set<object | string>;
  /** Ids of the policies whose own check has not passed. */
  readonly duePolicies: Set<string>;
  /**
   * By policy id: the ways of using it (`describeUse`) for which the check of a steered name has
   * passed.
   */
  readonly byPolicy: Map<string, Set<object | string>>;
  /**
   * Groups of steered names that have all passed, by identity; ../overlay/zone-names.ts fills it.
   * The set is replaced by an empty one when an entry of `byPolicy` is dropped.
   */
  readonly names: WeakSet<object>;
}

/**
 * Returns the passed checks that still hold for `state`. None do if one of the `sharedParts` has
 * changed, and all do if pools and policies are also the same. Otherwise the checks of unchanged
 * pools, of unaffected policies and of their names are kept. It modifies `last`, which must not be
 * used again.
 */
export function retainPassedChecks(last: PassedChecks | null, state: PlainState): PassedChecks {
  const sharedParts = ["written", "loads", "sources", "pops", "probes", "maps"] as const;
  if (last === null || sharedParts.some((part) => last.state[part] !== state[part])) {
    const duePolicies = new Set(state.policies.map(({ id }) => id));
    return { state, general: new Set(), duePolicies, byPolicy: new Map(), names: new WeakSet() };
  }
  if (last.state.pools === state.pools && last.state.policies === state.policies) return last;

  const { duePolicies, byPolicy } = last;
  const policyCountBefore = byPolicy.size;
  const { put, removed } = diffPolicies(last.state, state);
  // A policy with an equal value may be written differently, and the checks read the written form
  // too.
  for (const id of [...findChangedPolicies(last.state, state), ...put.map(({ id }) => id)]) {
    byPolicy.delete(id);
    duePolicies.add(id);
  }
  for (const id of removed) duePolicies.delete(id);

  const general = new Set(state.pools.filter((pool) => last.general.has(pool)));
  const names = byPolicy.size === policyCountBefore ? last.names : new WeakSet();
  return { state, general, duePolicies, byPolicy, names };
}

/** All names that use a policy in the same way pass or fail together. */
const describeUse = ({ steered, typesPath }: WrittenSteer): string =>
  typesPath === null ? "default types" : steered.types.join();

export function hasSteerPassed({ byPolicy }: PassedChecks, steer: WrittenSteer): boolean {
  return byPolicy.get(steer.steered.policy)?.has(describeUse(steer)) ?? false;
}

/**
 * Whether the checks need all steered names, even those that have passed. The checks of chains and
 * of hosts do.
 */
export function needsAllSteers({ pools, policies }: PlainState): boolean {
  return listOuterPolicies(policies).length > 0 || pools.some(hasHosts);
}

/**
 * Like `checkState`, but without the checks of unused resources, aliases and capacities, and
 * without the checks that have `passed`.
 */
export function checkChanged(
  decoded: Decoded,
  raw: unknown,
  placeOf: PlaceOf,
  passed: PassedChecks,
): readonly Fault[] {
  const context = createCheckContext(decoded, raw, placeOf);
  checkResources(context, passed);
  return context.faults;
}

/** Lists the policies that have the option `skip`. */
const listSkipping = createPolicyFilter(({ skip }) => Boolean(skip));

function checkResources(context: CheckContext, passed: PassedChecks): void {
  const { state, steers } = context.decoded;
  // Runs a check unless its key is in `keys`, and adds the key if the check finds nothing.
  const checkOnce = <T extends object>(
    subject: T,
    check: (subject: T, context: CheckContext) => void,
    key: object | string = subject,
    keys = passed.general,
  ): void => {
    if (keys.has(key)) return;
    const faultCountBefore = context.faults.length;
    check(subject, context);
    if (context.faults.length === faultCountBefore) keys.add(key);
  };

  for (const pop of state.pops) {
    checkPop(pop, context);
    checkPeriod(pop.active, ["pops", pop.id], context);
  }
  for (const probe of state.probes) checkProbe(probe, context);
  // These two check the whole state, so the subject is the context and the key is a name.
  checkOnce(context, checkProbeUse, "probes");
  checkOnce(context, checkProbeTls, "TLS");
  for (const source of state.sources ?? []) checkSource(source, context);
  for (const pool of state.pools) checkOnce(pool, checkPool);
  for (const map of state.maps) checkOnce(map, checkMap);

  checkDuePolicies(context, passed);
  // The findings of chains also depend on which policies are used by names.
  if (listOuterPolicies(state.policies).length > 0) checkChains(context);
  else checkOnce(context, checkChains, "chains");
  checkHosts(context);
  for (const policy of listSkipping(state.policies)) checkSkip(policy, context);

  for (const steer of steers) {
    const passedUses = passed.byPolicy.get(steer.steered.policy) ?? new Set();
    checkOnce(steer, checkSteer, describeUse(steer), passedUses);
  }

  for (const { id, key } of state.remotes) {
    if (key !== null) checkReference(context, "keys", key, ["remotes", id, "key"]);
  }
  checkLimits(context);
}

function checkDuePolicies(context: CheckContext, { duePolicies, byPolicy }: PassedChecks): void {
  for (const id of [...duePolicies].sort()) {
    const faultCountBefore = context.faults.length;
    checkPolicy(context.policies.get(id)!, context);
    if (context.faults.length === faultCountBefore) duePolicies.delete(id);
    // Creates the set in which the passed uses of this policy are remembered.
    getOrCompute(byPolicy, id, () => new Set());
  }
}

/**
 * Runs only the checks of single policies and single steered names, for an edit of a few rows
 * (../edit.ts).
 */
export function checkRows(
  decoded: Decoded,
  policies: readonly Policy[],
  raw: unknown,
): readonly Fault[] {
  const context = createCheckContext(decoded, raw, placeNowhere(""));
  for (const policy of policies) {
    checkPolicy(policy, context);
    checkSkip(policy, context);
  }
  for (const steer of decoded.steers) checkSteer(steer, context);
  return context.faults;
}

/**
 * Checks an `active` period. One that ends before it begins would keep its resource out of service
 * forever. A weekly one needs a time zone, because 18:00 means local time, and the server cannot
 * know which.
 */
function checkPeriod(active: Period | undefined, path: Path, context: CheckContext): void {
  if (active?.weekly !== undefined) {
    const activePath = [...path, "active"];
    if (valueAt(context.raw, [...activePath, "timeZone"]) === undefined) {
      const detail = `${path.at(-1)}: weekly needs a timeZone, such as Europe/Berlin or UTC`;
      addFindingAtKey(context, "CONFIG_KEY_MISSING", [...activePath, "weekly"], detail);
    }
  }

  const except = [...path, "active", "except"];
  if (active?.weekly === undefined && valueAt(context.raw, except) !== undefined) {
    const detail = `${path.at(-1)}: \`except\` can be used only with \`weekly\`, such as \`weekly: weekdays 18:00-23:00\``;
    addFindingAtKey(context, "CONFIG_KEY_MISSING", except, detail);
  }

  const { fromMs = null, untilMs = null } = active ?? {};
  if (fromMs === null || untilMs === null || fromMs < untilMs) return;
  const detail = `${path.at(-1)}: until must be later than from`;
  addFinding(context, "CONFIG_VALUE", [...path, "active", "until"], detail);
}

function checkProbe(probe: Probe, context: CheckContext): void {
  const totalMs = (probe.retries + 1) * probe.timeoutMs;
  if (totalMs <= probe.intervalMs) return;
  const detail =
    `probe ${probe.id}: ${probe.retries + 1} attempts of ${probe.timeoutMs} ms take ` +
    `${totalMs} ms, but the interval is ${probe.intervalMs} ms: lower timeoutMs or retries, or raise intervalMs`;
  addFindingAtKey(context, "CONFIG_PROBE_SLOW", ["probes", probe.id], detail);
}

function checkSource({ id, pop, pops }: DiscoverySource, context: CheckContext): void {
  if (pop !== null) checkReference(context, "pops", pop, ["sources", id, "pop"]);
  for (const [label, popId] of Object.entries(pops)) {
    checkReference(context, "pops", popId, ["sources", id, "pops", label]);
  }
}

function checkPool(pool: Pool, context: CheckContext): void {
  const path = ["pools", pool.id];
  checkPeriod(pool.active, path, context);
  for (const { id, active } of pool.endpoints) {
    checkPeriod(active, [...path, "endpoints", id], context);
  }

  if (typeof pool.load === "string") checkReference(context, "loads", pool.load, [...path, "load"]);
  for (const id of pool.discover ?? [])
    checkReference(context, "sources", id, [...path, "discover"]);

  const isEmpty = pool.endpoints.length === 0 && pool.discover === undefined;
  if (isEmpty && !context.decoded.broken.pools.has(pool.id)) {
    addFindingAtKey(
      context,
      "CONFIG_POOL_EMPTY",
      path,
      `pool ${pool.id} has neither endpoints nor discover`,
    );
  }

  checkAddresses(pool, context);
  for (const endpoint of pool.endpoints) {
    const endpointPath = [...path, "endpoints", endpoint.id];
    checkReference(context, "pops", endpoint.pop, [...endpointPath, "pop"]);
    // An endpoint with `host` must have no address. Any other needs an address, a target or
    // records.
    if (endpoint.host !== undefined) {
      if (endpoint.v4 === null && endpoint.v6 === null) continue;
      const detail = `endpoint ${pool.id}/${endpoint.id}: give either host or addresses, not both`;
      addFindingAtKey(context, "CONFIG_KEYS_EXCLUSIVE", [...endpointPath, "host"], detail);
    }

    if (endpoint.v4 !== null || endpoint.v6 !== null || endpoint.target !== null) continue;
    if (endpoint.records !== undefined) continue;
    const detail = `endpoint ${pool.id}/${endpoint.id} has neither v4, v6, host, target nor records`;
    addFindingAtKey(context, "CONFIG_ENDPOINT_EMPTY", endpointPath, detail);
  }
}

/**
 * Reports only the first duplicate address of a pool, since a generated list may repeat the mistake
 * in every line.
 */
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
      addFinding(
        context,
        "CONFIG_ADDRESS_TWICE",
        ["pools", id, "endpoints", endpoint.id, family],
        detail,
      );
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
  for (const [section, count, max, noun] of rows) {
    const place = () => context.placeOf([section], "key");
    context.faults.push(...findLimitFaults(count, max, NEAR_RATIO, noun, place));
  }
}

/**
 * Checks the number of rows in plan memory: each policy takes one for each region of its map. The
 * regions are known only after the maps are compiled, so this is not part of `checkState`.
 */
export function checkPlanRows(
  policies: readonly Policy[],
  regionCounts: ReadonlyMap<string, number>,
  placeOf: PlaceOf,
): readonly Fault[] {
  const count = countPolicyRows(policies, ({ map }) => regionCounts.get(map) ?? 0);
  const noun = "plan rows (policies times regions of their maps)";
  const place = () => placeOf(["policies"], "key");
  return findLimitFaults(count, POLICY_REGIONS_MAX, NEAR_RATIO, noun, place);
}

function findLimitFaults(
  count: number,
  max: number,
  nearRatio: number,
  noun: string,
  place: () => Place,
): readonly Fault[] {
  if (count > max)
    return [fault("CONFIG_LIMIT", place(), `${count} ${noun} exceed the maximum of ${max}`)];
  if (count <= max * nearRatio) return [];
  return [
    fault("CONFIG_LIMIT_NEAR", place(), `${count} ${noun} are close to the maximum of ${max}`),
  ];
}

/**
 * Warns of `capacities` for a resource that no entry of `loads` defines, since a misspelt name
 * would limit nothing. Without any `loads`, capacities serve only `what-if`, and are not checked.
 */
function checkCapacities(context: CheckContext): void {
  const { state, broken } = context.decoded;
  if ((state.loads ?? []).length === 0 || broken.loads.size > 0) return;

  const known = new Set(state.loads!.flatMap(({ resources = {} }) => Object.keys(resources)));
  const check = ({ capacities }: Pick<Pop, "capacities">, ...path: string[]): void => {
    for (const name in capacities) {
      if (known.has(name)) continue;
      const detail = `no entry in loads defines the resource ${name}`;
      addFindingAtKey(context, "CONFIG_UNUSED", [...path, "capacities", name], detail);
    }
  };

  for (const pop of state.pops) check(pop, "pops", pop.id);
  for (const { id, endpoints } of state.pools) {
    for (const endpoint of endpoints) check(endpoint, "pools", id, "endpoints", endpoint.id);
  }
}

/**
 * Warns of resources that nothing refers to. A section is skipped if a broken resource might refer
 * to it.
 */
function checkUnused(context: CheckContext, mapsOfAliases: readonly string[]): void {
  const { state, broken, steers } = context.decoded;
  const steering = steers.map((steer) => steer.steered.policy);
  for (const [section, users, usedIds] of listUses(state, steering, mapsOfAliases)) {
    if (broken[users].size > 0) continue;
    const used = new Set(usedIds);
    // The cast is only for the type checker: the rows of all these sections have an id.
    for (const row of state[section as "pools"] ?? []) {
      if (used.has(row.id)) continue;
      addFindingAtKey(
        context,
        "CONFIG_UNUSED",
        [section, row.id],
        describeUnused(section, row.id, users),
      );
    }
  }
}

type Users = Pick<PlainState, "pools" | "policies">;

/**
 * Lists for each section the section of its users, and the ids that these refer to. `steering` has
 * the policies of the steered names.
 */
function listUses(
  { pools, policies }: Users,
  steering: Iterable<string>,
  mapsOfAliases: readonly string[] = [],
): readonly [SectionName, SectionName, readonly string[]][] {
  return [
    ["probes", "pools", pools.flatMap(listPoolProbeIds)],
    ["loads", "pools", pools.flatMap((pool) => pool.load ?? [])],
    ["sources", "pools", pools.flatMap((pool) => pool.discover ?? [])],
    ["maps", "policies", [...policies.map((policy) => policy.map), ...mapsOfAliases]],
    ["pools", "policies", policies.flatMap((policy) => policy.match.flatMap((row) => row.pools))],
    ["policies", "zones", [...policies.flatMap(listReferencedPolicyIds), ...steering]],
  ];
}

const describeUnused = (section: SectionName, id: string, users: SectionName): string =>
  `${WORDS[section]} ${id} is not used by any of the ${users}`;

/**
 * Returns the texts of the CONFIG_UNUSED warnings that are false for `state`. A check of the files
 * alone does not see the users that were created through the API.
 */
export function listRefutedUnused(state: Users, steering: Iterable<string>): ReadonlySet<string> {
  return new Set(
    listUses(state, steering).flatMap(([section, users, ids]) =>
      ids.map((id) => describeUnused(section, id, users)),
    ),
  );
}
