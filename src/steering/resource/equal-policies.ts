// SPDX-License-Identifier: Apache-2.0
/**
 * Finds policies that are equal except for their ids, so that their plans are computed and stored
 * once. It also counts the rows that plans take in memory.
 */
import { remembered } from "../../base/common/remembered.ts";
import { createKindCounter, type Kind } from "../../base/common/sorted-list.ts";
import { listReferencedPolicyIds } from "./chain.ts";
import { RETIMING_OPTIONS } from "./gen/policy-options.ts";
import { hasShares } from "./shares.ts";
import type { Policy } from "./types.ts";

/** A text of all options that determine a policy's plans, except its `match`. */
export const describeOptions = remembered(
  ({ id, match, copyOf, target, staged, ...options }: Policy) => JSON.stringify(options),
);

const NO_TTLS = Object.fromEntries(RETIMING_OPTIONS.map((key) => [key, undefined]));

export const withoutTtls = (policy: Policy): Policy => ({ ...policy, ...NO_TTLS });

/**
 * Policies with the same text have the same plans. A policy with chains or shares gets its id,
 * because its plans name it.
 */
export const describeRules = remembered((policy: Policy): string => {
  if (hasShares(policy) || listReferencedPolicyIds(policy).length > 0) return policy.id;
  return describeOptions(policy) + JSON.stringify(policy.match);
});

/**
 * A text that is equal for policies that differ only in their ids. For most, the cached
 * `describeRules` suffices.
 */
function describeKind(policy: Policy): string {
  const rules = describeRules(policy);
  const isComplete = rules !== policy.id && !(policy.copyOf ?? policy.target ?? policy.staged);
  return isComplete ? rules : describeWhole(policy);
}

const describeWhole = remembered((policy: Policy) => JSON.stringify({ ...policy, id: "" }));

const countKinds = createKindCounter<Policy>(({ id }) => id, describeKind);

/**
 * Groups the policies into *kinds* that differ only in their ids, each with a sample and a count.
 * Sums over all policies use these, so a change visits only the policies that it touches.
 */
export const listPolicyKinds: (policies: readonly Policy[]) => readonly Kind<Omit<Policy, "id">>[] =
  remembered(countKinds);

/** The plan rows of all policies: one for each of their regions. */
export function countPolicyRows(
  policies: readonly Policy[],
  countRegions: (policy: Omit<Policy, "id">) => number,
): number {
  return countPlanRows(
    listPolicyKinds(policies),
    ({ sample, count }) => count * countRegions(sample),
  );
}

const LARGE_ROWS_MIN = 65_536;
const LARGE_POLICIES_MIN = 32;

/**
 * Whether the configuration is large enough for policies to share rows of plan memory, and to have
 * their load estimated together. Smaller ones would gain little.
 */
export function isLargeConfiguration<T>(
  policies: readonly T[],
  countRegions: (policy: T) => number,
): boolean {
  return (
    policies.length >= LARGE_POLICIES_MIN && countPlanRows(policies, countRegions) >= LARGE_ROWS_MIN
  );
}

export function countPlanRows<T>(
  policies: readonly T[],
  countRegions: (policy: T) => number,
): number {
  return policies.reduce((sum, policy) => sum + countRegions(policy), 0);
}
