// SPDX-License-Identifier: Apache-2.0
/**
 * Adds regional outages to the verdicts of endpoints. Servers of a cluster may report for a
 * "place", such as a continent (src/steering/health/speakers.ts), and an endpoint may be down there
 * only. The "common status" is the one that the whole cluster has agreed on.
 *
 * The endpoints of a pool at one POP are a group, which all regions share. So regions can differ in
 * whether they get the group, but not in its members (src/steering/rules/absent.ts).
 *
 * Invariants
 *   P1  Of several endpoints at a POP, those that are up by the common status serve. One machine that
 *       has failed is out for everybody.
 *   P2  If none of them is up, and the servers of a place find some up, then those endpoints serve
 *       the regions of that place. Places that find them down do not get them.
 *   P3  A pool with a failover or failback delay uses the common status alone, because its clients
 *       must not move at once.
 */

import { endpointFlags } from "../../base/layout/table.ts";
import { type AgreedTrack, isCutOff } from "../health/agree.ts";
import { downForText, listRegionalOutages } from "../health/endpoint-status.ts";
import {
  ELSEWHERE,
  listSpeakers,
  type PlaceStatus,
  type PlaceStatuses,
} from "../health/speakers.ts";
import type { EndpointTargets } from "../health/targets.ts";
import type { Track } from "../health/track.ts";
import {
  combineFamilies,
  type EndpointVerdict,
  type JudgedStatus,
  judgeEndpoint,
  type PlaceDown,
} from "../health/verdict.ts";
import { findEndpointFamilies } from "../rules/endpoints.ts";
import type { Judged, SteeringCore } from "./state.ts";

/**
 * By key of the probe target: what the cluster has agreed on. Its `places` has the status in each
 * place, and is absent if none differs.
 */
type Agreed = ReadonlyMap<string, AgreedTrack>;

/**
 * Takes the verdicts by the common status, and returns them with what differs by place. Both are by
 * endpoint index. `places` has the names of all places that servers report for.
 */
export function judgePlaces(
  { endpoints: index, targets }: Pick<Judged, "endpoints" | "targets">,
  agreed: Agreed,
  places: readonly string[],
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (
    places.length === 0 ||
    ![...agreed.values()].some((agreement) => agreement.places !== undefined)
  ) {
    return verdicts;
  }

  const judged = [...verdicts];
  const targetsOf = (endpoint: number) => targets.endpoints.get(index.endpoints[endpoint]!.id);
  const differsByPlace = (endpoint: number): boolean =>
    listTargetKeys(targetsOf(endpoint)).some((key) => agreed.get(key)?.places !== undefined);

  for (const { service, standby, delay } of index.pools.values()) {
    if (delay !== null) continue;
    for (const { endpoints } of [...service, ...standby]) {
      if (!endpoints.some(differsByPlace)) continue;
      const site = endpoints.map((endpoint): Member => {
        const families = findEndpointFamilies(index.endpoints[endpoint]!.endpoint);
        return { families, targets: targetsOf(endpoint)!, common: verdicts[endpoint]! };
      });
      judgeSite(site, agreed, places).forEach((verdict, i) => {
        judged[endpoints[i]!] = verdict;
      });
    }
  }
  return judged;
}

/** An endpoint of the site that is being judged. */
interface Member {
  /** endpointFlags that it has. */
  readonly families: number;
  readonly targets: EndpointTargets;
  /** Its verdict by the common status. */
  readonly common: EndpointVerdict;
}

/** Judges the endpoints of one pool at one POP. */
function judgeSite(
  members: readonly Member[],
  agreed: Agreed,
  places: readonly string[],
): readonly EndpointVerdict[] {
  const unite = (flagsOf: (member: Member) => number): number =>
    members.reduce((flags, member) => flags | flagsOf(member), 0);
  const siteFamilies = unite(({ families }) => families);
  const workingFamilies = unite(({ families, common }) => families & ~findDownFamilies(common));

  const lostFamilies = siteFamilies & ~workingFamilies;
  return members.map((member) => judgeMember(member, lostFamilies, agreed, places));
}

/**
 * `lostFamilies` are those in which no endpoint of the site is up by the common status. Four
 * verdicts occur. `common` is that of the cluster. `anywhere` counts a target as up if any place
 * does. `base` is `common`, with the lost families that `anywhere` saves; it decides whether the
 * endpoint serves at all. `here` is the view of one place, and where it is worse than `base` the
 * place does not get the endpoint.
 */
