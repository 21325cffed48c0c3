// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the vector of a line with shares from those of its branches.
 *
 * Each pair of nearest POPs would give another plan, and each policy has its own shares. But the
 * choice among branches (forks.ts) depends only on how healthy they are. So it is made once for all
 * regions whose branch plans are of the same "kinds", which is usually once for the whole map.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { chooseBranches, listForkDependencies } from "./forks.ts";
import type { Group } from "./groups.ts";
import type { Line, PolicyStructure } from "./lines.ts";
import { buildVector, listZeros, type PlanVector, planInVector } from "./plan-vectors.ts";
import type { RegionPlan } from "./region-plan.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/** `branches` are in the order of the line's first step with shares. */
export function planFork(
  structure: PolicyStructure,
  line: Line,
  branches: readonly PlanVector[],
  strengths: readonly Strength[],
): PlanVector {
  const kinds = branches.flatMap((branch) => listKinds(branch, structure.groups, strengths) ?? []);
  const choose = (position: number): RegionPlan => {
    const plans = branches.map((branch) => planInVector(branch, position));
    return chooseBranches(structure, line, plans, strengths);
  };

  const { regions } = branches[0]!;
  const known = new Map<string, RegionPlan>();
  const findPlan = (position: number): RegionPlan =>
    getOrCompute(known, kinds.map((kindOf) => kindOf[position]).join(), () => choose(position));

  let lastPlan: RegionPlan;
  const vector =
    kinds.length === 0 && regions.length > 0
      ? { regions, plans: [choose(0)], planOf: listZeros(regions) }
      : buildVector(regions, (position) => {
          // Most regions are of the same kinds as their neighbour.
          let isAsLast = position > 0;
          for (const kindOf of kinds) isAsLast &&= kindOf[position] === kindOf[position - 1];
          if (!isAsLast) lastPlan = findPlan(position);
          return lastPlan;
        });

  const nextChangeAt = Math.min(...branches.map((branch) => branch.nextChangeAt));
  return { ...vector, nextChangeAt, fork: { ...listForkDependencies(line, strengths), branches } };
}

// A plan is replaced when a strength that its kind follows from changes, so both can be cached.
const kindsByVector = new WeakMap<PlanVector, Uint16Array | null>();
const kindByPlan = new WeakMap<RegionPlan, string>();

/** By position: the number of its plan's kind. Null if all are of one kind. */
function listKinds(
  vector: PlanVector,
  groups: readonly Group[],
  strengths: readonly Strength[],
): Uint16Array | null {
  return getOrCompute(kindsByVector, vector, () => {
    const numbers = new Map<string, number>();
    const numberOf = (plan: RegionPlan): number => {
      const kind = getOrCompute(kindByPlan, plan, () => describeKind(plan, groups, strengths));
      return getOrCompute(numbers, kind, () => numbers.size);
    };
    const byPlan = vector.plans.map(numberOf);
    if (numbers.size <= 1 && vector.fork === undefined) return null;
    return vector.planOf.map((plan, position) =>
      vector.fork === undefined ? byPlan[plan]! : numberOf(planInVector(vector, position)),
    );
  });
}

/** Describes a plan with pools in the place of its groups, except for groups that are down or thin. */
function describeKind(
  plan: RegionPlan,
  groups: readonly Group[],
  strengths: readonly Strength[],
): string {
  const { ttlSecs, ttlLimitSecs, state, closed, failed, despite, left, branches } = plan;
  let kind = `${ttlSecs} ${ttlLimitSecs} ${state} ${closed} ${failed} ${despite} ${!left}`;

  let last = "";
  for (const { group, families } of plan.entries) {
    const entry = ` ${groups[group]!.whole}.${families}.${strengths[group]!.serves}`;
    if (entry !== last) kind += entry;
    last = entry;
  }
  for (const list of [plan.considered, plan.gates]) {
    kind += ";";
    for (const group of list)
      if (strengths[group]!.thin || strengths[group]!.serves[ways.down] !== 0) kind += ` ${group}`;
  }

  for (const { families, share, plan: inner } of branches ?? [])
    kind += `(${families} ${share} ${describeKind(inner, groups, strengths)})`;
  return kind;
}
