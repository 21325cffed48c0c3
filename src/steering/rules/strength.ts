// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the "strength" of a group: which of its endpoints (members) serve each address family
 * now, and with which weight. Plans are made from strengths, and never look at single endpoints.
 *
 * **Families are independent.** An endpoint whose IPv6 is down still serves IPv4, so a problem in
 * one family moves no clients in the other.
 *
 * **Ways.** A "way" is a level of health. The best is up, then unknown (no recent probe result),
 * then draining (healthy, but to be avoided). In each family only the members at the best of these
 * levels serve, so a group with one confirmed member does not send clients to unconfirmed ones. If
 * no member is live, all count as if they were up, for the all-down rule, except those that an
 * operator forced down. Of these, members that are up in another family go first: the machine runs,
 * so its probe may be wrong.
 *
 * **Slow start.** An endpoint that returns after serving no clients begins with 1/RAMP_STEPS of its
 * weight, and the others of its group serve the rest. If all of them recover together, they share
 * in the usual proportion at once.
 */

import { PLAN_FAMILIES, RAMP_STEPS } from "../../base/layout/limits.ts";
import type { EndpointIndex } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { divideWeights, type MemberShare, servedFlags } from "./members.ts";
import {
  type EndpointFact,
  findBestWays,
  findMemberWay,
  selectFamilies,
  WAYS,
  type WayOf,
  ways,
} from "./ways.ts";

export interface Strength {
  /** One for each member, in their order. */
  readonly shares: readonly MemberShare[];
  /**
   * By way (see `ways`): the families that the group answers at that level. `serves[ways.up]` are
   * the healthy ones.
   */
  readonly serves: readonly number[];
  /**
   * Families in which all members are down, although those that answer are up in another family.
   */
  readonly partlyDown: number;
  /** Families in which some member is up and not in a slow start or drain. */
  readonly steady: number;
  /**
   * The weight of the members that are up: now, and (`fullWeight`) once their slow start is over.
   */
  readonly weight: number;
  readonly fullWeight: number;
  /** A member is being drained gradually. */
  readonly leaving: boolean;
  /** Less than `minUpRatio` of its weight is up, so its pool is tried after the next ones. */
  readonly thin: boolean;
  /**
   * A member is not up, or has begun to fail. Plans that depend on the group get the degraded TTL.
   */
  readonly troubled: boolean;
  /** When the last slow start ends or ended; minus infinity if there never was one. */
  readonly recoveredBy: number;
  /** Since when all members are up. Minus infinity if none is probed. */
  readonly steadySince: number;
  /** When the first member leaves service by its schedule. Infinity if none does. */
  readonly endsAt: number;
  /** The lowest TTL of the host names whose addresses it answers with. Absent if there are none. */
  readonly ttlSecs?: number;
  /** When a slow start or drain takes its next step. Infinity if time alone changes nothing. */
  readonly nextStepAt: number;
  /** By place: the families in which it does not serve there (absent.ts). */
  readonly absent?: Readonly<Record<string, number>>;
}

