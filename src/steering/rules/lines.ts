// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the structure of a policy: for each region, which pools may serve it and in which order.
 *
 * It depends only on the configuration and the map. Health, recovery and load come later
 * (`plans.ts`); an outage never changes it.
 *
 * A "line" is the order of pools that one row (rule) of `match` gives. First come the row's own
 * pools in failover order, then their endpoints of weight 0 (standby). Behind them, as a last
 * resort, are the pools of the other rows: a client in Europe is better served from America than by
 * a dead endpoint. Pools that are named only in rows for own networks or AS numbers are not
 * included, since other clients may be unable to reach them. With `fence` there is no last resort.
 * Each element of a line is a "section": the groups of one pool, in service or on standby.
 *
 * Within a pool the POPs are ordered by their distance from the region. A "rank" is a set of POPs
 * that count as equally near: those within the tolerance of the nearest of them, and at least the
 * `spread` nearest. With order `weight`, and for a region without coordinates, the whole pool is
 * one rank.
 */

import { assert } from "../../base/common/assert.ts";
import { type Cache, createCache } from "../../base/common/cache.ts";
import { remembered } from "../../base/common/remembered.ts";
import { listRegionMatchNames } from "../geo/location.ts";
import type { Region } from "../geo/types.ts";
import { listSharedPools } from "../resource/chain.ts";
import { policyOfBranch, type WeightedEntry } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { type Group, type GroupTable, getOrCreateSection, type Section } from "./groups.ts";
import { createNearestPops, findNearestPop, type NearestPops } from "./nearest.ts";
import { findEqualUpToKm, reachKm } from "./reach.ts";

export interface Line {
  /** Location of the row. */
  readonly location: string;
  /** The row's own pools, in the order in which they are tried. */
  readonly own: readonly Section[];
  /** The last resort: the pools of other rows. */
  readonly others: readonly Section[];
  /** endpointFlags that the row's own pools have. */
  readonly families: number;
  /** A fence applies to these clients, so a policy that refers to this one adds no last resort. */
  readonly isFenced?: boolean;
  /** `own` with its steps of shares still in place. Absent if there are none. */
  readonly steps?: readonly Step[];
  /**
   * For a branch (a derived policy with one entry in place of a step with shares): the whole-pool
   * groups of the sibling branches, whose clients it gets when they fail.
   */
  readonly beside?: readonly number[];
}

export type Step = Section | Fork;

/** A step in which pools or policies share the clients. */
export interface Fork {
  /** The policy in which the step is written. */
  readonly by: Policy;
  readonly branches: readonly (WeightedEntry & { readonly steps: readonly Step[] })[];
}

export function isFork(step: Step): step is Fork {
  return "branches" in step;
}

/** All sections of these steps, in their order. */
export function listSections(steps: readonly Step[]): readonly Section[] {
  return steps.flatMap((step) =>
    isFork(step) ? step.branches.flatMap((branch) => listSections(branch.steps)) : [step],
  );
}

/** The same steps with other sections. */
export function mapSections(
  steps: readonly Step[],
  transform: (one: Section) => Section,
): readonly Step[] {
  return steps.map((step) => {
    if (!isFork(step)) return transform(step);
    const branches = step.branches.map((branch) => ({
      ...branch,
      steps: mapSections(branch.steps, transform),
    }));
    return { ...step, branches };
  });
}

/**
 * The line whose own pools are these steps, and whose last resort is `last`. A pool that is named
 * twice is tried where it comes first.
 */
export function buildLineFromSteps(
  location: string,
  steps: readonly Step[],
  last: readonly Section[],
): Line {
  const unique = (sections: readonly Section[]): readonly Section[] => {
    const alike = Map.groupBy(sections, ({ pool, standby }) => `${pool} ${standby}`);
    return [...alike.values()].map(([first]) => first!);
  };

  const own = unique(listSections(steps));
  const others = unique([...own, ...last]).slice(own.length);
  const families = own.reduce((all, section) => all | section.families, 0);
  return { location, own, others, families, ...(steps.some(isFork) && { steps }) };
}

export interface PolicyStructure {
  readonly policy: Policy;
  readonly regions: readonly Region[];
  /** One for each row of `match`. There may be more if the policy refers to other policies. */
  readonly lines: readonly Line[];
  /** By region: its line. */
  readonly lineOf: Uint16Array;
  /** By region: the POPs in the order of their distance. */
  readonly nearest: NearestPops;
  readonly groups: readonly Group[];
  /** The policies that it refers to, directly or indirectly. Absent if there are none. */
  readonly named?: readonly Policy[];
  /**
   * By id: the branches of the first step with shares in any line (branches.ts). Absent if there
   * are none.
   */
  readonly branches?: ReadonlyMap<string, PolicyStructure>;
}

export function buildPolicyStructure(
  policy: Policy,
  regions: readonly Region[],
  table: GroupTable,
): PolicyStructure {
  const slowStartMs = slowStartOf(policy);
  // The sections in service of all pools, and then those on standby.
  const sectionsOf = (pools: Iterable<string>): Section[] =>
    [false, true].flatMap((standby) =>
      [...pools].flatMap((pool) => getOrCreateSection(table, pool, standby, slowStartMs) ?? []),
    );

  const shared = policy.fence ? [] : listSharedPools(policy.match);
  const lines = policy.match.map((row): Line => {
    const own = markSkippingPolicy(policy, sectionsOf(new Set(row.pools)));
    const lastResort = shared.filter((pool) => !row.pools.includes(pool));
    const others = markSkippingPolicy(policy, sectionsOf(new Set(lastResort)));
    const families = own.reduce((all, section) => all | section.families, 0);
    return {
      location: row.location,
      own,
      others,
      families,
      ...(policy.fence && { isFenced: true }),
    };
  });

  const lineOf = matchRegions(policy, regions);
  const nearest = createNearestPops(regions, table.index.pops);
  return { policy, regions, lines, lineOf, nearest, groups: table.groups };
}

