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
 *   B3  Learned values are stored by name, so they survive a change of the configuration.
 */

import { sameValue } from "../base/same-value.ts";
import { PLAN_PART_ALL } from "../layout/limits.ts";
import type { Policy } from "../resource/types.ts";
import { absentAt } from "./absent.ts";
import { createDemand, type Demand, observeLoad } from "./demand.ts";
import { newWalk, nextRank, type PolicyStructure } from "./lines.ts";
import { createMissed } from "./missed.ts";
import { familiesOf, only, type Sharing, shareEntries } from "./overlay.ts";
import { moveShares } from "./pace.ts";
import { planRegion, type RegionEntry } from "./plans.ts";
import {
  type BalanceInput,
  type Row,
  type Rows,
  rowAt,
  rowsOf,
  siteRanks,
  strengthsAt,
} from "./rows.ts";
import { kmTo, loadsOf, type SiteLoads } from "./sites.ts";
import { leaveOutPops } from "./skips.ts";
import { fillGroups, type Share } from "./spill.ts";
import { type Strength, ways } from "./strength.ts";
import { createIsLeftOut, isScored, scoreSites, wishesOf } from "./wishes.ts";

/** From one look at the reports to the next. Milliseconds. */
export const BALANCE_STEP_MS = 5000;
/** What reports are late by, the smoothing over the last half minute included. Milliseconds. */
const REPORT_DELAY_MS = 38_000;
/** Beyond their target the sites of a pool are filled alike, with this much to spare. */
const HEADROOM = 1.02;
/** B2 */
const SHARE_STEP = 0.01;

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
  /** By row: the shares in force, by site. */
  readonly shares: readonly (readonly Share[])[];
  /** By policy and region: how clients are shared, where the plan alone does not say it. */
  readonly moved: ReadonlyMap<string, ReadonlyMap<number, Sharing>>;
  /** Those that it was computed with. */
  readonly strengths: readonly Strength[];
  /** When reports were last taken in. */
  readonly observedAt: number;
  /** When the shares were last looked at. */
  readonly movedAt: number;
}

/**
 * The balance at this moment; null if nobody reports and no policy has a scorer. `before` may be that of
 * other policies.
 */
export function balanceClients(
  input: BalanceInput,
  before: Balance | null,
  now: number,
): Balance | null {
  const { policies, groups, index, strengths } = input;
  if (input.loads.size === 0 && !policies.some((one) => isBalanced(one.structure.policy)))
    return null;
  const rows = before !== null && isSame(before, input) ? before.rows : rowsOf(input);
  const loads = loadsOf(rows.sites, groups, index, strengths, input.loads);
  const wishes = wishesOf(input, rows, loads);
  const old = before?.rows === rows ? before : begin(input, rows, wishes, before);
  const { demand } = old;
  const sinceMs = now - old.observedAt;
  const isDue = sinceMs >= balanceStepMs(wishes.length);
  if (isDue) {
    const guess = wishes.map((_, row) => {
      const { structure, region } = rowAt(input, rows, row);
      return input.asked?.(structure.policy.id, region) ?? null;
    });
    observeLoad(demand, {
      guess,
      load: loads.load,
      shares: old.shares,
      stepMs: Math.min(sinceMs, 4 * balanceStepMs(wishes.length)),
      ttlMs: 1000 * policies.reduce((most, one) => Math.max(most, one.structure.policy.ttlSecs), 1),
      delayMs: REPORT_DELAY_MS,
    });
  }
  const filled = fill(input, rows, loads, wishes, demand);
  const sinceMoveMs = Math.min(now - old.movedAt, BALANCE_STEP_MS);
  const shares = wishes.map((wish, row) => {
    const wanted = filled.get(row) ?? wish;
    const present = old.shares[row]!;
    if (isNear(present, wanted)) return present;
    const at = rowAt(input, rows, row);
    const { moveMaxRatio } = at.by;
    if (moveMaxRatio === undefined || present.length * wanted.length === 0) return wanted;
    const most = (moveMaxRatio * sinceMoveMs) / 60_000;
    const isLeftOut = createIsLeftOut(input, rows, loads, at);
    const { despite } = policies[at.policy]!.plans[at.region]!;
    const absent = absentAt(at.structure.regions[at.region]!, strengths, despite);
    const isAbsent = (site: number) => absent?.has(rows.groupAt[at.policy]![site]!) === true;
    const isAble = (site: number): boolean =>
      loads.capacity[site]! > 0 && !isLeftOut(site) && !isAbsent(site);
    return moveShares(present, wanted, most, isAble);
  });
  const moved = movedOf(input, rows, loads, shares, old);
  const structures = policies.map(({ structure }) => structure);
  const observedAt = isDue ? now : old.observedAt;
  return { rows, structures, demand, shares, moved, strengths, observedAt, movedAt: now };
}

/** Its plans are not the last word, whether anybody reports or not. */
function isBalanced(policy: Policy): boolean {
  return isScored(policy) || policy.moveMaxRatio !== undefined;
}

function isSame({ structures, rows }: Balance, { policies, groups }: BalanceInput): boolean {
  return (
    rows.groups === groups &&
    structures.length === policies.length &&
    policies.every(({ structure }, i) => structure === structures[i])
  );
}

