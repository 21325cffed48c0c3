// SPDX-License-Identifier: Apache-2.0
/**
 * Moves clients from full sites to sites with free capacity, for all policies at once. Here a
 * "site" is one pool at one POP, and a "row" is one region of one policy. The "shares" of a row are
 * the parts of its clients that each site gets. Its "preference" is the shares that it would have
 * if no site were full. A site is "left out" of a row by the policy's option `skip`.
 *
 * Policies define where the clients of a region would go (`plans.ts`), and reports show how busy
 * the sites are (`sites.ts`). From both, the demand of each region is computed (`demand.ts`), and
 * from that the clients that have to use another site (`spill.ts`). Without reports nothing is
 * moved. In this file `Share.group` holds the number of a site, until `rows.groupAt` converts it to
 * a group of the policy.
 *
 * Invariants
 *   B1  It moves clients only among endpoints that are up, of pools that the region's own row names.
 *   B2  A share that would change by less than SHARE_STEP stays: rewriting the table at each report
 *       would move clients without need.
 *   B3  Learned values are passed on by name (learned.ts), so they survive a change of the
 *       configuration and a restart.
 *   B4  A policy affects others only by the load of its clients at the sites that they share: not
 *       by its TTL, its size or its later pools.
 *   B5  While another server of the cluster estimates the demand, this one ignores load reports and
 *       serves the shares of that server. It deviates only if the same demand gives clearly
 *       different shares here, as after a failure that the other has not seen yet.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { PLAN_PART_ALL } from "../../base/layout/limits.ts";
import { findAbsentGroups } from "./absent.ts";
import { createDemand, type Demand } from "./demand.ts";
import { raiseDoubtedLoads } from "./doubt.ts";
import {
  applyLearnedBalance,
  divideMergedDemand,
  exportLearnedBalance,
  hasSameNames,
  type LearnedBalance,
} from "./learned.ts";
import { newWalk, nextRank, type PolicyStructure } from "./lines.ts";
import { createMissedSitesFinder } from "./missed.ts";
import { updateDemandEstimate } from "./observe.ts";
import {
  restrictToFamilies,
  type Sharing,
  sharesToEntries,
  uniteEntryFamilies,
} from "./overlay.ts";
import { measureMovedPart, moveShares } from "./pace.ts";
import { planRegion } from "./plans.ts";
import {
  computePreferences,
  createIsLeftOut,
  findBalancedPolicies,
  isBalanced,
  isScored,
  preferredRanks,
  scoreSites,
} from "./preferences.ts";
import type { RegionEntry } from "./region-plan.ts";
import {
  type BalanceInput,
  buildBalanceRows,
  computeRowSiteLoads,
  findRowStrengths,
  type Row,
  type Rows,
  resolveRow,
} from "./rows.ts";
import { kmTo, type SiteLoads } from "./sites.ts";
import { leaveOutPops } from "./skips.ts";
import { fillGroups, type Share } from "./spill.ts";
import { type Strength, ways } from "./strength.ts";
import { raiseToAnticipated } from "./surge.ts";
import { chooseTrials } from "./trials.ts";

/** Shortest interval between two evaluations of the load reports. */
export const BALANCE_STEP_MS = 5000;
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
/** A share that would change by less than this stays as it is (B2). */
const SHARE_STEP = 0.01;
/**
 * A share (absolute) or capacity (relative) of the estimating server is kept unless ours differs by
 * this (B5).
 */
const SHARED_STEP = 0.1;

/**
 * The interval between two evaluations for this number of rows. Planning half a million regions
 * takes seconds, and must take only a small part of the time.
 */
export function balanceStepMs(rows: number): number {
  // A fifth of a millisecond for each row.
  return Math.max(BALANCE_STEP_MS, rows / 5);
}

export interface Balance {
  readonly rows: Rows;
  readonly structures: readonly PolicyStructure[];
  readonly demand: Demand;
  /** Number of rows in the policies that load or scores affect. */
  readonly rowCount: number;
  /** By row: the shares in force, by site. */
  readonly shares: readonly (readonly Share[])[];
  /** By policy and region: how clients are shared, where that differs from the plan. */
  readonly moved: ReadonlyMap<string, ReadonlyMap<number, Sharing>>;
  /** The strengths that it was computed with. */
  readonly strengths: readonly Strength[];
  /** When reports were last taken in. */
  readonly observedAt: number;
  /** When the shares were last evaluated. */
  readonly movedAt: number;
  /** By site: the capacities that it was computed with. */
  readonly capacity: Float64Array;
  /** The estimate that was taken over from another server (B5). Null if this server estimates. */
  readonly shared: LearnedBalance | null;
}

