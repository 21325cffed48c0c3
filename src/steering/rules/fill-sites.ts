// SPDX-License-Identifier: Apache-2.0
/**
 * Sets the load up to which each site is filled and the cost of moving each row, and lets spill.ts
 * move the clients that do not fit. balance.ts defines "site", "row" and "preference". Here
 * `Share.group` is the number of a site.
 */

import type { Demand } from "./demand.ts";
import { newWalk, nextRank } from "./lines.ts";
import { createIsLeftOut, preferredRanks } from "./preferences.ts";
import { type BalanceInput, type Row, type Rows, resolveRow } from "./rows.ts";
import { kmTo, type SiteLoads } from "./sites.ts";
import { fillGroups, type Share } from "./spill.ts";

/**
 * If a pool's demand is above its target, its sites are filled equally, with limits that add up to
 * the demand times this factor.
 */
const HEADROOM = 1.02;
/**
 * Part of its capacity from which a pool passes clients on to the next. Estimates and the sizes of resolvers
 * are off by some percent, so sites that are filled to the brim would stay above it.
 */
const FULL_RATIO = 0.9;

/**
 * Computes new shares for the rows whose clients must move because a site is full. Only
 * `water-fill` policies move.
 */
export function fillSites(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  preferences: readonly (readonly Share[])[],
  demand: Demand,
): ReadonlyMap<number, readonly Share[]> {
  // Yields the sites to which a row may move, in sets of equally good ones, the best set first.
  const ranks = function* (row: number): Generator<readonly number[]> {
    const rowInfo = resolveRow(input, rows, row);
    if (!usesWaterFill(rowInfo)) return;
    const isLeftOut = createIsLeftOut(input, rows, loads, rowInfo);
    for (const rank of preferredRanks(input, rows, loads, rowInfo)) {
      const open = rank.filter((site) => !isLeftOut(site));
      if (open.length > 0) yield open;
    }
  };

  // The cost of moving a row. The rows with the lowest cost leave a full site first. `rows.harm` is
  // a cache, with NaN for "not computed".
  const harm = (row: number): number => {
    const rowInfo = resolveRow(input, rows, row);
    // Its clients cannot be moved, so the others have to go.
    if (!usesWaterFill(rowInfo)) return Number.POSITIVE_INFINITY;
    if (Number.isNaN(rows.harm[row]!)) rows.harm[row] = measureDetourKm(rows, rowInfo);
    return rows.harm[row]!;
  };

  const filling = { demand: demand.asked, nearest: preferences, ranks, harm };
  const limitsFor = createLimits(input, rows, demand, preferences, loads.capacity);
  const limit = limitsFor(new Map());
  const filled = fillGroups({ ...filling, limit });

  // Demand that found no room in the next pools raises the limits of its own pool, for a second
  // pass.
  const unplaced = new Map<string, number>();
  rows.sites.sites.forEach(({ pool }, site) => {
    const excess = filled.load[site]! - limit[site]!;
    // The factor ignores rounding errors.
    if (excess > 1e-6 * limit[site]!) unplaced.set(pool, (unplaced.get(pool) ?? 0) + excess);
  });
  const higher = limitsFor(unplaced);
  const isHigher = higher.some((raised, site) => raised > limit[site]!);
  return (isHigher ? fillGroups({ ...filling, limit: higher }) : filled).shares;
}

function usesWaterFill({ by }: Row): boolean {
  return (by.allocator ?? "water-fill") === "water-fill";
}

/**
 * The cost of moving a region: how many kilometres farther its second rank of POPs is than its
 * first.
 */
function measureDetourKm({ sites }: Rows, { structure, region }: Row): number {
  const [section] = structure.lines[structure.lineOf[region]!]!.own;
  const walk = newWalk();
  const [first, next] = [0, 1].map(() => section && nextRank(structure, region, section, walk));
  if (!first || !next) return Number.MAX_VALUE;

  const km = ([group]: readonly number[]): number =>
    kmTo(structure.regions[region]!, sites.sites[sites.ofGroup[group!]!]!.pop);
  return km(next) - km(first);
}

/**
 * Returns a function that computes the load up to which each site is filled. All sites of a pool
 * are filled to the same ratio: the pool's target, or more if its demand requires it. The ratio
 * exceeds FULL_RATIO only for the demand in `unplaced` (by pool), and exceeds 1 only for clients
 * that have no next pool.
 */
function createLimits(
  input: BalanceInput,
  rows: Rows,
  { asked, trim }: Demand,
  preferences: readonly (readonly Share[])[],
  capacity: Float64Array,
): (unplaced: ReadonlyMap<string, number>) => Float64Array {
  const { sites } = rows.sites;
  // `trim` is the logarithm of the load that a client causes at a site, relative to other sites. A
  // site with expensive clients takes fewer.
  const effectiveCapacity = capacity.map(
    (siteCapacity, site) => siteCapacity / Math.exp(trim[site]!),
  );

  const totalsByPool = new Map(
    sites.map(({ pool }) => [pool, { asked: 0, askedWithoutNextPool: 0, capacity: 0 }]),
  );
  sites.forEach(({ pool }, site) => {
    totalsByPool.get(pool)!.capacity += effectiveCapacity[site]!;
  });

  preferences.forEach((shares, row) => {
    if (shares.length === 0) return;
    const { structure, region } = resolveRow(input, rows, row);
    const lastSection = structure.lines[structure.lineOf[region]!]!.own.findLast(
      (section) => !section.standby,
    );
    for (const { group: site, part } of shares) {
      const { pool } = sites[site]!;
      const total = totalsByPool.get(pool)!;
      total.asked += part * asked[row]!;
      if (pool === lastSection?.pool) total.askedWithoutNextPool += part * asked[row]!;
    }
  });

  return (unplaced) =>
    effectiveCapacity.map((siteCapacity, site) => {
      if (siteCapacity === 0) return 0;

      const { pool } = sites[site]!;
      const total = totalsByPool.get(pool)!;
      // The ratio to which the sites must be filled to take this demand.
      const ratioOf = (demand: number): number => (HEADROOM * demand) / total.capacity;
      const { targetRatio } = input.index.pools.get(pool)!;
      // The ratio from which clients are passed on to the next pool.
      const full = Math.min(
        1,
        Math.max(targetRatio, FULL_RATIO) + ratioOf(unplaced.get(pool) ?? 0),
      );
      // The highest of three ratios applies: the target; that for the pool's demand, up to `full`;
      // and that for the clients that have no next pool, without a limit.
      return (
        siteCapacity *
        Math.max(
          targetRatio,
          Math.min(full, ratioOf(total.asked)),
          ratioOf(total.askedWithoutNextPool),
        )
      );
    });
}
