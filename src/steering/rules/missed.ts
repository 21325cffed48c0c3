// SPDX-License-Identifier: Apache-2.0
/**
 * Finds sites that get no clients of a region because they are in trouble or have just recovered.
 * They affect the TTL of the region too, so that its clients return soon after the recovery.
 *
 * To find them, the allocator runs once more as if all sites in trouble were up and idle. The rule
 * of `spill.ts` examines one site after the other, so there it is the sites that were skipped
 * before the last one that gets clients. An operator's strategy is not called with sites that are
 * down, so each of them counts.
 */
import { PLAN_PART_ALL } from "../../base/layout/limits.ts";
import { allocators } from "./allocate.ts";
import { largestShares } from "./overlay.ts";
import { candidatesOf, isScored, nearSites, preferredRanks, scoreSites } from "./preferences.ts";
import { type BalanceInput, type Row, type Rows, rowAt, siteLoads, strengthsAt } from "./rows.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";
import { type EndpointFact, type Strength, strengthOf } from "./strength.ts";

const WELL: EndpointFact = {
  status: "up",
  v4: null,
  v6: null,
  suspect: false,
  forced: null,
  recoveredAt: null,
  returnedAt: null,
};

const NONE: readonly number[] = [];

/** Gives them for a row and the shares that it has; all are sites. */
export function createMissed(
  input: BalanceInput,
  rows: Rows,
): (row: number, shares: readonly Share[]) => readonly number[] {
  const { strengths } = input;
  if (strengths.every(isCalm)) return () => NONE;
  const well = asIfWell(input);
  const loads = idleLoads(well, rows);
  return (row, shares) => {
    const at = rowAt(input, rows, row);
    const seen = strengthsAt(input, at);
    const isSiteWell = (site: number): boolean => isWell(seen[rows.sites.sites[site]!.group]!);
    const { structure, region } = at;
    const { own } = structure.lines[structure.lineOf[region]!]!;
    if (own.every(({ whole }) => isCalm(strengths[whole]!))) return NONE;
    if (isScored(at.by) && nearSites(well, rows, at).every(isSiteWell)) return NONE;
    const served = new Set(countingSites(shares));
    const missed: number[] = [];
    for (const site of preferredSites(well, rows, loads, at, served)) {
      if (!isSiteWell(site) && !served.has(site)) missed.push(site);
    }
    return missed;
  };
}

/** Sites whose shares are large enough for a plan. */
function countingSites(shares: readonly Share[]): readonly number[] {
  const largest = largestShares(shares);
  const least = (largest[0]?.part ?? 0) / (2 * PLAN_PART_ALL);
  return largest.flatMap(({ group, part }) => (part < least ? [] : [group]));
}

function isWell({ troubled, weight, fullWeight }: Strength): boolean {
  return !troubled && weight === fullWeight;
}

/** For all regions. */
function isCalm(strength: Strength): boolean {
  return isWell(strength) && strength.absent === undefined;
}

function asIfWell(input: BalanceInput): BalanceInput {
  const { index, groups, strengths } = input;
  const facts = index.endpoints.map(() => WELL);
  const well = strengths.map((strength, group) =>
    isCalm(strength) ? strength : strengthOf(groups[group]!, index, facts, 0),
  );
  return { ...input, strengths: well };
}

/** Sites without a report have nothing to do. */
function idleLoads(input: BalanceInput, rows: Rows): SiteLoads {
  const loads = siteLoads(input, rows);
  return { ...loads, load: loads.load.map((one) => (Number.isNaN(one) ? 0 : one)) };
}

/** Those that clients would go to, or past, to reach the sites that serve them now. */
function* preferredSites(
  well: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  at: Row,
  served: ReadonlySet<number>,
): Generator<number> {
  const { allocator = "water-fill", strategy } = at.by;
  if (strategy !== undefined) {
    for (const { site } of candidatesOf(well, rows, loads, at)) yield site;
  } else if (allocator !== "water-fill") {
    const scored = scoreSites(well, rows, loads, at);
    for (const { site } of scored.slice(0, at.skip)) yield site;
    yield* countingSites(allocators[allocator](scored.slice(at.skip)));
  } else {
    let left = served.size;
    for (const rank of preferredRanks(well, rows, loads, at)) {
      yield* rank;
      left -= rank.filter((site) => served.has(site)).length;
      if (left === 0) return;
    }
  }
}
