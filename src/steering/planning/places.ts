// SPDX-License-Identifier: Apache-2.0
/**
 * Endpoints that are down for some regions only (src/steering/health/speakers.ts), as parts of their verdicts.
 *
 * The endpoints of a pool at one POP are a group, which all regions share. So regions can differ in
 * whether they get the group, but not in its members (src/steering/rules/absent.ts).
 *
 * Invariants
 *   P1  Of several endpoints at a POP, those that are up by the common status serve. One machine that
 *       has failed is out for everybody.
 *   P2  If none of them is, and servers of a region find some up, these serve that region, and the
 *       others do not get them.
 *   P3  A pool with delays goes by the common status alone: its clients must not move at once.
 */

import { endpointFlags } from "../../base/layout/table.ts";
import { type AgreedTrack, isCutOff } from "../health/agree.ts";
import { downForOf, downForText } from "../health/endpoint-status.ts";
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
import { familiesOf } from "../rules/endpoints.ts";
import type { Judged, SteeringCore } from "./state.ts";

type Agreed = ReadonlyMap<string, AgreedTrack>;

/** `verdicts` by the common status, with what differs in `places`; both by endpoint index. */
export function judgePlaces(
  { endpoints: index, targets }: Pick<Judged, "endpoints" | "targets">,
  agreed: Agreed,
  places: readonly string[],
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (places.length === 0 || ![...agreed.values()].some((one) => one.places !== undefined)) {
    return verdicts;
  }
  const judged = [...verdicts];
  const targetsOf = (one: number) => targets.endpoints.get(index.endpoints[one]!.id);
  const isDivided = (one: number): boolean =>
    keysOf(targetsOf(one)).some((key) => agreed.get(key)?.places !== undefined);
  for (const { service, standby, delay } of index.pools.values()) {
    if (delay !== null) continue;
    for (const { endpoints } of [...service, ...standby]) {
      if (!endpoints.some(isDivided)) continue;
      const site = endpoints.map((one): Member => {
        const families = familiesOf(index.endpoints[one]!.endpoint);
        return { families, targets: targetsOf(one)!, common: verdicts[one]! };
      });
      judgeSite(site, agreed, places).forEach((verdict, i) => {
        judged[endpoints[i]!] = verdict;
      });
    }
  }
  return judged;
}

interface Member {
  /** endpointFlags that it has. */
  readonly families: number;
  readonly targets: EndpointTargets;
  readonly common: EndpointVerdict;
}

function judgeSite(
  members: readonly Member[],
  agreed: Agreed,
  places: readonly string[],
): readonly EndpointVerdict[] {
  const sum = (of: (one: Member) => number): number =>
    members.reduce((all, one) => all | of(one), 0);
  // P2: endpointFlags in which nobody is up by the common status.
  const lost = sum(({ families }) => families) & ~sum((one) => one.families & ~downIn(one.common));
  return members.map((member) => {
    const { families, targets, common } = member;
    const own = keysOf(targets).flatMap((key): readonly PlaceStatuses[] => {
      const found = agreed.get(key)?.places;
      return found === undefined ? [] : [found];
    });
    if (own.length === 0) return common;
    const anywhere = judgeBy(member, agreed, ({ track, places: all = {} }) =>
      Object.values(all).some(({ status }) => status === "up") ? "up" : track.status,
    );
    const kept = lost & families & ~downIn(anywhere);
    const base = kept === 0 ? common : keepFamilies(common, anywhere, kept);
    const downFor = Object.fromEntries(
      places.map((place): [string, PlaceDown] => {
        const here = judgeBy(
          member,
          agreed,
          (one) => one.places?.[place]?.status ?? one.track.status,
        );
        const servers = own.flatMap((all) => namesOf(all[place]));
        const down = downIn(here) & families & ~downIn(base);
        return [place, { families: down, servers: [...new Set(servers)].sort() }];
      }),
    );
    if (Object.values(downFor).every((one) => one.families === 0)) return base;
    const status = base.status === "up" ? "degraded" : base.status;
    return { ...base, status, reason: downForText(downForOf({ downFor })), downFor };
  });
}

function namesOf(one: PlaceStatus | undefined): readonly string[] {
  return one?.status === "down" ? one.servers : [];
}

function keysOf(targets: EndpointTargets | undefined): readonly string[] {
  return [...(targets?.v4 ?? []), ...(targets?.v6 ?? []), ...(targets?.whole ?? [])];
}

function judgeBy(
  { targets }: Member,
  agreed: Agreed,
  statusOf: (one: AgreedTrack) => Track["status"],
): EndpointVerdict {
  const tracks = keysOf(targets).flatMap((key): [string, Track][] => {
    const one = agreed.get(key);
    return one === undefined ? [] : [[key, { ...one.track, status: statusOf(one) }]];
  });
  return judgeEndpoint(targets, new Map(tracks));
}

/** endpointFlags in which it is down. Records and names go by the endpoint as a whole. */
function downIn({ v4, v6, status }: EndpointVerdict): number {
  return (
    (v4 === "down" ? endpointFlags.V4 : 0) |
    (v6 === "down" ? endpointFlags.V6 : 0) |
    (status === "down" ? endpointFlags.OTHER : 0)
  );
}

/** The common verdict, with these families by the other one. */
function keepFamilies(
  common: EndpointVerdict,
  other: EndpointVerdict,
  families: number,
): EndpointVerdict {
  const v4 = (families & endpointFlags.V4) === 0 ? common.v4 : other.v4;
  const v6 = (families & endpointFlags.V6) === 0 ? common.v6 : other.v6;
  const judged = [v4, v6].filter((one): one is JudgedStatus => one !== null && one !== "draining");
  const status = judged.length === 0 ? other.status : combineFamilies(judged);
  return { ...other, v4, v6, status };
}

/** Places for which too few servers speak to decide anything. */
export function placeWarnings({ vantages }: Pick<SteeringCore, "vantages">): readonly string[] {
  if (vantages === null || isCutOff(vantages)) return [];
  return listSpeakers(vantages).flatMap(({ place, servers }) =>
    servers.length > 1 || place === ELSEWHERE
      ? []
      : [
          `only one server reports health for ${place} (node.cluster.speaksFor), but two are needed, so the cluster-wide health applies there`,
        ],
  );
}
