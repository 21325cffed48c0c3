// SPDX-License-Identifier: Apache-2.0
/**
 * Finds where the plans in force differ from what the states of the endpoints suggest: they answer
 * with endpoints that are drained or down, or pass over a pool that has working ones. Status
 * reports use this, because a drain or a failure alone does not show what clients get.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { listSteeredPolicyIds } from "../resource/steered-names.ts";
import type { DesiredState } from "../resource/types.ts";
import type { IndexedEndpoint } from "../rules/endpoints.ts";
import { ALL_FAMILIES } from "../rules/overlay.ts";
import { createRegionFinder, type PlanVector, planAt } from "../rules/plan-vectors.ts";
import type { RegionEntry, RegionPlan } from "../rules/region-plan.ts";
import { ways } from "../rules/ways.ts";
import {
  type PlannedWith,
  type PolicyRecord,
  type SteeringCore,
  servingConfiguration,
} from "./state.ts";

type Planned = Pick<PlannedWith, "groups" | "strengths">;

/**
 * The entries of a plan that answer with drained endpoints, or with those that wait for their
 * failback delay. Each has only the families concerned.
 */
export function listDrainedEntries({ entries }: RegionPlan, { strengths }: Planned): RegionEntry[] {
  return entries.flatMap((entry) => {
    const families = entry.families & strengths[entry.group]!.serves[ways.draining]!;
    return families === 0 ? [] : { ...entry, families };
  });
}

/**
 * `drained` are some entries of the plan. The text names the address family if only one is
 * affected.
 */
export function describeDrainedEntries(plan: RegionPlan, drained: readonly RegionEntry[]): string {
  const [drainedFamilies, planFamilies] = [drained, plan.entries].map((entries) =>
    entries.reduce((flags, { families }) => flags | families, 0),
  );
  const family =
    drainedFamilies === endpointFlags.V4
      ? " for IPv4"
      : drainedFamilies === endpointFlags.V6
        ? " for IPv6"
        : "";
  return `only drained endpoints are left${drainedFamilies === planFamilies ? "" : family}`;
}

/**
 * Finds an address family that the plan has lost while it still serves the other. Returns the
 * groups that are down in it, among those that the plan depends on (`considered` and `gates`).
 * `failed` has the families that the plan serves from dead endpoints.
 */
export function listLostEntries(
  { state, entries, considered, gates, failed = 0, left }: RegionPlan,
  { strengths }: Planned,
): Pick<RegionEntry, "group" | "families">[] {
  // A plan with `skip` is for a second name, whose clients still have the first one.
  if (state === planStates.ALL_DOWN || left !== undefined) return [];

  const working = entries.reduce((flags, { families }) => flags | families, 0) & ~failed;
  // A name in the answer stands for addresses of both families.
  if ((working & endpointFlags.OTHER) !== 0) return [];

  const missing = (endpointFlags.V4 | endpointFlags.V6) & ~working;
  return [...new Set([...considered, ...gates])].flatMap((group) => {
    const families = strengths[group]!.serves[ways.down]! & missing;
    return families === 0 ? [] : { group, families };
  });
}

/** The groups that have all POPs of their pool. A pool at a single POP has only the group of that POP. */
export const listWholeGroups = remembered((groups: Planned["groups"]): readonly number[] => {
  // The pools that have a group for several POPs (`pop` is null).
  const spread = new Set(groups.flatMap(({ pop, pool }) => (pop === null ? pool : [])));
  return groups.flatMap(({ pop, pool }, group) => (pop === null || !spread.has(pool) ? group : []));
});

/** A cheap test that spares most outages the search for `listLostEntries`. */
export function hasLostPoolFamily({ groups, strengths }: Planned): boolean {
  return listWholeGroups(groups).some((group) => strengths[group]!.serves[ways.down] !== 0);
}

/** The pools, as groups of all their POPs, whose working endpoints lose clients by `minUpRatio`. */
export function listPassedPools(plan: RegionPlan, { groups, strengths }: Planned): number[] {
  // A pool is "thin" if less than its `minUpRatio` is up. It is passed over if other pools serve a
  // family in which it is up, and it does not serve that family itself.
  const isPassed = (whole: number): boolean => {
    const { thin, serves } = strengths[whole]!;
    if (!thin) return false;

    // If no other pool is better, a thin one serves all the same.
    let [ownFamilies, otherFamilies] = [0, 0];
    for (const { group, families } of plan.entries) {
      // A group belongs to the pool if its first endpoint does.
      if (groups[whole]!.endpoints.includes(groups[group]!.endpoints[0]!)) ownFamilies |= families;
      else otherFamilies |= families;
    }
    return (serves[ways.up]! & otherFamilies & ~ownFamilies) !== 0;
  };
  return [...new Set(listTriedPools(plan))].filter(isPassed);
}

/**
 * The pools that the plan has tried and found insufficient: the whole-pool groups that are in both
 * `gates` and `considered`. `gates` alone would also include later pools.
 */
