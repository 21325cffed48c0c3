// SPDX-License-Identifier: Apache-2.0
/**
 * The present strength of a group: which members are live in each address family, and with which
 * weight.
 *
 * **Families are independent.** An endpoint whose IPv6 is down still serves IPv4, so a problem in
 * one family moves no clients in the other.
 *
 * **Ways to live.** The best is up, then unknown (no recent probe result), then draining (healthy,
 * but to be avoided). In each family only the members in the best of these states serve, so a group
 * with one confirmed member does not send clients to unconfirmed ones. If no member is live, all
 * count as if they were up, for the all-down rule, except those that an operator forced down. Of
 * these, members that are up in another family go first: the machine runs, so its probe may be wrong.
 *
 * **Slow start.** An endpoint that returns after serving no clients begins with 1/RAMP_STEPS of its
 * weight, and the others of its group serve the rest. If all of them recover together, they share
 * in the usual proportion at once.
 */

import { PLAN_FAMILIES, RAMP_STEPS } from "../../base/layout/limits.ts";
import type { HealthStatus } from "../health/types.ts";
import { type EndpointIndex, familiesOf } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { divideWeights, type MemberShare, servedFlags } from "./members.ts";

export type { MemberShare };

/** What is known of an endpoint; an EndpointVerdict of src/steering/health fits. Times as in src/steering/health. */
export interface EndpointFact {
  readonly status: HealthStatus;
  /** By address family; null if it has none, or is judged as a whole. */
  readonly v4: HealthStatus | null;
  readonly v6: HealthStatus | null;
  /** When a family of it last came up after having been down; null if none ever did. */
  readonly recoveredAt: number | null;
  /** When it began to serve again after having served nobody; null if it never did. */
  readonly returnedAt: number | null;
  /** Failures have begun that have not turned it yet. */
  readonly suspect: boolean;
  /** Since when it is up; not given: it is not probed. */
  readonly upSince?: number;
  /** When it will be out of service by its schedule; not given: never. */
  readonly endsAt?: number;
  /** It serves less and less from then on, for so long. */
  readonly leaving?: { readonly from: number; readonly ms: number };
  /** How long its slow start takes; not given: that of the policy. */
  readonly returnMs?: number;
  /** endpointFlags in which it is down or leaving and has clients yet, as long as its POP has no one better. */
  readonly lingers?: number;
  /** By place: endpointFlags in which it is down there, though it serves others. Not given: nowhere. */
  readonly downFor?: Readonly<Record<string, { readonly families: number }>>;
  /** It is being added or removed by its source, so it is not missed. */
  readonly phase?: "starting" | "leaving";
  /** It has never been up, so `minUpRatio` does not miss it either. */
  readonly isNew?: true;
  /** What an operator has decided instead of the probes. */
  readonly forced: { readonly state: string } | null;
}

/** Ways to live, the best first; the last is not to live at all, and to answer if nobody does. */
export const ways = {
  up: 0,
  degraded: 0,
  unknown: 1,
  draining: 2,
  down: 3,
} as const satisfies Record<HealthStatus, number>;
const WAYS = 4;
/** Between up and unknown: a lingering endpoint serves as if it were up, if none of the group is. */
const LINGERING = 0.5;
/** After down: it works in no other family either. */
const DEAD = 3.5;

/** A drained endpoint works, and keeps serving a family that no other endpoint has. */
function isWorking(status: HealthStatus | null): boolean {
  return status === "up" || status === "draining";
}

export interface Strength {
  /** One for each member, in their order. */
  readonly shares: readonly MemberShare[];
  /** By way to live: endpointFlags that are answered in that way. */
  readonly serves: readonly number[];
  /** endpointFlags in which all members are down, though those that answer are up in another family. */
  readonly partlyDown: number;
  /** endpointFlags in which a member that is up takes all of its weight. */
  readonly steady: number;
  /** Weight that members which are up take now, and take when their slow start is over. */
  readonly weight: number;
  readonly fullWeight: number;
  /** Clients of a member are leaving. */
  readonly leaving: boolean;
  /** Less of it is up than its pool must have to go before the next ones. */
  readonly thin: boolean;
  /** A member is not up, or has begun to fail: the TTL is that of trouble. */
  readonly troubled: boolean;
  /** When the last slow start ends or ended; minus infinity if there never was one. */
  readonly recoveredBy: number;
  /** Since when all members are up; minus infinity: none is probed. */
  readonly steadySince: number;
  /** When the first of them will be out of service by its schedule; infinity: never. */
  readonly endsAt: number;
  /** The lowest TTL of the host names whose addresses it answers with; not given: there are none. */
  readonly ttlSecs?: number;
  /** Until then the same facts give the same; infinity: forever. */
  readonly nextStepAt: number;
  /** By place: endpointFlags in which it does not serve there (absent.ts). Not given: nowhere. */
  readonly absent?: Readonly<Record<string, number>>;
}

