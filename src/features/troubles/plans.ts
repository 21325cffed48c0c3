// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the regions that are not served as usual, by reading the steering plans in force. A plan
 * lists the groups of endpoints that a region's clients get, and most regions share their plan with
 * others.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { describeSharingMethod } from "../../steering/planning/destination-reasons.ts";
import { createPopWeights } from "../../steering/planning/plan-weights.ts";
import type { PolicyRecord } from "../../steering/planning/state.ts";
import type { Line } from "../../steering/rules/lines.ts";
import {
  createRegionFinder,
  outlineAt,
  planAt,
  type RegionPlans,
} from "../../steering/rules/plan-vectors.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";

/** The regions of one policy that are in trouble, as indices. */
export interface TroubledRegions {
  /** Regions for which all endpoints are down. */
  readonly allDown: readonly number[];
  readonly lastResort: readonly number[];
  /** By group: regions in trouble that it serves, or would serve if it could. */
  readonly concerned: ReadonlyMap<number, readonly number[]>;
}

const NO_TROUBLE: TroubledRegions = { allDown: [], lastResort: [], concerned: new Map() };
const cache = new WeakMap<RegionPlans, TroubledRegions>();
const findAbnormal = createRegionFinder(({ state }) => state !== planStates.NORMAL);

export function findTroubledRegions(record: PolicyRecord): TroubledRegions {
  return getOrCompute(cache, record.plans, (plans) => {
    const regions = findAbnormal(plans);
    return regions.length === 0 ? NO_TROUBLE : readPlans(record, regions);
  });
}

/**
 * Puts each of these regions, whose plans are not normal, into the lists of the result. A `Line` is the row of
 * the policy that applies to a region: its pools, in order.
 */
function readPlans(
  { plans, structure: { lines, lineOf, groups } }: PolicyRecord,
  regions: readonly number[],
): TroubledRegions {
  const [allDown, lastResort] = [[] as number[], [] as number[]];
  const concerned = new Map<number, number[]>();
  /** For each plan, the result lists that its regions belong in. Most regions share their plans. */
  const listsByPlan = new Map<RegionPlan, readonly number[][]>();
  const findLists = (plan: RegionPlan, line: Line): readonly number[][] => {
    const isDown = plan.state === planStates.ALL_DOWN;
    const serving = new Set(plan.entries.map(({ group }) => group));
    const pools = new Set([...serving].map((group) => groups[group]!.pool));
    // `considered` are the groups that serve, or would if they were healthy.
    const concernedGroups = [...new Set(plan.considered)].filter((group) => {
      const { pop, pool } = groups[group]!;
      // A group without a POP stands for a whole pool. It is left out if other groups of its pool
      // serve. If the whole pool is lost, it counts, because the plan does not consider that pool's
      // single POPs.
      return isDown || pop !== null || serving.has(group) || !pools.has(pool);
    });
    for (const group of concernedGroups) if (!concerned.has(group)) concerned.set(group, []);

    const groupLists = concernedGroups.map((group) => concerned.get(group)!);
    if (isDown) return [allDown, ...groupLists];
    return isLastResort(plan, line) ? [lastResort, ...groupLists] : groupLists;
  };

  for (const region of regions) {
    const plan = planAt(plans, region);
    if (!listsByPlan.has(plan)) listsByPlan.set(plan, findLists(plan, lines[lineOf[region]!]!));
    for (const list of listsByPlan.get(plan)!) list.push(region);
  }
  return { allDown, lastResort, concerned };
}

/**
 * Whether only the last of a region's several pools serves it, or only pools of other rows of the
 * policy.
 */
function isLastResort({ entries, state }: RegionPlan, { own, steps }: Line): boolean {
  // A line with `steps` shares its clients among pools, so it has no last one.
  if (state !== planStates.DEGRADED || entries.length === 0 || steps !== undefined) return false;
  const preferredPools = own.length > 1 ? own.slice(0, -1) : own;
  return !entries.some(({ group }) => preferredPools.some(({ groups }) => groups.includes(group)));
}

/**
 * Returns a cached function that gives each POP's fraction of a plan's answers. It uses the first
 * of IPv4, IPv6 and other types that has endpoints.
 */
export function createPopFractions(core: Pick<CoreView, "planned">) {
  const weightsOf = createPopWeights(core);
  const cache = new Map<RegionPlan, ReadonlyMap<string, number>>();
  const { V4, V6, OTHER } = endpointFlags;
  return (plan: RegionPlan): ReadonlyMap<string, number> => {
    if (!cache.has(plan)) {
      const weightsByFamily = [V4, V6, OTHER].values().map((flag) => weightsOf(plan, flag));
      const weights = [...(weightsByFamily.find(({ size }) => size > 0) ?? [])];
      const sum = weights.reduce((total, [, weight]) => total + weight, 0);
      cache.set(plan, new Map(weights.map(([pop, weight]) => [pop, weight / sum])));
    }
    return cache.get(plan)!;
  };
}

/** A smaller fraction would be shown as 0 % in the list of destinations. */
const MOVED_MIN = 0.005;

/**
 * Lists the regions that load sharing has moved from a POP to farther ones, each with the moved
 * fraction of its clients.
 */
export function* listRegionsMovedFrom(
  { moved, plans, rows, structure }: PolicyRecord,
  pop: string,
  partsOf: ReturnType<typeof createPopFractions>,
): Generator<readonly [region: number, part: number]> {
  // `plans` are the plans before load sharing, and `rows` those after it. `moved` is null if no
  // region was moved.
  for (const region of moved === null ? [] : rows.lineOf.keys()) {
    const [row, usualPlan] = [outlineAt(rows, region), outlineAt(plans, region)];
    if (row === usualPlan) continue;

    const usualPart = partsOf(usualPlan).get(pop);
    // `by` is the policy whose options apply, if this one refers to another.
    if (usualPart === undefined || describeSharingMethod(row.by ?? structure.policy) !== "load")
      continue;

    // POPs that are equally near share by capacity, full or not. A shift among them is no move.
    const hasOnlyUsualPops = partsOf(row)
      .keys()
      .every((servingPop) => partsOf(usualPlan).has(servingPop));
    if (hasOnlyUsualPops) continue;

    const part = usualPart - (partsOf(row).get(pop) ?? 0);
    if (part >= MOVED_MIN) yield [region, part];
  }
}
