// SPDX-License-Identifier: Apache-2.0
/**
 * Moves clients from full sites to sites with free capacity, for all policies at once.
 *
 * Policies define where the clients of a region would go (`plans.ts`), and reports show how busy
 * the sites are (`sites.ts`). From both, the demand of each region is computed (`demand.ts`), and
 * from that the clients that have to use another site (`spill.ts`). Without reports nothing is
 * moved.
 *
 * Invariants
 *   B1  It moves clients only among endpoints that are up, of pools that the region's own row names.
 *   B2  A share that would change by less than SHARE_STEP stays: rewriting the table at each report
 *       would move clients without need.
 *   B3  Learned values are passed on by name (learned.ts), so they survive a change of the
 *       configuration and a restart.
 *   B4  A policy affects others only by the load of its clients at the sites that they share: not by
 *       its TTL, its size or its later pools.
 *   B5  While another server of the cluster estimates, this one takes in no reports and serves the
 *       shares of that one, unless it knows better: the same demand gives clearly other shares here,
 *       as after a failure that the other has not seen yet.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { PLAN_PART_ALL } from "../../base/layout/limits.ts";
import { absentAt } from "./absent.ts";
import { createDemand, type Demand } from "./demand.ts";
import { withDoubts } from "./doubt.ts";
import {
  hasSameNames,
  type LearnedBalance,
  learnedOf,
  passToHeirs,
  takeLearned,
} from "./learned.ts";
import { newWalk, nextRank, type PolicyStructure } from "./lines.ts";
import { createMissed } from "./missed.ts";
import { observe } from "./observe.ts";
import { familiesOf, only, type Sharing, shareEntries } from "./overlay.ts";
import { movedPart, moveShares } from "./pace.ts";
import { planRegion } from "./plans.ts";
import {
  concernedOf,
  createIsLeftOut,
  isBalanced,
  isScored,
  preferencesOf,
  preferredRanks,
  scoreSites,
} from "./preferences.ts";
import type { RegionEntry } from "./region-plan.ts";
import {
  type BalanceInput,
  type Row,
  type Rows,
  rowAt,
  rowsOf,
  siteLoads,
  strengthsAt,
} from "./rows.ts";
import { kmTo, type SiteLoads } from "./sites.ts";
import { leaveOutPops } from "./skips.ts";
import { fillGroups, type Share } from "./spill.ts";
import { type Strength, ways } from "./strength.ts";
import { withAnticipated } from "./surge.ts";
import { chooseTrials } from "./trials.ts";

/** From one look at the reports to the next. Milliseconds. */
export const BALANCE_STEP_MS = 5000;
/** Beyond their target the sites of a pool are filled alike, with this much to spare. */
const HEADROOM = 1.02;
/**
 * Part of its capacity from which a pool passes clients on to the next. Estimates and the sizes of resolvers
 * are off by some percent, so sites that are filled to the brim would stay above it.
 */
const FULL_RATIO = 0.9;
/** B2 */
const SHARE_STEP = 0.01;
/** B5: of a share, and of a capacity. */
const SHARED_STEP = 0.1;

/**
 * From one look to the next for so many rows: planning half a million regions takes seconds, and may not
 * take more than a small part of the time.
 */
export function balanceStepMs(rows: number): number {
  return Math.max(BALANCE_STEP_MS, rows / 5);
}

export interface Balance {
  readonly rows: Rows;
  readonly structures: readonly PolicyStructure[];
  readonly demand: Demand;
  /** Rows of the policies that load or scores concern. */
  readonly rowCount: number;
  /** By row: the shares in force, by site. */
  readonly shares: readonly (readonly Share[])[];
  /** By policy and region: how clients are shared, where that differs from the plan. */
  readonly moved: ReadonlyMap<string, ReadonlyMap<number, Sharing>>;
  /** Those that it was computed with. */
  readonly strengths: readonly Strength[];
  /** When reports were last taken in. */
  readonly observedAt: number;
  /** When the shares were last looked at. */
  readonly movedAt: number;
  /** By site: the capacities that it was computed with. */
  readonly capacity: Float64Array;
  /** B5: the estimate of another server that it has taken over; null: it is this server's own. */
  readonly shared: LearnedBalance | null;
}

/**
 * The balance at this moment; null if nobody reports and no policy has a scorer. `before` may be that of
 * other policies. Without it, `earlier` is what was learned before a restart. `shared`: B5.
 */