/** What all rows of one evaluation have in common. */
interface Round {
  readonly input: BalanceInput;
  readonly rows: Rows;
  readonly loads: SiteLoads;
}

/**
 * Computes the balance at this moment. Returns null if there are no load reports and no policy has
 * a scorer. `before` is the previous balance, possibly of other policies. Without it, `earlier` is
 * what was learned before a restart. `shared` is the estimate of another server (B5).
 */
export function balanceClients(
  input: BalanceInput,
  before: Balance | null,
  now: number,
  earlier: LearnedBalance | null = null,
  shared: LearnedBalance | null = null,
): Balance | null {
  const { policies, strengths } = input;
  if (input.loads.size === 0 && !policies.some((planned) => isBalanced(planned.structure.policy)))
    return null;

  // Find the rows, the load of each site, and where each row would send its clients without limits.
  const rows =
    before !== null && hasSameStructures(before, input) ? before.rows : buildBalanceRows(input);
  const reported = withCapacitiesOf(shared, rows, computeRowSiteLoads(input, rows));
  const hasSameLayout = before !== null && hasSameNames(before, rows, policies);
  const loads = hasSameLayout ? raiseDoubtedLoads(reported, before.demand.trust) : reported;
  // By policy: whether load or scores affect it.
  const concerned = findBalancedPolicies(input);
  const preferences = computePreferences(input, rows, loads, concerned);

  // Start from the previous balance, or from the estimate of another server.
  const local =
    before?.rows === rows ? before : startBalance(input, rows, preferences, before, earlier, now);
  // An estimate of another server is adopted once, when it is new.
  const previous =
    shared === null || shared === local.shared ? local : adoptSharedEstimate(local, shared, now);
  const { demand } = previous;
  const rowCount = countConcernedRows(input, concerned);

  // Update the demand from the reports, at most once for each interval.
  const sinceMs = now - previous.observedAt;
  const stepMs = balanceStepMs(rowCount);
  const isDue = shared === null && sinceMs >= stepMs;
  if (isDue)
    updateDemandEstimate(input, previous, reported, concerned, Math.min(sinceMs, 4 * stepMs));

  // Fill the sites, and move each row towards the result as fast as its policy allows. Where a rise
  // of queries predicts more demand than the estimate, the prediction is used.
  const filled = fillSites(input, rows, loads, preferences, raiseToAnticipated(demand));
  const sinceMoveMs = Math.min(now - previous.movedAt, BALANCE_STEP_MS);
  const round: Round = { input, rows, loads };
  const shares = preferences.map((preference, row) => {
    const wanted = filled.get(row) ?? preference;
    return paceRow(round, row, previous.shares[row]!, wanted, sinceMoveMs, shared);
  });

  const moved = collectMovedRegions(round, shares, local);
  const structures = policies.map(({ structure }) => structure);
  const observedAt = isDue ? now : previous.observedAt;
  const inputs = { strengths, capacity: loads.capacity, shared };
  return { rows, structures, demand, rowCount, shares, moved, observedAt, movedAt: now, ...inputs };
}

function countConcernedRows({ policies }: BalanceInput, concerned: readonly boolean[]): number {
  return policies.reduce((sum, { plans }, i) => sum + (concerned[i] ? plans.length : 0), 0);
}

/**
 * Returns the next shares of a row: as near to `wanted` as its policy and a shared estimate (B5)
 * allow.
 */
function paceRow(
  round: Round,
  row: number,
  present: readonly Share[],
  wanted: readonly Share[],
  sinceMoveMs: number,
  shared: LearnedBalance | null,
): readonly Share[] {
  if (isNear(present, wanted)) return present;

  const rowInfo = resolveRow(round.input, round.rows, row);
  // The largest part of the clients that may move in a minute; undefined for no limit.
  const { moveMaxRatio } = rowInfo.by;
  // If either list is empty, there is nothing to move gradually.
  if (present.length * wanted.length === 0) return wanted;
  if (moveMaxRatio === undefined && shared === null) return wanted;

  const canServe = createCanServe(round, rowInfo);
  const next =
    moveMaxRatio === undefined
      ? wanted
      : moveShares(present, wanted, (moveMaxRatio * sinceMoveMs) / 60_000, canServe);
  // The shares of the estimating server stay while all their sites can serve and ours are close
  // (B5).
  const prefersPresent = shared !== null && present.every(({ group }) => canServe(group));
  return prefersPresent && measureMovedPart(present, next) < SHARED_STEP ? present : next;
}

