// SPDX-License-Identifier: Apache-2.0
/**
 * Plans for regions in which a group is down although it serves other regions. Such a group is
 * "absent" for the region. A "place" is a name that matches regions, such as a country or a
 * continent. Address families are bit masks of endpointFlags.
 *
 * The plan of such a region is made as if these groups were down everywhere. So the groups that
 * replace them, the TTL and the last resort follow from the usual rules.
 *
 * Invariants
 *   A1  A region uses the most specific place that contains it. All groups name the same places. A
 *       region may have a second place, for the groups that its browsers cannot reach. That place
 *       applies only to the region itself and to the regions of its providers.
 *   A2  A region keeps every address family that it would otherwise have: if no other group serves
 *       a family, an absent group is better than no answer. A family that the next pool closes
 *       (plans.ts) is given up, as in any outage.
 *   A3  If a pool is shared by weight alone and one of its POPs is absent, the endpoints at its
 *       other POPs serve.
 *   A4  The absent groups of a region follow from the strengths and not from its plan: scores and
 *       load may send clients to POPs that the plan has not considered.
 */

import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import { planStates } from "../../base/layout/plan.ts";
import { listRegionMatchNames } from "../geo/location.ts";
import type { Region } from "../geo/types.ts";
import { browsersPlace } from "../health/verdict.ts";
import type { Policy } from "../resource/types.ts";
import { degradedTtl, type Lease } from "./lease.ts";
import type { PolicyStructure } from "./lines.ts";
import type { RegionPlan } from "./region-plan.ts";
import { type LeftOut, leaveNone } from "./skips.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/** By group: endpointFlags in which it is down for a region. */
export type Absent = ReadonlyMap<number, number>;

/** The cache of `applyAbsences`: `view` is the result for the strengths `of`. */
const views = new WeakMap<
  Absent,
  { readonly of: readonly Strength[]; readonly view: readonly Strength[] }
>();

/**
 * Returns the strengths as a region sees them: its absent groups are down. The result is cached.
 */
export function applyAbsences(
  strengths: readonly Strength[],
  absent: Absent | undefined,
): readonly Strength[] {
  if (absent === undefined || absent.size === 0) return strengths;

  const known = views.get(absent);
  if (known?.of === strengths) return known.view;

  const view = [...strengths];
  for (const [group, families] of absent) view[group] = withoutFamilies(view[group]!, families);
  views.set(absent, { of: strengths, view });
  return view;
}

/** Moves `families` from all other levels of health ("ways") to the level "down". */
function withoutFamilies(strength: Strength, families: number): Strength {
  const serves = strength.serves.map((flags, way) =>
    way === ways.down ? flags | families : flags & ~families,
  );
  return { ...strength, serves, steady: strength.steady & ~families, troubled: true };
}

/**
 * Caches what differs between regions. It is made once for all policies, because there may be a
 * million rows.
 */
interface Division {
  /** Groups that some regions do not get. */
  readonly groups: readonly number[];
  /** All places that one of these groups names. */
  readonly places: ReadonlySet<string>;
  /** The places that apply to each region (A1). */
  readonly placesOf: Map<Region, readonly string[]>;
  /** Cached results of `findAbsentGroups`, by the families of `despite` and the places. */
  readonly absent: Map<string, Absent>;
}

const divisions = new WeakMap<readonly Strength[], Division>();

function findDivision(strengths: readonly Strength[]): Division {
  const cached = divisions.get(strengths);
  if (cached !== undefined) return cached;

  const groups = [...strengths.keys()].filter((group) => strengths[group]!.absent !== undefined);
  const places = new Set(groups.flatMap((group) => Object.keys(strengths[group]!.absent!)));
  const division = { groups, places, placesOf: new Map(), absent: new Map() };
  divisions.set(strengths, division);
  return division;
}

/** Whether any group is absent for some region. */
export function hasAbsentGroups(strengths: readonly Strength[]): boolean {
  return findDivision(strengths).groups.length > 0;
}

/**
 * Returns the groups that are down for a region, or undefined if there are none. `despite` holds
 * the families that the region gets from such groups anyway (A2, `RegionPlan.despite`); they are
 * not reported.
 */
export function findAbsentGroups(
  region: Region,
  strengths: readonly Strength[],
  despite = 0,
): Absent | undefined {
  const { groups, places, placesOf, absent } = findDivision(strengths);
  if (groups.length === 0) return undefined;

  let regionPlaces = placesOf.get(region);
  if (regionPlaces === undefined) {
    // The first list has the region's names, the most specific first. The second has the place of
    // its browsers. Each list gives its first name that some group names (A1).
    const lists = [listRegionMatchNames(region), [browsersPlace(region.parent ?? region.name)]];
    regionPlaces = lists.flatMap((names) => names.find((name) => places.has(name)) ?? []);
    placesOf.set(region, regionPlaces);
  }
  if (regionPlaces.length === 0) return undefined;

  const key = `${despite} ${regionPlaces}`;
  const cached = absent.get(key);
  if (cached !== undefined) return cached;

  const absentGroups = groups.flatMap((group): [number, number][] => {
    const byPlace = strengths[group]!.absent!;
    const families = regionPlaces.reduce((all, place) => all | (byPlace[place] ?? 0), 0) & ~despite;
    return families === 0 ? [] : [[group, families]];
  });
  absent.set(key, new Map(absentGroups));
  return absent.get(key);
}

