// SPDX-License-Identifier: Apache-2.0
/**
 * The load that the clients of each region bring with them.
 *
 * Where load sharing has an estimate, that counts: it knows that reports lag behind the answers, and in
 * a cluster it has the queries of all servers. Other regions, such as those of policies that share by
 * weight, divide the rest of what their sites report by their queries.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../../steering/geo/types.ts";
import { loadsOf } from "../../steering/rules/sites.ts";
import type { ImpactJob } from "./job.ts";
import type { Scene } from "./scene.ts";
import { type Amount, add, type Outlet, type PoolAtPopKey, type Spread, siteOf } from "./spread.ts";

/** The clients of one policy, by region. No weight is 0. */
export type Clients = Readonly<Record<keyof Amount, Float64Array>>;

/** All addresses of IPv4 together weigh less than one query in half a minute. */
const ADDRESS_WEIGHT = 1e-13;

/** By site: what a client costs there, compared with elsewhere. */
export function costsOf({ trims }: ImpactJob): ReadonlyMap<PoolAtPopKey, number> {
  return new Map(trims.map(({ pool, pop, trim }) => [siteOf(pool, pop), Math.exp(trim)]));
}

/** `background`: the load of sites to which no client is steered. It stays where it is. */
export function estimateLoads(job: ImpactJob, scene: Scene) {
  const reported = reportedLoads(job, scene);
  const costs = costsOf(job);
  const asking = new Set(reported.size === 0 ? [] : job.handovers.map(({ from }) => from));
  const { explained, openWeights } = sumBySite(job, scene, asking);

  const findLoadPerWeight = remembered(({ sites }: Spread): number => {
    let [sum, known] = [0, 0];
    for (const [site, part] of sites) {
      if (!reported.has(site)) continue;
      const rest = reported.get(site)! / (costs.get(site) ?? 1) - explained.get(site)!;
      sum += (part * Math.max(0, rest)) / openWeights.get(site)!;
      known += part;
    }
    return sum / known;
  });

  const findClients = (policy: string): Clients => {
    const counted = countClients(job, scene, policy);
    if (reported.size === 0 && !job.asked.has(policy)) return counted;

    const outcomes = scene.listOutcomes(policy);
    const load = counted.load.map(
      (known, i) => known || findLoadPerWeight(outcomes[i]!.spread) * counted.weight[i]!,
    );
    return guessUnreported({ ...counted, load });
  };
  return {
    findClients,
    background: new Map([...reported].filter(([site]) => !explained.has(site))),
  };
}

const findSilentClients = remembered(
  (regions: readonly Region[]): Clients => ({
    rate: new Float64Array(regions.length),
    weight: Float64Array.from(regions, ({ addresses }) => ADDRESS_WEIGHT * (addresses || 1)),
    load: new Float64Array(regions.length).fill(Number.NaN),
  }),
);

/** Only with the load that load sharing has estimated. */
function countClients(job: ImpactJob, { policies }: Scene, policy: string): Clients {
  const { regions } = policies.get(policy)!.structure;
  const silent = findSilentClients(regions);
  const [rates, asked] = [job.rates, job.asked].map((lists) => {
    const list = lists.get(policy);
    return list?.length === regions.length ? list : undefined;
  });
  return {
    rate: rates ?? silent.rate,
    weight: rates?.map((rate, i) => rate + silent.weight[i]!) ?? silent.weight,
    load: asked ?? silent.load,
  };
}

/** Of the sites that report. */
function reportedLoads(job: ImpactJob, { planned }: Scene): ReadonlyMap<PoolAtPopKey, number> {
  if (planned.balance === null) return new Map();
  const { sites } = planned.balance.rows;
  const { groups, endpoints, strengths } = planned;
  const { load } = loadsOf(sites, groups, endpoints, strengths, job.facts.loads, job.lastLoads);
  return new Map(
    sites.sites.flatMap(({ pool, pop }, i) =>
      Number.isNaN(load[i]) ? [] : [[siteOf(pool, pop.id), load[i]!] as const],
    ),
  );
}

/** The load of clients with an estimate, and the weight of the others. */
function sumBySite(job: ImpactJob, scene: Scene, policies: Iterable<string>) {
  const createSum = () => ({ load: 0, weight: 0 });
  const byOutlet = new Map<Outlet, ReturnType<typeof createSum>>();
  for (const policy of policies) {
    const { load, weight } = countClients(job, scene, policy);
    scene.listOutcomes(policy).forEach(({ spread }, region) => {
      for (const { outlet, part } of spread.outlets) {
        const sum = getOrCompute(byOutlet, outlet, createSum);
        if (load[region]) sum.load += part * load[region];
        else sum.weight += part * weight[region]!;
      }
    });
  }

  const [explained, openWeights] = [
    new Map<PoolAtPopKey, number>(),
    new Map<PoolAtPopKey, number>(),
  ];
  for (const [{ sites }, { load, weight }] of byOutlet) {
    for (const [site, part] of sites) {
      add(explained, site, part * load);
      add(openWeights, site, part * weight);
    }
  }
  return { explained, openWeights };
}

/** At sites that do not report, a query costs what it costs at the other sites of its policy. */
function guessUnreported(clients: Clients): Clients {
  const { load, rate } = clients;
  const sumKnown = (list: Float64Array): number =>
    list.reduce((sum, value, i) => (Number.isNaN(load[i]) ? sum : sum + value), 0);
  const [knownLoad, knownRate] = [sumKnown(load), sumKnown(rate)];
  if (knownRate === 0) return clients;

  return {
    ...clients,
    load: load.map((own, i) => (Number.isNaN(own) ? (rate[i]! * knownLoad) / knownRate : own)),
  };
}
