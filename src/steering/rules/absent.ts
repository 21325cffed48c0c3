// SPDX-License-Identifier: Apache-2.0
/**
 * Groups that some regions do not get, because they are down there while they serve others.
 *
 * The plan of such a region is made as if these groups were down. So their successors, the TTL and the
 * last resort follow from the usual rules.
 *
 * Invariants
 *   A1  A region goes by the most specific place that contains it. All groups name the same places.
 *       What its browsers cannot reach is added, and counts only for that region and its providers.
 *   A2  A region keeps every address family that it would have without this: where nothing else
 *       serves, what is down for it is better than nothing.
 *   A3  Of a pool that is shared by weight alone, the endpoints at the other POPs serve.
 *   A4  What is down for a region follows from the strengths and not from its plan: scores and load may
 *       send clients to POPs that the plan has not looked at.
 */

import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import { planStates } from "../../base/layout/plan.ts";
import { matchNames } from "../geo/location.ts";
import type { Region } from "../geo/types.ts";
import { browsersPlace } from "../health/verdict.ts";
import type { Policy } from "../resource/types.ts";
import { degradedTtl, type Lease } from "./lease.ts";
import type { PolicyStructure } from "./lines.ts";
import type { RegionPlan } from "./region-plan.ts";
import { type LeftOut, leaveNone } from "./skips.ts";
import { type Strength, ways } from "./strength.ts";

/** By group: endpointFlags in which it is down for a region. */
export type Absent = ReadonlyMap<number, number>;

const views = new WeakMap<
  Absent,
  { readonly of: readonly Strength[]; readonly view: readonly Strength[] }
>();

/** The strengths as a region sees them. */
export function seenStrengths(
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

function withoutFamilies(strength: Strength, families: number): Strength {
  const serves = strength.serves.map((flags, way) =>
    way === ways.down ? flags | families : flags & ~families,
  );
  return { ...strength, serves, steady: strength.steady & ~families, troubled: true };
}

/** What regions see differently, made once for all policies: there may be a million rows. */
interface Division {
  /** Groups that some regions do not get. */
  readonly groups: readonly number[];
  readonly places: ReadonlySet<string>;
  /** The places that a region goes by. */
  readonly placesOf: Map<Region, readonly string[]>;
  /** By place, and by the families that are had all the same. */
  readonly absent: Map<string, Absent>;
}

const divisions = new WeakMap<readonly Strength[], Division>();

function divisionOf(strengths: readonly Strength[]): Division {
  const before = divisions.get(strengths);
  if (before !== undefined) return before;
  const groups = [...strengths.keys()].filter((group) => strengths[group]!.absent !== undefined);
  const places = new Set(groups.flatMap((group) => Object.keys(strengths[group]!.absent!)));
  const division = { groups, places, placesOf: new Map(), absent: new Map() };
  divisions.set(strengths, division);
  return division;
}

/** Some regions do not get all groups. */
export function isDivided(strengths: readonly Strength[]): boolean {
  return divisionOf(strengths).groups.length > 0;
}

/**
 * What a region does not get; undefined: it gets everything. `despite`: endpointFlags that it has from
 * whatever is down for it (RegionPlan.despite).
 */
export function absentAt(
  region: Region,
  strengths: readonly Strength[],
  despite = 0,
): Absent | undefined {
  const { groups, places, placesOf, absent } = divisionOf(strengths);
  if (groups.length === 0) return undefined;
  let own = placesOf.get(region);
  if (own === undefined) {
    const lists = [matchNames(region), [browsersPlace(region.parent ?? region.name)]];
    own = lists.flatMap((names) => names.find((name) => places.has(name)) ?? []);
    placesOf.set(region, own);
  }
  if (own.length === 0) return undefined;
  const key = `${despite} ${own}`;
  const before = absent.get(key);
  if (before !== undefined) return before;
  const found = groups.flatMap((group): [number, number][] => {
    const byPlace = strengths[group]!.absent!;
    const families = own.reduce((all, place) => all | (byPlace[place] ?? 0), 0) & ~despite;
    return families === 0 ? [] : [[group, families]];
  });
  absent.set(key, new Map(found));
  return absent.get(key);
}

/** Makes a plan by what a region sees. */
type Plan = (seen: readonly Strength[], left: LeftOut) => RegionPlan;

/** The plan of a region that may not get all groups; `common` is the one that it has without that. */
export function planWithout(
  structure: PolicyStructure,
  region: number,
  strengths: readonly Strength[],
  common: RegionPlan,
  plan: Plan,
): RegionPlan {
  if (common.state === planStates.ALL_DOWN) return common;
  if (!common.considered.some((group) => strengths[group]!.absent !== undefined)) return common;
  const absentDespite = (despite: number): Absent =>
    absentAt(structure.regions[region]!, strengths, despite) ?? NOTHING;
  const absent = absentDespite(0);
  const wholes = dividedWholes(structure, region, absent);
  const isConcerned = (group: number): boolean => absent.has(group) || wholes.includes(group);
  if (!common.considered.some(isConcerned)) return common;
  const isShared = common.entries.some(({ group }) => wholes.includes(group));
  const all = familiesOf(common);
  const tried = [common];
  let despite = 0;
  // Each turn gives up on a family at least.
  for (let turn = 0; turn < PLAN_FAMILIES; turn += 1) {
    const seen = absentDespite(despite);
    if (seen.size === 0) break;
    const left = { ...leaveNone(), groups: new Set(wholes) };
    const next = plan(seenStrengths(strengths, seen), left);
    tried.push(next);
    const lost = next.state === planStates.ALL_DOWN ? all : all & ~familiesOf(next);
    if (lost === 0) {
      const found = { ...next, ...consideredBy(tried), ...(despite !== 0 && { despite }) };
      return despite !== 0 || isShared ? inTrouble(structure.policy, found) : found;
    }
    despite |= lost;
  }
  const found = { ...common, ...consideredBy(tried), despite: 2 ** PLAN_FAMILIES - 1 };
  return inTrouble(structure.policy, found);
}

const NOTHING: Absent = new Map();

/** With the degraded TTL, even if the serving groups are healthy. */
export function inTrouble<T extends Lease & Pick<RegionPlan, "asked">>(policy: Policy, plan: T): T {
  const ttlSecs = Math.min(plan.ttlSecs, ...(plan.asked ?? [policy]).map(degradedTtl));
  return { ...plan, ttlSecs, state: planStates.DEGRADED };
}

/** Groups of all POPs of a pool, of which a POP is absent (A3). */
function dividedWholes(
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

/** Those that live endpoints serve. */
function familiesOf({ entries, failed = 0 }: RegionPlan): number {
  return entries.reduce((all, { families }) => all | families, 0) & ~failed;
}

/** The choice among several plans follows from what each of them depends on. */
function consideredBy(plans: readonly RegionPlan[]): Pick<RegionPlan, "considered" | "gates"> {
  const union = (of: (plan: RegionPlan) => readonly number[]) => [...new Set(plans.flatMap(of))];
  return { considered: union(({ considered }) => considered), gates: union(({ gates }) => gates) };
}
