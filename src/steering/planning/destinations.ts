// SPDX-License-Identifier: Apache-2.0
/**
 * Describes for operators where the clients of each region go now, and why. It reads this from the
 * plans in force.
 *
 * Regions with the same POPs and the same reason are one destination, so a policy of two hundred
 * countries usually needs only a few lines. Most regions share one plan object (planner.ts), and
 * each plan is examined once. A region's "plan" is what it gets while there is room everywhere. Its
 * "row" is what the table has: the same object, unless load or scores have moved its clients
 * (`isShared`).
 */

import { planStates } from "../../base/layout/plan.ts";
import type { Region } from "../geo/types.ts";
import { isBranch } from "../resource/shares.ts";
import { listPlans, packPlans, planAt, type RegionPlans } from "../rules/plan-vectors.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import {
  describeFullPops,
  findReason,
  findReasonForShares,
  type IsFull,
  type Reason,
} from "./destination-reasons.ts";
import { findPopsNearTarget } from "./endpoint-summary.ts";
import type { Clause } from "./passed-over.ts";
import { createPopPartsFinder } from "./plan-weights.ts";
import type { Destination } from "./report-shapes.ts";
import type { PolicyRecord, SteeringCore } from "./state.ts";
import { roundRate } from "./traffic.ts";

/**
 * The most regions that all destinations list together. A map of cities may have sixty thousand.
 */
const REGIONS_MAX = 5000;

/** The destinations of a policy without their traffic. They stay the same as long as its plans do. */
export interface RegionGroups {
  readonly regions: readonly Region[];
  /** One entry for each destination. `of` has the numbers of its regions, the largest first. */
  readonly groups: readonly (Pick<Destination, "pops"> & Reason & { readonly of: number[] })[];
}

/**
 * Turns grouped regions into destinations, with the busiest regions first. `rates` are queries per
 * second by region.
 */
export function addDestinationTraffic(
  { regions, groups }: RegionGroups,
  rates: Float64Array | null,
): readonly Destination[] {
  const { length } = regions;
  const maxListed = length <= REGIONS_MAX ? length : Math.ceil(REGIONS_MAX / groups.length);
  const rateOf = (region: number): number => rates?.[region] ?? 0;

  return groups.map(({ of, ...destination }) => {
    // The regions with queries come first, then the others in their order by size.
    const active = of.filter((region) => rateOf(region) > 0).sort((a, b) => rateOf(b) - rateOf(a));
    const silent = of.filter((region) => rateOf(region) === 0);
    const named = [...active, ...silent].slice(0, maxListed).map((region) => {
      const { name, latitude, longitude } = regions[region]!;
      const queriesPerSecond = rates && roundRate(rateOf(region));
      return { region: name, latitude, longitude, queriesPerSecond };
    });

    const totalRate = rates && roundRate(active.reduce((sum, region) => sum + rateOf(region), 0));
    return { ...destination, count: of.length, regions: named, queriesPerSecond: totalRate };
  });
}

