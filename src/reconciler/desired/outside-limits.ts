// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the "outside" endpoints, which come from discovery sources and host name lookups, to what
 * the table and the signer can take. So a source that grows too much never causes a table or a
 * configuration to be refused. The "origin" of such an endpoint (`from`) is its source, or the
 * configured endpoint whose host name gave its address.
 *
 * The newest endpoints of the largest sources are left out. So the endpoints in service stay, and a
 * small source can still replace its endpoints while another one grows without bound.
 */
import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import { computeSignatureBudget } from "../../serving/sign/budget.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { compareByCodeUnits } from "../../steering/resource/decode/decode-rows.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import { listSteeredPolicyIds } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Endpoint, Pool, Zone } from "../../steering/resource/types.ts";

/** The endpoints of one origin that were left out of a pool. */
export interface Cut {
  readonly pool: string;
  /** The origin: a discovery source, or the endpoint whose host name was looked up. */
  readonly from: NonNullable<Endpoint["from"]>;
  readonly count: number;
  /** The limit that was exceeded, in words for the operator. */
  readonly why: string;
}

export interface Limited<S> {
  readonly state: S;
  /** Empty if nothing was left out. */
  readonly cuts: readonly Cut[];
}

export interface Limits {
  /** The most signatures that steered names may need (`node.signing.variantsMax`). */
  readonly variantsMax: number;
  readonly endpointsMax?: number;
}

/** Returns a function that applies the limits to a state. Its results reuse the objects of unchanged pools. */
export function createLimiter(): <S extends DesiredState>(state: S, limits: Limits) => Limited<S> {
  const filterSignedZones = createFilter<Zone>(
    apexOf,
    (zone) => zone.steered.length > 0 && isToBeSigned(zone),
  );
  const reuseEqualPools = createPoolReuser();

  return (state, { variantsMax, endpointsMax = ENDPOINTS_MAX }) => {
    if (!state.pools.some(hasOutsideEndpoints)) return { state, cuts: [] };

    const signedZones = [...filterSignedZones(state.zones).values()];
    const cuts: Cut[] = [];
    let pools = limitEndpoints(state.pools, endpointsMax, cuts);
    if (signedZones.length > 0) {
      const input = { pools, policies: state.policies, zones: signedZones };
      pools = limitSignatures(input, variantsMax, cuts);
    }

    if (cuts.length === 0) return { state, cuts };
    return { state: { ...state, pools: reuseEqualPools(pools) }, cuts };
  };
}

function limitEndpoints(pools: readonly Pool[], endpointsMax: number, cuts: Cut[]) {
  const excess = pools.reduce((sum, { endpoints }) => sum + endpoints.length, 0) - endpointsMax;
  if (excess <= 0) return pools;

  const why = `a configuration has at most ${endpointsMax} endpoints`;
  return removeEndpoints(pools, rankOutsideEndpoints(pools).slice(-excess), why, cuts);
}

/** Only the pools that these signed zones use lose endpoints. */
function limitSignatures(
  { pools, policies, zones }: Pick<DesiredState, "pools" | "policies"> & { zones: readonly Zone[] },
  variantsMax: number,
  cuts: Cut[],
) {
  const countSignatures = (candidate: readonly Pool[]): number =>
    computeSignatureBudget({ pools: candidate, policies, zones }).signatures;
  const isExceeded = countSignatures(pools) > variantsMax;
  if (!isExceeded) return pools;

  const signedPoolIds = findReachablePools(zones, policies);
  const ranking = rankOutsideEndpoints(pools.filter(({ id }) => signedPoolIds.has(id)));
  const fits = (kept: number) =>
    countSignatures(removeEndpoints(pools, ranking.slice(kept))) <= variantsMax;
  // If the configured endpoints alone are too many, leaving out discovered ones does not help.
  if (!fits(0)) return pools;

  const keptCount = findLargestFitting(fits, ranking.length);
  const why = `signed names would need more than ${variantsMax} signatures (node.signing.variantsMax)`;
  return removeEndpoints(pools, ranking.slice(keptCount), why, cuts);
}