/** Returns a test of whether a site has capacity, and is neither left out nor down for the row. */
function createCanServe({ input, rows, loads }: Round, rowInfo: Row): (site: number) => boolean {
  const { policy, region, structure } = rowInfo;
  const isLeftOut = createIsLeftOut(input, rows, loads, rowInfo);
  const { despite } = input.policies[policy]!.plans[region]!;
  const absent = findAbsentGroups(structure.regions[region]!, input.strengths, despite);
  const isAbsent = (site: number) => absent?.has(rows.groupAt[policy]![site]!) === true;
  return (site) => loads.capacity[site]! > 0 && !isLeftOut(site) && !isAbsent(site);
}

/** Returns the balance with the demand and shares that another server has estimated (B5). */
function adoptSharedEstimate(local: Balance, shared: LearnedBalance, now: number): Balance {
  const next = { ...local, shares: [...local.shares], observedAt: now };
  applyLearnedBalance(next, shared);
  // Equal shares stay the same objects, so that their plans are not made again.
  next.shares = next.shares.map((shares, row) =>
    sameValue(shares, local.shares[row]) ? local.shares[row]! : shares,
  );
  return next;
}

/**
 * Uses the capacities of the estimating server where they are close to ours (B5). Capacities follow
 * reports, which each server gets at different moments.
 */
function withCapacitiesOf(shared: LearnedBalance | null, rows: Rows, loads: SiteLoads): SiteLoads {
  if (shared === null) return loads;

  const theirs = new Map(shared.sites.map((site) => [`${site.pool}\n${site.pop}`, site.capacity]));
  const capacity = loads.capacity.map((ours, site) => {
    const { pool, pop } = rows.sites.sites[site]!;
    const other = theirs.get(`${pool}\n${pop.id}`) ?? ours;
    return Math.abs(other / ours - 1) < SHARED_STEP ? other : ours;
  });
  return { ...loads, capacity };
}

function hasSameStructures(
  { structures, rows }: Balance,
  { policies, groups, merging = null }: BalanceInput,
): boolean {
  return (
    rows.merging === merging &&
    rows.groups === groups &&
    structures.length === policies.length &&
    policies.every(({ structure }, i) => structure === structures[i])
  );
}

/**
 * Computes new shares for the rows whose clients must move because a site is full. Only
 * `water-fill` policies move.
 */
function fillSites(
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

  // By pool: its demand, the part of that which has no next pool (`bound`), and its effective
  // capacity (`able`).
  const totals = new Map(sites.map(({ pool }) => [pool, { asked: 0, bound: 0, able: 0 }]));
  sites.forEach(({ pool }, site) => {
    totals.get(pool)!.able += effectiveCapacity[site]!;
  });

  preferences.forEach((shares, row) => {
    if (shares.length === 0) return;
    const { structure, region } = resolveRow(input, rows, row);
    const lastSection = structure.lines[structure.lineOf[region]!]!.own.findLast(
      (section) => !section.standby,
    );
    for (const { group: site, part } of shares) {
      const { pool } = sites[site]!;
      const total = totals.get(pool)!;
      total.asked += part * asked[row]!;
      if (pool === lastSection?.pool) total.bound += part * asked[row]!;
    }
  });

  return (unplaced) =>
    effectiveCapacity.map((siteCapacity, site) => {
      if (siteCapacity === 0) return 0;

      const { pool } = sites[site]!;
      const total = totals.get(pool)!;
      // The ratio to which the sites must be filled to take this demand.
      const ratioOf = (demand: number): number => (HEADROOM * demand) / total.able;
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
        Math.max(targetRatio, Math.min(full, ratioOf(total.asked)), ratioOf(total.bound))
      );
    });
}

