// SPDX-License-Identifier: Apache-2.0
/**
 * Notices a crowd before the smoothed reports show it.
 *
 * **By reports.** Smoothing keeps noise from moving clients, and hides a real overload for most of a
 * minute. If the latest reports all show a site as full, and the clients that were sent there do not
 * explain it, the estimate goes on as if the smoothing had already arrived. That lead fades at the
 * pace of the smoothing, so it is counted once.
 *
 * **The rest of an overload.** The crowd may be blamed on the wrong regions, so that too few clients
 * leave. The smoothed reports are then still those of the peak, and hide that for minutes. So a site that
 * stays above its capacity, and above what the recent answers explain, gets a further lead.
 *
 * **By queries.** A region that suddenly asks much more is expected to bring as much more load. Anybody
 * can send queries, so this lasts only while the rise is new, and only reports change the estimate.
 */
import { type Demand, expectedLoad } from "./demand.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";

/** Part of its capacity from which a site cannot wait for the smoothing. */
const URGENT_RATIO = 0.9;
/** Reported ÷ expected from which a difference is no noise. */
const SURGE_RATIO = 1.1;
/** The crowd may be in the region that leaves last, so more clients go than its size alone asks for. */
const MARGIN = 1.25;
/** The same for the rest of an overload, of which only a part reaches the regions that are split. */
const REST_MARGIN = 3;
const REST_MAX = 0.5;
/** Of the smoothed load: long connections keep a site full whatever is answered. */
const ASSUMED_MAX = 2;
/** The time constant of src/steering/health/load.ts. Milliseconds. */
const SMOOTHING_MS = 31_000;

/** `rise` by region: how many times its usual queries it sends; 1 for no sudden rise. */
export function anticipate({ asked, ahead, onset }: Demand, rise: readonly number[]): void {
  rise.forEach((factor, region) => {
    onset[region] = factor > 1 ? onset[region]! || asked[region]! : 0;
    ahead[region] = onset[region]! * factor;
  });
}

/** The demand for which clients are shared. */
export function withAnticipated(demand: Demand): Demand {
  const { asked, ahead } = demand;
  if (ahead.every((one) => one === 0)) return demand;
  return { ...demand, asked: asked.map((one, region) => Math.max(one, ahead[region]!)) };
}

/** Brings the leads up to date, and gives the loads with them. `shares`: those in force. */
export function leadLoads(
  demand: Demand,
  { load, held, capacity }: SiteLoads,
  shares: readonly (readonly Share[])[],
  stepMs: number,
): Float64Array {
  const { lead, asked, ahead, present } = demand;
  const kept = Math.exp(-stepMs / SMOOTHING_MS);
  lead.forEach((one, site) => {
    lead[site] = one * kept > load[site]! / 1000 ? one * kept : 0;
  });
  const isUrgent = (site: number): boolean => held[site]! > URGENT_RATIO * capacity[site]!;
  if (held.some((_, site) => isUrgent(site))) {
    // Clients on their way may be at either end, and some keep an answer beyond its TTL.
    const [seen, ...sooner] = [present, demand.settling, shares].map((own) =>
      expectedLoad({ ...demand, present: [...own] }),
    );
    const isSurging = Array.from(seen!, (expected, site) => {
      if (!isUrgent(site) || expected === 0) return false;
      const soon = Math.max(...sooner.map((one) => one[site]!));
      const ratio = held[site]! / Math.max(expected, soon);
      const isSurge = ratio >= SURGE_RATIO;
      const haveLeft = soon < SURGE_RATIO * sooner[1]![site]!;
      const isRest = haveLeft && held[site]! > Math.max(soon, capacity[site]!);
      if (!isSurge && !isRest) return false;
      const rest = Math.min(REST_MAX, (held[site]! / soon - 1) * REST_MARGIN);
      const assumed = isSurge
        ? expected * (1 + (ratio - 1) * MARGIN)
        : Math.min(expected * (1 + rest), ASSUMED_MAX * load[site]!);
      lead[site] = Math.max(lead[site]!, assumed - load[site]!);
      return isSurge;
    });
    // The queries tell which of the regions of a site has grown.
    ahead.forEach((one, region) => {
      if (one > asked[region]! && present[region]!.some(({ group }) => isSurging[group]))
        asked[region] = one;
    });
  }
  return load.map((one, site) => one + lead[site]!);
}
