// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the spread of a region's plan: the fraction of its clients that goes to each site and
 * endpoint. A site is the part of a pool at one POP.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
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

const KINDS = [endpointFlags.V4, endpointFlags.V6, endpointFlags.OTHER];

/** How a plan divides its clients. The fractions add up to 1. */
export class Spread {
  /** The outlets for each of KINDS. */
  readonly byKind: readonly Outlets[];
  readonly outlets: Outlets;
  #sites: ReadonlyMap<PoolAtPopKey, number> | undefined;
  #isByFamily: boolean | undefined;

  constructor(byKind: readonly Outlets[]) {
    const [v4 = [], v6 = [], other = []] = byKind;
    this.byKind = byKind;
    // Queries are not counted by type, so A and AAAA count as equally frequent. Only a plan without
    // addresses uses its endpoints of other record types.
    if (v4.length > 0 && v6.length > 0) this.outlets = mixOutlets([v4, v6], [1, 1]);
    else this.outlets = v4.length > 0 ? v4 : v6.length > 0 ? v6 : other;
  }

  get sites(): ReadonlyMap<PoolAtPopKey, number> {
    this.#sites ??= sumSites(this.outlets);
    return this.#sites;
  }

  /** Whether IPv4 or IPv6 lacks a site that the other has. */
  get isByFamily(): boolean {
    const isPart = (outlets: Outlets): boolean =>
      outlets !== this.outlets && outlets.length > 0 && sumSites(outlets).size < this.sites.size;
    this.#isByFamily ??= this.byKind.slice(0, 2).some(isPart);
    return this.#isByFamily;
  }
}

/** The spread of clients that get no endpoint. */
export const NOWHERE = new Spread(KINDS.map(() => []));

export function addAmount(
  sum: Amount,
  { rate, weight, load }: Readonly<Amount>,
  part: number,
): void {
  sum.rate += part * rate;
  sum.weight += part * weight;
  sum.load += part * load;
}

/** Returns `findSpread`, and the list in which it collects all outlets that it creates. */
export function createSpreads(planned: PlannedWith) {
  // `index.at` gives the position of an endpoint id in `index.endpoints`.
  const { endpoints: index } = planned;
  const weightsOf = createPlanWeights({ planned }, ({ id }) => id);
  const outlets: Outlet[] = [];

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

  // A plan without shares has one outlet for a family, or none if it has no endpoint of it. Each
  // entry names a group of endpoints, the families that it serves (as bits), and its part of the
  // clients.
  const spreads = new Map<string, Spread>();
  const spreadEntries = (plan: RegionPlan): Spread => {
    const key = plan.entries.map(({ group, families, part }) => `${group}.${families}.${part}`);
    const listOutlets = (flag: number): Outlets => {
      const weights = weightsOf(plan, flag);
      if (weights.size === 0) return [];
      outlets.push(makeOutlet(weights));
      return [{ outlet: outlets.at(-1)!, part: 1 }];
    };
    return getOrCompute(spreads, key.join(), () => new Spread(KINDS.map(listOutlets)));
  };

  /** `known` are the spreads of the plan's branches (shares), if the caller has them. */
  const findSpread = (plan: RegionPlan, known?: readonly Spread[]): Spread => {
    const { branches } = plan;
    if (branches === undefined) return spreadEntries(plan);

    const inner = known ?? branches.map((branch) => findSpread(branch.plan));
    const mix = (flag: number, kind: number): Outlets =>
      mixOutlets(
        inner.map(({ byKind }) => byKind[kind]!),
        computeBranchParts(branches, flag),
      );
    return new Spread(KINDS.map(mix));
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