export function balanceClients(
  input: BalanceInput,
  before: Balance | null,
  now: number,
  earlier: LearnedBalance | null = null,
  shared: LearnedBalance | null = null,
): Balance | null {
  const { policies, strengths } = input;
  if (input.loads.size === 0 && !policies.some((one) => isBalanced(one.structure.policy)))
    return null;
  const rows = before !== null && isSame(before, input) ? before.rows : rowsOf(input);
  const reported = withCapacitiesOf(shared, rows, siteLoads(input, rows));
  const isKnown = before !== null && hasSameNames(before, rows, policies);
  const loads = isKnown ? withDoubts(reported, before.demand.trust) : reported;
  const concerned = concernedOf(input);
  const preferences = preferencesOf(input, rows, loads, concerned);
  const own =
    before?.rows === rows ? before : begin(input, rows, preferences, before, earlier, now);
  const old = shared === null || shared === own.shared ? own : takeOver(own, shared, now);
  const { demand } = old;
  const rowCount = policies.reduce(
    (sum, { plans }, i) => sum + (concerned[i] ? plans.length : 0),
    0,
  );
  const sinceMs = now - old.observedAt;
  const stepMs = balanceStepMs(rowCount);
  const isDue = shared === null && sinceMs >= stepMs;
  if (isDue) observe(input, old, reported, concerned, Math.min(sinceMs, 4 * stepMs));
  const filled = fill(input, rows, loads, preferences, withAnticipated(demand));
  const sinceMoveMs = Math.min(now - old.movedAt, BALANCE_STEP_MS);
  const shares = preferences.map((preference, row) => {
    const wanted = filled.get(row) ?? preference;
    const present = old.shares[row]!;
    if (isNear(present, wanted)) return present;
    const at = rowAt(input, rows, row);
    const { moveMaxRatio } = at.by;
    if (present.length * wanted.length === 0) return wanted;
    if (moveMaxRatio === undefined && shared === null) return wanted;
    const isLeftOut = createIsLeftOut(input, rows, loads, at);
    const { despite } = policies[at.policy]!.plans[at.region]!;
    const absent = absentAt(at.structure.regions[at.region]!, strengths, despite);
    const isAbsent = (site: number) => absent?.has(rows.groupAt[at.policy]![site]!) === true;
    const isAble = (site: number): boolean =>
      loads.capacity[site]! > 0 && !isLeftOut(site) && !isAbsent(site);
    const most = moveMaxRatio === undefined ? 1 : (moveMaxRatio * sinceMoveMs) / 60_000;
    const next = moveMaxRatio === undefined ? wanted : moveShares(present, wanted, most, isAble);
    const keeps = shared !== null && present.every(({ group }) => isAble(group));
    return keeps && movedPart(present, next) < SHARED_STEP ? present : next;
  });
  const moved = movedOf(input, rows, loads, shares, own);
  const structures = policies.map(({ structure }) => structure);
  const observedAt = isDue ? now : old.observedAt;
  const inputs = { strengths, capacity: loads.capacity, shared };
  return { rows, structures, demand, rowCount, shares, moved, observedAt, movedAt: now, ...inputs };
}

/** B5 */
function takeOver(own: Balance, shared: LearnedBalance, now: number): Balance {
  const next = { ...own, shares: [...own.shares], observedAt: now };
  takeLearned(next, shared);
  // Equal shares stay the same objects, so that their plans are not made again.
  next.shares = next.shares.map((one, row) =>
    sameValue(one, own.shares[row]) ? own.shares[row]! : one,
  );
  return next;
}

/** B5: capacities follow reports, which each server gets at other moments. */
function withCapacitiesOf(shared: LearnedBalance | null, rows: Rows, loads: SiteLoads): SiteLoads {
  if (shared === null) return loads;
  const theirs = new Map(shared.sites.map((one) => [`${one.pool}\n${one.pop}`, one.capacity]));
  const capacity = loads.capacity.map((own, site) => {
    const { pool, pop } = rows.sites.sites[site]!;
    const other = theirs.get(`${pool}\n${pop.id}`) ?? own;
    return Math.abs(other / own - 1) < SHARED_STEP ? other : own;
  });
  return { ...loads, capacity };
}

