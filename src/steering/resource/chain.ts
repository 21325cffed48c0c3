// SPDX-License-Identifier: Apache-2.0
/**
 * Policies in the lists of other policies: `policy:eu` among pools stands for the answer that the
 * policy `eu` would give the same client.
 */

import { indexById, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { changesOf } from "../../base/common/sorted-list.ts";
import { createPolicyFilter, createPolicyFinder, type PolicyFinder } from "./changes.ts";
import { steeringIn } from "./steered-names.ts";
import type { DesiredState, GeoMatch, Policy } from "./types.ts";

const PREFIX = "policy:";

/** The policy that an entry of a list of pools names; null if it is a pool. */
export function namedPolicy(entry: string): string | null {
  return entry.startsWith(PREFIX) ? entry.slice(PREFIX.length) : null;
}

/** Undefined for a pool, and for a policy that does not exist. */
export function findNamedPolicy(entry: string, byId: PolicyFinder): Policy | undefined {
  const id = namedPolicy(entry);
  return id === null ? undefined : byId.get(id);
}

/** Policies that the rows of `match` name, each once. */
export const namedBy = remembered(({ match }: Policy): readonly string[] => {
  const named = match.flatMap((row) => row.pools.flatMap((one) => namedPolicy(one) ?? []));
  return [...new Set(named)];
});

/** The policies that name others. */
export const listOuterPolicies = createPolicyFilter((policy) => namedBy(policy).length > 0);

export interface Reach {
  /** The policy itself, those that it names, and those that they name. */
  readonly policies: ReadonlySet<Policy>;
  /** Their pools. An entry that names an unknown policy is among them as it is written. */
  readonly pools: ReadonlySet<string>;
}

/** Everything that may answer for a policy. */
export function reachOf(policy: Policy, byId: PolicyFinder): Reach {
  const policies = new Set([policy]);
  const pools = new Set<string>();
  // A set that grows while it is walked is walked to its new end.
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

/** Ids of the policies that have come, gone or changed, or that reach a pool or a policy that has. */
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
    const named = [...reachOf(policy, createPolicyFinder(after.policies)).policies].flatMap(
      namedBy,
    );
    if (named.some((id) => policies.has(id))) policies.add(policy.id);
  }
  return policies;
}

function findChangedRows<T extends { readonly id: string }>(
  before: readonly T[],
  after: readonly T[],
): Set<string> {
  const { removed, put } = changesOf(before, after, ({ id }) => id);
  const replaced = indexById(changesOf(after, before, ({ id }) => id).put);
  const changed = put.filter((row) => !sameValue(replaced.get(row.id), row));
  return new Set([...changed.map(({ id }) => id), ...removed]);
}

/** Policies that answer no name themselves, only for other policies: clients are those of the others. */
export function innerPolicies({
  policies,
  zones,
}: Pick<DesiredState, "policies" | "zones">): ReadonlySet<string> {
  const inner = new Set(listOuterPolicies(policies).flatMap(namedBy));
  if (inner.size === 0) return inner;
  for (const { steered } of zones)
    for (const { policy } of steeringIn(steered)) inner.delete(policy);
  return inner;
}

/** Pools that may serve any client: those of the default row first. */
export function sharedPools(match: readonly GeoMatch[]): string[] {
  const rows = match.filter(({ location }) => !/^(net|asn)\//.test(location));
  const isDefault = ({ location }: GeoMatch): boolean => location === "default";
  return [...rows.filter(isDefault), ...rows].flatMap(({ pools }) => pools);
}