/** `facts` and `relief` (relief.ts) by endpoint index. */
export function strengthOf(
  group: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  now: number,
  relief: Uint8Array | null = null,
): Strength {
  // Whole milliseconds, so that steps begin exactly when nextStepAt says.
  const clock = Math.floor(now);
  const wayOf = (endpoint: number, kind: number): number => {
    const { status: whole, v4, v6, forced, leaving, lingers = 0 } = facts[endpoint]!;
    const status = leaving === undefined ? whole : "up";
    const has = (familiesOf(index.endpoints[endpoint]!.endpoint) >> kind) & 1;
    if (has !== 0 && ((lingers >> kind) & 1) !== 0) return LINGERING;
    const way = ways[(kind === 0 ? v4 : kind === 1 ? v6 : null) ?? status];
    if (has === 0 || (way === ways.down && forced?.state === "down")) return -1;
    return way === ways.down && !isWorking(v4) && !isWorking(v6) ? DEAD : way;
  };
  const best = Array.from({ length: PLAN_FAMILIES }, (_, kind) =>
    group.endpoints.reduce((way, one) => betterWay(way, wayOf(one, kind)), -1),
  );
  const serves = Array.from({ length: WAYS }, (_, way) =>
    best.reduce((flags, one, kind) => (Math.floor(one) === way ? flags | (1 << kind) : flags), 0),
  );
  const partlyDown = best.reduce(
    (flags, way, kind) => (way === ways.down ? flags | (1 << kind) : flags),
    0,
  );
  let steady = 0;
  let nextStepAt = Number.POSITIVE_INFINITY;
  const undivided = group.endpoints.map((endpoint): MemberShare => {
    const fact = facts[endpoint]!;
    const answers = best.reduce(
      (flags, way, kind) =>
        way >= 0 && wayOf(endpoint, kind) === way ? flags | (1 << kind) : flags,
      0,
    );
    const up = answers & serves[ways.up]!;
    const most = relief?.[index.endpoints[endpoint]!.parent ?? endpoint] ?? RAMP_STEPS;
    // Only who is up starts slowly: the others serve because nobody else can.
    const { steps, nextAt } = rampOf(group, fact, clock);
    const ramp = up === 0 ? RAMP_STEPS : Math.min(steps, most);
    if (up !== 0) {
      if (steps === RAMP_STEPS) steady |= up;
      nextStepAt = Math.min(nextStepAt, nextAt);
    }
    return { ramp, answers };
  });
  const shares = divideWeights(group.endpoints, index, undivided);
  const weights = weightsOf(group, index, facts, shares, serves[ways.up]!, relief);
  const totals = { ...weights, nextStepAt, ...outlookOf(group, index, facts, clock) };
  const absent = absentOf(group, index, facts, shares);
  const ttl = hostTtlOf(group, index, shares);
  return { shares, serves, partlyDown, steady, ...totals, ...ttl, ...(absent && { absent }) };
}

function hostTtlOf(
  group: Group,
  index: EndpointIndex,
  shares: readonly MemberShare[],
): Pick<Strength, "ttlSecs"> {
  const ttls = group.endpoints.flatMap((at, i) =>
    shares[i]!.answers === 0 ? [] : (index.endpoints[at]!.endpoint.ttlSecs ?? []),
  );
  return ttls.length === 0 ? {} : { ttlSecs: ttls.reduce((a, b) => Math.min(a, b)) };
}

/** `up`: endpointFlags that are answered by members that are up. A host endpoint counts once. */
function weightsOf(
  group: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  shares: readonly MemberShare[],
  up: number,
  relief: Uint8Array | null,
): Pick<Strength, "thin" | "weight" | "fullWeight"> {
  let [upWeight, allWeight, weight, fullWeight] = [0, 0, 0, 0];
  group.endpoints.forEach((at, i) => {
    const { endpoint, parent } = index.endpoints[at]!;
    if (parent !== undefined) return;
    const own = Math.max(1, endpoint.weight);
    const isUp = (servedFlags(shares[i]!) & up) !== 0;
    const { phase, isNew } = facts[at]!;
    const isMissed = phase === undefined && !isNew && !endpoint.isHeld;
    if (isUp || isMissed) allWeight += own;
    if (!isUp) return;
    upWeight += own;
    weight += own * shares[i]!.ramp;
    fullWeight += own * (relief?.[at] ?? RAMP_STEPS);
  });
  const thin = upWeight < allWeight * (index.pools.get(group.pool)?.minUpRatio ?? 0);
  return { thin, weight, fullWeight };
}

