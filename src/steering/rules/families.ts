// SPDX-License-Identifier: Apache-2.0
/**
 * Finds shares whose branches differ in their address families, in a policy without the option
 * `families`. No default is right there: either a small branch gets all queries of one family, or some
 * clients get empty answers.
 *
 * This is no check of the configuration's reader, because stored policies must still be served. Plans then
 * keep the shares (F4 of forks.ts), as they do if a host name or a source changes the families.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { indexById } from "../../base/common/remembered.ts";
import { collectPolicyReach, findNamedPolicy } from "../resource/chain.ts";
import type { PlaceOf } from "../resource/place.ts";
import { sampleEndpoints } from "../resource/sample-endpoints.ts";
import { listPoliciesWithShares, listRuleSteps } from "../resource/shares.ts";
import { listSteeringRows } from "../resource/steered-names.ts";
import type { DesiredState, GeoMatch, Policy, Pool } from "../resource/types.ts";

type Steering = Pick<DesiredState, "pools" | "policies" | "zones">;

const FAMILIES = [
  { key: "v6", name: "IPv6", type: "AAAA" },
  { key: "v4", name: "IPv4", type: "A" },
] as const;

/** Errors STEER_FAMILY, at most one for each policy. */
export function findFamilyFaults(state: Steering, placeOf: PlaceOf): readonly Fault[] {
  return listUnequalShares(state).map((shares) => createFamilyFault(shares, placeOf));
}

export function createFamilyFault(
  { id, location, detail }: UnequalShares,
  placeOf: PlaceOf,
): Fault {
  return fault("STEER_FAMILY", placeOf(["policies", id, "match", location], "key"), detail);
}

interface UnequalShares {
  /** The id of the policy. */
  readonly id: string;
  readonly location: string;
  readonly detail: string;
}

function listUnequalShares(state: Steering): readonly UnequalShares[] {
  const undecided = listPoliciesWithShares(state.policies).filter(
    ({ id, families }) => families === undefined && !isHidden(id),
  );
  if (undecided.length === 0) return [];

  const [policies, pools] = [indexById(state.policies), indexById(state.pools)];
  const reachOf = (entry: string) => {
    const named = findNamedPolicy(entry, policies);
    const reach = named ? collectPolicyReach(named, policies) : { policies: [], pools: [entry] };
    return {
      pools: [...reach.pools].flatMap((id) => pools.get(id) ?? []),
      isDecided: [...reach.policies].some(({ families }) => families !== undefined),
    };
  };

  const found = undecided.flatMap(({ id, match }) =>
    match
      .flatMap((row) =>
        describeUnequalShares(row, reachOf).map((text) => ({
          id,
          location: row.location,
          detail: `policy ${id}, rule ${row.location}: ${text}`,
        })),
      )
      .slice(0, 1),
  );
  if (found.length === 0) return [];
  const dualStack = listDualStackPolicies(state, policies);
  return found.filter(({ id }) => dualStack.has(id));
}

/** The unequal shares that a change brings. Those that are served already do not block it. */
export function listNewUnequalShares(before: Steering, after: Steering): readonly UnequalShares[] {
  const found = listUnequalShares(after);
  if (found.length === 0) return found;
  const known = new Set(listUnequalShares(before).map(({ id }) => id));
  return found.filter(({ id }) => !known.has(id));
}

/** `isDecided`: the entry is a policy that has the option `families`. */
type ReachOf = (entry: string) => { readonly pools: readonly Pool[]; readonly isDecided: boolean };

function describeUnequalShares(row: GeoMatch, reachOf: ReachOf): readonly string[] {
  return listRuleSteps(row).flatMap((step) => {
    if (typeof step === "string") return [];

    const branches = step
      .filter(({ weight }) => weight > 0)
      .map(({ entry }) => ({ entry, ...reachOf(entry) }));
    return FAMILIES.flatMap(({ key, name, type }) => {
      const hasFamily = (pool: Pool): boolean =>
        sampleEndpoints(pool).some((endpoint) => endpoint[key] !== null && !endpoint.from);
      const lacking = branches.find(
        ({ pools, isDecided }) =>
          !isDecided &&
          pools.every(isWritten) &&
          pools.some(hasEndpoints) &&
          !pools.some(hasFamily),
      );
      const having = branches.find(({ pools }) => pools.some(hasFamily));
      if (lacking === undefined || having === undefined) return [];
      return (
        `${having.entry} has ${name} addresses, and ${lacking.entry} has none. Add them, or write \`families: together\` ` +
        `to keep the shares, or \`families: apart\` to answer all ${type} queries from ${having.entry}`
      );
    });
  });
}

/** The addresses of host names and sources are not known in advance. */
const isWritten = (pool: Pool): boolean =>
  !pool.discover && sampleEndpoints(pool).every(({ host }) => host === undefined);

const hasEndpoints = ({ endpoints }: Pool): boolean => endpoints.length > 0;

/** Ids of the policies that answer A and AAAA of a name, and of those that they name. */
function listDualStackPolicies(
  { zones }: Pick<DesiredState, "zones">,
  policies: ReadonlyMap<string, Policy>,
): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { steered } of zones) {
    for (const { policy: policyId, types } of listSteeringRows(steered)) {
      const steeringPolicy = policies.get(policyId);
      if (!steeringPolicy || ids.has(policyId) || !types.includes("A") || !types.includes("AAAA"))
        continue;
      for (const { id } of collectPolicyReach(steeringPolicy, policies).policies) ids.add(id);
    }
  }
  return ids;
}
