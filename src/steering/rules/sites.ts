// SPDX-License-Identifier: Apache-2.0
/**
 * Sums the load reports and capacities of endpoints for each site. A site is the part of one pool
 * at one POP. Policies with a different slow start have separate groups there, but the machines are
 * the same.
 *
 * The load of an endpoint without reports is unknown, never zero. If some endpoints of a site
 * report, the others are assumed to be equally busy in proportion to their weights. A silent
 * endpoint keeps its last capacity, or is assumed as large as its neighbours, because it is often
 * an overloaded machine whose agent stalls. The capacities of endpoints count only if every
 * endpoint in service has one. Otherwise the capacity of the POP counts, and its pools share it in
 * proportion to their use.
 */

import { distanceKm } from "../geo/distance.ts";
import type { Region } from "../geo/types.ts";
import type { LoadFact, LoadTrend } from "../health/load.ts";
import type { Pop } from "../resource/types.ts";
import type { EndpointIndex } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { servedFlags } from "./members.ts";
import { measurePathKm, reachKm } from "./reach.ts";
import { computeResourceLimits } from "./resources.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/** What an endpoint has reported. */
export type EndpointLoad = LoadFact;

export interface PoolAtPop {
  readonly pool: string;
  readonly pop: Pop;
  /** Any one of its groups. They differ only in the duration of their slow start. */
  readonly group: number;
}

export interface Sites {
  readonly sites: readonly PoolAtPop[];
  /** By group: its site. -1 for a group that spans several POPs or is on standby. */
  readonly ofGroup: Int32Array;
}

export function indexSites(groups: readonly Group[], index: EndpointIndex): Sites {
  const sites: PoolAtPop[] = [];
  const siteByKey = new Map<string, number>();
  const ofGroup = Int32Array.from(groups, ({ pool, pop, endpoints }, group) => {
    const isStandby = index.endpoints[endpoints[0]!]!.endpoint.weight === 0;
    if (pop === null || isStandby) return -1;

    const key = JSON.stringify([pool, pop.id]);
    const knownSite = siteByKey.get(key);
    if (knownSite !== undefined) return knownSite;
    siteByKey.set(key, sites.length);
    sites.push({ pool, pop, group });
    return sites.length - 1;
  });
  return { sites, ofGroup };
}

export interface SiteLoads {
  /** By site: the smoothed load. NaN if no endpoint there reports. */
  readonly load: Float64Array;
  /** By site: the capacity of the endpoints that serve now. Infinity if it is not known. */
  readonly capacity: Float64Array;
  /**
   * By site: `latest`, `held` and `isStill` of `LoadTrend`; `latest` is the load without smoothing.
   * A site is still (1) if the reports of all its reporting endpoints have stopped changing.
   */
  readonly latest: Float64Array;
  readonly held: Float64Array;
  readonly still: Uint8Array;
  /**
   * By site: the resource that limits its capacity (resources.ts). Null if the load itself does.
   */
  readonly limitedBy: readonly (string | null)[];
}

/**
 * Computes the load and capacity of each site. `last` has the last report of each endpoint, however
 * old.
 */
export function computeSiteLoads(
  { sites }: Sites,
  groups: readonly Group[],
  index: EndpointIndex,
  strengths: readonly Strength[],
  loads: ReadonlyMap<string, EndpointLoad>,
  last: ReadonlyMap<string, EndpointLoad> = loads,
  trends?: ReadonlyMap<string, LoadTrend>,
): SiteLoads {
  // Lists the serving endpoints of a site, with their figures for one resource, such as memory. The
  // resource null is the load itself.
  const membersOf = (resource: string | null) => (site: number) => {
    const { group } = sites[site]!;
    const strength = strengths[group]!;
    return groups[group]!.endpoints.flatMap((endpoint, i): readonly Member[] => {
      const { id, endpoint: configured, parent } = index.endpoints[endpoint]!;
      const share = strength.shares[i]!;
      // The addresses that a host name resolved to (`parent`) are left out, because the host
      // endpoint has their load.
      if (parent !== undefined || (servedFlags(share) & strength.serves[ways.up]!) === 0) return [];

      const fact = amountOf(loads.get(id), resource);
      const lastFact = amountOf(last.get(id), resource);
      // A configured capacity wins over a reported one. 0 stands for "not known".
      const room =
        findConfiguredCapacity(configured, resource) || ((fact ?? lastFact)?.capacity ?? 0);
      const endpointTrend = fact && trends?.get(id);
      const trend = resource === null ? endpointTrend : endpointTrend?.resources?.[resource];
      const { weight } = configured;
      return [
        { weight, ramp: share.ramp, room, load: fact?.load, lastLoad: lastFact?.load, trend },
      ];
    });
  };

  const main = sumSites(sites, strengths, membersOf(null), null);
  const limitedBy: (string | null)[] = sites.map(() => null);

  // Each further resource may lower the capacity of a site.
  const names = new Set<string>();
  for (const { resources } of loads.values()) for (const name in resources) names.add(name);
  const pools = sites.map(({ pool }) => pool);
  for (const name of names) {
    const amounts = sumSites(sites, strengths, membersOf(name), name);
    computeResourceLimits(amounts, main, pools).forEach((limit, site) => {
      if (limit >= main.capacity[site]!) return;
      main.capacity[site] = limit;
      limitedBy[site] = name;
    });
  }

  return { ...main, limitedBy };
}