/** Returns a function that replaces pools, and their whole list, with the equal objects of its last result. */
function createPoolReuser(): (pools: readonly Pool[]) => readonly Pool[] {
  let lastById = new Map<string, Pool>();
  let lastList: readonly Pool[] = [];

  return (limited) => {
    const pools = limited.map((pool) =>
      sameValue(lastById.get(pool.id), pool) ? lastById.get(pool.id)! : pool,
    );
    const hasChanged =
      pools.length !== lastList.length || pools.some((pool, i) => pool !== lastList[i]);
    if (hasChanged) {
      lastById = new Map(pools.map((pool) => [pool.id, pool]));
      lastList = pools;
    }
    return lastList;
  };
}

/** An endpoint with `from` comes from outside. The others are configured. */
const hasOutsideEndpoints = remembered((pool: Pool) =>
  pool.endpoints.some(({ from }) => from !== undefined),
);

/** The ids of all pools that the steered names of these zones can answer from. */
function findReachablePools(
  zones: readonly Zone[],
  policies: DesiredState["policies"],
): ReadonlySet<string> {
  const byId = new Map(policies.map((policy) => [policy.id, policy]));
  const used = [...new Set(zones.flatMap(({ steered }) => listSteeredPolicyIds(steered)))];
  return new Set(
    used.flatMap((id) => (byId.has(id) ? [...collectPolicyReach(byId.get(id)!, byId).pools] : [])),
  );
}

interface OutsideEndpoint {
  readonly pool: string;
  readonly endpoint: Endpoint;
  readonly from: Cut["from"];
  /** When the source first had the endpoint. It is 0 if unknown, and for the addresses of a configured host. */
  readonly sinceMs: number;
}

/**
 * Orders the outside endpoints by their right to stay: the oldest of each origin, then the second
 * oldest, and so on. Sources with a1, a2, a3 and with b1 give a1, b1, a2, a3, so the larger source
 * loses its newest first. The addresses of a discovered host count towards that host's source.
 */
function rankOutsideEndpoints(pools: readonly Pool[]): readonly OutsideEndpoint[] {
  const ranked = pools.flatMap(({ id: pool, endpoints }) => {
    const origins = new Map(endpoints.map(({ id, from }) => [id, from]));
    const outsideEndpoints = endpoints.flatMap((endpoint): OutsideEndpoint[] => {
      if (endpoint.from === undefined) return [];
      // An address names its host endpoint as origin. If that host comes from a source itself, the
      // source is taken.
      const originOfHost = "endpoint" in endpoint.from ? origins.get(endpoint.from.endpoint) : null;
      const from = originOfHost ?? endpoint.from;
      if ("endpoint" in from) return [{ pool, endpoint, from, sinceMs: 0 }];
      return [{ pool, endpoint, from: { source: from.source }, sinceMs: from.sinceMs ?? 0 }];
    });

    return [...Map.groupBy(outsideEndpoints, originText).values()].flatMap((ofOrigin) =>
      ofOrigin
        .sort((a, b) => a.sinceMs - b.sinceMs || compareByCodeUnits(a.endpoint.id, b.endpoint.id))
        .map((entry, rank) => ({ entry, rank })),
    );
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ entry }) => entry);
}

/** A key for the origin. The colon keeps a source apart from an endpoint of the same name. */
const originText = ({ from }: OutsideEndpoint): string =>
  "source" in from ? `${from.source}:` : from.endpoint;

/** Returns the pools without the endpoints of `leftOut`, and appends a `Cut` for each origin to `cuts`. */
function removeEndpoints(
  pools: readonly Pool[],
  leftOut: readonly OutsideEndpoint[],
  why = "",
  cuts: Cut[] = [],
) {
  const byPool = Map.groupBy(leftOut, ({ pool }) => pool);
  return pools.map((pool) => {
    const ofPool = byPool.get(pool.id);
    if (ofPool === undefined) return pool;

    for (const ofOrigin of Map.groupBy(ofPool, originText).values()) {
      cuts.push({ pool: pool.id, from: ofOrigin[0]!.from, count: ofOrigin.length, why });
    }
    const gone = new Set(ofPool.map(({ endpoint }) => endpoint));
    return { ...pool, endpoints: pool.endpoints.filter((endpoint) => !gone.has(endpoint)) };
  });
}

/** A binary search. `fits(0)` must be true, and `fits(limit)` false. */
function findLargestFitting(fits: (count: number) => boolean, limit: number): number {
  let good = 0;
  let bad = limit;
  while (bad - good > 1) {
    const middle = (good + bad) >> 1;
    if (fits(middle)) good = middle;
    else bad = middle;
  }
  return good;
}
