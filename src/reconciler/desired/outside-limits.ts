// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps endpoints from outside within what the table and the signer can take, so that a source that
 * grows too much never causes a table or a configuration to be refused.
 *
 * The newest endpoints of the largest sources are left out. So those that serve stay, and a small
 * source can still replace its endpoints while another one has run wild.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import { budgetOf } from "../../serving/sign/budget.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { byCode } from "../../steering/resource/decode/decode-rows.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import { policiesIn } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Endpoint, Pool, Zone } from "../../steering/resource/types.ts";

/** Endpoints of one source, or addresses of one host endpoint, for which a pool has no room. */
export interface Cut {
  readonly pool: string;
  readonly from: NonNullable<Endpoint["from"]>;
  readonly count: number;
  readonly why: string;
}

export interface Limited<S> {
  readonly state: S;
  readonly cuts: readonly Cut[];
}

export interface Limits {
  /** `node.signing.variantsMax`. */
  readonly variantsMax: number;
  readonly endpointsMax?: number;
}

/** Its result has the same pools as the last one where they have not changed. */
export function createLimiter(): <S extends DesiredState>(state: S, limits: Limits) => Limited<S> {
  const signedIn = createFilter<Zone>(
    apexOf,
    (zone) => zone.steered.length > 0 && isToBeSigned(zone),
  );
  let last = new Map<string, Pool>();
  let lastList: readonly Pool[] = [];
  return (state, { variantsMax, endpointsMax = ENDPOINTS_MAX }) => {
    const { policies } = state;
    if (!state.pools.some(hasOutside)) return { state, cuts: [] };
    const zones = [...signedIn(state.zones).values()];
    const cuts: Cut[] = [];
    let pools = state.pools;
    const excess = pools.reduce((sum, { endpoints }) => sum + endpoints.length, 0) - endpointsMax;
    if (excess > 0) {
      const why = `a configuration has at most ${endpointsMax} endpoints`;
      const queue = queueOf(pools);
      pools = without(pools, queue.slice(-excess), why, cuts);
    }
    const signatures = (own: readonly Pool[]) =>
      budgetOf({ pools: own, policies, zones }).signatures;
    if (zones.length > 0 && signatures(pools) > variantsMax) {
      const why = `signed names would need more than ${variantsMax} signatures (node.signing.variantsMax)`;
      const signed = poolsBehind(zones, state);
      const queue = queueOf(pools.filter(({ id }) => signed.has(id)));
      const fits = (kept: number) => signatures(without(pools, queue.slice(kept))) <= variantsMax;
      // If the written endpoints are too many already, leaving out others does not help.
      if (fits(0)) pools = without(pools, queue.slice(mostThat(fits, queue.length)), why, cuts);
    }
    if (cuts.length === 0) return { state, cuts };
    pools = pools.map((pool) => (sameValue(last.get(pool.id), pool) ? last.get(pool.id)! : pool));
    if (pools.length !== lastList.length || pools.some((pool, i) => pool !== lastList[i])) {
      [last, lastList] = [new Map(pools.map((pool) => [pool.id, pool])), pools];
    }
    return { state: { ...state, pools: lastList }, cuts };
  };
}

const outside = new WeakMap<Pool, boolean>();

export function hasOutside(pool: Pool): boolean {
  if (!outside.has(pool)) {
    outside.set(
      pool,
      pool.endpoints.some(({ from }) => from !== undefined),
    );
  }
  return outside.get(pool)!;
}

function poolsBehind(zones: readonly Zone[], { policies }: DesiredState): ReadonlySet<string> {
  const byId = new Map(policies.map((one) => [one.id, one]));
  const used = [...new Set(zones.flatMap(({ steered }) => policiesIn(steered)))];
  return new Set(
    used.flatMap((id) => (byId.has(id) ? [...reachOf(byId.get(id)!, byId).pools] : [])),
  );
}

interface Queued {
  readonly pool: string;
  readonly endpoint: Endpoint;
  readonly from: Cut["from"];
  readonly sinceMs: number;
}

/** The oldest endpoint of each origin, then the second oldest, and so on. Addresses follow their host. */
function queueOf(pools: readonly Pool[]): readonly Queued[] {
  const ranked = pools.flatMap(({ id: pool, endpoints }) => {
    const origins = new Map(endpoints.map(({ id, from }) => [id, from]));
    const queued = endpoints.flatMap((endpoint): Queued[] => {
      if (endpoint.from === undefined) return [];
      const from =
        ("endpoint" in endpoint.from && origins.get(endpoint.from.endpoint)) || endpoint.from;
      if ("endpoint" in from) return [{ pool, endpoint, from, sinceMs: 0 }];
      return [{ pool, endpoint, from: { source: from.source }, sinceMs: from.sinceMs ?? 0 }];
    });
    return [...Map.groupBy(queued, originText).values()].flatMap((own) =>
      own
        .sort((a, b) => a.sinceMs - b.sinceMs || byCode(a.endpoint.id, b.endpoint.id))
        .map((one, rank) => ({ one, rank })),
    );
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ one }) => one);
}

const originText = ({ from }: Queued): string =>
  "source" in from ? `${from.source}:` : from.endpoint;

function without(pools: readonly Pool[], left: readonly Queued[], why = "", cuts: Cut[] = []) {
  const byPool = Map.groupBy(left, ({ pool }) => pool);
  return pools.map((pool) => {
    const own = byPool.get(pool.id);
    if (own === undefined) return pool;
    for (const all of Map.groupBy(own, originText).values()) {
      cuts.push({ pool: pool.id, from: all[0]!.from, count: all.length, why });
    }
    const gone = new Set(own.map(({ endpoint }) => endpoint));
    return { ...pool, endpoints: pool.endpoints.filter((one) => !gone.has(one)) };
  });
}

/** `fits(0)` holds, and `fits(limit)` does not. */
function mostThat(fits: (count: number) => boolean, limit: number): number {
  let [good, bad] = [0, limit];
  while (bad - good > 1) {
    const middle = (good + bad) >> 1;
    if (fits(middle)) good = middle;
    else bad = middle;
  }
  return good;
}
