// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the spread of a region's plan: the fraction of its clients that goes to each site and
 * endpoint. A site is the part of a pool at one POP.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { createPlanWeights } from "../../steering/planning/plan-weights.ts";
import type { PlannedWith } from "../../steering/planning/state.ts";
import { computeBranchParts } from "../../steering/rules/forks.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";

/** The part of a pool at a POP, as `pool pop`. */
export type PoolAtPopKey = string;

export const toPoolAtPopKey = (pool: string, pop: string): PoolAtPopKey => `${pool} ${pop}`;

export function splitPoolAtPopKey(site: PoolAtPopKey): {
  readonly pop: string;
  readonly pool: string;
} {
  const [pool, pop] = site.split(" ");
  return { pop: pop!, pool: pool! };
}

export function addToKeyedSum<K>(sums: Map<K, number>, key: K, amount: number): void {
  sums.set(key, (sums.get(key) ?? 0) + amount);
}

/** The size of a set of clients, in three measures. */
export interface Amount {
  /** Queries per second. */
  rate: number;
  /**
   * The rate plus a tiny amount for the size of the regions, so that regions without queries can be
   * ranked too.
   */
  weight: number;
  /** In the unit of the reports; NaN if it is not known. */
  load: number;
}

/**
 * One weighted set of endpoints that a plan answers with in one address family. Both maps give
 * fractions of its clients: by endpoint id, and by site. Many plans share one outlet.
 */
export interface Outlet {
  readonly endpoints: ReadonlyMap<string, number>;
  readonly sites: ReadonlyMap<PoolAtPopKey, number>;
  /** The sum of the clients that were sent here. */
  readonly received: Amount;
}

type Outlets = readonly { readonly outlet: Outlet; readonly part: number }[];

/** How a plan divides its clients. The fractions add up to 1. */
export interface Spread {
  readonly outlets: Outlets;
  readonly sites: ReadonlyMap<PoolAtPopKey, number>;
  /** IPv4 and IPv6 go to different sites. */
  readonly isByFamily: boolean;
}

/** The spread of clients that get no endpoint. */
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

/** Returns `findSpread`, and the map in which it collects all outlets that it creates. */
export function createSpreads(planned: PlannedWith) {
  // `index.at` gives the position of an endpoint id in `index.endpoints`.
  const { endpoints: index } = planned;
  const weightsOf = createPlanWeights({ planned }, ({ id }) => id);
  const outlets = new Map<string, Outlet>();

  const makeOutlet = (weights: ReadonlyMap<string, number>): Outlet => {
    const totalWeight = weights.values().reduce((sum, weight) => sum + weight, 0);
    const [endpoints, sites] = [new Map<string, number>(), new Map<PoolAtPopKey, number>()];
    for (const [id, weight] of weights) {
      const { pool, pop } = index.endpoints[index.at.get(id)!]!;
      endpoints.set(id, weight / totalWeight);
      addToKeyedSum(sites, toPoolAtPopKey(pool, pop.id), weight / totalWeight);
    }
    return { endpoints, sites, received: { rate: 0, weight: 0, load: 0 } };
  };

  // Returns a key that is equal for plans that answer alike. Each entry of a plan names a group of
  // endpoints, the address families that it serves (as bits), and its part of the clients.
  const describeEntries = remembered(({ entries }: RegionPlan) =>
    entries.map(({ group, families, part }) => `${group}.${families}.${part}`).join(),
  );

  // Returns the outlets of a plan for one address family; `flag` is from `endpointFlags`. A plan
  // with branches (shares) mixes the outlets of its branches. Any other has one outlet, or none if
  // it has no endpoint of that family.
  const listOutlets = (plan: RegionPlan, flag: number): Outlets => {
    const { branches, entries } = plan;
    if (!entries.some(({ families }) => families & flag)) return [];
    if (branches !== undefined)
      return mixOutlets(
        branches.map((branch) => listOutlets(branch.plan, flag)),
        computeBranchParts(branches, flag),
      );

    const outlet = getOrCompute(outlets, `${flag} ${describeEntries(plan)}`, () =>
      makeOutlet(weightsOf(plan, flag)),
    );
    return outlet.sites.size === 0 ? [] : [{ outlet, part: 1 }];
  };

  /** Queries are not counted by type, so A and AAAA count as equally frequent. */
  const findSpread = (plan: RegionPlan): Spread => {
    const [v4, v6] = [listOutlets(plan, endpointFlags.V4), listOutlets(plan, endpointFlags.V6)];
    // Only a plan without addresses uses its endpoints of other record types.
    const mixed =
      v4.length + v6.length > 0
        ? mixOutlets([v4, v6], [1, 1])
        : listOutlets(plan, endpointFlags.OTHER);

    const sites = sumSites(mixed);
    const hasBoth = v4.length > 0 && v6.length > 0;
    // True if one family lacks a site that the other has.
    const isByFamily =
      hasBoth && [v4, v6].some((familyOutlets) => sumSites(familyOutlets).size < sites.size);
    return { outlets: mixed, sites, isByFamily };
  };
  return { outlets, findSpread };
}

/**
 * Combines lists of outlets in proportion to their weights. The weight of an empty list goes to the
 * others.
 */
function mixOutlets(lists: readonly Outlets[], weights: readonly number[]): Outlets {
  const totalWeight = weights.reduce(
    (sum, weight, i) => sum + (lists[i]!.length > 0 ? weight : 0),
    0,
  );
  const mixed: Outlets[number][] = [];
  weights.forEach((weight, i) => {
    if (weight === 0) return;
    for (const { outlet, part } of lists[i]!)
      mixed.push({ outlet, part: (part * weight) / totalWeight });
  });
  return mixed;
}

function sumSites(outlets: Outlets): ReadonlyMap<PoolAtPopKey, number> {
  if (outlets.length === 1) return outlets[0]!.outlet.sites;

  const sites = new Map<PoolAtPopKey, number>();
  for (const { outlet, part } of outlets) {
    for (const [site, sitePart] of outlet.sites) addToKeyedSum(sites, site, part * sitePart);
  }
  return sites;
}