/** Groups the regions of a policy by their destination. Null if there is no such policy. */
export function groupRegionsByDestination(core: SteeringCore, policy: string): RegionGroups | null {
  const record = core.policies.get(policy);
  if (record === undefined || isBranch(policy)) return null;

  const partsOf = createPopPartsFinder(core);
  const isFull = createIsFull(core);
  const keyByRow = new Map<RegionPlan, string>();
  const destinations = new Map<string, RegionGroups["groups"][number]>();
  const { structure } = record;
  const plans = listPlans(record.plans);
  const rows = listPlans(findRowsInForce(core.policies, record));
  /**
   * By the facts that a destination follows from. Thousands of plans have only a few different
   * ones.
   */
  const keyBySignature = new Map<string, string>();

  // Returns the key of the region's destination, and creates the destination if it is new.
  const findDestinationKey = (region: number): string => {
    const row = rows[region]!;
    const isShared = row !== plans[region];
    const context = `${structure.lineOf[region]} ${structure.regions[region]!.latitude === null}`;
    const signature = `${context} ${isShared ? planToKey(plans[region]!) : ""} ${planToKey(row)}`;
    const cached = keyBySignature.get(signature);
    if (cached !== undefined) return cached;

    const destination = describeDestination(core, record, region, row, partsOf, isFull);
    const key = JSON.stringify(destination);
    keyBySignature.set(signature, key);
    if (!destinations.has(key)) destinations.set(key, { ...destination, of: [] });
    return key;
  };

  rows.forEach((row, region) => {
    const key = keyByRow.get(row) ?? findDestinationKey(region);
    keyByRow.set(row, key);
    destinations.get(key)!.of.push(region);
  });

  const { regions } = structure;
  const sizeOf = (region: number): number => regions[region]!.addresses ?? 0;
  for (const { of } of destinations.values()) of.sort((a, b) => sizeOf(b) - sizeOf(a));
  return { regions, groups: [...destinations.values()].sort((a, b) => b.of.length - a.of.length) };
}

/** The destination of one region, also within a branch. */
export function describeRegionDestination(
  core: SteeringCore,
  record: PolicyRecord,
  region: number,
) {
  const row = planAt(findRowsInForce(core.policies, record), region);
  return describeDestination(
    core,
    record,
    region,
    row,
    createPopPartsFinder(core),
    createIsFull(core),
  );
}

/**
 * Returns a test of whether a POP is near its target load. The loads are read at the first call,
 * which comes only if clients have moved.
 */
function createIsFull(core: SteeringCore): IsFull {
  let near: ReadonlyMap<string, unknown> | undefined;
  return (pop) => {
    near ??= findPopsNearTarget(core);
    return near.has(pop);
  };
}

function describeDestination(
  core: SteeringCore,
  record: PolicyRecord,
  region: number,
  row: RegionPlan,
  partsOf: ReturnType<typeof createPopPartsFinder>,
  isFull: IsFull,
): Pick<Destination, "pops"> & Reason {
  const { policy } = record.structure;
  const plan = planAt(record.plans, region);
  const pops = partsOf(policy, row);
  const unloadedPops = row === plan ? pops : partsOf(policy, plan);

  const describeFull = (): readonly Clause[] => describeFullPops(pops, unloadedPops, isFull);
  const reason =
    row.branches === undefined || row.state === planStates.ALL_DOWN
      ? findReason(core, record, region, pops, describeFull)
      : findReasonForShares(policy, row.branches, describeFull);
  return { pops, ...reason };
}

/**
 * A cache key that is equal for plans which give clients the same answers and operators the same
 * reasons.
 */
export function planToKey({ state, entries, considered, gates, branches }: RegionPlan): string {
  if (branches !== undefined) {
    return branches
      .map(
        (branch) =>
          `${branch.state}.${branch.families}.${branch.weight}(${planToKey(branch.plan)})`,
      )
      .join();
  }
  const parts = entries.map(({ group, families, part }) => `${group}.${families}.${part}`);
  return `${state} ${parts.join()} ${considered.join()} ${gates.join()}`;
}

/**
 * The rows of a policy, in which each branch has its own rows as its plan, and so includes what
 * load sharing has changed.
 */
export function findRowsInForce(
  policies: ReadonlyMap<string, PolicyRecord>,
  { structure, rows }: PolicyRecord,
): RegionPlans {
  if (structure.branches === undefined) return rows;

  const ids = [...structure.branches.keys()];
  const inner = new Map(ids.map((id) => [id, findRowsInForce(policies, policies.get(id)!)]));
  // Load sharing has changed no branch.
  if (ids.every((id) => inner.get(id) === policies.get(id)!.plans)) return rows;

  const list = listPlans(rows).map((row, region) => {
    const branches = row.branches?.map((branch) => ({
      ...branch,
      plan: planAt(inner.get(branch.id)!, region),
    }));
    return branches === undefined ? row : { ...row, branches };
  });
  return packPlans(list);
}
