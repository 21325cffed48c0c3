// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the preferred sites of each region, as if every site had free capacity. They follow from
 * the plan, which depends on distance, or from the scorer and allocator of the policy: the scorer
 * rates the sites, and the allocator turns the scores into shares. A site is one pool at one POP,
 * and a row is one region of one policy. Here `Share.group` is the number of a site. balance.ts
 * then moves clients away from the sites that are full.
 */
import { indexById, remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import type { Policy, Pop } from "../resource/types.ts";
import { allocators, type Scored } from "./allocate.ts";
import type { Line } from "./lines.ts";
import type { RegionPlan } from "./region-plan.ts";
import { type BalanceInput, type Row, type Rows, resolveRow, siteRanks } from "./rows.ts";
import { type Candidate, scorers, type Way } from "./score.ts";
import type { SiteLoads } from "./sites.ts";
import { measureWay } from "./sites.ts";
import type { Share } from "./spill.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/** At most this many of the nearest sites are scored for a region. */
export const CANDIDATES_MAX = 32;

const NO_SHARES: readonly Share[] = [];

/** Whether scores choose the sites of a policy, instead of the order of its plan. */
export function isScored({ scorer, allocator, strategy }: Policy): boolean {
  return (
    strategy !== undefined ||
    (scorer ?? "distance") !== "distance" ||
    (allocator ?? "water-fill") !== "water-fill"
  );
}

/** Whether load sharing may override the plans of a policy even without load reports. */
export function isBalanced(policy: Policy): boolean {
  return isScored(policy) || policy.moveMaxRatio !== undefined || policy.learn !== undefined;
}

/**
 * By policy: whether load or scores affect it. The other policies are not modelled, and do not
 * affect any site.
 */
export function findBalancedPolicies({
  policies,
  index,
  loads,
}: Pick<BalanceInput, "index" | "loads"> & {
  readonly policies: readonly Pick<BalanceInput["policies"][number], "structure">[];
}): readonly boolean[] {
  const reporting = new Set(index.endpoints.flatMap(({ id, pool }) => (loads.has(id) ? pool : [])));
  const hasReports = remembered((lines: readonly Line[]) =>
    lines.some(({ own }) => own.some(({ pool }) => reporting.has(pool))),
  );
  return policies.map(
    ({ structure: { policy, named, lines } }) =>
      isBalanced(policy) || (named?.some(isBalanced) ?? false) || hasReports(lines),
  );
}

/** By row: the preferred shares by site. Empty if load and scores do not affect the row. */
export function computePreferences(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  concerned = findBalancedPolicies(input),
): readonly (readonly Share[])[] {
  return input.policies.flatMap(({ plans }, policy) => {
    if (!concerned[policy]) return plans.map(() => NO_SHARES);

    // Regions with the same plan have the same shares, unless scores decide.
    const sharesByPlan = new Map<RegionPlan, readonly Share[]>();
    return plans.map((plan, region) => {
      const cached = sharesByPlan.get(plan);
      if (cached !== undefined) return cached;

      const row = resolveRow(input, rows, rows.first[policy]! + region);
      const planned = isUp(plan, input.strengths)
        ? computePlannedShares(input, rows, row)
        : NO_SHARES;
      if (planned.length === 0) return NO_SHARES;
      if (isScored(row.by)) return shareByScore(input, rows, loads, row);

      const shares = shareByCapacity(planned, loads.capacity);
      sharesByPlan.set(plan, shares);
      return shares;
    });
  });
}

/** The entries of a plan that serve the families of its first one. */
function leadingEntries({ entries }: RegionPlan): RegionPlan["entries"] {
  return entries.filter(({ families }) => families === entries[0]!.families);
}

/**
 * Whether each leading entry is served by endpoints that are up, and not by unknown, draining or
 * dead ones.
 */
function isUp(plan: RegionPlan, strengths: readonly Strength[]): boolean {
  return (
    plan.state !== planStates.ALL_DOWN &&
    leadingEntries(plan).every(
      ({ group, families }) => (strengths[group]!.serves[ways.up]! & families) !== 0,
    )
  );
}

/**
 * The shares by site that the plan alone gives, whether the sites are up or not. Empty if it uses a
 * site that the policy's own rows do not have in service.
 */
export function computePlannedShares(
  { policies, strengths }: BalanceInput,
  { sites, groupAt }: Rows,
  { policy, region, by }: Row,
): readonly Share[] {
  // The clients of a row with shares are those of its branches, which have rows of their own.
  if (by.order !== "nearest" || policies[policy]!.plans[region]!.branches) return NO_SHARES;

  const shares = leadingEntries(policies[policy]!.plans[region]!).map(({ group, part }) => ({
    group: sites.ofGroup[group]!,
    part: Math.max(1, strengths[group]!.weight) * part,
  }));
  // `ofGroup` is -1 for a standby or a group that spans POPs; `groupAt` is -1 for a site that is
  // only the last resort.
  if (!shares.every(({ group }) => group >= 0 && groupAt[policy]![group]! >= 0)) return NO_SHARES;

  const sum = shares.reduce((total, { part }) => total + part, 0);
  return shares.map(({ group, part }) => ({ group, part: part / sum }));
}

/** Equally near sites share in proportion to their capacities, if all of these are known. */
function shareByCapacity(shares: readonly Share[], capacity: Float64Array): readonly Share[] {
  const sum = shares.reduce((total, { group }) => total + capacity[group]!, 0);
  if (shares.length < 2 || sum === 0 || sum === Number.POSITIVE_INFINITY) return shares;
  return shares.map(({ group }) => ({ group, part: capacity[group]! / sum }));
}

function shareByScore(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  row: Row,
): readonly Share[] {
  const scored = scoreSites(input, rows, loads, row).slice(row.skip);
  const { allocator = "water-fill" } = row.by;
  // `water-fill` prefers the best site alone. Its overflow is computed later, in fill-sites.ts.
  const allocate = allocators[allocator === "water-fill" ? "top1" : allocator];
  const preferred = allocate(scored);

  // The part of its share that a site takes: less than 1 while all its members are in a slow start
  // or drain.
  const rampOfSite = (site: number): number => {
    const { steady, weight, fullWeight } = input.strengths[rows.sites.sites[site]!.group]!;
    return steady === 0 ? weight / fullWeight : 1;
  };
  if (preferred.every(({ group }) => rampOfSite(group) === 1)) return preferred;

  // Sites that have just come back, or are leaving, take a part; the others take the rest.
  const others = allocate(scored.filter(({ site }) => rampOfSite(site) === 1));
  if (others.length === 0) return preferred;

  const parts = new Map(preferred.map(({ group, part }) => [group, part * rampOfSite(group)]));
  const remainder = [...parts.values()].reduce((rest, part) => rest - part, 1);
  for (const { group, part } of others)
    parts.set(group, (parts.get(group) ?? 0) + remainder * part);
  return [...parts].map(([group, part]) => ({ group, part }));
}

/**
 * Returns a predicate for the sites that `skip` leaves out of a row: the best by the plan, or by
 * score.
 */
export function createIsLeftOut(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  row: Row,
): (site: number) => boolean {
  if (row.skip === 0) return () => false;

  const { sites } = rows.sites;
  if (isScored(row.by)) {
    const best = scoreSites(input, rows, loads, row).slice(0, row.skip);
    const pops = new Set(best.map(({ site }) => sites[site]!.pop));
    return (site) => pops.has(sites[site]!.pop);
  }

  const skippedGroups = input.policies[row.policy]!.plans[row.region]!.left!;
  return (site) => skippedGroups.has(rows.groupAt[row.policy]![site]!);
}

/**
 * Yields, for each pool of the row in order, its nearest CANDIDATES_MAX sites. It is lazy, because
 * sorting all POPs takes time (nearest.ts).
 */
export function* nearSitesByPool(
  input: BalanceInput,
  rows: Rows,
  row: Row,
): Generator<readonly number[]> {
  const { sites } = rows.sites;
  let pool = "";
  let near: number[] = [];

  // A full list is yielded at once, so that a caller who needs one pool stops the walk early. A
  // shorter list is yielded when its pool ends.
  for (const rank of siteRanks(input, rows, row)) {
    if (sites[rank[0]!]!.pool !== pool) {
      if (near.length > 0 && near.length < CANDIDATES_MAX) yield near;
      pool = sites[rank[0]!]!.pool;
      near = [];
    }

    if (near.length >= CANDIDATES_MAX) continue;
    near.push(...rank);
    if (near.length >= CANDIDATES_MAX) yield near.slice(0, CANDIDATES_MAX);
  }
  if (near.length > 0 && near.length < CANDIDATES_MAX) yield near;
}

/** The nearest sites of the pool that serves the region. */
export function listNearSites(input: BalanceInput, rows: Rows, row: Row): readonly number[] {
  const [first = []] = nearSitesByPool(input, rows, row);
  return first;
}

/** The order in which the sites of a row are filled: pool after pool, each by distance or by score. */
export function* preferredRanks(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  row: Row,
): Generator<readonly number[]> {
  if (!isScored(row.by)) return yield* siteRanks(input, rows, row);
  // True from the second pool on, which gets only the clients that the first cannot take.
  let isOverflow = false;
  for (const near of nearSitesByPool(input, rows, row)) {
    for (const { site } of scoreSites(input, rows, loads, row, near, isOverflow)) yield [site];
    isOverflow = true;
  }
}

/**
 * Describes the sites `near` for the scorers, the nearest first. By default they are those of the
 * pool that serves the region.
 */
export function listSiteCandidates(
  input: BalanceInput,
  rows: Rows,
  { load, capacity }: SiteLoads,
  row: Row,
  near = listNearSites(input, rows, row),
): readonly Candidate[] {
  const { sites } = rows.sites;
  const { policy, regions } = row.structure;
  const region = regions[row.region]!;
  const measure = (pop: Pop): Way => ({
    ...measureWay(region, pop),
    rttMs: input.latency?.(policy.map, region.name, pop.id, region.parent) ?? null,
    probedMs: input.probed?.(region, pop.id) ?? null,
  });

  // The measured POPs that are not candidates still correct the estimates of the others (score.ts).
  // If Frankfurt is known to be slow and then drained, Amsterdam must not seem any faster than
  // before.
  const references = (input.measuredPops?.(policy.map, region.name, region.parent) ?? [])
    .filter((id) => !near.some((site) => sites[site]!.pop.id === id))
    .flatMap((id) => indexById(input.index.pops).get(id) ?? [])
    .map(measure);

  const candidates: Candidate[] = [];
  for (const site of near) {
    const { group, pop } = sites[site]!;
    // Here `shares` has one element for each endpoint of the group, and `answers` is the families
    // that it answers.
    const { shares, serves, fullWeight } = input.strengths[group]!;
    const living = shares.filter(({ answers }) => (answers & serves[ways.up]!) !== 0).length;
    const utilisation = load[site]! / capacity[site]!;
    candidates.push({
      site,
      ...measure(pop),
      ...(references.length > 0 && { references }),
      health: living / shares.length,
      utilisation:
        Number.isFinite(utilisation) && capacity[site] !== Number.POSITIVE_INFINITY
          ? utilisation
          : null,
      weight: fullWeight,
    });
  }
  return candidates;
}

/**
 * Scores the sites `near`, and returns them with the best first. If a strategy leaves out all
 * sites, the scorer decides, since clients must go somewhere. But a pool that would only take
 * overflow then takes none.
 */
export function scoreSites(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  row: Row,
  near = listNearSites(input, rows, row),
  isOverflow = false,
): readonly Scored[] {
  const candidates = listSiteCandidates(input, rows, loads, row, near);
  const policy = row.by;

  const strategyScores =
    policy.strategy === undefined ? null : findStrategyScores(input, rows, row, candidates);
  const { distanceWeight = 0.4, latencyWeight = 0.6, raw = false } = policy;
  const weights = { distance: distanceWeight, latency: latencyWeight, raw };
  const isUsable =
    strategyScores !== null && (isOverflow || strategyScores.some((score) => score !== null));
  const scores = isUsable
    ? strategyScores
    : scorers[policy.scorer ?? "distance"](candidates, weights);

  return candidates
    .flatMap(({ site, utilisation }, i) => {
      const score = scores[i]!;
      return score === null ? [] : [{ site, score, utilisation }];
    })
    .sort((a, b) => b.score - a.score || a.site - b.site);
}

/**
 * The scores of the operator's strategy, with null for a site that it leaves out. Null if a site
 * has not been scored yet.
 */
function findStrategyScores(
  { scores }: BalanceInput,
  { sites }: Rows,
  { structure, region, by }: Row,
  candidates: readonly Candidate[],
): readonly (number | null)[] | null {
  const siteScores = candidates.map(({ site }) => {
    const { pool, pop } = sites.sites[site]!;
    return scores?.(by.id, structure.regions[region]!.name, pool, pop.id);
  });
  return siteScores.every((score) => score !== undefined) ? siteScores : null;
}