function judgeMember(
  member: Member,
  lostFamilies: number,
  agreed: Agreed,
  places: readonly string[],
): EndpointVerdict {
  const { families, targets, common } = member;
  const regionalStatuses = listTargetKeys(targets).flatMap((key): readonly PlaceStatuses[] => {
    const byPlace = agreed.get(key)?.places;
    return byPlace === undefined ? [] : [byPlace];
  });
  if (regionalStatuses.length === 0) return common;

  // In a lost family, the endpoint stays in service if any place finds it up (P2).
  const anywhere = judgeWithStatuses(member, agreed, ({ track, places: byPlace = {} }) =>
    Object.values(byPlace).some(({ status }) => status === "up") ? "up" : track.status,
  );
  const keptFamilies = lostFamilies & families & ~findDownFamilies(anywhere);
  const base = keptFamilies === 0 ? common : keepFamilies(common, anywhere, keptFamilies);

  // For each place, find the families that are in service but down there.
  const downFor = Object.fromEntries(
    places.map((place): [string, PlaceDown] => {
      const here = judgeWithStatuses(
        member,
        agreed,
        (agreement) => agreement.places?.[place]?.status ?? agreement.track.status,
      );
      const servers = regionalStatuses.flatMap((byPlace) => listFailingServers(byPlace[place]));
      const down = findDownFamilies(here) & families & ~findDownFamilies(base);
      return [place, { families: down, servers: [...new Set(servers)].sort() }];
    }),
  );
  if (Object.values(downFor).every((outage) => outage.families === 0)) return base;

  const status = base.status === "up" ? "degraded" : base.status;
  return { ...base, status, reason: downForText(listRegionalOutages({ downFor })), downFor };
}

/** The servers that find the target down in a place. */
function listFailingServers(place: PlaceStatus | undefined): readonly string[] {
  return place?.status === "down" ? place.servers : [];
}

/** The targets of its two address families, and (`whole`) those that judge it in all families. */
function listTargetKeys(targets: EndpointTargets | undefined): readonly string[] {
  return [...(targets?.v4 ?? []), ...(targets?.v6 ?? []), ...(targets?.whole ?? [])];
}

/** Judges the endpoint as if each of its targets had the status that `statusOf` picks. */
function judgeWithStatuses(
  { targets }: Member,
  agreed: Agreed,
  statusOf: (agreement: AgreedTrack) => Track["status"],
): EndpointVerdict {
  const tracks = listTargetKeys(targets).flatMap((key): [string, Track][] => {
    const agreement = agreed.get(key);
    return agreement === undefined
      ? []
      : [[key, { ...agreement.track, status: statusOf(agreement) }]];
  });
  return judgeEndpoint(targets, new Map(tracks));
}

/**
 * The families in which an endpoint is down. CNAME targets and other records follow its overall
 * status.
 */
function findDownFamilies({ v4, v6, status }: EndpointVerdict): number {
  return (
    (v4 === "down" ? endpointFlags.V4 : 0) |
    (v6 === "down" ? endpointFlags.V6 : 0) |
    (status === "down" ? endpointFlags.OTHER : 0)
  );
}

/** The common verdict, but with the statuses of `families` taken from the other one. */
function keepFamilies(
  common: EndpointVerdict,
  other: EndpointVerdict,
  families: number,
): EndpointVerdict {
  const v4 = (families & endpointFlags.V4) === 0 ? common.v4 : other.v4;
  const v6 = (families & endpointFlags.V6) === 0 ? common.v6 : other.v6;
  const judged = [v4, v6].filter(
    (status): status is JudgedStatus => status !== null && status !== "draining",
  );
  const status = judged.length === 0 ? other.status : combineFamilies(judged);
  return { ...other, v4, v6, status };
}

/**
 * Warns of places for which only one server reports, which is too few to decide anything.
 * `vantages` has the reports of the other servers. ELSEWHERE stands for the regions outside all
 * places, and needs no warning.
 */
export function listPlaceWarnings({ vantages }: Pick<SteeringCore, "vantages">): readonly string[] {
  if (vantages === null || isCutOff(vantages)) return [];
  return listSpeakers(vantages).flatMap(({ place, servers }) =>
    servers.length > 1 || place === ELSEWHERE
      ? []
      : [
          `only one server reports health for ${place} (node.cluster.speaksFor), but two are needed, so the cluster-wide health applies there`,
        ],
  );
}
