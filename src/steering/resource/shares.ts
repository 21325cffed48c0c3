// SPDX-License-Identifier: Apache-2.0
/**
 * Expands policies with *shares* into plain policies. A step of a failover list has shares if
 * several pools or policies split the clients by weight, as in `[{ own: 90, rented: 10 }, backup]`.
 *
 * Each choice among the shares is planned as a policy of its own, a *branch*: `www/own` is `www`
 * with the list `[own, backup]`. A branch that meets further shares has branches in turn; a
 * sequence of such choices is a *way*. So failover and load sharing see only plain lists. Branches
 * exist in the table and in the plans, never in the desired state.
 *
 * Invariants
 *   H1  Branches depend only on the policies. Some may be unused for a region, or for all regions.
 *   H2  The id of a branch consists of the names that lead to it, without weights or positions. Its
 *       hash seed comes from the id, so a change of weights or of sibling branches moves no more
 *       clients than necessary.
 */
import { findNamedPolicy, listReferencedPolicyIds } from "./chain.ts";
import { createPolicyFilter, createPolicyFinder, type PolicyFinder } from "./changes.ts";
import type { GeoMatch, Policy } from "./types.ts";

/** The limit for one policy, including nested branches. Each branch has a plan for every region. */
export const BRANCHES_MAX = 64;
/** The default of `machines` for the picker `name`. */
export const MACHINES_DEFAULT = 2;

/** Separates the parts of a branch's id. Ids of the configuration cannot contain it. */
const BRANCH_SEPARATOR = "/";

/** A pool or policy in a step with shares. */
export interface WeightedEntry {
  readonly entry: string;
  readonly weight: number;
}

/**
 * Lists the steps of a row in failover order. Each is a single entry, or a list of entries that
 * share the clients.
 */
export function listRuleSteps({
  pools,
  shares = [],
}: GeoMatch): (string | readonly WeightedEntry[])[] {
  const steps: (string | readonly WeightedEntry[])[] = [];
  // `pools` is flat. A step with shares begins at its index `at`, and has one entry for each
  // weight.
  for (let i = 0; i < pools.length; ) {
    const weights = shares.find(({ at }) => at === i)?.weights;
    steps.push(weights?.map((weight, n) => ({ entry: pools[i + n]!, weight })) ?? pools[i]!);
    i += weights?.length ?? 1;
  }
  return steps;
}

export function hasShares({ match }: Policy): boolean {
  return match.some(({ shares }) => shares !== undefined);
}

/** The policies that have shares. */
export const listPoliciesWithShares = createPolicyFilter(hasShares);

export function branchId(parent: string, entry: string): string {
  return `${parent}${BRANCH_SEPARATOR}${entry}`;
}

/**
 * Returns the id of the policy that a branch belongs to. The id of a policy is returned unchanged.
 */
export function policyOfBranch(id: string): string {
  return id.split(BRANCH_SEPARATOR, 1)[0]!;
}

/** Returns the part of a branch's id after its policy, such as `policy:eu/own`; "" for a policy. */
export function wayOfBranch(id: string): string {
  return id.slice(policyOfBranch(id).length + 1);
}

export function isBranch(id: string): boolean {
  return id.includes(BRANCH_SEPARATOR);
}

/** The entry that a client gets at each step with shares, in order. */
type Way = readonly string[];

/**
 * Returns a function that lists all ways through the shares of a policy. For example, `[{ a: 1, b:
 * 1 }, { c: 1, d: 1 }]` has the ways a c, a d, b c and b d. A list is cut at BRANCHES_MAX + 1 ways,
 * which is enough to show that there are too many.
 */
export function createWayLister(byId: PolicyFinder): (policy: Policy) => readonly Way[] {
  const cache = new Map<Policy, readonly Way[]>();
  const dedupeAndLimit = (ways: readonly Way[]): readonly Way[] =>
    [...new Map(ways.map((way) => [way.join(BRANCH_SEPARATOR), way])).values()].slice(
      0,
      BRANCHES_MAX + 1,
    );

  // A pool has one way, with no choice. A policy has its own ways, so the three functions recurse.
  const listEntryWays = (entry: string): readonly Way[] => {
    const named = findNamedPolicy(entry, byId);
    return named === undefined ? [[]] : listPolicyWays(named);
  };

  // Combines every way so far with every way of the next step.
  const listRowWays = (row: GeoMatch): readonly Way[] => {
    let ways: readonly Way[] = [[]];
    for (const step of listRuleSteps(row)) {
      const stepWays =
        typeof step === "string"
          ? listEntryWays(step)
          : step.flatMap(({ entry }) => listEntryWays(entry).map((way) => [entry, ...way]));
      ways = dedupeAndLimit(
        ways.flatMap((way) => stepWays.map((continuation) => [...way, ...continuation])),
      );
    }
    return ways;
  };

  const listPolicyWays = (policy: Policy): readonly Way[] => {
    const cached = cache.get(policy);
    if (cached !== undefined) return cached;

    // This placeholder ends the recursion in a cycle, which check-chains.ts reports.
    cache.set(policy, [[]]);
    const ways = dedupeAndLimit(policy.match.flatMap(listRowWays));
    cache.set(policy, ways);
    return ways;
  };

  return listPolicyWays;
}

/**
 * Lists the ids of the branches on these ways, each before its own branches: the way a c of `www`
 * gives `www/a` and `www/a/c`.
 */
export function listBranchIds(policy: string, ways: readonly Way[]): readonly string[] {
  const ids = ways.flatMap((way) =>
    way.map((_, i) => way.slice(0, i + 1).reduce(branchId, policy)),
  );
  return [...new Set(ids)];
}

const expanded = new WeakMap<readonly Policy[], readonly Policy[]>();

/** The policies, each followed by its branches. A branch has the options and rows of its policy. */
export function withBranches(policies: readonly Policy[]): readonly Policy[] {
  const cached = expanded.get(policies);
  if (cached !== undefined) return cached;

  const all = listPoliciesWithShares(policies).length > 0 ? expand(policies) : policies;
  expanded.set(policies, all);
  return all;
}

function expand(policies: readonly Policy[]): readonly Policy[] {
  const listWays = createWayLister(createPolicyFinder(policies));
  return policies.flatMap((policy) => {
    if (!hasShares(policy) && listReferencedPolicyIds(policy).length === 0) return policy;

    // A staged version is chosen before the branch, so branches have no `staged`.
    const { staged: _staged, ...options } = policy;
    const branch = (id: string): Policy => {
      // The hidden policy of an ALIAS is a copy of another policy. Its branch copies the same
      // branch of that one.
      const copyOf = policy.copyOf && branchId(policy.copyOf, wayOfBranch(id));
      return { ...options, id, ...(copyOf && { copyOf }) };
    };
    return [policy, ...listBranchIds(policy.id, listWays(policy)).map(branch)];
  });
}
