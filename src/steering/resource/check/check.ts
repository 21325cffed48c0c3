// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a decoded configuration across its resources: references to missing ones, unused ones,
 * and more of them than the table can hold. After a change, `checkChanged` skips the checks that
 * passed before and are not affected (`PassedChecks`).
 *
 * The checks of maps, policies and steered names are in files of their own. `checkState` runs all
 * checks, even after an error, so one run shows everything.
 */

import type { Fault } from "../../../base/common/faults.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { findChangedPolicies, listOuterPolicies } from "../chain.ts";
import { createPolicyFilter, diffPolicies } from "../changes.ts";
import type { Decoded } from "../decode/decode.ts";
import type { WrittenSteer } from "../decode/decode-steers.ts";
import { type PlaceOf, placeNowhere } from "../place.ts";
import type { PlainState, Policy, Probe } from "../types.ts";
import type { DiscoverySource } from "../types-sources.ts";
import { checkChains, checkSkip } from "./check-chains.ts";
import {
  addFindingAtKey,
  type CheckContext,
  checkReference,
  createCheckContext,
} from "./check-context.ts";
import { checkHosts, hasHosts } from "./check-hosts.ts";
import { checkLimits } from "./check-limits.ts";
import { checkMap, checkPop } from "./check-maps.ts";
import { checkAliases, checkPolicy } from "./check-policies.ts";
import { checkPeriod, checkPool } from "./check-pools.ts";
import { checkProbeTls, checkProbeUse } from "./check-probes.ts";
import { checkSteer } from "./check-steers.ts";
import { checkCapacities, checkUnused } from "./check-unused.ts";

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

function checkProbe(probe: Probe, context: CheckContext): void {
  const totalMs = (probe.retries + 1) * probe.timeoutMs;
  if (probe.adaptsTimeout || totalMs <= probe.intervalMs) return;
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
