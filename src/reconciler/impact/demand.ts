// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the load that the clients of each region cause, so that a prediction can move this load with them. A site
 * reports only its total.
 *
 * Load sharing has an estimate for many regions, which allows for the lag of reports behind answers, and in a cluster
 * includes the queries of all servers. The load that these estimates do not explain is divided among a site's other
 * regions, in proportion to their queries. These are, for example, the regions of policies that share by weight.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../../steering/geo/types.ts";
import type { Scene } from "../../steering/planning/moves/scene.ts";
import {
  addToKeyedSum,
  type Choice,
  type SiteKey,
  type Spread,
  toSiteKey,
} from "../../steering/planning/moves/spread.ts";
import type { PlannedWith } from "../../steering/planning/state.ts";
import { computeSiteLoads } from "../../steering/rules/sites.ts";
import type { ImpactJob } from "./job.ts";

/** The size of a set of clients, in three measures. */
export interface Amount {
  /** Queries per second. */
  rate: number;
  /** The rate plus a tiny amount for the size of the regions, so that regions without queries can be ranked too. */
  weight: number;
  /** The load at a site of cost 1; NaN if it is not known. Clients of load 50 add 60 to the report of a site of cost 1.2. */
  load: number;
}

export function addAmount<K>(
  sums: Map<K, Amount>,
  key: K,
  amount: Readonly<Amount>,
  part: number,
): void {
  const sum = getOrCompute(sums, key, () => ({ rate: 0, weight: 0, load: 0 }));
  sum.rate += part * amount.rate;
  sum.weight += part * amount.weight;
  sum.load += part * amount.load;
}

/** The clients of one policy, by region. */
export type Clients = Readonly<Record<keyof Amount, Float64Array>>;

/**
 * The weight of 256 addresses, the unit of `Region.addresses`. All IPv4 addresses together weigh
 * less than one query in half a minute.
 */
const ADDRESS_WEIGHT = 1e-13;

/** Returns the load that a client causes at each site, relative to other sites. `trim` is its logarithm. */
export function computeSiteCosts({ trims }: ImpactJob): ReadonlyMap<SiteKey, number> {
  return new Map(trims.map(({ pool, pop, trim }) => [toSiteKey(pool, pop), Math.exp(trim)]));
}

/**
 * Returns `findClients`, which gives the rate, weight and load of each region of a policy, and
 * `background`, the load of sites to which no client is steered. Background load does not move.
 */
export function estimateLoads(job: ImpactJob, scene: Scene, planned: PlannedWith) {
  const reportedLoads = collectReportedLoads(job, planned);
  const costs = computeSiteCosts(job);
  // The policies that have clients before the change, each of which is the `from` of a handover.
  // Without load reports there is nothing to divide, so none is summed.
  const policiesWithClients = new Set(
    reportedLoads.size === 0 ? [] : job.handovers.map(({ from }) => from),
  );
  // By site: the load of its regions that have an estimate, and the weight of those that have none.
  const { explained, openWeights } = sumBySite(job, scene, policiesWithClients);

  // Returns the unexplained load for each unit of weight, averaged over the reporting sites of a
  // spread (the sites that a region's clients go to). It is NaN if none of them reports. Example: a
  // site of cost 1 reports 100, and estimates explain 60. If its other regions weigh 20 in all,
  // each unit of their weight gets (100 - 60) / 20 = 2.
  const findLoadPerWeight = remembered(({ sites }: Spread): number => {
    let [sum, reportingPart] = [0, 0];
    for (const [site, part] of sites) {
      if (!reportedLoads.has(site)) continue;
      const unexplainedLoad =
        reportedLoads.get(site)! / (costs.get(site) ?? 1) - explained.get(site)!;
      sum += (part * Math.max(0, unexplainedLoad)) / openWeights.get(site)!;
      reportingPart += part;
    }
    return sum / reportingPart;
  });

  const findClients = (policy: string): Clients => {
    const counted = countClients(job, scene, policy);
    // `job.asked` has the estimates of load sharing. Without them and without reports, no load is
    // known.
    if (reportedLoads.size === 0 && !job.asked.has(policy)) return counted;

    const outcomes = scene.listOutcomes(policy);
    // An estimate of 0 or NaN counts as none. Such a region gets its part of the unexplained load.
    const load = counted.load.map(
      (estimate, i) => estimate || findLoadPerWeight(outcomes[i]!.spread) * counted.weight[i]!,
    );
    return guessUnreported({ ...counted, load });
  };
  return {
    findClients,
    /** Whether the clients of a policy add to any figure of the report. */
    isMeasured: (policy: string) =>
      reportedLoads.size > 0 || job.rates.has(policy) || job.asked.has(policy),
    /** `explained` has an entry for every site that clients are steered to. */
    background: new Map([...reportedLoads].filter(([site]) => !explained.has(site))),
  };
}

