// SPDX-License-Identifier: Apache-2.0
/**
 * Scorers rate how good a site is for a region; the highest score is the best. `policy.scorer`
 * selects one of a fixed list. An allocator (`allocate.ts`) turns the scores into shares.
 *
 * Latency is that between the region and the POP. Without measurements it is estimated from the
 * distance: light in fibre needs 1 ms for 100 km and back, and cables are 1.5 times as long as the
 * great circle. A probe from a name server in the region replaces that estimate. If other POPs are
 * measured, the delay that the region's own networks add to them is added to the estimate too.
 * Otherwise every unknown POP would seem faster than the known ones.
 */

import { CLEAR_GAIN_MS } from "../learn/figure.ts";
import type { ScorerName } from "../resource/types.ts";

/** A site as a region sees it. */
export interface Candidate {
  readonly site: number;
  /** The effective distance, with the bias and the cost of the POP. */
  readonly km: number;
  /** The part of `km` that comes from bias and cost. */
  readonly costKm?: number;
  /** On the great circle. */
  readonly directKm?: number;
  /** The measured round trip. Null if there is none. */
  readonly rttMs: number | null;
  /** Measured by a name server in the region; null or not given if there is none. */
  readonly probedMs?: number | null;
  /** Other POPs that the region has measured, such as drained ones. The same for all its candidates. */
  readonly references?: readonly Way[];
  /** The part of its endpoints that are up, 0..1. */
  readonly health: number;
  /** Load ÷ capacity; null if one of them is not known. */
  readonly utilisation: number | null;
  /** The configured weight of its endpoints. */
  readonly weight: number;
}

/** The path from a region to a POP. It is not the "way" of ways.ts. */
export type Way = Pick<Candidate, "km" | "costKm" | "rttMs" | "probedMs">;

/** The options of the scorer `geo-latency-inverse`. */
export interface ScoreWeights {
  readonly distance: number;
  readonly latency: number;
  /** Kilometres and milliseconds as they are, instead of parts of the best. */
  readonly raw?: boolean;
}

/**
 * Each scorer gets the sites with the nearest first, and returns their scores in the same order.
 */
export const scorers = {
  distance: (sites) => sites.map(({ km }) => -km),
  /**
   * The fastest wins. If the nearest site is measured, it gets a head start of CLEAR_GAIN_MS, so
   * that clients leave it only for a clear gain.
   */
  rtt: (sites) =>
    listCosts(sites).map((ms, i) =>
      i === 0 && sites[0]!.rttMs !== null ? CLEAR_GAIN_MS - ms : -ms,
    ),
  static: (sites) => sites.map(({ weight }) => weight),
  /** 70% health and 30% latency. The latency term falls from 1 at 0 ms to 0.1 at 450 ms. */
  "health-latency": (sites) => {
    const ms = listCosts(sites);
    return sites.map(({ health }, i) => 0.7 * health + 0.3 * Math.max(0.1, 1 - ms[i]! / 500));
  },
  "geo-latency-inverse": (sites, { distance, latency, raw = false }) => {
    const ms = listCosts(sites);
    if (raw) return sites.map(({ km }, i) => distance / (km + TINY) + latency / (ms[i]! + TINY));
    // Both terms are relative to the best site, so that the sum does not depend on the units.
    const nearest = Math.min(...sites.map(({ km }) => km)) + NEAR_KM;
    const fastest = Math.min(...ms) + NEAR_MS;
    return sites.map(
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

/** The ε of the formula with `raw`. It only prevents a division by zero. */
const TINY = 0.001;

/** Light in fibre, there and back. */
const KM_PER_MS = 100;
/** Clients and name servers may be this far from the centre of their region. */
const REGION_KM = 1000;

/**
 * The least round trip that light needs for this distance. A lower measurement has not reached the
 * POP, but something nearby that answers for it.
 */
export function findLightSpeedMs(km: number): number {
  return (km - REGION_KM) / KM_PER_MS;
}

const CABLE_FACTOR = 1.5;

/** Bias and cost of a POP, as the time that so many kilometres take. */
export function findCostMs({ costKm = 0 }: Way): number {
  return (costKm * CABLE_FACTOR) / KM_PER_MS;
}

/** The latency of each site in milliseconds, with the bias and cost of its POP. It is never 0. */
function listCosts(all: readonly Candidate[]): readonly number[] {
  return estimateLatencies(all, true).map((ms) => Math.max(TINY, ms));
}

/**
 * The latency of each site in milliseconds: measured if possible, otherwise estimated as the head
 * describes. `withCosts` includes the bias and cost of the POP.
 */
export function estimateLatencies(
  candidates: readonly Candidate[],
  withCosts = false,
): readonly number[] {
  // For each candidate and reference, `guess` is the estimate and `ms` the measurement, or null.
  const sites = [...candidates, ...(candidates[0]?.references ?? [])].map((site) => {
    const { km, costKm = 0, probedMs = null, rttMs } = site;
    const costMs = withCosts ? findCostMs(site) : 0;
    const byDistance = ((withCosts ? km : km - costKm) * CABLE_FACTOR) / KM_PER_MS;
    const wayMs =
      probedMs === null ? byDistance : Math.max(probedMs, findLightSpeedMs(km - costKm)) + costMs;
    return { guess: NEAR_MS + wayMs, ms: rttMs === null ? null : rttMs + costMs };
  });

  const measured = sites
    .flatMap(({ guess, ms }) => (ms === null ? [] : { guess, ms }))
    .sort((a, b) => a.ms - b.ms);
  const [nearest] = measured.toSorted((a, b) => a.guess - b.guess);

  return sites.slice(0, candidates.length).map(({ guess, ms }) => {
    if (ms !== null || nearest === undefined) return ms ?? guess;

    // The model is the fastest measured POP whose estimate is no higher than this one, or else the
    // one with the lowest estimate. Its excess over its estimate is added here. So an estimate
    // never beats a measured POP that should be faster.
    const model = measured.find((other) => other.guess <= guess) ?? nearest;
    return guess + Math.max(0, model.ms - model.guess);
  });
}