/** Creates the balance for new rows, and carries over what has been learned about them (B3). */
function startBalance(
  input: BalanceInput,
  rows: Rows,
  preferences: readonly (readonly Share[])[],
  before: Balance | null,
  earlier: LearnedBalance | null,
  now: number,
): Balance {
  const structures = input.policies.map(({ structure }) => structure);
  const fresh = { rows, structures, moved: new Map(), strengths: input.strengths };

  // Endpoints may come and go every second, and leave sites and regions as they are.
  if (before !== null && hasSameNames(before, rows, input.policies)) {
    // A row keeps its shares unless the policy has lost one of their sites.
    const shares = before.shares.map((rowShares, row) => {
      const groupAt = rows.groupAt[rows.policyOf[row]!]!;
      return rowShares.every(({ group }) => groupAt[group]! >= 0) ? rowShares : preferences[row]!;
    });
    return { ...before, ...fresh, shares };
  }

  // Until queries are counted, the size of a region is its number of addresses.
  const guess = structures.flatMap(({ regions }) => regions.map(({ addresses = 1 }) => addresses));
  const demand = createDemand(guess, preferences, rows.sites.sites.length);
  const learner = { rows, structures, demand, shares: [...preferences] };
  const learned =
    before === null ? earlier : divideMergedDemand(exportLearnedBalance(before), before.rows, rows);
  if (learned !== null) applyLearnedBalance(learner, learned);

  // The downtime of a restart does not count as elapsed time, because the reports also resume where
  // they ended.
  const { observedAt, movedAt } = before ?? {
    observedAt: earlier === null ? Number.NEGATIVE_INFINITY : now,
    movedAt: earlier === null ? 0 : now,
  };
  const capacity = new Float64Array(rows.sites.sites.length);
  return { ...learner, ...fresh, rowCount: 0, observedAt, movedAt, capacity, shared: null };
}

/** Whether both name the same sites, with parts that differ by less than SHARE_STEP (B2). */
function isNear(a: readonly Share[], b: readonly Share[]): boolean {
  if (a === b) return true;
  return (
    a.length === b.length &&
    a.every(({ group, part }) => {
      const other = b.find((share) => share.group === group);
      return other !== undefined && Math.abs(other.part - part) < SHARE_STEP;
    })
  );
}

/** Builds `Balance.moved` from the shares. Unchanged entries are the same objects as in `old`. */
function collectMovedRegions(
  round: Round,
  shares: readonly (readonly Share[])[],
  old: Balance,
): Balance["moved"] {
  const moved = new Map<string, Map<number, Sharing>>();
  const findSharing = createSharingFinder(round);

  shares.forEach((rowShares, row) => {
    if (rowShares.length === 0) return;

    const rowInfo = resolveRow(round.input, round.rows, row);
    const { id } = rowInfo.structure.policy;
    const before =
      rowShares === old.shares[row] ? old.moved.get(id)?.get(rowInfo.region) : undefined;
    const sharing = findSharing(row, rowInfo, rowShares, before);
    if (sharing === null) return;

    const regions = moved.get(id) ?? new Map<number, Sharing>();
    moved.set(id, regions);
    regions.set(rowInfo.region, sharing);
  });

  return reuseUnchangedPolicies(moved, old);
}

/**
 * Returns a function that gives the sharing of a row, or null if the row follows its plan. `before`
 * is its last sharing if the shares are the same, and is returned if nothing else has changed.
 */
function createSharingFinder(round: Round) {
  const { input, rows, loads } = round;
  const missedBy = createMissedSitesFinder(input, rows);
  // Equal sharings are one object, so that their plans are made once.
  const known = new Map<string, Sharing>();
  const intern = (sharing: Sharing) => getOrCompute(known, JSON.stringify(sharing), () => sharing);

  return (
    row: number,
    rowInfo: Row,
    rowShares: readonly Share[],
    before: Sharing | undefined,
  ): Sharing | null => {
    const { entries, considered } = input.policies[rowInfo.policy]!.plans[rowInfo.region]!;
    // Whether scores choose the sites, instead of the order of the plan.
    const scored = isScored(rowInfo.by);
    // Further POPs to which a few clients are sent on trial (trials.ts).
    const trials = chooseTrials(input, rows, loads, rowInfo, rowShares);
    const isPlanned = hasOnlyPlannedSite(rows, entries, rowShares) && trials.length === 0;
    if (isPlanned && !scored) return null;

    const groupOf = (site: number): number => rows.groupAt[rowInfo.policy]![site]!;
    // The groups that would get clients if they were up. They affect the TTL.
    const missed = missedBy(row, rowShares).map(groupOf);
    // A scored row follows its plan only if the plan also depends on no other group.
    if (isPlanned && considered.length === 1 && missed.length === 0) return null;

    const left = listLeftOutGroups(round, rowInfo, entries);
    const instead = scored ? findFamilySubstitutes(input, rows, loads, rowInfo, rowShares) : [];
    const isUnchanged =
      before !== undefined &&
      sameValue(before.missed, missed) &&
      sameValue([before.left, before.instead, before.trials ?? []], [left, instead, trials]);
    if (isUnchanged) return before;

    const shares = rowShares.map(({ group, part }) => ({ group: groupOf(group), part }));
    return intern({ shares, missed, left, instead, scored, ...(trials.length > 0 && { trials }) });
  };
}

