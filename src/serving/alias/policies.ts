// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the hidden policies of ALIAS records to a desired state, with their pools, one POP and one
 * map. An ALIAS is answered like a steered name, from a policy that is generated here and that the
 * operator does not see.
 *
 * Invariants
 *   H1  Every ALIAS id gets a policy, since a zone that names a missing one cannot be published.
 *   H2  Hidden resources never exceed a limit of the table, which would then refuse all steering.
 *       An ALIAS for which there is no room fails alone.
 */

import { HIDDEN_ID } from "../../base/common/alias-id.ts";
import { ANSWERS_MAX, ENDPOINTS_MAX, POLICY_REGIONS_MAX } from "../../base/layout/limits.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { countPlanRows } from "../../steering/resource/equal-policies.ts";
import { ALIAS_TTL_OPTIONS } from "../../steering/resource/gen/policy-options.ts";
import { policyOfBranch, withBranches } from "../../steering/resource/shares.ts";
import type { DesiredState, GeoMap, Policy, Pool, Pop } from "../../steering/resource/types.ts";
import { textDigest } from "../sign/offers.ts";
import { STAGE_POLICIES_MAX } from "../table/plans.ts";
import type { Resolved } from "./resolve.ts";

/** Every endpoint needs a POP. All hidden endpoints share this one. */
const POP: Pop = { id: HIDDEN_ID, latitude: 0, longitude: 0, country: "", capacity: 0 };

/** The map of policies without regions: all clients are in one region. */
const MAP: GeoMap = {
  id: HIDDEN_ID,
  cityFile: "",
  countryFile: "",
  asnFile: "",
  granularity: "continent",
  networks: [],
  asns: [],
  defaultLocation: "EU",
};

/** Kept short, because a target without an address of this family may get one at any time. */
const NEGATIVE_TTL_SECS_MAX = 300;

/** The generated policy of one ALIAS, with the pools that it needs. */
interface Hidden {
  readonly policy: Policy;
  readonly pools: readonly Pool[];
}

export interface WithAliases {
  readonly state: DesiredState;
  /**
   * The resolved targets by ALIAS id. One that lacks room, its policy or its map is marked as
   * failed.
   */
  readonly resolved: ReadonlyMap<string, Resolved>;
}

/**
 * `targets` are the resolved targets by ALIAS id. `regionCount` gives the number of regions of a
 * map, as far as it is known.
 */
export function addAliases(
  state: DesiredState,
  targets: ReadonlyMap<string, Resolved>,
  regionCount: (map: string) => number,
): WithAliases {
  if (targets.size === 0) return { state, resolved: targets };

  // The room that the operator's own resources leave in the table: endpoints, plan rows and
  // policies. A policy that splits its traffic by shares takes several policies in the table, its
  // "branches" (shares.ts). One row and one policy are set aside for each ALIAS, so that even a
  // failed one fits (H1).
  let endpointsLeft = state.pools.reduce<number>(
    (left, pool) => left - pool.endpoints.length,
    ENDPOINTS_MAX,
  );
  const planned = withBranches(state.policies);
  const branches = Map.groupBy(planned, ({ id }) => policyOfBranch(id));
  // A policy takes one plan row for each region of its map, and one more.
  let rowsLeft =
    POLICY_REGIONS_MAX - targets.size - countPlanRows(planned, ({ map }) => regionCount(map) + 1);
  let branchesLeft = STAGE_POLICIES_MAX - planned.length - targets.size;

  const resolved = new Map(targets);
  const pools = new Map<string, Pool>();
  const policies = [...targets.keys()].sort().map((id) => {
    // Marks the ALIAS as failed, and returns a policy that answers SERVFAIL.
    const fail = (note: string): Policy => {
      resolved.set(id, { ...targets.get(id)!, state: "failed", answers: [], notes: [note] });
      return buildFixedPolicy(id, resolved.get(id)!).policy;
    };

    const hidden = buildHiddenPolicy(id, targets.get(id)!, state);
    if (hidden === null) return fail("its policy or its map is not configured");

    const newPools = hidden.pools.filter((pool) => !pools.has(pool.id));
    const endpoints = newPools.reduce((sum, pool) => sum + pool.endpoints.length, 0);
    const { map, copyOf = "" } = hidden.policy;
    // The copy of a steered target needs all branches of the original. The policy itself is counted
    // already.
    const extraBranches = (branches.get(copyOf)?.length ?? 1) - 1;
    if (extraBranches > Math.max(0, branchesLeft))
      return fail("the table has no room for its shares");
    // The one row of a policy without regions is set aside already.
    const rows = map === HIDDEN_ID ? 0 : (regionCount(map) + 1) * (extraBranches + 1);
    if (endpoints > Math.max(0, endpointsLeft) || rows > Math.max(0, rowsLeft)) {
      return fail("the table has no room for its addresses or regions");
    }

    endpointsLeft -= endpoints;
    rowsLeft -= rows;
    branchesLeft -= extraBranches;
    for (const pool of newPools) pools.set(pool.id, pool);
    return hidden.policy;
  });

  const next = {
    ...state,
    pops: appendCached(state.pops, POP),
    maps: appendCached(state.maps, MAP),
    pools: [...state.pools, ...[...pools.keys()].sort().map((id) => pools.get(id)!)],
    policies: [...state.policies, ...policies],
  };
  return { state: next, resolved };
}

