// SPDX-License-Identifier: Apache-2.0
/**
 * Twins are policies that differ only in their ids, such as `{ pool: edge }` for each of 2,000 customers.
 * They use the rows of plan memory of the first one, their owner, and load sharing treats them as one.
 * Each keeps its own hash seed and its own count of answers.
 */
import { getOrCompute, remembered } from "../base/remembered.ts";
import { namedBy } from "./chain.ts";
import { hasShares } from "./shares.ts";
import type { Policy } from "./types.ts";

/** By the id of a twin: the id of its owner, which comes before it in the list of policies. */
export type Twins = ReadonlyMap<string, string>;

export const NO_TWINS: Twins = new Map();

/**
 * Smaller configurations have no twins. They would gain little, and after a rollback a release before
 * 0.5.0 could not start from their saved table.
 */
const ROWS_MIN = 65_536;
const POLICIES_MIN = 32;

/** All that decides the plans of a policy, but for its `match`. */
export const describeOptions = remembered(
  ({ id, match, copyOf, target, staged, ...options }: Policy) => JSON.stringify(options),
);

/** Policies with the same text have the same plans. Plans of chains and shares name their policy. */
export const describeRules = remembered((policy: Policy): string => {
  if (hasShares(policy) || namedBy(policy).length > 0) return policy.id;
  return describeOptions(policy) + JSON.stringify(policy.match);
});

type RegionCounter = (policy: Policy) => number;

export function findTwins(policies: readonly Policy[], countRegions: RegionCounter): Twins {
  const rows = policies.reduce((sum, policy) => sum + countRegions(policy), 0);
  if (rows < ROWS_MIN || policies.length < POLICIES_MIN) return NO_TWINS;

  const owners = new Map<string, string>();
  const twins = new Map<string, string>();
  for (const policy of policies) {
    const { id, staged, strategy, picker } = policy;
    // A row holds the stage and the turn of `wrr`, and a strategy is asked for each policy.
    if (staged !== undefined || strategy !== undefined || picker === "wrr") continue;

    const owner = getOrCompute(owners, describeRules(policy), () => id);
    if (owner !== id) twins.set(id, owner);
  }
  return twins;
}

export function countPlanRows(policies: readonly Policy[], countRegions: RegionCounter): number {
  const twins = findTwins(policies, countRegions);
  return policies.reduce(
    (sum, policy) => sum + (twins.has(policy.id) ? 0 : countRegions(policy)),
    0,
  );
}

/** By owner: its id, and those of its twins. */
export const groupTwins = remembered((twins: Twins): ReadonlyMap<string, readonly string[]> => {
  const groups = new Map<string, string[]>();
  for (const [twin, owner] of twins) getOrCompute(groups, owner, () => [owner]).push(twin);
  return groups;
});