function isSame(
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

/** The clients that must move, for policies whose allocator considers capacity. */
function fill(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  preferences: readonly (readonly Share[])[],
  demand: Demand,
): ReadonlyMap<number, readonly Share[]> {
  const ranks = function* (row: number): Generator<readonly number[]> {
    const at = rowAt(input, rows, row);
    if (!isFilled(at)) return;
    const isLeftOut = createIsLeftOut(input, rows, loads, at);
    for (const rank of preferredRanks(input, rows, loads, at)) {
      const open = rank.filter((site) => !isLeftOut(site));
      if (open.length > 0) yield open;
    }
  };
  const harm = (row: number): number => {
    const at = rowAt(input, rows, row);
    // Its clients cannot be moved, so the others have to go.
    if (!isFilled(at)) return Number.POSITIVE_INFINITY;
    if (Number.isNaN(rows.harm[row]!)) rows.harm[row] = harmOf(rows, at);
    return rows.harm[row]!;
  };
  const filling = { demand: demand.asked, nearest: preferences, ranks, harm };
  const limitsFor = createLimits(input, rows, demand, preferences, loads.capacity);
  const limit = limitsFor(new Map());
  const filled = fillGroups({ ...filling, limit });
  // What the next pools cannot take uses the rest of the capacity.
  const unplaced = new Map<string, number>();
  rows.sites.sites.forEach(({ pool }, site) => {
    const excess = filled.load[site]! - limit[site]!;
    if (excess > 1e-6 * limit[site]!) unplaced.set(pool, (unplaced.get(pool) ?? 0) + excess);
  });
  const higher = limitsFor(unplaced);
  const isHigher = higher.some((one, site) => one > limit[site]!);
  return (isHigher ? fillGroups({ ...filling, limit: higher }) : filled).shares;
}

function isFilled({ by }: Row): boolean {
  return (by.allocator ?? "water-fill") === "water-fill";
}

/** How much farther the second rank of a region is than the first. */
function harmOf({ sites }: Rows, { structure, region }: Row): number {
  const [section] = structure.lines[structure.lineOf[region]!]!.own;
  const walk = newWalk();
  const [first, next] = [0, 1].map(() => section && nextRank(structure, region, section, walk));
  if (!first || !next) return Number.MAX_VALUE;
  const km = ([group]: readonly number[]): number =>
    kmTo(structure.regions[region]!, sites.sites[sites.ofGroup[group!]!]!.pop);
  return km(next) - km(first);
}

/**
 * Gives up to where each site is filled: all sites of a pool alike, as far as the pool has to go. Beyond
 * FULL_RATIO it goes for the demand that is `unplaced` (by pool), and beyond its capacity only for clients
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
  const able = capacity.map((one, site) => one / Math.exp(trim[site]!));
  const totals = new Map(sites.map(({ pool }) => [pool, { asked: 0, bound: 0, able: 0 }]));
  sites.forEach(({ pool }, site) => {
    totals.get(pool)!.able += able[site]!;
  });
  preferences.forEach((shares, row) => {
    if (shares.length === 0) return;
    const { structure, region } = rowAt(input, rows, row);
    const last = structure.lines[structure.lineOf[region]!]!.own.findLast((one) => !one.standby);
    for (const { group: site, part } of shares) {
      const { pool } = sites[site]!;
      const total = totals.get(pool)!;
      total.asked += part * asked[row]!;
      if (pool === last?.pool) total.bound += part * asked[row]!;
    }
  });
  return (unplaced) =>
    able.map((one, site) => {
      if (one === 0) return 0;
      const { pool } = sites[site]!;
      const total = totals.get(pool)!;
      const ratioOf = (demand: number): number => (HEADROOM * demand) / total.able;
      const { targetRatio } = input.index.pools.get(pool)!;
      const full = Math.min(
        1,
        Math.max(targetRatio, FULL_RATIO) + ratioOf(unplaced.get(pool) ?? 0),
      );
      return (
        one * Math.max(targetRatio, Math.min(full, ratioOf(total.asked)), ratioOf(total.bound))
      );
    });
}

/** B3: a balance for new rows, with what is known of them. */
function begin(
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
    const shares = before.shares.map((own, row) => {
      const groupAt = rows.groupAt[rows.policyOf[row]!]!;
      return own.every(({ group }) => groupAt[group]! >= 0) ? own : preferences[row]!;
    });
    return { ...before, ...fresh, shares };
  }
  const guess = structures.flatMap(({ regions }) => regions.map(({ addresses = 1 }) => addresses));
  const demand = createDemand(guess, preferences, rows.sites.sites.length);
  const learner = { rows, structures, demand, shares: [...preferences] };
  const learned = before === null ? earlier : passToHeirs(learnedOf(before), before.rows, rows);
  if (learned !== null) takeLearned(learner, learned);
  // The time without a server does not count: reports go on where they have ended, too.
  const { observedAt, movedAt } = before ?? {
    observedAt: earlier === null ? Number.NEGATIVE_INFINITY : now,
    movedAt: earlier === null ? 0 : now,
  };
  const capacity = new Float64Array(rows.sites.sites.length);
  return { ...learner, ...fresh, rowCount: 0, observedAt, movedAt, capacity, shared: null };
}

/** B2 */
function isNear(a: readonly Share[], b: readonly Share[]): boolean {
  if (a === b) return true;
  return (
    a.length === b.length &&
    a.every(({ group, part }) => {
      const other = b.find((one) => one.group === group);
      return other !== undefined && Math.abs(other.part - part) < SHARE_STEP;
    })
  );
}

