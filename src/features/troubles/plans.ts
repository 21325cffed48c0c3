// SPDX-License-Identifier: Apache-2.0
/** Reads from the plans in force which regions do not get what they would get on a good day. */

import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { createPopWeights, sharedBy } from "../../steering/planning/destinations.ts";
import type { PolicyRecord } from "../../steering/planning/state.ts";
import type { Line } from "../../steering/rules/lines.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";

/** Indices of regions. */
export interface Survey {
  readonly allDown: readonly number[];
  readonly lastResort: readonly number[];
  /** By group: regions in trouble that it serves, or would serve if it could. */
  readonly concerned: ReadonlyMap<number, readonly number[]>;
}

const CALM: Survey = { allDown: [], lastResort: [], concerned: new Map() };
const surveys = new WeakMap<readonly RegionPlan[], Survey>();

export function surveyOf(record: PolicyRecord): Survey {
  const { plans } = record;
  const known = surveys.get(plans);
  if (known !== undefined) return known;
  const survey = plans.every(({ state }) => state === planStates.NORMAL) ? CALM : readPlans(record);
  surveys.set(plans, survey);
  return survey;
}

function readPlans({ plans, structure: { lines, lineOf, groups } }: PolicyRecord): Survey {
  const [allDown, lastResort] = [[] as number[], [] as number[]];
  const concerned = new Map<number, number[]>();
  /** Most regions share their plans. */
  const lists = new Map<RegionPlan, readonly number[][]>();
  const listsOf = (plan: RegionPlan, line: Line): readonly number[][] => {
    const isDown = plan.state === planStates.ALL_DOWN;
    const serving = new Set(plan.entries.map(({ group }) => group));
    const pools = new Set([...serving].map((one) => groups[one]!.pool));
    const wanted = [...new Set(plan.considered)].filter((one) => {
      const { pop, pool } = groups[one]!;
      // The POPs of a pool that is lost as a whole are not looked at.
      return isDown || pop !== null || serving.has(one) || !pools.has(pool);
    });
    for (const group of wanted) if (!concerned.has(group)) concerned.set(group, []);
    const own = isDown ? [allDown] : isLastResort(plan, line) ? [lastResort] : [];
    return [...own, ...wanted.map((group) => concerned.get(group)!)];
  };
  plans.forEach((plan, region) => {
    if (plan.state === planStates.NORMAL) return;
    if (!lists.has(plan)) lists.set(plan, listsOf(plan, lines[lineOf[region]!]!));
    for (const list of lists.get(plan)!) list.push(region);
  });
  return { allDown, lastResort, concerned };
}

/** The regions whose plan passes the test. Most regions share their plans, and each is tested once. */
export function findRegions(
  plans: readonly RegionPlan[],
  test: (plan: RegionPlan) => boolean,
): number[] {
  const found = new Set([...new Set(plans)].filter(test));
  return found.size === 0 ? [] : [...plans.keys()].filter((region) => found.has(plans[region]!));
}

/** Only the last of several pools serves, or those of other rows. */
function isLastResort({ entries, state }: RegionPlan, { own, steps }: Line): boolean {
  if (state !== planStates.DEGRADED || entries.length === 0 || steps !== undefined) return false;
  const better = own.length > 1 ? own.slice(0, -1) : own;
  return !entries.some(({ group }) => better.some(({ groups }) => groups.includes(group)));
}

/** Gives the parts of 1 that the POPs have in a plan. */
export function createParts(core: Pick<CoreView, "planned">) {
  const weightsOf = createPopWeights(core);
  const known = new Map<RegionPlan, ReadonlyMap<string, number>>();
  const { V4, V6, OTHER } = endpointFlags;
  return (plan: RegionPlan): ReadonlyMap<string, number> => {
    if (!known.has(plan)) {
      const all = [V4, V6, OTHER].values().map((flag) => weightsOf(plan, flag));
      const weights = [...(all.find(({ size }) => size > 0) ?? [])];
      const sum = weights.reduce((total, [, weight]) => total + weight, 0);
      known.set(plan, new Map(weights.map(([pop, weight]) => [pop, weight / sum])));
    }
    return known.get(plan)!;
  };
}

/** Less is 0 % in a destination. */
const MOVED_MIN = 0.005;

/** Regions that load has moved from a POP to farther ones, each with the part of its clients. */
export function* movedFrom(
  { moved, plans, rows, structure }: PolicyRecord,
  pop: string,
  partsOf: ReturnType<typeof createParts>,
): Generator<readonly [region: number, part: number]> {
  for (const [region, row] of moved === null ? [] : rows.entries()) {
    const calm = plans[region]!;
    if (row === calm) continue;

    const usual = partsOf(calm).get(pop);
    if (usual === undefined || sharedBy(row.by ?? structure.policy) !== "load") continue;
    // POPs that are equally near share by capacity, full or not.
    if (
      partsOf(row)
        .keys()
        .every((one) => partsOf(calm).has(one))
    )
      continue;
    const part = usual - (partsOf(row).get(pop) ?? 0);
    if (part >= MOVED_MIN) yield [region, part];
  }
}