/** Computes the strength of a group. `facts` and `relief` (relief.ts) are by endpoint index. */
export function computeGroupStrength(
  group: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  now: number,
  relief: Uint8Array | null = null,
): Strength {
  // Whole milliseconds, so that steps begin exactly when nextStepAt says.
  const clock = Math.floor(now);

  const wayOf: WayOf = (endpoint, kind) => findMemberWay(index, facts[endpoint]!, endpoint, kind);
  const bestWays = findBestWays(group, wayOf);
  // Rounding down makes LINGERING count as up, and DEAD as down.
  const serves = Array.from({ length: WAYS }, (_, way) =>
    selectFamilies(bestWays, (bestWay) => Math.floor(bestWay) === way),
  );
  const partlyDown = selectFamilies(bestWays, (way) => way === ways.down);

  // Each member answers in the families in which it has the best way.
  let steady = 0;
  let nextStepAt = Number.POSITIVE_INFINITY;
  const undivided = group.endpoints.map((endpoint): MemberShare => {
    const fact = facts[endpoint]!;
    const answers = selectFamilies(
      bestWays,
      (way, kind) => way >= 0 && wayOf(endpoint, kind) === way,
    );
    const upFamilies = answers & serves[ways.up]!;
    // A high load may allow fewer steps (`relief`). An address of a host name has those of its host
    // endpoint.
    const maxSteps = relief?.[index.endpoints[endpoint]!.parent ?? endpoint] ?? RAMP_STEPS;
    // Only members that are up start slowly. The others serve only because nothing better is left.
    const { steps, nextAt } = computeRamp(group, fact, clock);
    const ramp = upFamilies === 0 ? RAMP_STEPS : Math.min(steps, maxSteps);
    if (upFamilies !== 0) {
      if (steps === RAMP_STEPS) steady |= upFamilies;
      nextStepAt = Math.min(nextStepAt, nextAt);
    }
    return { ramp, answers };
  });

  // Divide the weight of each host endpoint among its addresses.
  const shares = divideWeights(group.endpoints, index, undivided);
  const weights = sumWeights(group, index, facts, shares, serves[ways.up]!, relief);
  const totals = { ...weights, nextStepAt, ...summarizeOutlook(group, index, facts, clock) };
  const absent = findAbsentFamilies(group, index, facts, shares);
  const ttl = findLowestHostTtl(group, index, shares);
  return { shares, serves, partlyDown, steady, ...totals, ...ttl, ...(absent && { absent }) };
}

function findLowestHostTtl(
  group: Group,
  index: EndpointIndex,
  shares: readonly MemberShare[],
): Pick<Strength, "ttlSecs"> {
  const ttls = group.endpoints.flatMap((endpoint, i) =>
    shares[i]!.answers === 0 ? [] : (index.endpoints[endpoint]!.endpoint.ttlSecs ?? []),
  );
  return ttls.length === 0 ? {} : { ttlSecs: ttls.reduce((a, b) => Math.min(a, b)) };
}

/**
 * Sums the weights of the members that are up in `upFamilies`. A host endpoint counts once, without
 * its addresses. `weight` and `fullWeight` are multiplied by ramp steps. `upWeight` and `allWeight`
 * are as configured, and decide whether the group is thin.
 */
function sumWeights(
  group: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  shares: readonly MemberShare[],
  upFamilies: number,
  relief: Uint8Array | null,
): Pick<Strength, "thin" | "weight" | "fullWeight"> {
  let [upWeight, allWeight, weight, fullWeight] = [0, 0, 0, 0];
  group.endpoints.forEach((endpointIndex, i) => {
    const { endpoint, parent } = index.endpoints[endpointIndex]!;
    if (parent !== undefined) return;

    const configuredWeight = Math.max(1, endpoint.weight);
    const isUp = (servedFlags(shares[i]!) & upFamilies) !== 0;
    const { phase, isNew } = facts[endpointIndex]!;
    // An endpoint that is being added or removed, has never been up, or is no longer listed by its
    // source (`isHeld`) is not expected to be up, so it makes no group thin.
    const isExpected = phase === undefined && !isNew && !endpoint.isHeld;
    if (isUp || isExpected) allWeight += configuredWeight;
    if (!isUp) return;

    upWeight += configuredWeight;
    weight += configuredWeight * shares[i]!.ramp;
    fullWeight += configuredWeight * (relief?.[endpointIndex] ?? RAMP_STEPS);
  });

  const thin = upWeight < allWeight * (index.pools.get(group.pool)?.minUpRatio ?? 0);
  return { thin, weight, fullWeight };
}

/**
 * Finds, for each place, the families in which more than half of the group's weight is down there.
 * A whole-pool group has no such families, because its other POPs still serve, but it lists the
 * places all the same.
 */
