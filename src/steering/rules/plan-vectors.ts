// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the plans of a policy as one vector for each of its lines, and reads them.
 *
 * 2,000 policies on 500 regions have a million plans, but their lines begin with a few pools. So a
 * vector belongs to no policy: all that have the line share it (planner.ts), and work that concerns
 * all policies is done once for each vector. The vector of a policy's widest line covers the whole
 * map, whatever regions its other rules take away. The others cover only their own regions.
 *
 * All of this is plain data, because it is copied to the failover thread.
 */

import { createCache } from "../../base/common/cache.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";

import type { RegionPlan } from "./region-plan.ts";

export interface PlanVector {
  /** Ascending. An index into this list is a "position". */
  readonly regions: Uint16Array;
  /** Each once. With `fork`, one plan stands for all that differ only in the POPs that serve. */
  readonly plans: readonly RegionPlan[];
  /** By position: its index in `plans`. */
  readonly planOf: Uint16Array;
  /** When time alone changes a plan. Infinity if it never does. */
  readonly nextChangeAt: number;
  /** Vectors with the same key and regions have the same plans. Absent if no planner has made it. */
  readonly key?: { readonly options: string; readonly line: string };
  /** The vector without the marks of denials.ts, if this one has any. */
  readonly unmarked?: PlanVector;
  /** For a line with shares: the vectors of its branches, and what it depends on beside them. */
  readonly fork?: Pick<RegionPlan, "considered" | "gates"> & {
    readonly branches: readonly PlanVector[];
  };
}

/** The plans of one policy. */
export interface RegionPlans {
  /** By region: its line, and (`positionOf`) its position in the vector of that line. */
  readonly lineOf: Uint16Array;
  readonly positionOf: Uint16Array;
  /** By line. */
  readonly vectors: readonly PlanVector[];
}

export function planAt({ lineOf, positionOf, vectors }: RegionPlans, region: number): RegionPlan {
  return planInVector(vectors[lineOf[region]!]!, positionOf[region]!);
}

/** Like `planAt`, but quicker, and with shares only as exact as the table needs it: `branches` may name other POPs. */
export function outlineAt(
  { lineOf, positionOf, vectors }: RegionPlans,
  region: number,
): RegionPlan {
  const { plans, planOf } = vectors[lineOf[region]!]!;
  return plans[planOf[positionOf[region]!]!]!;
}

/** By region. */
export function listPlans(plans: RegionPlans): RegionPlan[] {
  const list: RegionPlan[] = [];
  for (let region = 0; region < plans.lineOf.length; region += 1) list.push(planAt(plans, region));
  return list;
}

/** The inverse of `listPlans`. */
export function packPlans(list: readonly RegionPlan[]): RegionPlans {
  const regions = listNumbers(list.length);
  const vectors = [buildVector(regions, (position) => list[position]!)];
  return { lineOf: new Uint16Array(list.length), positionOf: regions, vectors };
}

/** The plan of a region that the policy may not have, such as -1. */
export function findPlanAt(plans: RegionPlans | undefined, region: number): RegionPlan | undefined {
  return plans?.lineOf[region] === undefined ? undefined : planAt(plans, region);
}

export function planInVector(vector: PlanVector, position: number): RegionPlan {
  const plan = vector.plans[vector.planOf[position]!]!;
  if (vector.fork === undefined) return plan;

  const { fork } = vector;
  return getOrCompute(findJoined(vector), describePosition(vector, position), () =>
    joinBranchPlans(
      plan,
      fork.branches.map((branch) => planInVector(branch, position)),
      fork,
    ),
  );
}

/** The whole plans of a line with shares that were asked for. */
const findJoined = remembered((_: PlanVector) => new Map<string, RegionPlan>());

/** A key of the whole plan: one character for the number of the plan in each vector. */
export function describePosition({ planOf, fork }: PlanVector, position: number): string {
  let text = String.fromCharCode(planOf[position]!);
  if (fork !== undefined)
    for (const branch of fork.branches) text += describePosition(branch, position);
  return text;
}

/** Gives the branches of `outline` these plans, and collects their groups and dependencies. */
export function joinBranchPlans(
  outline: Omit<RegionPlan, "entries" | "considered" | "gates" | "nextChangeAt">,
  plans: readonly RegionPlan[],
  own: Pick<RegionPlan, "considered" | "gates">,
): RegionPlan {
  const branches = outline.branches!.map((branch, i) => ({ ...branch, plan: plans[i]! }));
  const serving = branches.filter(({ families }) => families !== 0);
  const entries = serving.flatMap(({ plan, families }) =>
    plan.entries
      .map((entry) => ({ ...entry, families: entry.families & families }))
      .filter((entry) => entry.families !== 0),
  );

  const { left } = serving[0]!.plan;
  return {
    ...outline,
    entries,
    branches,
    considered: [...new Set([...plans.flatMap(({ considered }) => considered), ...own.considered])],
    gates: [...new Set([...plans.flatMap(({ gates }) => gates), ...own.gates])],
    nextChangeAt: Math.min(...plans.map(({ nextChangeAt }) => nextChangeAt)),
    ...(left && { left }),
  };
}

