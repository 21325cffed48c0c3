// SPDX-License-Identifier: Apache-2.0
/**
 * Shares: a step of a failover list in which pools or policies share the clients, such as
 * `[{ own: 90, rented: 10 }, backup]`.
 *
 * Each way through the shares of a policy is planned as a policy of its own, a branch: `www/own` is
 * `www` with the list `[own, backup]`. A branch that meets further shares has branches in turn. So
 * failover and load sharing see plain lists. Branches are in the table and in the plans, and never in the
 * desired state.
 *
 * Invariants
 *   H1  Branches follow from the policies alone. Some may be of no use for a region, or for any.
 *   H2  The id of a branch has the names that lead to it, and no weight or position. Its hash seed
 *       follows from the id, so other weights or other neighbours move no more clients than they must.
 */
import { findNamedPolicy, namedBy } from "./chain.ts";
import { createPolicyFilter, createPolicyFinder, type PolicyFinder } from "./changes.ts";
import type { GeoMatch, Policy } from "./types.ts";

/** Branches of one policy, those of its branches included: each has a plan for every region. */
export const BRANCHES_MAX = 64;
/** Of a policy with the picker `name` that does not say it. */
export const MACHINES_DEFAULT = 2;

/** Ids of the configuration do not contain it. */
const MARK = "/";

/** A pool or policy in a step with shares. */
export interface WeightedEntry {
  readonly entry: string;
  readonly weight: number;
}

/** The steps of a row in failover order: entries by themselves, and those that share. */
export function stepsOf({ pools, shares = [] }: GeoMatch): (string | readonly WeightedEntry[])[] {
  const steps: (string | readonly WeightedEntry[])[] = [];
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
export const listSharing = createPolicyFilter(hasShares);

export function branchId(parent: string, entry: string): string {
  return `${parent}${MARK}${entry}`;
}

/** The policy that a branch belongs to; the id of a policy stays as it is. */
export function policyOfBranch(id: string): string {
  return id.split(MARK, 1)[0]!;
}

/** What leads to a branch, as in `policy:eu/own`; "" for a policy. */
export function wayOfBranch(id: string): string {
  return id.slice(policyOfBranch(id).length + 1);
}

export function isBranch(id: string): boolean {
  return id.includes(MARK);
}

/** The entries that a client is given at one step with shares after the other. */
type Way = readonly string[];

/** Gives all ways through the shares of a policy; of more than BRANCHES_MAX only one more. */
export function createWays(byId: PolicyFinder): (policy: Policy) => readonly Way[] {
  const known = new Map<Policy, readonly Way[]>();
  const bounded = (ways: readonly Way[]): readonly Way[] =>
    [...new Map(ways.map((way) => [way.join(MARK), way])).values()].slice(0, BRANCHES_MAX + 1);
  const ofEntry = (entry: string): readonly Way[] => {
    const named = findNamedPolicy(entry, byId);
    return named === undefined ? [[]] : ofPolicy(named);
  };
  const ofRow = (row: GeoMatch): readonly Way[] => {
    let ways: readonly Way[] = [[]];
    for (const step of stepsOf(row)) {
      const next =
        typeof step === "string"
          ? ofEntry(step)
          : step.flatMap(({ entry }) => ofEntry(entry).map((way) => [entry, ...way]));
      ways = bounded(ways.flatMap((way) => next.map((more) => [...way, ...more])));
    }
    return ways;
  };
  const ofPolicy = (policy: Policy): readonly Way[] => {
    const before = known.get(policy);
    if (before !== undefined) return before;
    // Ends a circle, which check-chains.ts reports.
    known.set(policy, [[]]);
    const ways = bounded(policy.match.flatMap(ofRow));
    known.set(policy, ways);
    return ways;
  };
  return ofPolicy;
}

/** The ids of the branches on these ways, each before its own branches. */
export function branchIds(policy: string, ways: readonly Way[]): readonly string[] {
  const ids = ways.flatMap((way) =>
    way.map((_, i) => way.slice(0, i + 1).reduce(branchId, policy)),
  );
  return [...new Set(ids)];
}

const expanded = new WeakMap<readonly Policy[], readonly Policy[]>();

/** The policies, each followed by its branches. A branch has the options and rows of its policy. */
export function withBranches(policies: readonly Policy[]): readonly Policy[] {
  const before = expanded.get(policies);
  if (before !== undefined) return before;
  const all = listSharing(policies).length > 0 ? expand(policies) : policies;
  expanded.set(policies, all);
  return all;
}

function expand(policies: readonly Policy[]): readonly Policy[] {
  const waysOf = createWays(createPolicyFinder(policies));
  return policies.flatMap((policy) => {
    if (!hasShares(policy) && namedBy(policy).length === 0) return policy;
    // The stage is decided before the branch.
    const { staged: _staged, ...options } = policy;
    const branch = (id: string): Policy => {
      const copyOf = policy.copyOf && branchId(policy.copyOf, wayOfBranch(id));
      return { ...options, id, ...(copyOf && { copyOf }) };
    };
    return [policy, ...branchIds(policy.id, waysOf(policy)).map(branch)];
  });
}