/** Adds the groups of a policy's pools to the table. */
export function addPolicyGroups(policy: Policy, table: GroupTable): void {
  const slowStartMs = slowStartOf(policy);
  for (const { pools } of policy.match)
    for (const standby of [false, true])
      for (const pool of pools) getOrCreateSection(table, pool, standby, slowStartMs);
}

/**
 * Whether each plan follows from the policy's options and one line alone, and not from its id or
 * from other policies.
 */
export function isSelfContained({ policy, named = [] }: PolicyStructure): boolean {
  if (policy.skip || policy.strategy !== undefined) return false;
  // A branch counts as referring to the policy that it is derived from. That reference does no
  // harm.
  return named.every(({ id }) => id === policyOfBranch(policy.id));
}

/** The duration of a slow start in ms. The picker `all` ignores weights, so it has none. */
export function slowStartOf({ picker, slowStartSecs }: Policy): number {
  return picker === "all" ? 0 : Math.round(slowStartSecs * 1000);
}

/** Bound of the cache for one map. Policies rarely have this many different lists of locations. */
const MATCHED_MAX = 4096;

/** By the regions of a map, and by the locations of a policy's rows: the row of each region. */
const matched = new WeakMap<readonly Region[], Cache<Uint16Array>>();

/**
 * Cached, because each dynamic record with subnets has other locations, so a map is matched a
 * thousand times.
 */
const listMatchNames = remembered((regions: readonly Region[]) =>
  regions.map(listRegionMatchNames),
);

/**
 * Finds the row that matches each region. The result depends only on the regions and the rows'
 * locations, so it is cached while the map lives: thousands of policies have few different lists,
 * and a changed TTL adds none.
 */
function matchRegions({ id, match }: Policy, regions: readonly Region[]): Uint16Array {
  const known = matched.get(regions) ?? createCache<Uint16Array>(MATCHED_MAX);
  matched.set(regions, known);
  const key = JSON.stringify(match.map(({ location }) => location));
  const cached = known.get(key);
  if (cached !== undefined) return cached;

  // Reversed, so that the first of two rows with the same location wins.
  const rows = new Map(match.map(({ location }, row) => [location, row] as const).toReversed());
  const lineOf = new Uint16Array(regions.length);
  for (const [region, names] of listMatchNames(regions).entries()) {
    const name = names.find((candidate) => rows.has(candidate));
    assert(name !== undefined, `policy ${id} has no default row`);
    lineOf[region] = rows.get(name)!;
  }

  known.set(key, lineOf);
  return lineOf;
}

/** A cursor over the POPs of a section, in the order of their distance from a region. */
export interface Walk {
  /** Number of POPs that were examined. */
  passed: number;
  /** Number of the section's groups that were returned. */
  met: number;
}

export function newWalk(): Walk {
  return { passed: 0, met: 0 };
}

/** Advances the walk, and returns the groups of the section's next rank. Null after the last. */
export function nextRank(
  { policy: outer, regions, nearest }: PolicyStructure,
  region: number,
  section: Section,
  walk: Walk,
): readonly number[] | null {
  const policy = section.by ?? outer;
  const { latitude, longitude } = regions[region]!;
  // Distance does not count: the only rank is the group with all endpoints of the section.
  if (policy.order === "weight" || latitude === null || longitude === null) {
    walk.met += 1;
    return walk.met === 1 ? [section.whole] : null;
  }

  const { pops } = nearest;
  let rank: number[] | null = null;
  let untilKm = 0;
  // The nearest remaining POP of the section opens the rank and sets `untilKm`. Farther ones join
  // until one lies beyond that and `spread` POPs have been returned in all. That one opens the next
  // rank.
  for (; walk.passed < pops.length && walk.met < section.sites; walk.passed += 1) {
    const pop = findNearestPop(nearest, region, walk.passed);
    const group = section.atPop[pop]!;
    if (group < 0) continue;
    const km = reachKm(regions[region]!, pops[pop]!);
    if (rank === null) {
      rank = [group];
      untilKm = findEqualUpToKm(regions[region]!, km, policy.toleranceRatio);
    } else {
      if (km > untilKm && walk.met >= policy.spread) return rank;
      rank.push(group);
    }
    walk.met += 1;
  }
  return rank;
}

/** All ranks of a section, the best first. */
export function* iterateRanks(
  structure: PolicyStructure,
  region: number,
  section: Section,
): Generator<readonly number[]> {
  const walk = newWalk();
  for (let rank = nextRank(structure, region, section, walk); rank !== null; ) {
    yield rank;
    rank = nextRank(structure, region, section, walk);
  }
}

/** If the policy has `skip`, adds it to `skipping` of each section. */
export function markSkippingPolicy(
  policy: Policy,
  sections: readonly Section[],
): readonly Section[] {
  if ((policy.skip ?? 0) === 0) return sections;
  return sections.map((section) => ({
    ...section,
    skipping: [...(section.skipping ?? []), policy],
  }));
}