/**
 * Whether the plan has one site for the families of its first entry, and the shares name only that
 * site.
 */
function hasOnlyPlannedSite(
  { sites }: Rows,
  entries: readonly RegionEntry[],
  shares: readonly Share[],
): boolean {
  const planned = entries.filter(({ families }) => families === entries[0]!.families);
  const site = sites.ofGroup[planned[0]!.group];
  return shares.length === 1 && planned.length === 1 && shares[0]!.group === site;
}

/** The groups of the plan whose sites the policy leaves out. */
function listLeftOutGroups(
  { input, rows, loads }: Round,
  rowInfo: Row,
  entries: readonly RegionEntry[],
): readonly number[] {
  const isLeftOut = createIsLeftOut(input, rows, loads, rowInfo);
  return entries.flatMap(({ group }) => {
    const site = rows.sites.ofGroup[group]!;
    return site >= 0 && isLeftOut(site) ? [group] : [];
  });
}

/** A policy whose regions all have their old sharings keeps its old map. */
function reuseUnchangedPolicies(moved: Balance["moved"], old: Balance): Balance["moved"] {
  return new Map(
    [...moved].map(([id, regions]) => {
      const before = old.moved.get(id);
      const hasSameSize = before?.size === regions.size;
      const isUnchanged =
        hasSameSize && [...regions].every(([region, sharing]) => before.get(region) === sharing);
      return [id, isUnchanged ? before : regions];
    }),
  );
}

/**
 * For a scored row, finds the groups that serve the address families that none of its shares has.
 * The site with the best score that has a family serves it. If no scored site has it, the ordinary
 * plan decides, without the POPs that are left out.
 */
function findFamilySubstitutes(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  rowInfo: Row,
  /** By site. */
  shares: readonly Share[],
): readonly RegionEntry[] {
  const { policies } = input;
  const strengths = findRowStrengths(input, rowInfo);
  const { policy, region, structure, by } = rowInfo;
  const { families } = structure.lines[structure.lineOf[region]!]!;
  const wantedFamilies =
    by.families === "together"
      ? uniteEntryFamilies(policies[policy]!.plans[region]!.entries)
      : families;
  const groupOf = (site: number): number => rows.groupAt[policy]![site]!;
  const lacks = (group: number): number => wantedFamilies & ~strengths[group]!.serves[ways.up]!;
  if (shares.every(({ group: site }) => lacks(groupOf(site)) === 0)) return [];

  const byGroup = shares.map(({ group, part }) => ({ group: groupOf(group), part }));
  let missing =
    wantedFamilies & ~uniteEntryFamilies(sharesToEntries(byGroup, wantedFamilies, strengths));
  if (missing === 0) return [];

  const isLeftOut = createIsLeftOut(input, rows, loads, rowInfo);
  const entries: RegionEntry[] = [];
  for (const { site } of scoreSites(input, rows, loads, rowInfo)) {
    const group = groupOf(site);
    const families = strengths[group]!.serves[ways.up]! & missing;
    if (families === 0 || isLeftOut(site)) continue;
    entries.push({ group, families, part: PLAN_PART_ALL });
    missing &= ~families;
  }
  if (missing === 0 || rowInfo.skip === 0) return entries;

  const { sites } = rows.sites;
  const pops = new Set(sites.filter((_, site) => isLeftOut(site)).map(({ pop }) => pop));
  const left = leaveOutPops(structure, region, pops);
  const planned = planRegion(structure, region, strengths, 0, null, left).entries;
  return [...entries, ...restrictToFamilies(planned, missing)];
}