/** By policy and region; objects of before where nothing has changed. */
function movedOf(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  shares: readonly (readonly Share[])[],
  old: Balance,
): Balance["moved"] {
  const moved = new Map<string, Map<number, Sharing>>();
  const missedBy = createMissed(input, rows);
  // Equal ones are one object, so that their plans are made once.
  const known = new Map<string, Sharing>();
  const intern = (sharing: Sharing) => getOrCompute(known, JSON.stringify(sharing), () => sharing);

  shares.forEach((own, row) => {
    if (own.length === 0) return;
    const at = rowAt(input, rows, row);
    const { policy, region, structure, by } = at;
    const { entries, considered } = input.policies[policy]!.plans[region]!;
    const planned = entries.filter(({ families }) => families === entries[0]!.families);
    const site = rows.sites.ofGroup[planned[0]!.group];
    const scored = isScored(by);
    const trials = chooseTrials(input, rows, loads, at, own);
    const isPlanned =
      trials.length === 0 && own.length === 1 && planned.length === 1 && own[0]!.group === site;
    if (isPlanned && !scored) return;
    const groupOf = (site: number): number => rows.groupAt[policy]![site]!;
    const missed = missedBy(row, own).map(groupOf);
    if (isPlanned && considered.length === 1 && missed.length === 0) return;
    const { id } = structure.policy;
    const before = own === old.shares[row] ? old.moved.get(id)?.get(region) : undefined;
    const isSame = before !== undefined && sameValue(before.missed, missed);
    const byGroup = (): readonly Share[] =>
      own.map(({ group, part }) => ({ group: groupOf(group), part }));
    const regions = moved.get(id) ?? new Map<number, Sharing>();
    moved.set(id, regions);
    const isLeftOut = createIsLeftOut(input, rows, loads, at);
    const left = entries.flatMap(({ group }) => {
      const site = rows.sites.ofGroup[group]!;
      return site >= 0 && isLeftOut(site) ? [group] : [];
    });
    const instead = scored ? insteadOf(input, rows, loads, at, own) : [];
    const isUnchanged =
      isSame &&
      sameValue([before.left, before.instead, before.trials ?? []], [left, instead, trials]);
    regions.set(
      region,
      isUnchanged
        ? before
        : intern({
            shares: byGroup(),
            missed,
            left,
            instead,
            scored,
            ...(trials.length > 0 && { trials }),
          }),
    );
  });
  return new Map(
    [...moved].map(([id, regions]) => {
      const before = old.moved.get(id);
      const isSame = before?.size === regions.size;
      const isAll = isSame && [...regions].every(([region, own]) => before.get(region) === own);
      return [id, isAll ? before : regions];
    }),
  );
}

/**
 * Where scores decide: who serves the address families that none of the shares has. It is the best that has
 * them; if none of those that are scored does, the plan decides, without the POPs that are left out.
 */
function insteadOf(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  at: Row,
  /** By site. */
  shares: readonly Share[],
): readonly RegionEntry[] {
  const { policies } = input;
  const strengths = strengthsAt(input, at);
  const { policy, region, structure, by } = at;
  const { families } = structure.lines[structure.lineOf[region]!]!;
  const all =
    by.families === "together" ? familiesOf(policies[policy]!.plans[region]!.entries) : families;
  const groupOf = (site: number): number => rows.groupAt[policy]![site]!;
  const lacks = (group: number): number => all & ~strengths[group]!.serves[ways.up]!;
  if (shares.every(({ group: site }) => lacks(groupOf(site)) === 0)) return [];
  const byGroup = shares.map(({ group, part }) => ({ group: groupOf(group), part }));
  let missing = all & ~familiesOf(shareEntries(byGroup, all, strengths));
  if (missing === 0) return [];
  const isLeftOut = createIsLeftOut(input, rows, loads, at);
  const entries: RegionEntry[] = [];
  for (const { site } of scoreSites(input, rows, loads, at)) {
    const group = groupOf(site);
    const families = strengths[group]!.serves[ways.up]! & missing;
    if (families === 0 || isLeftOut(site)) continue;
    entries.push({ group, families, part: PLAN_PART_ALL });
    missing &= ~families;
  }
  if (missing === 0 || at.skip === 0) return entries;
  const { sites } = rows.sites;
  const pops = new Set(sites.filter((_, site) => isLeftOut(site)).map(({ pop }) => pop));
  const left = leaveOutPops(structure, region, pops);
  const planned = planRegion(structure, region, strengths, 0, null, left).entries;
  return [...entries, ...only(planned, missing)];
}
