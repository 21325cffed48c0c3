// SPDX-License-Identifier: Apache-2.0
/**
 * How busy each site is, and how much it can take. A site is the part of one pool at one POP.
 * Policies with a different slow start have separate groups there, but the machines are the same.
 *
 * The load of an endpoint without reports is unknown, never zero. If some endpoints of a site
 * report, the others are assumed to be equally busy in proportion to their weights. A silent endpoint
 * keeps its last capacity, or is as large as its neighbours: an overloaded machine is the one whose
 * agent stalls. The capacities of endpoints count only if every endpoint in service has one.
 * Otherwise the capacity of the POP counts, and its pools share it in proportion to their use.
 */

import { distanceKm } from "../geo/distance.ts";
import type { Region } from "../geo/types.ts";
import type { LoadFact, LoadTrend } from "../health/load.ts";
import type { Pop } from "../resource/types.ts";
import type { EndpointIndex } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { servedFlags } from "./members.ts";
import { reachKm, wayKm } from "./reach.ts";
import { limitsBy } from "./resources.ts";
import { type Strength, ways } from "./strength.ts";

/** What an endpoint has reported. */
export type EndpointLoad = LoadFact;

export interface PoolAtPop {
  readonly pool: string;
  readonly pop: Pop;
  /** One of its groups: they differ in the pace of their slow start alone. */
  readonly group: number;
}

export interface Sites {
  readonly sites: readonly PoolAtPop[];
  /** By group; -1 for the endpoints of several POPs, and for those on standby. */
  readonly ofGroup: Int32Array;
}

export function sitesOf(groups: readonly Group[], index: EndpointIndex): Sites {
  const sites: PoolAtPop[] = [];
  const known = new Map<string, number>();
  const ofGroup = Int32Array.from(groups, ({ pool, pop, endpoints }, group) => {
    const isStandby = index.endpoints[endpoints[0]!]!.endpoint.weight === 0;
    if (pop === null || isStandby) return -1;
    const key = JSON.stringify([pool, pop.id]);
    const before = known.get(key);
    if (before !== undefined) return before;
    known.set(key, sites.length);
    sites.push({ pool, pop, group });
    return sites.length - 1;
  });
  return { sites, ofGroup };
}

export interface SiteLoads {
  /** By site; NaN: nobody there reports. */
  readonly load: Float64Array;
  /** By site, of the endpoints that serve now; Infinity: not known, so not limited. */
  readonly capacity: Float64Array;
  /** By site, as in `LoadTrend`. A site is still if all its endpoints are that report. */
  readonly latest: Float64Array;
  readonly held: Float64Array;
  readonly still: Uint8Array;
  /** By site: the resource that sets its capacity (resources.ts); null: the load itself. */
  readonly limitedBy: readonly (string | null)[];
}