function amountOf(fact: EndpointLoad | undefined, resource: string | null) {
  return resource === null ? fact : fact?.resources?.[resource];
}

/**
 * The configured capacity of an endpoint or POP for a resource, or for the load itself if that is
 * null. 0 if it is not set.
 */
export function findConfiguredCapacity(
  owner: Pick<Pop, "capacity" | "capacities">,
  resource: string | null,
): number {
  return resource === null ? owner.capacity : (owner.capacities?.[resource] ?? 0);
}

/** Computes the figures of each site for one resource, or for the load itself if that is null. */
function sumSites(
  sites: readonly PoolAtPop[],
  strengths: readonly Strength[],
  membersAt: (site: number) => readonly Member[],
  resource: string | null,
): Omit<SiteLoads, "limitedBy"> {
  const [latest, held] = [new Float64Array(sites.length), new Float64Array(sites.length)];
  const still = new Uint8Array(sites.length);
  const load = new Float64Array(sites.length);
  const capacity = new Float64Array(sites.length);
  /** The load, or the last one that was known. */
  const usage = new Float64Array(sites.length);
  const usageByPop = new Map<Pop, number>();

  sites.forEach(({ pop, group }, site) => {
    const strength = strengths[group]!;
    const members = membersAt(site);
    load[site] = totalLoad(members, (member) => member.load);
    latest[site] = totalLoad(members, (member) => member.trend?.latest ?? member.load);
    held[site] = totalLoad(members, (member) => member.trend?.held ?? member.load);
    still[site] = +members.every(
      (member) => member.load === undefined || member.trend?.isStill === true,
    );
    usage[site] = Number.isNaN(load[site])
      ? totalLoad(members, (member) => member.lastLoad)
      : load[site];

    // A site in a slow start offers only a part of its capacity.
    const part = strength.weight / strength.fullWeight;
    capacity[site] = members.length === 0 ? 0 : sumCapacity(members) * part;
    if (!Number.isNaN(usage[site])) usageByPop.set(pop, (usageByPop.get(pop) ?? 0) + usage[site]);
  });

  // The pools of a POP share its capacity in proportion to their usage.
  sites.forEach(({ pop }, site) => {
    const total = usageByPop.get(pop);
    const popCapacity = findConfiguredCapacity(pop, resource);
    if (popCapacity === 0 || total === undefined || Number.isNaN(usage[site]!)) return;
    const part = total === 0 ? 1 : usage[site]! / total;
    capacity[site] = Math.min(capacity[site]!, popCapacity * part);
  });

  return { load, capacity, latest, held, still };
}

/** An endpoint that serves. */
interface Member {
  readonly weight: number;
  /** The steps of its slow start or drain that are in force. Its weight is multiplied by it. */
  readonly ramp: number;
  /** Its whole capacity, not only the free part; 0 if it is not known. */
  readonly room: number;
  /** Its smoothed load. Undefined if it has no recent report. */
  readonly load: number | undefined;
  /** Its last report, however old. */
  readonly lastLoad: number | undefined;
  readonly trend: LoadTrend | undefined;
}

/**
 * Sums a value over the members, and extrapolates by weight for those without one. NaN if none has
 * one.
 */
function totalLoad(
  members: readonly Member[],
  readValue: (member: Member) => number | undefined,
): number {
  let [sum, reportedWeight, totalWeight] = [0, 0, 0];
  for (const member of members) {
    const weight = member.weight * member.ramp;
    totalWeight += weight;
    const value = readValue(member);
    if (value === undefined) continue;
    reportedWeight += weight;
    sum += value;
  }
  return reportedWeight === 0 ? Number.NaN : (sum * totalWeight) / reportedWeight;
}

/**
 * Sums the capacities, and extrapolates by weight for silent members without one. Infinity if there
 * is no limit.
 */
function sumCapacity(members: readonly Member[]): number {
  let [sum, knownWeight, totalWeight] = [0, 0, 0];
  for (const { weight, room, load, lastLoad } of members) {
    // A member that reports a load and no capacity has no limit.
    if (room === 0 && (load ?? lastLoad) !== undefined) return Number.POSITIVE_INFINITY;
    totalWeight += weight;
    knownWeight += room === 0 ? 0 : weight;
    sum += room;
  }

  // Without any report, an endpoint without a capacity has none on purpose.
  const isSilent = members.every(({ load, lastLoad }) => (load ?? lastLoad) === undefined);
  return knownWeight === 0 || (isSilent && knownWeight < totalWeight)
    ? Number.POSITIVE_INFINITY
    : (sum * totalWeight) / knownWeight;
}

/** The effective distance of a POP from a region (reach.ts). 0 for a region without coordinates. */
export function kmTo(region: Region, pop: Pop): number {
  return region.latitude === null || region.longitude === null ? 0 : reachKm(region, pop);
}

/** The distances of a `Candidate`. */
export function measureWay(region: Region, pop: Pop) {
  const { latitude, longitude } = region;
  if (latitude === null || longitude === null) return { km: 0 };

  const km = reachKm(region, pop);
  const costKm = pop.bias || pop.costKm ? km - measurePathKm(region, pop) : 0;
  return { km, costKm, directKm: distanceKm(latitude, longitude, pop.latitude, pop.longitude) };
}
