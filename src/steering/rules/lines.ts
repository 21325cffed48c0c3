// SPDX-License-Identifier: Apache-2.0
/**
 * The structure of a policy: for each region, which pools may serve it and in which order.
 *
 * It depends only on the configuration and the map. Health, recovery and load come later
 * (`plans.ts`); an outage never changes it.
 *
 * A line is the order that one row of `match` gives. First the row's own pools in failover order,
 * then their endpoints of weight 0 (standby). Behind them, as a last resort, are the pools of the
 * other rows: a client in Europe is better served from America than by a dead endpoint. Pools that
 * are named only in rows for own networks or AS numbers are not included, since other clients may
 * be unable to reach them. With `fence` there is no last resort.
 *
 * Within a pool the POPs are in the order of their distance from the region. Those within the
 * tolerance of the nearest of them are equal, and so are the `spread` nearest. With order `weight`,
 * and for a region without coordinates, all endpoints of a pool are equal.
 */
import { assert } from "../../base/common/assert.ts";
import { remembered } from "../../base/common/remembered.ts";
import { matchNames } from "../geo/location.ts";
import type { Region } from "../geo/types.ts";
import { sharedPools } from "../resource/chain.ts";
import { policyOfBranch, type WeightedEntry } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { type Group, type GroupTable, type Section, sectionOf } from "./groups.ts";
import { type NearestPops, nearestPops, popAt } from "./nearest.ts";
import { equalKm, reachKm } from "./reach.ts";

export interface Line {
  /** Location of the row. */
  readonly location: string;
  /** In the order of trial. */
  readonly own: readonly Section[];
  readonly others: readonly Section[];
  /** endpointFlags that the row's own pools have. */
  readonly families: number;
  /** If `own` has steps with shares: the same with these steps. */
  readonly steps?: readonly Step[];
  /** Of a branch: the groups of all POPs whose clients it gets when they fail. */
  readonly beside?: readonly number[];
}

export type Step = Section | Fork;

/** A step in which pools or policies share the clients. */
export interface Fork {
  /** Where it is written. */
  readonly by: Policy;
  readonly branches: readonly (WeightedEntry & { readonly steps: readonly Step[] })[];
}

export function isFork(step: Step): step is Fork {
  return "branches" in step;
}

/** All sections of these steps, in their order. */
export function sectionsIn(steps: readonly Step[]): readonly Section[] {
  return steps.flatMap((step) =>
    isFork(step) ? step.branches.flatMap((branch) => sectionsIn(branch.steps)) : [step],
  );
}

/** The same steps with other sections. */
export function mapSections(
  steps: readonly Step[],
  to: (one: Section) => Section,
): readonly Step[] {
  return steps.map((step) => {
    if (!isFork(step)) return to(step);
    const branches = step.branches.map((one) => ({ ...one, steps: mapSections(one.steps, to) }));
    return { ...step, branches };
  });
}

/** The line whose own pools are these steps. A pool that is named twice is tried where it comes first. */
export function lineOfSteps(
  location: string,
  steps: readonly Step[],
  last: readonly Section[],
): Line {
  const unique = (sections: readonly Section[]): readonly Section[] => {
    const alike = Map.groupBy(sections, ({ pool, standby }) => `${pool} ${standby}`);
    return [...alike.values()].map(([first]) => first!);
  };
  const own = unique(sectionsIn(steps));
  const others = unique([...own, ...last]).slice(own.length);
  const families = own.reduce((all, one) => all | one.families, 0);
  return { location, own, others, families, ...(steps.some(isFork) && { steps }) };
}

export interface PolicyStructure {
  readonly policy: Policy;
  readonly regions: readonly Region[];
  /** By row of `match`, if no other policy is named. */
  readonly lines: readonly Line[];
  /** By region: its line. */
  readonly lineOf: Uint16Array;
  readonly nearest: NearestPops;
  readonly groups: readonly Group[];
  /** Policies that it names, and those that these name; not given: none. */
  readonly named?: readonly Policy[];
  /** By id: those of the first step with shares in any line (branches.ts); not given: none. */
  readonly branches?: ReadonlyMap<string, PolicyStructure>;
}