/** `last`: the last report of each endpoint, however old. */
export function loadsOf(
  { sites }: Sites,
  groups: readonly Group[],
  index: EndpointIndex,
  strengths: readonly Strength[],
  loads: ReadonlyMap<string, EndpointLoad>,
  last: ReadonlyMap<string, EndpointLoad> = loads,
  trends?: ReadonlyMap<string, LoadTrend>,
): SiteLoads {
  const membersOf = (resource: string | null) => (site: number) => {
    const { group } = sites[site]!;
    const strength = strengths[group]!;
    return groups[group]!.endpoints.flatMap((endpoint, i): readonly Member[] => {
      const { id, endpoint: one, parent } = index.endpoints[endpoint]!;
      const share = strength.shares[i]!;
      if (parent !== undefined || (servedFlags(share) & strength.serves[ways.up]!) === 0) return [];
      const fact = amountOf(loads.get(id), resource);
      const old = amountOf(last.get(id), resource);
      const room = capacityOf(one, resource) || ((fact ?? old)?.capacity ?? 0);
      const whole = fact && trends?.get(id);
      const trend = resource === null ? whole : whole?.resources?.[resource];
      const { weight } = one;
      return [{ weight, ramp: share.ramp, room, load: fact?.load, lastLoad: old?.load, trend }];
    });
  };
  const main = sumSites(sites, strengths, membersOf(null), null);
  const limitedBy: (string | null)[] = sites.map(() => null);
  const names = new Set<string>();
  for (const { resources } of loads.values()) for (const name in resources) names.add(name);
  const pools = sites.map(({ pool }) => pool);
  for (const name of names) {
    const own = sumSites(sites, strengths, membersOf(name), name);
    limitsBy(own, main, pools).forEach((limit, site) => {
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

/** Of the configuration; 0 if it is not set. `resource` null: of the load itself. */
export function capacityOf(
  of: Pick<Pop, "capacity" | "capacities">,
  resource: string | null,
): number {
  return resource === null ? of.capacity : (of.capacities?.[resource] ?? 0);
}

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
  const use = new Float64Array(sites.length);
  const byPop = new Map<Pop, number>();
  sites.forEach(({ pop, group }, site) => {
    const strength = strengths[group]!;
    const members = membersAt(site);
    load[site] = totalLoad(members, (one) => one.load);
    latest[site] = totalLoad(members, (one) => one.trend?.latest ?? one.load);
    held[site] = totalLoad(members, (one) => one.trend?.held ?? one.load);
    still[site] = +members.every((one) => one.load === undefined || one.trend?.isStill === true);
    use[site] = Number.isNaN(load[site]) ? totalLoad(members, (one) => one.lastLoad) : load[site];
    // A site that has just come back takes its clients bit by bit.
    const part = strength.weight / strength.fullWeight;
    capacity[site] = members.length === 0 ? 0 : totalRoom(members) * part;
    if (!Number.isNaN(use[site])) byPop.set(pop, (byPop.get(pop) ?? 0) + use[site]);
  });
  sites.forEach(({ pop }, site) => {
    const total = byPop.get(pop);
    const most = capacityOf(pop, resource);
    if (most === 0 || total === undefined || Number.isNaN(use[site]!)) return;
    const part = total === 0 ? 1 : use[site]! / total;
    capacity[site] = Math.min(capacity[site]!, most * part);
  });
  return { load, capacity, latest, held, still };
}

/** An endpoint that serves. */
interface Member {
  readonly weight: number;
  readonly ramp: number;
  /** Its capacity; 0 if it is not known. */
  readonly room: number;
  readonly load: number | undefined;
  readonly lastLoad: number | undefined;
  readonly trend: LoadTrend | undefined;
}

/** NaN if it is known of none. */
function totalLoad(members: readonly Member[], of: (one: Member) => number | undefined): number {
  let [sum, reported, all] = [0, 0, 0];
  for (const member of members) {
    const own = member.weight * member.ramp;
    all += own;
    const value = of(member);
    if (value === undefined) continue;
    reported += own;
    sum += value;
  }
  return reported === 0 ? Number.NaN : (sum * all) / reported;
}

function totalRoom(members: readonly Member[]): number {
  let [sum, known, all] = [0, 0, 0];
  for (const { weight, room, load, lastLoad } of members) {
    // It reports, and names no limit.
    if (room === 0 && (load ?? lastLoad) !== undefined) return Number.POSITIVE_INFINITY;
    all += weight;
    known += room === 0 ? 0 : weight;
    sum += room;
  }
  // Without any report, an endpoint without a capacity has none on purpose.
  const isSilent = members.every(({ load, lastLoad }) => (load ?? lastLoad) === undefined);
  return known === 0 || (isSilent && known < all) ? Number.POSITIVE_INFINITY : (sum * all) / known;
}

/** How far a POP counts for a region (reach.ts); 0 for a region without coordinates. */
export function kmTo(region: Region, pop: Pop): number {
  return region.latitude === null || region.longitude === null ? 0 : reachKm(region, pop);
}

/** The distances of a `Candidate`. */
export function measureWay(region: Region, pop: Pop) {
  const { latitude, longitude } = region;
  if (latitude === null || longitude === null) return { km: 0 };

  const km = reachKm(region, pop);
  const costKm = pop.bias || pop.costKm ? km - wayKm(region, pop) : 0;
  return { km, costKm, directKm: distanceKm(latitude, longitude, pop.latitude, pop.longitude) };
}
