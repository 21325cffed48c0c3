// SPDX-License-Identifier: Apache-2.0
/**
 * Follows references between policies. In a policy's list of pools, the entry `policy:eu` means the
 * answer that the policy `eu` would give the same client. A policy with such entries is an *outer*
 * policy.
 */

import { indexById, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { diffSortedLists } from "../../base/common/sorted-list.ts";
import { createPolicyFilter, createPolicyFinder, type PolicyFinder } from "./changes.ts";
import { listSteeringRows } from "./steered-names.ts";
import type { DesiredState, GeoMatch, Policy } from "./types.ts";

const PREFIX = "policy:";

/** Returns the id of the policy that an entry refers to, or null if the entry is a pool. */
export function policyIdFromEntry(entry: string): string | null {
  return entry.startsWith(PREFIX) ? entry.slice(PREFIX.length) : null;
}

/** Undefined for a pool, and for a policy that does not exist. */
export function findNamedPolicy(entry: string, byId: PolicyFinder): Policy | undefined {
  const id = policyIdFromEntry(entry);
  return id === null ? undefined : byId.get(id);
}

/** Lists the ids of the policies that a policy refers to directly, each once. */
export const listReferencedPolicyIds = remembered(({ match }: Policy): readonly string[] => {
  const named = match.flatMap((row) =>
    row.pools.flatMap((entry) => policyIdFromEntry(entry) ?? []),
  );
  return [...new Set(named)];
});

/** Lists the policies that refer to others. */
export const listOuterPolicies = createPolicyFilter(
  (policy) => listReferencedPolicyIds(policy).length > 0,
);

export interface Reach {
  /** The policy itself, and all that it refers to, directly or indirectly. */
  readonly policies: ReadonlySet<Policy>;
  /** Their pools. A reference to an unknown policy is included as it is written. */
  readonly pools: ReadonlySet<string>;
}

/** Collects all policies and pools that may answer for a policy. */
export function collectPolicyReach(policy: Policy, byId: PolicyFinder): Reach {
  const policies = new Set([policy]);
  const pools = new Set<string>();
  // The loop also visits the policies that are added to the set meanwhile.
  for (const { match } of policies) {
    for (const entry of match.flatMap((row) => row.pools)) {
      const named = findNamedPolicy(entry, byId);
      if (named === undefined) pools.add(entry);
      else policies.add(named);
    }
  }
  return { policies, pools };
}

type PoolsAndPolicies = Pick<DesiredState, "pools" | "policies">;

/**
 * Returns the ids of the policies that were added, removed or changed, or that use such a pool or
 * policy.
 */
export function findChangedPolicies(
  before: PoolsAndPolicies,
  after: PoolsAndPolicies,
): ReadonlySet<string> {
  const pools = findChangedRows(before.pools, after.pools);
  const policies = findChangedRows(before.policies, after.policies);
  if (pools.size + policies.size === 0) return policies;

  for (const { id, match } of pools.size > 0 ? after.policies : []) {
    if (match.some((row) => row.pools.some((pool) => pools.has(pool)))) policies.add(id);
  }
  for (const policy of listOuterPolicies(after.policies)) {
    const named = [
      ...collectPolicyReach(policy, createPolicyFinder(after.policies)).policies,
    ].flatMap(listReferencedPolicyIds);
    if (named.some((id) => policies.has(id))) policies.add(policy.id);
  }
  return policies;
}

function findChangedRows<T extends { readonly id: string }>(
  before: readonly T[],
  after: readonly T[],
): Set<string> {
  const { removed, put } = diffSortedLists(before, after, ({ id }) => id);
  const replaced = indexById(diffSortedLists(after, before, ({ id }) => id).put);
  const changed = put.filter((row) => !sameValue(replaced.get(row.id), row));
  return new Set([...changed.map(({ id }) => id), ...removed]);
}

/**
 * Returns the ids of the policies that other policies refer to, but that no steered name uses
 * directly.
 */
export function findInnerPolicies({
  policies,
  zones,
}: Pick<DesiredState, "policies" | "zones">): ReadonlySet<string> {
  const inner = new Set(listOuterPolicies(policies).flatMap(listReferencedPolicyIds));
  if (inner.size === 0) return inner;
  for (const { steered } of zones)
    for (const { policy } of listSteeringRows(steered)) inner.delete(policy);
  return inner;
}

/**
 * Lists the pools that may serve any client, those of the default row first. Rows for a network or
 * an AS are left out.
 */
export function listSharedPools(match: readonly GeoMatch[]): string[] {
  const rows = match.filter(({ location }) => !/^(net|asn)\//.test(location));
  const isDefault = ({ location }: GeoMatch): boolean => location === "default";
  return [...rows.filter(isDefault), ...rows].flatMap(({ pools }) => pools);
}