export function structureOf(
  policy: Policy,
  regions: readonly Region[],
  table: GroupTable,
): PolicyStructure {
  const slowStartMs = slowStartOf(policy);
  const sectionsOf = (pools: Iterable<string>): Section[] =>
    [false, true].flatMap((standby) =>
      [...pools].flatMap((pool) => sectionOf(table, pool, standby, slowStartMs) ?? []),
    );
  const shared = policy.fence ? [] : sharedPools(policy.match);
  const lines = policy.match.map((row): Line => {
    const own = skippedBy(policy, sectionsOf(new Set(row.pools)));
    const last = shared.filter((pool) => !row.pools.includes(pool));
    const others = skippedBy(policy, sectionsOf(new Set(last)));
    const families = own.reduce((all, one) => all | one.families, 0);
    return { location: row.location, own, others, families };
  });
  const lineOf = matchRegions(policy, regions);
  const nearest = nearestPops(regions, table.index.pops);
  return { policy, regions, lines, lineOf, nearest, groups: table.groups };
}

/** Its plans follow from its options and from one line, and not from its name or from other policies. */
export function isSelfContained({ policy, named = [] }: PolicyStructure): boolean {
  if (policy.skip || policy.strategy !== undefined) return false;
  return named.every(({ id }) => id === policyOfBranch(policy.id));
}

/** The picker `all` knows no weights, so nothing can start slowly. */
export function slowStartOf({ picker, slowStartSecs }: Policy): number {
  return picker === "all" ? 0 : Math.round(slowStartSecs * 1000);
}

/** Lists of locations that are kept for one map: far more than policies differ in. */
const MATCHED_MAX = 4096;

/** By the regions of a map, and by the locations of a policy's rows: the row of each region. */
const matched = new WeakMap<readonly Region[], Map<string, Uint16Array>>();

/** Each dynamic record with subnets has other locations, so a map is matched a thousand times. */
const listMatchNames = remembered((regions: readonly Region[]) => regions.map(matchNames));

/**
 * The row of each region. Kept as long as the map's regions are, since it follows from them and from
 * the locations alone: thousands of policies have few lists of these, and another TTL none.
 */
function matchRegions({ id, match }: Policy, regions: readonly Region[]): Uint16Array {
  const known = matched.get(regions) ?? new Map<string, Uint16Array>();
  matched.set(regions, known);
  const key = JSON.stringify(match.map(({ location }) => location));
  const before = known.get(key);
  if (before !== undefined) return before;

  const rows = new Map(match.map(({ location }, row) => [location, row] as const).toReversed());
  const lineOf = new Uint16Array(regions.length);
  for (const [region, names] of listMatchNames(regions).entries()) {
    const name = names.find((candidate) => rows.has(candidate));
    assert(name !== undefined, `policy ${id} has no default row`);
    lineOf[region] = rows.get(name)!;
  }

  if (known.size >= MATCHED_MAX) known.clear();
  known.set(key, lineOf);
  return lineOf;
}

/** How far a section has been followed for a region. */
export interface Walk {
  /** POPs of the order that were passed. */
  passed: number;
  /** Groups that were met. */
  met: number;
}

export function newWalk(): Walk {
  return { passed: 0, met: 0 };
}

/** The groups of the next rank of a section, equal among themselves; null behind the last. */
export function nextRank(
  { policy: outer, regions, nearest }: PolicyStructure,
  region: number,
  section: Section,
  walk: Walk,
): readonly number[] | null {
  const policy = section.by ?? outer;
  const { latitude, longitude } = regions[region]!;
  if (policy.order === "weight" || latitude === null || longitude === null) {
    walk.met += 1;
    return walk.met === 1 ? [section.whole] : null;
  }
  const { pops } = nearest;
  let rank: number[] | null = null;
  let untilKm = 0;
  for (; walk.passed < pops.length && walk.met < section.sites; walk.passed += 1) {
    const pop = popAt(nearest, region, walk.passed);
    const group = section.atPop[pop]!;
    if (group < 0) continue;
    const km = reachKm(regions[region]!, pops[pop]!);
    if (rank === null) {
      rank = [group];
      untilKm = equalKm(regions[region]!, km, policy.toleranceRatio);
    } else {
      if (km > untilKm && walk.met >= policy.spread) return rank;
      rank.push(group);
    }
    walk.met += 1;
  }
  return rank;
}

/** All ranks of a section, the best first. */
export function* ranksOf(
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

/** The sections with a policy that leaves out the best of them. */
export function skippedBy(policy: Policy, sections: readonly Section[]): readonly Section[] {
  if ((policy.skip ?? 0) === 0) return sections;
  return sections.map((one) => ({ ...one, skipping: [...(one.skipping ?? []), policy] }));
}
