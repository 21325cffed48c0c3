// SPDX-License-Identifier: Apache-2.0
/**
 * Finds "advice": the warnings that need a configuration and its compiled maps, such as missing
 * failover, idle POPs, and limits that are almost reached.
 *
 * `azimuth check` reports all of them. A server logs each one once, so that a reload does not
 * repeat known warnings. It does so some time after a publication, because neither the first answer
 * nor the verdicts of probes should wait for advice.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault, Place } from "../../base/common/faults.ts";
import { getOrCompute, indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import {
  collectPolicyReach,
  findChangedPolicies,
  findInnerPolicies,
} from "../../steering/resource/chain.ts";
import { checkPlanRows } from "../../steering/resource/check/check-limits.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { listSteeringRows } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Policy } from "../../steering/resource/types.ts";
import { type FailoverInput, findFailoverFaults } from "../../steering/rules/failover.ts";
import { findFamilyFaults } from "../../steering/rules/families.ts";
import { findUnusedRowFaults } from "../../steering/rules/unused-rows.ts";
import type { ControlCore, MapRecord } from "../core/state.ts";

type Maps = ReadonlyMap<string, Pick<MapRecord, "regions">>;

const adviceByState = new WeakMap<
  DesiredState,
  { readonly maps: Maps; readonly faults: readonly Fault[] }
>();

/**
 * All warnings about `state`. They are cached, because the log and the reviews of two changes ask for the same
 * state.
 */
export function listAdvice(state: DesiredState, maps: Maps, placeOf: PlaceOf): readonly Fault[] {
  const cached = adviceByState.get(state);
  const hasSameRegions =
    cached?.maps.size === maps.size &&
    maps.entries().every(([id, { regions }]) => cached.maps.get(id)?.regions === regions);
  if (hasSameRegions) return cached.faults;

  const faults = findAdvice(state, maps, placeOf);
  // The core changes `maps` in place, so the cache needs a copy to compare with.
  const copies = new Map(maps.entries().map(([id, { regions }]) => [id, { regions }]));
  adviceByState.set(state, { maps: copies, faults });
  return faults;
}

/** Leaves out the hidden POPs, pools and policies of ALIAS records, which an operator cannot edit. */
function findAdvice(fullState: DesiredState, maps: Maps, placeOf: PlaceOf): readonly Fault[] {
  const isShown = ({ id }: { readonly id: string }): boolean => !isHidden(id);
  const pops = fullState.pops.filter(isShown);
  const pools = fullState.pools.filter(isShown);
  const state = { ...fullState, pops, pools, policies: fullState.policies.filter(isShown) };

  const regions = new Map([...maps].map(([id, map]) => [id, map.regions]));
  const regionCounts = new Map([...regions].map(([id, list]) => [id, list.length]));
  return [
    ...checkPlanRows(state.policies, regionCounts, placeOf),
    ...adviseOnFailover({ state, regions, placeOf }),
    ...findUnusedRowFaults(state.policies, regions, placeOf),
    ...findFamilyFaults(state, placeOf),
  ];
}

/**
 * The place of a cached warning. `at` is its path in the configuration, which is resolved to a line
 * at each use, because an edit elsewhere changes that line.
 */
type UnresolvedPlace = Place & { readonly at: Parameters<PlaceOf> };

const pathOf = ({ place }: Fault) => (place as UnresolvedPlace).at;

/** The input and the warnings of the last call of `examinePolicies`. */
interface Examined extends Pick<DesiredState, "pools" | "policies"> {
  /** The inputs that the warnings of all policies depend on. */
  readonly common: readonly unknown[];
  /** The warnings by policy id, with unresolved places. */
  readonly byPolicy: Map<string, Fault[]>;
}

let lastExamined: Examined | null = null;