function findAbsentFamilies(
  { pop, endpoints }: Group,
  index: EndpointIndex,
  facts: readonly EndpointFact[],
  shares: readonly MemberShare[],
): Strength["absent"] {
  const places = endpoints.flatMap((endpoint) => Object.keys(facts[endpoint]!.downFor ?? {}));
  if (places.length === 0) return undefined;

  return Object.fromEntries(
    [...new Set(places)].sort().map((place) => {
      let families = 0;
      // For each family flag, weigh the answering members that are down in this place against the
      // others.
      for (let flag = 1; pop !== null && flag < 2 ** PLAN_FAMILIES; flag *= 2) {
        let downMinusUp = 0;
        endpoints.forEach((endpoint, i) => {
          if ((shares[i]!.answers & flag) === 0) return;
          const isDown = ((facts[endpoint]!.downFor?.[place]?.families ?? 0) & flag) !== 0;
          const { part = 0, ramp } = shares[i]!;
          // An address of a host name has its own effective weight (`part`), from which the ramp is
          // taken out. All others count with their configured weight.
          const weight = part / ramp || Math.max(1, index.endpoints[endpoint]!.endpoint.weight);
          downMinusUp += isDown ? weight : -weight;
        });
        if (downMinusUp > 0) families |= flag;
      }
      return [place, families];
    }),
  );
}

type Outlook = Pick<Strength, "troubled" | "leaving" | "recoveredBy" | "steadySince" | "endsAt">;

/**
 * Summarizes the recent trouble and the scheduled changes of the members, which determine the TTL.
 */
function summarizeOutlook(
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

    troubled ||=
      (status !== "up" && status !== "draining" && !isDownOnlyRegionally(fact)) || fact.suspect;
    leaving ||= fact.leaving !== undefined;
    recoveredBy = Math.max(recoveredBy, rampEndsAt(fact.recoveredAt, now, returnMs));
    steadySince = Math.max(steadySince, fact.upSince ?? steadySince);
    endsAt = Math.min(endsAt, fact.endsAt ?? endsAt);
  }

  return { troubled, leaving, recoveredBy, steadySince, endsAt };
}

/**
 * Whether it is degraded only because some regions cannot reach it. That does not affect the plans
 * of other regions.
 */
function isDownOnlyRegionally({ status, v4, v6, downFor }: EndpointFact): boolean {
  return downFor !== undefined && status === "degraded" && v4 !== "down" && v6 !== "down";
}

/**
 * When a slow start ends. A start that is later than `now`, from a fact newer than the tick, counts
 * as now.
 */
function rampEndsAt(from: number | null, now: number, ms: number): number {
  if (from === null) return Number.NEGATIVE_INFINITY;
  return Math.min(now, Math.floor(from)) + ms;
}

interface Ramp {
  /** The part of its weight that it takes, 1..RAMP_STEPS. */
  readonly steps: number;
  /** When that changes. Infinity if time alone does not change it. */
  readonly nextAt: number;
}

/** How much of its weight a member takes during a slow start or a gradual drain. */
function computeRamp(group: Group, fact: EndpointFact, now: number): Ramp {
  const { leaving, returnedAt, returnMs: ms = group.slowStartMs } = fact;
  // A drain falls from RAMP_STEPS to 1 in equal intervals.
  if (leaving !== undefined) {
    const stepsGone = Math.floor(((now - leaving.from) * RAMP_STEPS) / leaving.ms);
    const steps = Math.max(1, RAMP_STEPS - Math.max(0, stepsGone));
    const nextAt = leaving.from + ((RAMP_STEPS + 1 - steps) * leaving.ms) / RAMP_STEPS;
    return { steps, nextAt: Math.ceil(nextAt) };
  }

  // A slow start rises from 1 to RAMP_STEPS in equal intervals. The last interval already has the
  // full weight.
  const endsAt = rampEndsAt(returnedAt, now, ms);
  const stepsLeft = now >= endsAt ? 1 : Math.ceil(((endsAt - now) * RAMP_STEPS) / ms);
  if (stepsLeft === 1) return { steps: RAMP_STEPS, nextAt: Number.POSITIVE_INFINITY };
  const steps = RAMP_STEPS + 1 - stepsLeft;
  return { steps, nextAt: endsAt - Math.floor(((RAMP_STEPS - steps) * ms) / RAMP_STEPS) };
}