/** Makes a plan from the strengths that a region sees, without the groups in `left`. */
type MakePlan = (seen: readonly Strength[], left: LeftOut) => RegionPlan;

/**
 * Plans a region without its absent groups. `common` is its plan if no group were absent. If the
 * new plan loses an address family, planning is repeated with the absent groups allowed for that
 * family (A2).
 */
export function planWithoutAbsent(
  structure: PolicyStructure,
  region: number,
  strengths: readonly Strength[],
  common: RegionPlan,
  makePlan: MakePlan,
): RegionPlan {
  if (common.state === planStates.ALL_DOWN) return common;
  // `considered` lists the groups that serve in a plan, or would if they were healthy.
  if (!common.considered.some((group) => strengths[group]!.absent !== undefined)) return common;

  const absentDespite = (despite: number): Absent =>
    findAbsentGroups(structure.regions[region]!, strengths, despite) ?? NOTHING;
  const absent = absentDespite(0);
  const wholePoolGroups = listPartlyAbsentPools(structure, region, absent);
  const isConcerned = (group: number): boolean =>
    absent.has(group) || wholePoolGroups.includes(group);
  if (!common.considered.some(isConcerned)) return common;

  // Whether the common plan serves from a whole pool in which one POP is absent (A3).
  const isShared = common.entries.some(({ group }) => wholePoolGroups.includes(group));
  const commonFamilies = findLiveFamilies(common);
  const tried = [common];
  let despite = 0;
  // Each turn adds at least one family to `despite`.
  for (let turn = 0; turn < PLAN_FAMILIES; turn += 1) {
    const seen = absentDespite(despite);
    if (seen.size === 0) break;
    const left = { ...leaveNone(), groups: new Set(wholePoolGroups) };
    const next = makePlan(applyAbsences(strengths, seen), left);
    tried.push(next);

    const lostFamilies =
      next.state === planStates.ALL_DOWN
        ? commonFamilies
        : commonFamilies & ~findLiveFamilies(next) & ~(next.closed ?? 0);
    if (lostFamilies === 0) {
      const regionPlan = {
        ...next,
        ...uniteDependencies(tried),
        ...(despite !== 0 && { despite }),
      };
      return despite !== 0 || isShared ? markDegraded(structure.policy, regionPlan) : regionPlan;
    }
    despite |= lostFamilies;
  }

  // The absent groups were needed for every family in question, so the common plan stays, with
  // `despite` set to all families.
  const fallback = { ...common, ...uniteDependencies(tried), despite: 2 ** PLAN_FAMILIES - 1 };
  return markDegraded(structure.policy, fallback);
}

const NOTHING: Absent = new Map();

/**
 * Marks a plan as degraded and gives it the degraded TTL, even if its serving groups are healthy.
 * If the policy refers to others, `asked` lists those whose pools were tried, and the lowest of
 * their degraded TTLs applies.
 */
export function markDegraded<T extends Lease & Pick<RegionPlan, "asked">>(
  policy: Policy,
  plan: T,
): T {
  const ttlSecs = Math.min(plan.ttlSecs, ...(plan.asked ?? [policy]).map(degradedTtl));
  return { ...plan, ttlSecs, state: planStates.DEGRADED };
}

/** Lists the groups that span all POPs of a pool, for the pools in which one POP is absent (A3). */
function listPartlyAbsentPools(
  { lines, lineOf, groups }: PolicyStructure,
  region: number,
  absent: Absent,
): readonly number[] {
  const { own, others } = lines[lineOf[region]!]!;
  return [...own, ...others].flatMap((section) =>
    groups[section.whole]!.pop === null && section.groups.some((group) => absent.has(group))
      ? [section.whole]
      : [],
  );
}

/**
 * The families that the plan serves from live endpoints. `failed` holds those that it serves from
 * dead ones.
 */
function findLiveFamilies({ entries, failed = 0 }: RegionPlan): number {
  return entries.reduce((all, { families }) => all | families, 0) & ~failed;
}

/** A choice among several plans depends on every group that one of them depends on. */
function uniteDependencies(plans: readonly RegionPlan[]): Pick<RegionPlan, "considered" | "gates"> {
  const union = (of: (plan: RegionPlan) => readonly number[]) => [...new Set(plans.flatMap(of))];
  return { considered: union(({ considered }) => considered), gates: union(({ gates }) => gates) };
}
