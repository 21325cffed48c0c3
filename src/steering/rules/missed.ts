// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the sites that a region "misses": those that would get its clients if they were not in
 * trouble or still recovering. They affect the TTL of the region too, so that its clients return
 * soon after the recovery.
 *
 * To find them, the allocator runs once more as if all sites in trouble were up and idle. The
 * allocator `water-fill` (spill.ts) examines one site after the other, so there the missed sites
 * are those that come before the last one that gets clients, or are equally near. An operator's
 * strategy is not called with sites that are down, so each of them counts as missed.
 */
import { PLAN_PART_ALL } from "../../base/layout/limits.ts";
import { allocators } from "./allocate.ts";
import { largestShares } from "./overlay.ts";
import {
  isScored,
  listNearSites,
  listSiteCandidates,
  preferredRanks,
  scoreSites,
} from "./preferences.ts";
import {
  type BalanceInput,
  computeRowSiteLoads,
  findRowStrengths,
  type Row,
  type Rows,
  resolveRow,
} from "./rows.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";
import { computeGroupStrength, type Strength } from "./strength.ts";
import type { EndpointFact } from "./ways.ts";

const HEALTHY: EndpointFact = {
  status: "up",
  v4: null,
  v6: null,
  suspect: false,
  forced: null,
  recoveredAt: null,
  returnedAt: null,
};

const NONE: readonly number[] = [];

/** Returns a function that lists the missed sites of a row, given its present shares by site. */
export function createMissedSitesFinder(
  input: BalanceInput,
  rows: Rows,
): (row: number, shares: readonly Share[]) => readonly number[] {
  const { strengths } = input;
  if (strengths.every(isHealthyEverywhere)) return () => NONE;

  const healthyInput = assumeAllHealthy(input);
  const loads = findLoadsOrIdle(healthyInput, rows);
  return (row, shares) => {
    const rowInfo = resolveRow(input, rows, row);
    // The strengths as this region sees them: a group may be down for some regions only.
    const seen = findRowStrengths(input, rowInfo);
    const isSiteHealthy = (site: number): boolean =>
      isHealthy(seen[rows.sites.sites[site]!.group]!);
    const { structure, region } = rowInfo;
    const { own } = structure.lines[structure.lineOf[region]!]!;
    if (own.every(({ whole }) => isHealthyEverywhere(strengths[whole]!))) return NONE;
    if (isScored(rowInfo.by) && listNearSites(healthyInput, rows, rowInfo).every(isSiteHealthy))
      return NONE;

    const served = new Set(listSignificantSites(shares));
    const missed: number[] = [];
    for (const site of preferredSites(healthyInput, rows, loads, rowInfo, served)) {
      if (!isSiteHealthy(site) && !served.has(site)) missed.push(site);
    }
    return missed;
  };
}

/** Sites whose shares are large enough for a plan. */
function listSignificantSites(shares: readonly Share[]): readonly number[] {
  const largest = largestShares(shares);
  // A plan has parts in steps of 1/PLAN_PART_ALL of the largest. Less than half a step is rounded
  // to 0.
  const least = (largest[0]?.part ?? 0) / (2 * PLAN_PART_ALL);
  return largest.flatMap(({ group, part }) => (part < least ? [] : [group]));
}

/** No member is failing, and none is in a slow start or drain. */
function isHealthy({ troubled, weight, fullWeight }: Strength): boolean {
  return !troubled && weight === fullWeight;
}

/** `absent` is set if the group is down for some regions. */
function isHealthyEverywhere(strength: Strength): boolean {
  return isHealthy(strength) && strength.absent === undefined;
}

function assumeAllHealthy(input: BalanceInput): BalanceInput {
  const { index, groups, strengths } = input;
  const facts = index.endpoints.map(() => HEALTHY);
  const healthy = strengths.map((strength, group) =>
    isHealthyEverywhere(strength)
      ? strength
      : computeGroupStrength(groups[group]!, index, facts, 0),
  );
  return { ...input, strengths: healthy };
}

/** The loads of the sites, with 0 for those without a report. */
function findLoadsOrIdle(input: BalanceInput, rows: Rows): SiteLoads {
  const loads = computeRowSiteLoads(input, rows);
  return { ...loads, load: loads.load.map((load) => (Number.isNaN(load) ? 0 : load)) };
}

/**
 * Yields the sites that the clients would use, or try before their present sites, if all were
 * healthy.
 */
function* preferredSites(
  healthyInput: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  rowInfo: Row,
  served: ReadonlySet<number>,
): Generator<number> {
  const { allocator = "water-fill", strategy } = rowInfo.by;
  if (strategy !== undefined) {
    for (const { site } of listSiteCandidates(healthyInput, rows, loads, rowInfo)) yield site;
  } else if (allocator !== "water-fill") {
    const scored = scoreSites(healthyInput, rows, loads, rowInfo);
    // The best sites, which `skip` leaves out, count too: their health decides which others serve.
    for (const { site } of scored.slice(0, rowInfo.skip)) yield site;
    yield* listSignificantSites(allocators[allocator](scored.slice(rowInfo.skip)));
  } else {
    // Go through the ranks until all sites that serve now have been met.
    let unseenCount = served.size;
    for (const rank of preferredRanks(healthyInput, rows, loads, rowInfo)) {
      yield* rank;
      unseenCount -= rank.filter((site) => served.has(site)).length;
      if (unseenCount === 0) return;
    }
  }
}
