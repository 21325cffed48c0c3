// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the empty answers that depend on the client.
 *
 * Resolvers expect a denial to have scope 0 (RFC 7871 §7.4), and give it to all their clients. If Europe is
 * fenced and down, its empty answer would take the address from America too. So the plan of Europe is marked,
 * and the kernels give its denial the client's scope. A denial that all clients get keeps scope 0.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import type { Policy } from "../resource/types.ts";
import { ALL_FAMILIES, uniteEntryFamilies } from "./overlay.ts";
import { type PlanVector, type RegionPlans, withVectors } from "./plan-vectors.ts";
import type { RegionPlan } from "./region-plan.ts";

/** Sets `withheld` of each plan to the families that it denies and another plan of the policy gives. */
export function markWithheld(policy: Policy, plans: RegionPlans): RegionPlans {
  let given = 0;
  plans.vectors.forEach((vector, line) => {
    const { byPlan, inAny } = findFamilies(policy, vector);
    // The policy may not use all regions of a vector. Mostly the first one gives all.
    for (let i = 0; (inAny & ~given) !== 0 && i < vector.regions.length; i += 1)
      if (plans.lineOf[vector.regions[i]!] === line) given |= byPlan[vector.planOf[i]!]!;
  });

  const mark = (plan: RegionPlan): RegionPlan => {
    const withheld = given & findDenied(policy, plan);
    return withheld === 0 ? plan : { ...plan, withheld };
  };
  const markVector = (vector: PlanVector): PlanVector => {
    const { denied, marked } = findFamilies(policy, vector);
    if ((given & denied) === 0) return vector;
    const make = () => ({ ...vector, plans: vector.plans.map(mark), unmarked: vector });
    return getOrCompute(marked, given & denied, make);
  };
  return withVectors(plans, plans.vectors.map(markVector));
}

interface VectorFamilies {
  /** The families that each plan gives, and (`inAny`) that any gives. */
  readonly byPlan: readonly number[];
  readonly inAny: number;
  /** The families that any plan denies. */
  readonly denied: number;
  /** By the families to mark. */
  readonly marked: Map<number, PlanVector>;
}

const familiesByVector = new WeakMap<PlanVector, VectorFamilies>();

/** All policies that share a vector have the same all-down rule. */
function findFamilies(policy: Policy, vector: PlanVector): VectorFamilies {
  return getOrCompute(familiesByVector, vector, ({ plans }) => {
    const byPlan = plans.map((plan) => findGiven(policy, plan));
    const inAny = byPlan.reduce((all, families) => all | families, 0);
    const denied = plans.reduce((all, plan) => all | findDenied(policy, plan), 0);
    return { byPlan, inAny, denied, marked: new Map() };
  });
}

/** endpointFlags that some clients of the plan get. */
function findGiven({ allDown }: Policy, { state, entries }: RegionPlan): number {
  return state === planStates.ALL_DOWN && allDown !== "all" ? 0 : uniteEntryFamilies(entries);
}

/** endpointFlags that some clients of the plan do not get. */
function findDenied(policy: Policy, plan: RegionPlan): number {
  let denied = ALL_FAMILIES & ~findGiven(policy, plan);
  if (plan.branches === undefined) return denied;

  for (const branch of plan.branches) denied |= branch.families & findDenied(policy, branch.plan);
  return denied;
}