/** Caches the results of `appendCached`, so that an unchanged list keeps its identity. */
const appendedLists = new WeakMap<readonly unknown[], readonly unknown[]>();

function appendCached<T>(list: readonly T[], last: T): readonly T[] {
  if (!appendedLists.has(list)) appendedLists.set(list, [...list, last]);
  return appendedLists.get(list) as readonly T[];
}

/**
 * The hidden policy of each resolved target. For a steered target, `original` is the policy that it
 * was copied from; the entry is stale once that policy changes.
 */
const hiddenCache = new WeakMap<Resolved, Hidden & { readonly original: Policy | undefined }>();

/** Returns null if the policy or the map that the target needs is not configured. */
function buildHiddenPolicy(id: string, resolved: Resolved, state: DesiredState): Hidden | null {
  const { policy, map } = resolved;
  const original = policy === undefined ? undefined : findResource(state.policies, policy);
  if (policy !== undefined && !original) return null;
  if (map !== undefined && !findResource(state.maps, map)) return null;

  const cached = hiddenCache.get(resolved);
  if (cached !== undefined && cached.original === original) return cached;

  const hidden = original
    ? copyTargetPolicy(id, original, resolved)
    : buildFixedPolicy(id, resolved);
  hiddenCache.set(resolved, { ...hidden, original });
  return hidden;
}

/**
 * For a steered target: a copy of its policy with capped TTLs. The copy uses the pools of the
 * original, and so has the same health and share of the load.
 */
function copyTargetPolicy(
  id: string,
  original: Policy,
  { name, ttlSecs: ttlSecsMax }: Resolved,
): Hidden {
  const policy = { ...original, id, copyOf: original.id, target: name };
  for (const key of ALIAS_TTL_OPTIONS) {
    const ttlSecs = original[key];
    if (ttlSecs !== undefined) policy[key] = Math.min(ttlSecs, ttlSecsMax);
  }
  return { policy, pools: [] };
}

/**
 * A policy that answers with the resolved addresses, with one `match` row for each region. A row
 * without addresses has no pool, so the option `allDown` decides: NODATA (`none`), or SERVFAIL if
 * the target has no answers at all.
 */
function buildFixedPolicy(id: string, { answers, ttlSecs, map = HIDDEN_ID }: Resolved): Hidden {
  const isKnown = answers.length > 0;
  const rows = (isKnown ? answers : [{ location: "default", addresses: [] }]).map(
    ({ location, addresses }) => ({
      location,
      pools: addresses.length ? [buildAddressPool(addresses)] : [],
    }),
  );

  const policy: Policy = {
    id,
    map: isKnown ? map : HIDDEN_ID,
    match: rows.map(({ location, pools }) => ({ location, pools: pools.map((pool) => pool.id) })),
    order: "weight",
    spread: 1,
    toleranceRatio: 0,
    picker: "all",
    answers: ANSWERS_MAX,
    allDown: isKnown ? "none" : "servfail",
    families: "apart",
    fence: true,
    ttlSecs,
    ttlDegradedSecs: ttlSecs,
    ttlHoldSecs: 0,
    slowStartSecs: 0,
    stickyV4Bits: 24,
    stickyV6Bits: 48,
    client: isKnown && map !== HIDDEN_ID ? "ecs" : "resolver",
    negativeTtlSecs: Math.min(ttlSecs, NEGATIVE_TTL_SECS_MAX),
  };

  return {
    policy,
    pools: [...new Map(rows.flatMap((row) => row.pools).map((pool) => [pool.id, pool])).values()],
  };
}

/** Equal addresses give one pool, whichever records and regions have them. */
function buildAddressPool(addresses: readonly string[]): Pool {
  const endpoints = addresses.map((address) => ({
    id: address,
    pop: HIDDEN_ID,
    v4: address.includes(":") ? null : address,
    v6: address.includes(":") ? address : null,
    target: null,
    weight: 1,
    capacity: 0,
    probeAddress: null,
    probePort: 0,
  }));
  return { id: `${HIDDEN_ID}:${textDigest(addresses)}`, endpoints, probes: [] };
}