function adviseOnFailover({ state, regions, placeOf }: FailoverInput): readonly Fault[] {
  const byPolicy = examinePolicies({ state, regions });

  // A warning about IPv6 applies only to a policy that steers AAAA somewhere. Steered names change
  // without their policies, so this filter is not cached.
  let ipv6Policies: ReadonlySet<string> | undefined;
  const applies = ({ key }: Fault, id: string): boolean => {
    if (key !== "STEER_IPV6_DENIAL") return true;
    ipv6Policies ??= listPoliciesSteeringAaaa(state);
    return ipv6Policies.has(id);
  };

  return state.policies
    .flatMap(({ id }) => byPolicy.get(id)?.filter((warning) => applies(warning, id)) ?? [])
    .map((warning) => ({ ...warning, place: placeOf(...pathOf(warning)) }));
}

/**
 * Following a policy through all regions is slow, so only the policies that have changed since the last call are
 * examined. Example: a new endpoint at a POP in use renews the warnings of the policies of its pool. A new POP
 * changes `common`, and renews all.
 */
function examinePolicies({ state, regions }: Omit<FailoverInput, "placeOf">): Examined["byPolicy"] {
  const { pops, pools, policies } = state;
  // The ids of the policies that only other policies use, and no steered name.
  const inner = findInnerPolicies(state);
  const usedPops = new Set(pools.flatMap(({ endpoints }) => endpoints.map(({ pop }) => pop)));
  const common = [pops, [...usedPops].sort(), [...regions], [...inner]];
  const last = sameValue(lastExamined?.common, common) ? lastExamined : null;
  const changed = findChangedPolicies(last ?? { pools: [], policies: [] }, state);

  const byId = indexById(policies);
  const listReachedPolicies = (policy: Policy) => [...collectPolicyReach(policy, byId).policies];
  // Each changed top-level policy is examined, with all policies that it leads to.
  const toExamine = new Set(
    policies.filter(({ id }) => changed.has(id) && !inner.has(id)).flatMap(listReachedPolicies),
  );
  const warnings = findFailoverFaults({
    state: { ...state, policies: [...toExamine] },
    regions,
    placeOf: (...at): UnresolvedPlace => ({ file: "", line: 0, column: 0, at }),
  });

  const byPolicy = last?.byPolicy ?? new Map<string, Fault[]>();
  for (const id of changed) byPolicy.delete(id);
  for (const warning of warnings) {
    // The path begins with "policies" and the id of the policy.
    const [path] = pathOf(warning);
    const id = String(path[1]);
    // An unchanged policy that was only reached from a changed one keeps its cached warnings.
    if (changed.has(id)) getOrCompute(byPolicy, id, () => []).push(warning);
  }
  lastExamined = { pools, policies, common, byPolicy };
  return byPolicy;
}

function listPoliciesSteeringAaaa({ zones }: Pick<DesiredState, "zones">): ReadonlySet<string> {
  const steering = [...zones].flatMap(({ steered }) => listSteeringRows(steered));
  const ids = new Set<string>();
  for (const { policy, types } of steering) if (types.includes("AAAA")) ids.add(policy);
  return ids;
}

export interface Adviser {
  /** Called after steering was published. New advice is reported after a delay. */
  published(core: ControlCore): void;
  close(): void;
}

/** The wait after the latest publication, since a start publishes several times in a row. Milliseconds. */
const DELAY_MS = 2000;

export function createAdviser(
  report: (faults: readonly Fault[]) => void,
  /** Finds places in the configuration in force. */
  places: () => PlaceOf,
  delayMs = DELAY_MS,
): Adviser {
  let reported: ReadonlySet<string> = new Set();
  let timer: NodeJS.Timeout | undefined;
  const check = (core: ControlCore): void => {
    const faults = listAdvice(core.desired, core.maps, places());
    const fresh = faults.filter(({ detail }) => !reported.has(detail));
    reported = new Set(faults.map(({ detail }) => detail));
    if (fresh.length > 0) report(fresh);
  };

  return {
    published(core) {
      clearTimeout(timer);
      timer = setTimeout(check, delayMs, core);
    },
    close: () => clearTimeout(timer),
  };
}