/** Who has to go elsewhere, of the policies whose allocator looks at room. */
function fill(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  wishes: readonly (readonly Share[])[],
  demand: Demand,
): ReadonlyMap<number, readonly Share[]> {
  const ranks = function* (row: number): Generator<readonly number[]> {
    const at = rowAt(input, rows, row);
    if ((at.by.allocator ?? "water-fill") !== "water-fill") return;
    const isLeftOut = createIsLeftOut(input, rows, loads, at);
    const ranks = isScored(at.by)
      ? scoreSites(input, rows, loads, at).map(({ site }) => [site])
      : siteRanks(input, rows, at);
    for (const rank of ranks) {
      const open = rank.filter((site) => !isLeftOut(site));
      if (open.length > 0) yield open;
    }
  };
  const harm = (row: number): number => {
    if (Number.isNaN(rows.harm[row]!)) rows.harm[row] = harmOf(rows, rowAt(input, rows, row));
    return rows.harm[row]!;
  };
  const limit = limitsOf(input, rows, demand, wishes, loads.capacity);
  return fillGroups({ demand: demand.asked, nearest: wishes, ranks, harm, limit }).shares;
}

/** How much farther the second rank of a region is than the first. */
function harmOf({ sites }: Rows, { structure, region }: Row): number {
  const [section] = structure.lines[structure.lineOf[region]!]!.own;
  const walk = newWalk();
  const [first, next] = [0, 1].map(() => section && nextRank(structure, region, section, walk));
  if (!first || !next) return Number.POSITIVE_INFINITY;
  const km = ([group]: readonly number[]): number =>
    kmTo(structure.regions[region]!, sites.sites[sites.ofGroup[group!]!]!.pop);
  return km(next) - km(first);
}

/** Up to where each site is filled: all sites of a pool alike, as far as the pool has to go. */
function limitsOf(
  { index }: BalanceInput,
  { sites, succeeded }: Rows,
  { asked, trim }: Demand,
  wishes: readonly (readonly Share[])[],
  capacity: Float64Array,
): Float64Array {
  const able = capacity.map((one, site) => one / Math.exp(trim[site]!));
  const totals = new Map<string, { asked: number; able: number }>();
  for (const { pool } of sites.sites) totals.set(pool, { asked: 0, able: 0 });
  sites.sites.forEach(({ pool }, site) => {
    totals.get(pool)!.able += able[site]!;
  });
  wishes.forEach((shares, row) => {
    for (const { group: site, part } of shares) {
      totals.get(sites.sites[site]!.pool)!.asked += part * asked[row]!;
    }
  });
  return able.map((one, site) => {
    if (one === 0) return 0;
    const { pool } = sites.sites[site]!;
    const total = totals.get(pool)!;
    const needed = (HEADROOM * total.asked) / total.able;
    const { targetRatio } = index.pools.get(pool)!;
    return one * Math.max(targetRatio, succeeded.has(pool) ? Math.min(1, needed) : needed);
  });
}

/**
 * B3: what is known of regions and sites that the policies before had as well: what they ask for, and
 * where their clients are.
 */
function begin(
  input: BalanceInput,
  rows: Rows,
  wishes: readonly (readonly Share[])[],
  before: Balance | null,
): Balance {
  const { sites } = rows.sites;
  const rowsAll = wishes.map((_, row) => rowAt(input, rows, row));
  const guess = rowsAll.map(({ structure, region }) => structure.regions[region]!.addresses ?? 1);
  const demand = createDemand(guess, wishes, sites.length);
  const shares = [...wishes];
  const structures = input.policies.map(({ structure }) => structure);
  const begun = { rows, structures, demand, shares, moved: new Map(), strengths: input.strengths };
  if (before === null) return { ...begun, observedAt: Number.NEGATIVE_INFINITY, movedAt: 0 };
  const nameOf = (structure: PolicyStructure, region: number): string =>
    JSON.stringify([structure.policy.id, structure.regions[region]!.name]);
  const oldRows = new Map<string, number>();
  before.structures.forEach((structure, i) => {
    structure.regions.forEach((_, region) => {
      oldRows.set(nameOf(structure, region), before.rows.first[i]! + region);
    });
  });
  const siteName = ({ pool, pop }: (typeof sites)[number]): string =>
    JSON.stringify([pool, pop.id]);
  const newSites = new Map(sites.map((site, i) => [siteName(site), i]));
  const siteOf = before.rows.sites.sites.map((site) => newSites.get(siteName(site)) ?? -1);
  const carry = (old: readonly Share[]): readonly Share[] =>
    old.flatMap(({ group, part }) => (siteOf[group]! < 0 ? [] : [{ group: siteOf[group]!, part }]));
  rowsAll.forEach(({ structure, region }, row) => {
    const old = oldRows.get(nameOf(structure, region));
    if (old === undefined) return;
    demand.asked[row] = before.demand.asked[old]!;
    demand.settling[row] = carry(before.demand.settling[old]!);
    demand.present[row] = carry(before.demand.present[old]!);
    shares[row] = carry(before.shares[old]!);
  });
  siteOf.forEach((site, old) => {
    if (site >= 0) demand.trim[site] = before.demand.trim[old]!;
  });
  return { ...begun, observedAt: before.observedAt, movedAt: before.movedAt };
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
  shares.forEach((own, row) => {
    if (own.length === 0) return;
    const at = rowAt(input, rows, row);
    const { policy, region, structure, by } = at;
    const { entries, looked } = input.policies[policy]!.plans[region]!;
    const planned = entries.filter(({ families }) => families === entries[0]!.families);
    const site = rows.sites.ofGroup[planned[0]!.group];
    const scored = isScored(by);
    const isPlanned = own.length === 1 && planned.length === 1 && own[0]!.group === site;
    if (isPlanned && !scored) return;
    const groupOf = (site: number): number => rows.groupAt[policy]![site]!;
    const missed = missedBy(row, own).map(groupOf);
    if (isPlanned && looked.length === 1 && missed.length === 0) return;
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
    const isKept = isSame && sameValue([before.left, before.instead], [left, instead]);
    regions.set(region, isKept ? before : { shares: byGroup(), missed, left, instead, scored });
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