/**
 * Returns clients that send no queries. Their weight comes only from the number of addresses in the
 * region.
 */
const findSilentClients = remembered(
  (regions: readonly Region[]): Clients => ({
    rate: new Float64Array(regions.length),
    weight: Float64Array.from(regions, ({ addresses }) => ADDRESS_WEIGHT * (addresses || 1)),
    load: new Float64Array(regions.length).fill(Number.NaN),
  }),
);

/**
 * Returns the clients of a policy. Their load is the estimate of load sharing, or NaN without one.
 */
function countClients(job: ImpactJob, scene: Scene, policy: string): Clients {
  const { regions } = scene.find(policy).structure;
  const silent = findSilentClients(regions);
  // A list of another length does not fit these regions, and is ignored.
  const [rates, estimatedLoads] = [job.rates, job.asked].map((lists) => {
    const list = lists.get(policy);
    return list?.length === regions.length ? list : undefined;
  });
  return {
    rate: rates ?? silent.rate,
    weight: rates?.map((rate, i) => rate + silent.weight[i]!) ?? silent.weight,
    load: estimatedLoads ?? silent.load,
  };
}

/**
 * Returns the load of each site that reports one. There are none without load sharing (`balance`).
 */
function collectReportedLoads(job: ImpactJob, planned: PlannedWith): ReadonlyMap<SiteKey, number> {
  if (planned.balance === null) return new Map();

  const { sites } = planned.balance.rows;
  const { groups, endpoints, strengths } = planned;
  const { load } = computeSiteLoads(
    sites,
    groups,
    endpoints,
    strengths,
    job.facts.loads,
    job.lastLoads,
  );

  return new Map(
    sites.sites.flatMap(({ pool, pop }, i) =>
      Number.isNaN(load[i]) ? [] : [[toSiteKey(pool, pop.id), load[i]!] as const],
    ),
  );
}

/**
 * Sums the clients of each site. `explained` is the load of the regions with an estimate, and
 * `openWeights` the weight of the regions without one.
 */
function sumBySite(job: ImpactJob, scene: Scene, policies: Iterable<string>) {
  const createSum = () => ({ load: 0, weight: 0 });
  // Many regions share a choice of endpoints, so the clients are summed by choice first.
  const byChoice = new Map<Choice, ReturnType<typeof createSum>>();
  for (const policy of policies) {
    const { load, weight } = countClients(job, scene, policy);
    scene.listOutcomes(policy).forEach(({ spread }, region) => {
      for (const { choice, part } of spread.choices) {
        const sum = getOrCompute(byChoice, choice, createSum);
        if (load[region]) sum.load += part * load[region];
        else sum.weight += part * weight[region]!;
      }
    });
  }

  const [explained, openWeights] = [new Map<SiteKey, number>(), new Map<SiteKey, number>()];
  for (const [{ sites }, { load, weight }] of byChoice) {
    for (const [site, part] of sites) {
      addToKeyedSum(explained, site, part * load);
      addToKeyedSum(openWeights, site, part * weight);
    }
  }
  return { explained, openWeights };
}

/**
 * Fills in the load of regions whose sites do not report, from the mean load per query of the
 * policy's other regions.
 */
function guessUnreported(clients: Clients): Clients {
  const { load, rate } = clients;
  const sumKnown = (list: Float64Array): number =>
    list.reduce((sum, value, i) => (Number.isNaN(load[i]) ? sum : sum + value), 0);
  const [knownLoad, knownRate] = [sumKnown(load), sumKnown(rate)];
  if (knownRate === 0) return clients;

  return {
    ...clients,
    load: load.map((regionLoad, i) =>
      Number.isNaN(regionLoad) ? (rate[i]! * knownLoad) / knownRate : regionLoad,
    ),
  };
}
