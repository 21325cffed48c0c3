// SPDX-License-Identifier: Apache-2.0
/**
 * Detects a sudden rise of load before the smoothed reports show it, and raises the estimate early.
 *
 * **By reports.** Smoothing keeps noise from moving clients, but hides a real overload for most of
 * a minute. If the latest reports all show a site (one pool at one POP) as full, and the clients
 * that were sent there do not explain it, an amount is added to its smoothed load. This "surge
 * load" fades at the pace of the smoothing, so the surge is counted once. For example, if 100 is
 * expected and smoothed, and the latest reports are 140, the load is assumed to be 150 (by MARGIN),
 * and the surge load is 50.
 *
 * **A lasting overload.** The surge may be blamed on the wrong regions, so that too few clients
 * leave. The smoothed reports are then still those of the peak, and hide that for minutes. So a
 * site that stays above its capacity, and above what the recent answers explain, gets a further
 * surge load.
 *
 * **By queries.** A region that suddenly sends many more queries is expected to bring
 * proportionally more load. Anybody can send queries, so this lasts only while the rise is new, and
 * only reports change the estimate.
 */
import { computeExpectedLoad, type Demand } from "./demand.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";

/** Part of its capacity from which a site cannot wait for the smoothing. */
const URGENT_RATIO = 0.9;
/** Reported ÷ expected from which a difference is no noise. */
const SURGE_RATIO = 1.1;
/** The excess is multiplied by this, because the surge may be in the region that is moved last. */
const MARGIN = 1.25;
/**
 * In a lasting overload the excess is multiplied by REST_MARGIN, because only a part of it reaches
 * the regions that are split among sites. That adds at most REST_MAX of the expected load.
 */
const REST_MARGIN = 3;
const REST_MAX = 0.5;
/**
 * A lasting overload is assumed to be at most this many times the smoothed load: long connections
 * keep a site full whatever is answered.
 */
const ASSUMED_MAX = 2;
/** The time constant of src/steering/health/gauge.ts. Milliseconds. */
const SMOOTHING_MS = 31_000;

/**
 * Predicts the demand of regions whose queries rise. `rise` is by region: the multiple of its usual
 * queries, or 1. `onset` keeps the estimated demand (`asked`) from when the rise began, and `ahead`
 * is that times the factor. Both are 0 without a rise.
 */
export function anticipateDemand({ asked, ahead, onset }: Demand, rise: readonly number[]): void {
  rise.forEach((factor, region) => {
    onset[region] = factor > 1 ? onset[region]! || asked[region]! : 0;
    ahead[region] = onset[region]! * factor;
  });
}

/** The demand that sites are filled with: the estimate, or the prediction where that is higher. */
export function raiseToAnticipated(demand: Demand): Demand {
  const { asked, ahead } = demand;
  if (ahead.every((predicted) => predicted === 0)) return demand;
  return {
    ...demand,
    asked: asked.map((estimated, region) => Math.max(estimated, ahead[region]!)),
  };
}

/** Updates `demand.surgeLoad`, and returns the loads with the surge loads added. `shares` are those in force. */
export function addSurgeLoads(
  demand: Demand,
  loads: SiteLoads,
  shares: readonly (readonly Share[])[],
  stepMs: number,
): Float64Array {
  const { surgeLoad } = demand;
  const { load, held } = loads;

  // A surge load fades as the smoothed load catches up, and is dropped when it is negligible.
  const kept = Math.exp(-stepMs / SMOOTHING_MS);
  surgeLoad.forEach((amount, site) => {
    surgeLoad[site] = amount * kept > load[site]! / 1000 ? amount * kept : 0;
  });

  if (held.some((_, site) => isUrgent(loads, site))) {
    const isSurging = raiseSurgeLoads(demand, loads, shares);
    confirmPredictions(demand, isSurging);
  }
  return load.map((smoothed, site) => smoothed + surgeLoad[site]!);
}

/** `held` is the lowest of the latest reports, so a short peak does not count. */
function isUrgent({ held, capacity }: SiteLoads, site: number): boolean {
  return held[site]! > URGENT_RATIO * capacity[site]!;
}

/** Raises the surge load of each site with a surge or a lasting overload. Returns, by site, whether it has a surge. */
function raiseSurgeLoads(
  demand: Demand,
  loads: SiteLoads,
  shares: readonly (readonly Share[])[],
): readonly boolean[] {
  const { surgeLoad } = demand;
  const { load, held, capacity } = loads;

  // Clients that are being moved may be at either site, and some keep an answer beyond its TTL. So
  // the load is predicted three ways: from where they were when the reports arose (`present`),
  // where they are now (`settling`), and where the plan sends them.
  const expectWith = (present: typeof shares) =>
    computeExpectedLoad({ ...demand, present: [...present] });
  const byReports = expectWith(demand.present);
  const bySettling = expectWith(demand.settling);
  const byPlan = expectWith(shares);

  return Array.from(byReports, (expected, site) => {
    if (!isUrgent(loads, site) || expected === 0) return false;

    // A surge: the reports clearly exceed all three predictions. A lasting overload: the moves of
    // the plan are nearly complete, and the site is still above its capacity and above what is
    // predicted.
    const soon = Math.max(bySettling[site]!, byPlan[site]!);
    const ratio = held[site]! / Math.max(expected, soon);
    const isSurge = ratio >= SURGE_RATIO;
    const haveClientsLeft = soon < SURGE_RATIO * byPlan[site]!;
    const isLasting = haveClientsLeft && held[site]! > Math.max(soon, capacity[site]!);
    if (!isSurge && !isLasting) return false;

    const rest = Math.min(REST_MAX, (held[site]! / soon - 1) * REST_MARGIN);
    const assumed = isSurge
      ? expected * (1 + (ratio - 1) * MARGIN)
      : Math.min(expected * (1 + rest), ASSUMED_MAX * load[site]!);
    surgeLoad[site] = Math.max(surgeLoad[site]!, assumed - load[site]!);
    return isSurge;
  });
}

/** The queries show which region of a surging site has grown, so its predicted demand becomes the estimate. */
function confirmPredictions(
  { asked, ahead, present }: Demand,
  isSurging: readonly boolean[],
): void {
  ahead.forEach((predicted, region) => {
    if (predicted > asked[region]! && present[region]!.some(({ group }) => isSurging[group]))
      asked[region] = predicted;
  });
}