function listTriedPools({ gates, considered, branches }: RegionPlan): readonly number[] {
  if (branches === undefined) return gates.filter((group) => considered.includes(group));
  return branches.flatMap(({ share, plan }) => (share > 0 ? listTriedPools(plan) : []));
}

/** `pool web is below its minUpRatio of 70 %`. */
export function describePassedPool({ endpoints, groups }: PlannedWith, group: number): string {
  const { pool } = groups[group]!;
  const percent = Number((100 * endpoints.pools.get(pool)!.minUpRatio).toFixed(1));
  return `pool ${pool} is below its minUpRatio of ${percent} %`;
}

/** The ids of the policies that names refer to. */
export const findSteeringPolicies = remembered((zones: DesiredState["zones"]) => {
  const ids = new Set<string>();
  for (const { steered } of zones)
    if (steered.length > 0) for (const id of listSteeredPolicyIds(steered)) ids.add(id);
  return ids;
});

/**
 * The policies that some name refers to, without the hidden ones of ALIAS records. The plans of the
 * others reach no client.
 */
export function listAskedPolicies(core: Readonly<SteeringCore>): PolicyRecord[] {
  const ids = [...findSteeringPolicies(servingConfiguration(core).desired.zones)];
  return ids.flatMap((id) => (isHidden(id) ? [] : (core.policies.get(id) ?? [])));
}

/** The endpoints that some client gets in any of the endpointFlags `wanted`. */
export function listAnsweredEndpoints(
  core: Readonly<SteeringCore>,
  wanted = ALL_FAMILIES,
): IndexedEndpoint[] {
  const records = listAskedPolicies(core);
  const { groups } = core.planned;
  let last = lastServing.get(groups);
  if (
    last?.records.length !== records.length ||
    last.records.some((old, i) => old !== records[i])
  ) {
    last = { records, families: findServingFamilies(records, groups.length) };
    lastServing.set(groups, last);
  }

  const entries = Array.from(last.families, (flags, group) => ({
    group,
    families: flags & wanted,
  }));
  return listEndpointsOf(entries, core.planned);
}

/** The last result of `findServingFamilies`, which is needed every few seconds during a drain. */
const lastServing = new WeakMap<object, { records: PolicyRecord[]; families: Uint8Array }>();

/** By group: the families in which some client gets it. */
function findServingFamilies(records: readonly PolicyRecord[], groupCount: number): Uint8Array {
  const familiesByGroup = new Uint8Array(groupCount);
  const add = (vector: PlanVector, position: number, flags: number): void => {
    const { entries, branches } = vector.plans[vector.planOf[position]!]!;
    if (vector.fork === undefined)
      for (const { group, families } of entries) familiesByGroup[group]! |= families & flags;
    vector.fork?.branches.forEach((branch, i) => {
      add(branch, position, flags & branches![i]!.families);
    });
  };

  // By vector and position: 1 if a policy uses it.
  const used = new Map<PlanVector, Uint8Array>();
  const rulesByRows = new Map(
    records.map(({ rows, structure }) => [rows, structure.policy.allDown]),
  );
  for (const [{ vectors, lineOf }, allDown] of rulesByRows) {
    vectors.forEach((vector, line) => {
      const { regions, plans, planOf } = vector;
      const marks = getOrCompute(used, vector, () => new Uint8Array(regions.length));
      for (
        let position = marks.indexOf(0);
        position >= 0 && position < marks.length;
        position += 1
      ) {
        if (marks[position] === 1 || lineOf[regions[position]!] !== line) continue;
        marks[position] = 1;
        if (allDown === "all" || plans[planOf[position]!]!.state !== planStates.ALL_DOWN)
          add(vector, position, ALL_FAMILIES);
      }
    });
  }
  return familiesByGroup;
}

/** The endpoints that are down in an address family in which no other one takes their clients. */
export function listUnreplacedEndpoints(core: Readonly<SteeringCore>): IndexedEndpoint[] {
  const { planned } = core;
  if (!hasLostPoolFamily(planned)) return [];

  const findLacking = createRegionFinder((plan) => listLostEntries(plan, planned).length > 0);
  const lists = new Set(listAskedPolicies(core).map(({ plans }) => plans));
  const plans = new Set(
    lists.values().flatMap((list) => findLacking(list).map((region) => planAt(list, region))),
  );
  const entries = plans.values().flatMap((plan) => listLostEntries(plan, planned));
  return listEndpointsOf(entries, planned);
}

/** The endpoints that answer for these entries, each once. */
export function listEndpointsOf(
  entries: Iterable<Pick<RegionEntry, "group" | "families">>,
  { groups, strengths, endpoints: index }: PlannedWith,
): IndexedEndpoint[] {
  // Thousands of plans may have the same group.
  const familiesByGroup = new Map<number, number>();
  for (const { group, families } of entries)
    familiesByGroup.set(group, families | (familiesByGroup.get(group) ?? 0));

  const answering = [...familiesByGroup].flatMap(([group, families]) =>
    groups[group]!.endpoints.filter((_, i) => strengths[group]!.shares[i]!.answers & families),
  );
  return Array.from(new Set(answering), (endpoint) => index.endpoints[endpoint]!);
}
