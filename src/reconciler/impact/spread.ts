// SPDX-License-Identifier: Apache-2.0
/** How plans divide their clients among sites and endpoints. */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { createWeights } from "../../steering/planning/destinations.ts";
import type { PlannedWith } from "../../steering/planning/state.ts";
import { partsOfBranches } from "../../steering/rules/forks.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";

/** The part of a pool at a POP, as `pool pop`. */
export type PoolAtPopKey = string;

export const siteOf = (pool: string, pop: string): PoolAtPopKey => `${pool} ${pop}`;

export function partsOfSite(site: PoolAtPopKey): { readonly pop: string; readonly pool: string } {
  const [pool, pop] = site.split(" ");
  return { pop: pop!, pool: pool! };
}

export function add<K>(sums: Map<K, number>, key: K, amount: number): void {
  sums.set(key, (sums.get(key) ?? 0) + amount);
}

/** Some clients. */
export interface Amount {
  /** Queries per second. */
  rate: number;
  /** The rate, and a trace of the size of their regions for where there is none. */
  weight: number;
  /** In the unit of the reports; NaN if it is not known. */
  load: number;
}

/** The endpoints that some groups answer with in one family, in parts of 1. Many plans share one. */
export interface Outlet {
  readonly endpoints: ReadonlyMap<string, number>;
  readonly sites: ReadonlyMap<PoolAtPopKey, number>;
  /** The sum of the clients that were sent here. */
  readonly received: Amount;
}

type Outlets = readonly { readonly outlet: Outlet; readonly part: number }[];

/** How a plan divides its clients, in parts of 1. */
export interface Spread {
  readonly outlets: Outlets;
  readonly sites: ReadonlyMap<PoolAtPopKey, number>;
  /** IPv4 and IPv6 go to different sites. */
  readonly isByFamily: boolean;
}

export const NOWHERE: Spread = { outlets: [], sites: new Map(), isByFamily: false };

export function addAmount(
  sum: Amount,
  { rate, weight, load }: Readonly<Amount>,
  part: number,
): void {
  sum.rate += part * rate;
  sum.weight += part * weight;
  sum.load += part * load;
}

/** `outlets` has all that `findSpread` has met so far. */
export function createSpreads(planned: PlannedWith) {
  const { endpoints: index } = planned;
  const weightsOf = createWeights({ planned }, ({ id }) => id);
  const outlets = new Map<string, Outlet>();

  const makeOutlet = (weights: ReadonlyMap<string, number>): Outlet => {
    const all = weights.values().reduce((sum, weight) => sum + weight, 0);
    const [endpoints, sites] = [new Map<string, number>(), new Map<PoolAtPopKey, number>()];
    for (const [id, weight] of weights) {
      const { pool, pop } = index.endpoints[index.at.get(id)!]!;
      endpoints.set(id, weight / all);
      add(sites, siteOf(pool, pop.id), weight / all);
    }
    return { endpoints, sites, received: { rate: 0, weight: 0, load: 0 } };
  };

  const describeEntries = remembered(({ entries }: RegionPlan) =>
    entries.map(({ group, families, part }) => `${group}.${families}.${part}`).join(),
  );

  const listOutlets = (plan: RegionPlan, flag: number): Outlets => {
    const { branches, entries } = plan;
    if (!entries.some(({ families }) => families & flag)) return [];
    if (branches !== undefined)
      return mixOutlets(
        branches.map((branch) => listOutlets(branch.plan, flag)),
        partsOfBranches(branches, flag),
      );

    const outlet = getOrCompute(outlets, `${flag} ${describeEntries(plan)}`, () =>
      makeOutlet(weightsOf(plan, flag)),
    );
    return outlet.sites.size === 0 ? [] : [{ outlet, part: 1 }];
  };

  /** Queries are not counted by type, so A and AAAA count as equally frequent. */
  const findSpread = (plan: RegionPlan): Spread => {
    const [v4, v6] = [listOutlets(plan, endpointFlags.V4), listOutlets(plan, endpointFlags.V6)];
    const all =
      v4.length + v6.length > 0
        ? mixOutlets([v4, v6], [1, 1])
        : listOutlets(plan, endpointFlags.OTHER);
    const sites = sumSites(all);
    const hasBoth = v4.length > 0 && v6.length > 0;
    const isByFamily = hasBoth && [v4, v6].some((own) => sumSites(own).size < sites.size);
    return { outlets: all, sites, isByFamily };
  };
  return { outlets, findSpread };
}

/** An empty list leaves its weight to the others. */
function mixOutlets(lists: readonly Outlets[], weights: readonly number[]): Outlets {
  const all = weights.reduce((sum, weight, i) => sum + (lists[i]!.length > 0 ? weight : 0), 0);
  const mixed: Outlets[number][] = [];
  weights.forEach((weight, i) => {
    if (weight === 0) return;
    for (const { outlet, part } of lists[i]!) mixed.push({ outlet, part: (part * weight) / all });
  });
  return mixed;
}

function sumSites(outlets: Outlets): ReadonlyMap<PoolAtPopKey, number> {
  if (outlets.length === 1) return outlets[0]!.outlet.sites;

  const sites = new Map<PoolAtPopKey, number>();
  for (const { outlet, part } of outlets) {
    for (const [site, own] of outlet.sites) add(sites, site, part * own);
  }
  return sites;
}