/**
 * Families that more than half of a POP's endpoints cannot serve in a place, by their weight. Of a group of
 * all POPs these are none, because its other POPs go on; that it is divided is said all the same.
 */
function absentOf(
  { pop, endpoints }: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  shares: readonly MemberShare[],
): Strength["absent"] {
  const places = endpoints.flatMap((one) => Object.keys(facts[one]!.downFor ?? {}));
  if (places.length === 0) return undefined;
  return Object.fromEntries(
    [...new Set(places)].sort().map((place) => {
      let families = 0;
      for (let flag = 1; pop !== null && flag < 2 ** PLAN_FAMILIES; flag *= 2) {
        let balance = 0;
        endpoints.forEach((one, i) => {
          if ((shares[i]!.answers & flag) === 0) return;
          const isDown = ((facts[one]!.downFor?.[place]?.families ?? 0) & flag) !== 0;
          const { part = 0, ramp } = shares[i]!;
          const weight = part / ramp || Math.max(1, index.endpoints[one]!.endpoint.weight);
          balance += isDown ? weight : -weight;
        });
        if (balance > 0) families |= flag;
      }
      return [place, families];
    }),
  );
}

type Outlook = Pick<Strength, "troubled" | "leaving" | "recoveredBy" | "steadySince" | "endsAt">;

/** What its members have been through, and what is known to come. */
function outlookOf(
  { endpoints, slowStartMs }: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  now: number,
): Outlook {
  let troubled = false;
  let leaving = false;
  let recoveredBy = Number.NEGATIVE_INFINITY;
  let steadySince = Number.NEGATIVE_INFINITY;
  let endsAt = Number.POSITIVE_INFINITY;
  for (const endpoint of endpoints) {
    const fact = facts[endpoint]!;
    const { status, returnMs = slowStartMs } = fact;
    // A new endpoint from outside is no trouble, nor is one of a family that this server cannot probe.
    if (status === "unknown" && index.endpoints[endpoint]!.endpoint.from) continue;
    if (fact.phase === "starting") continue;
    troubled ||= (status !== "up" && status !== "draining" && !isDivided(fact)) || fact.suspect;
    leaving ||= fact.leaving !== undefined;
    recoveredBy = Math.max(recoveredBy, rampEndsAt(fact.recoveredAt, now, returnMs));
    steadySince = Math.max(steadySince, fact.upSince ?? steadySince);
    endsAt = Math.min(endsAt, fact.endsAt ?? endsAt);
  }
  return { troubled, leaving, recoveredBy, steadySince, endsAt };
}

/** Only some regions are in trouble: the plans of the others need not know. */
function isDivided({ status, v4, v6, downFor }: EndpointFact): boolean {
  return downFor !== undefined && status === "degraded" && v4 !== "down" && v6 !== "down";
}

function betterWay(a: number, b: number): number {
  return b < 0 ? a : a < 0 ? b : Math.min(a, b);
}

/** The fact may be newer than the tick that asks; then it counts as of now. */
function rampEndsAt(from: number | null, now: number, ms: number): number {
  if (from === null) return Number.NEGATIVE_INFINITY;
  return Math.min(now, Math.floor(from)) + ms;
}

interface Ramp {
  /** Of its weight, 1..RAMP_STEPS. */
  readonly steps: number;
  /** When that changes; infinity: not by itself. */
  readonly nextAt: number;
}

/** How much of its weight a member takes while its clients come back, or leave. */
function rampOf(group: Group, fact: EndpointFact, now: number): Ramp {
  const { leaving, returnedAt, returnMs: ms = group.slowStartMs } = fact;
  if (leaving !== undefined) {
    const gone = Math.floor(((now - leaving.from) * RAMP_STEPS) / leaving.ms);
    const steps = Math.max(1, RAMP_STEPS - Math.max(0, gone));
    const nextAt = leaving.from + ((RAMP_STEPS + 1 - steps) * leaving.ms) / RAMP_STEPS;
    return { steps, nextAt: Math.ceil(nextAt) };
  }
  const endsAt = rampEndsAt(returnedAt, now, ms);
  const left = now >= endsAt ? 1 : Math.ceil(((endsAt - now) * RAMP_STEPS) / ms);
  if (left === 1) return { steps: RAMP_STEPS, nextAt: Number.POSITIVE_INFINITY };
  const steps = RAMP_STEPS + 1 - left;
  return { steps, nextAt: endsAt - Math.floor(((RAMP_STEPS - steps) * ms) / RAMP_STEPS) };
}
