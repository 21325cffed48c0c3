// SPDX-License-Identifier: Apache-2.0
/**
 * Scorers rate how good a site is for a region; the highest score is the best. `policy.scorer`
 * selects one of a fixed list. An allocator (`allocate.ts`) turns the scores into shares.
 *
 * Latency is that between the region and the POP. Without measurements it is estimated from the
 * distance: light in fibre needs 1 ms for 100 km and back, and cables are 1.5 times as long as the
 * great circle. A name server in the region knows better. If other POPs are measured, the estimate
 * also has what the region's own networks add to each of them. Otherwise every unknown POP would
 * seem faster than the known ones.
 */

import { CLEAR_GAIN_MS } from "../learn/figure.ts";
import type { ScorerName } from "../resource/types.ts";

/** A site as a region sees it. */
export interface Candidate {
  readonly site: number;
  /** With the bias and the cost of the POP. */
  readonly km: number;
  /** The part of `km` that these two make. */
  readonly costKm?: number;
  /** On the great circle. */
  readonly directKm?: number;
  /** Measured; null if it is not. */
  readonly rttMs: number | null;
  /** Measured by a name server in the region; null or not given if there is none. */
  readonly probedMs?: number | null;
  /** Other POPs that the region has measured, such as drained ones. The same for all its candidates. */
  readonly references?: readonly Way[];
  /** Part of its weight that is up, 0..1. */
  readonly health: number;
  /** Load ÷ capacity; null if one of them is not known. */
  readonly utilisation: number | null;
  /** Of its endpoints, as configured. */
  readonly weight: number;
}

export type Way = Pick<Candidate, "km" | "costKm" | "rttMs" | "probedMs">;

/** Of `geo-latency-inverse`. */
export interface ScoreWeights {
  readonly distance: number;
  readonly latency: number;
  /** Kilometres and milliseconds as they are, instead of parts of the best. */
  readonly raw?: boolean;
}

/** They get the nearest site first. */
export const scorers = {
  distance: (all) => all.map(({ km }) => -km),
  rtt: (all) =>
    listCosts(all).map((ms, i) => (i === 0 && all[0]!.rttMs !== null ? CLEAR_GAIN_MS - ms : -ms)),
  static: (all) => all.map(({ weight }) => weight),
  "health-latency": (all) => {
    const ms = listCosts(all);
    return all.map(({ health }, i) => 0.7 * health + 0.3 * Math.max(0.1, 1 - ms[i]! / 500));
  },
  "geo-latency-inverse": (all, { distance, latency, raw = false }) => {
    const ms = listCosts(all);
    if (raw) return all.map(({ km }, i) => distance / (km + TINY) + latency / (ms[i]! + TINY));
    // Against the best of each: the sum must not depend on kilometres and milliseconds.
    const nearest = Math.min(...all.map(({ km }) => km)) + NEAR_KM;
    const fastest = Math.min(...ms) + NEAR_MS;
    return all.map(
      ({ km }, i) =>
        (distance * nearest) / (km + NEAR_KM) + (latency * fastest) / (ms[i]! + NEAR_MS),
    );
  },
} as const satisfies Record<
  ScorerName,
  (all: readonly Candidate[], weights: ScoreWeights) => readonly number[]
>;

/** Below these, one place is as near as another. */
const NEAR_KM = 50;
const NEAR_MS = 5;

/** The ε of the formula with `raw`: only against a division by zero. */
const TINY = 0.001;

/** Light in fibre, there and back. */
const KM_PER_MS = 100;
/** Clients and name servers may be this far from the centre of their region. */
const REGION_KM = 1000;

/**
 * What light needs for this distance at least. Who measures less has not reached the POP, but something
 * near that answers for it.
 */
export function leastMs(km: number): number {
  return (km - REGION_KM) / KM_PER_MS;
}

const CABLE_FACTOR = 1.5;

/** Bias and cost of a POP, as the time that so many kilometres take. */
export function findCostMs({ costKm = 0 }: Way): number {
  return (costKm * CABLE_FACTOR) / KM_PER_MS;
}

function listCosts(all: readonly Candidate[]): readonly number[] {
  return latenciesOf(all, true).map((ms) => Math.max(TINY, ms));
}

/** In milliseconds, in the order of the sites. */
export function latenciesOf(all: readonly Candidate[], withCosts = false): readonly number[] {
  const sites = [...all, ...(all[0]?.references ?? [])].map((site) => {
    const { km, costKm = 0, probedMs = null, rttMs } = site;
    const costMs = withCosts ? findCostMs(site) : 0;
    const byDistance = ((withCosts ? km : km - costKm) * CABLE_FACTOR) / KM_PER_MS;
    const wayMs =
      probedMs === null ? byDistance : Math.max(probedMs, leastMs(km - costKm)) + costMs;
    return { guess: NEAR_MS + wayMs, ms: rttMs === null ? null : rttMs + costMs };
  });
  const measured = sites
    .flatMap(({ guess, ms }) => (ms === null ? [] : { guess, ms }))
    .sort((a, b) => a.ms - b.ms);
  const [nearest] = measured.toSorted((a, b) => a.guess - b.guess);

  return sites.slice(0, all.length).map(({ guess, ms }) => {
    if (ms !== null || nearest === undefined) return ms ?? guess;

    // A guess never passes a measured POP that should be faster by the same kind of guess.
    const model = measured.find((other) => other.guess <= guess) ?? nearest;
    return guess + Math.max(0, model.ms - model.guess);
  });
}
