// SPDX-License-Identifier: Apache-2.0
/**
 * The load that the clients of each region bring with them.
 *
 * Where load sharing has an estimate, that counts: it knows that reports lag behind the answers, and in
 * a cluster it has the queries of all servers. Other regions, such as those of policies that share by
 * weight, divide the rest of what their sites report by their queries.
 */

import type { Region } from "../../geo/types.ts";
import { loadsOf } from "../../steer/sites.ts";
import type { ImpactJob } from "./job.ts";
import { add, type Outcome, type Scene, type Site, type Spread, siteOf } from "./scene.ts";

/** The clients of one region of one policy. */
export interface Clients {
  readonly policy: string;
  readonly region: Region;
  readonly before: Outcome;
  /** Queries per second. */
  readonly rate: number;
  /** The rate, and a trace of the size of the region for where there is none. Never 0. */
  readonly weight: number;
  /** In the unit of the reports; NaN if it is not known. */
  load: number;
}

export interface Flow extends Readonly<Clients> {
  /** Null: their name is not steered any more. */
  readonly after: Outcome | null;
}

/** All addresses of IPv4 together weigh less than one query in half a minute. */
const ADDRESS_WEIGHT = 1e-13;

/** By site: what a client costs there, compared with elsewhere. */
export function costsOf({ trims }: ImpactJob): ReadonlyMap<Site, number> {
  return new Map(trims.map(({ pool, pop, trim }) => [siteOf(pool, pop), Math.exp(trim)]));
}

/** `background`: the load of sites to which no client is steered. It stays where it is. */
export function estimateLoads(job: ImpactJob, scene: Scene) {
  const clients = new Map<string, readonly Clients[]>();
  for (const [policy, { regions, outcome }] of scene.policies) {
    const [rates, asked] = [job.rates, job.asked].map((lists) => {
      const list = lists.get(policy);
      return list?.length === regions.length ? list : undefined;
    });
    const own = regions.map((region, i): Clients => {
      const rate = rates?.[i] ?? 0;
      const weight = rate + ADDRESS_WEIGHT * (region.addresses || 1);
      return { policy, region, before: outcome(i), rate, weight, load: asked?.[i] || Number.NaN };
    });
    clients.set(policy, own);
  }
  const asking = [...new Set(job.handovers.map(({ from }) => from))].map((id) => clients.get(id)!);
  const background = divideRest(asking.flat(), reportedLoads(job, scene), costsOf(job));
  for (const own of asking) guessUnreported(own);
  return { clients, background };
}

/** Of the sites that report. */
function reportedLoads(job: ImpactJob, { planned }: Scene): ReadonlyMap<Site, number> {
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

function sumBySite(all: readonly Clients[], of: (one: Clients) => number): Map<Site, number> {
  const [bySpread, bySite] = [new Map<Spread, number>(), new Map<Site, number>()];
  for (const one of all) add(bySpread, one.before.spread, of(one));
  for (const [{ sites }, sum] of bySpread) {
    for (const [site, part] of sites) add(bySite, site, part * sum);
  }
  return bySite;
}

/** Sets the load of clients without an estimate. Gives the load that is nobody's. */
function divideRest(
  all: readonly Clients[],
  reported: ReadonlyMap<Site, number>,
  costs: ReadonlyMap<Site, number>,
): ReadonlyMap<Site, number> {
  const open = all.filter(({ load }) => Number.isNaN(load));
  const explained = sumBySite(all, ({ load }) => load || 0);
  const weights = sumBySite(open, ({ weight }) => weight);
  const loadPerWeight = ({ sites }: Spread): number => {
    let [sum, known] = [0, 0];
    for (const [site, part] of sites) {
      if (!reported.has(site)) continue;
      const rest = reported.get(site)! / (costs.get(site) ?? 1) - explained.get(site)!;
      sum += (part * Math.max(0, rest)) / weights.get(site)!;
      known += part;
    }
    return sum / known;
  };
  for (const [spread, own] of Map.groupBy(open, ({ before }) => before.spread)) {
    const each = loadPerWeight(spread);
    for (const one of own) one.load = each * one.weight;
  }
  return new Map([...reported].filter(([site]) => !explained.has(site)));
}

/** At sites that do not report, a query costs what it costs at the other sites of its policy. */
function guessUnreported(clients: readonly Clients[]): void {
  const known = clients.filter(({ load }) => !Number.isNaN(load));
  const load = known.reduce((sum, one) => sum + one.load, 0);
  const rate = known.reduce((sum, one) => sum + one.rate, 0);
  if (rate === 0) return;
  for (const one of clients) if (Number.isNaN(one.load)) one.load = (one.rate * load) / rate;
}
