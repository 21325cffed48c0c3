// SPDX-License-Identifier: Apache-2.0
/**
 * Moves clients from full sites to sites with free capacity, for all policies at once. Here a
 * "site" is one pool at one POP, and a "row" is one region of one policy. The "shares" of a row are
 * the parts of its clients that each site gets. Its "preference" is the shares that it would have
 * if no site were full. A site is "left out" of a row by the policy's option `skip`.
 *
 * Policies define where the clients of a region would go (`plans.ts`), and reports show how busy
 * the sites are (`sites.ts`). From both, the demand of each region is computed (`demand.ts`), and
 * from that the clients that have to use another site (`fill-sites.ts`). Without reports nothing is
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

import { sameValue } from "../../base/common/same-value.ts";
import { findAbsentGroups } from "./absent.ts";
import { createDemand, type Demand } from "./demand.ts";
import { raiseDoubtedLoads } from "./doubt.ts";
import { fillSites } from "./fill-sites.ts";
import {
  applyLearnedBalance,
  divideMergedDemand,
  exportLearnedBalance,
  hasSameNames,
  type LearnedBalance,
} from "./learned.ts";
import type { PolicyStructure } from "./lines.ts";
import { collectMovedRegions, type MovedRegions, type Round } from "./moved-regions.ts";
import { updateDemandEstimate } from "./observe.ts";
import { measureMovedPart, moveShares } from "./pace.ts";
import {
  computePreferences,
  createIsLeftOut,
  findBalancedPolicies,
  isBalanced,
} from "./preferences.ts";
import {
  type BalanceInput,
  buildBalanceRows,
  computeRowSiteLoads,
  type Row,
  type Rows,
  resolveRow,
} from "./rows.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";
import type { Strength } from "./strength.ts";
import { raiseToAnticipated } from "./surge.ts";

/** Shortest interval between two evaluations of the load reports. */
export const BALANCE_STEP_MS = 5000;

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
  readonly moved: MovedRegions;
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
  const isBalancedByPolicy = findBalancedPolicies(input);
  const preferences = computePreferences(input, rows, loads, isBalancedByPolicy);

  // Start from the previous balance, or from the estimate of another server.
  const local =
    before?.rows === rows ? before : startBalance(input, rows, preferences, before, earlier, now);
  // An estimate of another server is adopted once, when it is new.
  const previous =
    shared === null || shared === local.shared ? local : adoptSharedEstimate(local, shared, now);
  const { demand } = previous;
  const rowCount = countBalancedRows(input, isBalancedByPolicy);

  // Update the demand from the reports, at most once for each interval.
  const sinceMs = now - previous.observedAt;
  const stepMs = balanceStepMs(rowCount);
  const isDue = shared === null && sinceMs >= stepMs;
  if (isDue)
    updateDemandEstimate(
      input,
      previous,
      reported,
      isBalancedByPolicy,
      Math.min(sinceMs, 4 * stepMs),
    );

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

function countBalancedRows(
  { policies }: BalanceInput,
  isBalancedByPolicy: readonly boolean[],
): number {
  return policies.reduce(
    (sum, { plans }, i) => sum + (isBalancedByPolicy[i] ? plans.length : 0),
    0,
  );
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