export function buildVector(
  regions: Uint16Array,
  planOfPosition: (position: number) => RegionPlan,
): PlanVector {
  const indices = new Map<RegionPlan, number>();
  const planOf = new Uint16Array(regions.length);
  let nextChangeAt = Number.POSITIVE_INFINITY;
  let last: RegionPlan | undefined;
  let index = 0;
  for (let position = 0; position < regions.length; position += 1) {
    const plan = planOfPosition(position);
    if (plan !== last) {
      last = plan;
      index = indices.get(plan) ?? indices.set(plan, indices.size).size - 1;
      nextChangeAt = Math.min(nextChangeAt, plan.nextChangeAt);
    }
    planOf[position] = index;
  }
  return { regions, plans: [...indices.keys()], planOf, nextChangeAt };
}

/** Returns `plans` itself if it has these vectors. */
export function withVectors(plans: RegionPlans, vectors: readonly PlanVector[]): RegionPlans {
  const isSame = vectors.every((vector, line) => vector === plans.vectors[line]);
  return isSame ? plans : { lineOf: plans.lineOf, positionOf: plans.positionOf, vectors };
}

export function findNextChange({ vectors }: RegionPlans): number {
  return vectors.reduce((at, { nextChangeAt }) => Math.min(at, nextChangeAt), Infinity);
}

/** Divides the regions of a policy among its lines. `regionsOf` is by line. */
export const divideRegions = remembered((lineOf: Uint16Array) => {
  const lists: number[][] = [];
  const positionOf = lineOf.map((line, region) => {
    lists[line] ??= [];
    return lists[line].push(region) - 1;
  });

  const widest = lists.reduce(
    (best, { length }, line) => (length > (lists[best]?.length ?? 0) ? line : best),
    0,
  );
  for (const region of lists[widest] ?? []) positionOf[region] = region;
  const own = lists.map((list, line) =>
    line === widest ? listNumbers(lineOf.length) : Uint16Array.from(list),
  );
  return { positionOf, regionsOf: (line: number): Uint16Array => own[line] ?? listNumbers(0) };
});

/** A zero for each item. */
export const listZeros = remembered(({ length }: ArrayLike<unknown>) => new Uint16Array(length));

/** By length. */
const numberLists = createCache<Uint16Array>(64);

/** 0, 1, 2 and so on. Maps of equal size get the same list, which vectors are found by. */
function listNumbers(length: number): Uint16Array {
  const list = numberLists.get(`${length}`) ?? Uint16Array.from({ length }, (_, i) => i);
  numberLists.set(`${length}`, list);
  return list;
}

/**
 * The regions of a policy, ascending, that `select` lists for their vector. It gets each vector of
 * the policy, and should cache its result.
 */
export function collectRegions(
  { lineOf, vectors }: RegionPlans,
  select: (vector: PlanVector, line: number) => readonly number[],
): number[] {
  const regions: number[] = [];
  vectors.forEach((vector, line) => {
    for (const region of select(vector, line)) if (lineOf[region] === line) regions.push(region);
  });
  return regions.sort((a, b) => a - b);
}

/**
 * Returns a function that lists the regions of a policy whose plans pass the test. It tests each
 * plan of each vector once, so the test must not depend on the POPs that serve a branch.
 */
export function createRegionFinder(test: (plan: RegionPlan) => boolean) {
  const select = remembered(({ regions, plans, planOf }: PlanVector): readonly number[] => {
    const passes = plans.map(test);
    return passes.includes(true) ? [...regions].filter((_, i) => passes[planOf[i]!]) : [];
  });
  return (plans: RegionPlans): number[] => collectRegions(plans, select);
}

/** The regions in which two vectors of the same line have plans that are not the same. */
export function listDifferingRegions(
  a: PlanVector,
  b: PlanVector,
  isSame: (a: RegionPlan, b: RegionPlan) => boolean,
): number[] {
  const regions: number[] = [];
  if (
    a.planOf === b.planOf &&
    a.plans.every((old, i) => old === b.plans[i] || isSame(old, b.plans[i]!))
  )
    return regions;

  for (let position = 0; position < a.regions.length; position += 1) {
    const [old, next] = [a.plans[a.planOf[position]!]!, b.plans[b.planOf[position]!]!];
    if (old !== next && !isSame(old, next)) regions.push(a.regions[position]!);
  }
  return regions;
}
