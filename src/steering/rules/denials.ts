// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the empty answers that depend on the client.
 *
 * Resolvers expect a denial to have scope 0 (RFC 7871 §7.4), and give it to all their clients. If Europe is
 * fenced and down, its empty answer would take the address from America too. So the plan of Europe is marked,
 * and the kernels give its denial the client's scope. A denial that all clients get keeps scope 0.
 */
import { remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import type { Policy } from "../resource/types.ts";
import { ALL_FAMILIES, uniteEntryFamilies } from "./overlay.ts";
import type { RegionPlan } from "./region-plan.ts";

/**
 * Sets `withheld` of each plan to the families that it denies and another plan gives. `plans`
 * covers all regions of the policy. The same list is returned if its marks are already right.
 */
export function markWithheld(policy: Policy, plans: readonly RegionPlan[]): readonly RegionPlan[] {
  let given = 0;
  for (const plan of plans) given |= findGiven(policy, plan);

  const findWithheld = (plan: RegionPlan): number => given & findDenied(policy, plan);
  const isMarked = (plan: RegionPlan): boolean => (plan.withheld ?? 0) === findWithheld(plan);
  if (plans.every(isMarked)) return plans;

  // Regions that share a plan share the marked one too.
  const mark = remembered((plan: RegionPlan) => ({ ...plan, withheld: findWithheld(plan) }));
  return plans.map((plan) => (isMarked(plan) ? plan : mark(plan)));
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
