// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the present plan of a region: which groups serve it, and the TTL of answers.
 *
 * The line of the region (its ordered pools, lines.ts) is followed until every address family is
 * served: in each pool by endpoints that are up, else by unknown ones. These levels of health are
 * the "ways" of strength.ts, in the order up, unknown, draining, down. A "section" is one pool of
 * the line, and a "rank" is its groups at equally near POPs. Pools of other rows come after those
 * of the region's own row, and draining endpoints serve a family only if nothing else does. When a
 * group fails, the next call finds its successor, however many have failed before. If no group is
 * live, the plan is marked so and contains the groups that would serve if everything were up; then
 * the policy's all-down rule decides.
 *
 * **Families.** Each is served by the best group that is live in it, so a problem with IPv6 moves
 * no IPv4 client. With `families: together` both are served by one rank: the nearest with all
 * families that its pool has, or one of the next pool if its own has lost a family. A family that
 * this rank cannot give is served as if they were apart.
 *
 * **One family down.** With `allDown: all`, a family without any live group gets addresses that are
 * down, since its probes may be wrong. AAAA gets only those of endpoints that are up in IPv4: clients
 * with both families prefer IPv6, and would be led past a working endpoint to a dead machine.
 *
 * **Slow start across POPs.** Within a group, recovered endpoints begin with a small weight
 * (`strength.ts`). If a whole rank has just come back, the next one of the same pool serves the
 * remaining clients, if it has a member at full strength. If that rank is recovering too, the whole
 * region has recovered. Then its POPs take their clients at once, since sending them far away would
 * have no benefit.
 *
 * Invariants
 *   W1  If any group of the row is live in a family, the plan contains a group that is live in it.
 *   W2  Equal arguments give equal results. The result stays valid until `nextChangeAt`, until the
 *       strength of a group in `considered` changes, until `serves` of a group in `gates` changes,
 *       or until one of its pools becomes thin.
 */

import { mixHash } from "../../base/common/hash.ts";
import {
  PLAN_ENTRIES_MAX,
  PLAN_FAMILIES,
  PLAN_PART_ALL,
  SPREAD_MAX,
} from "../../base/layout/limits.ts";
import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Policy } from "../resource/types.ts";
import { textHash } from "./endpoints.ts";
import type { Section } from "./groups.ts";
import { computePlanLease, degradedTtl } from "./lease.ts";
import { iterateRanks, type Line, newWalk, nextRank, type PolicyStructure } from "./lines.ts";
import type { RegionEntry, RegionPlan } from "./region-plan.ts";
import {
  countSkippedRanks,
  type LeftOut,
  leaveNone,
  leaveOutRank,
  listOpenGroups,
} from "./skips.ts";
import { type Strength, ways } from "./strength.ts";

/** The state of the search for one plan. */
interface Search {
  readonly structure: PolicyStructure;
  readonly region: number;
  /** By group. `serveFailedFamily` replaces it for a while. */
  strengths: readonly Strength[];
  readonly entries: RegionEntry[];
  /**
   * Groups whose trouble lowers the TTL. Any change of their strength makes the plan stale (W2).
   */
  readonly considered: number[];
  /**
   * Whole-pool groups that make the plan stale only if the families that they serve change (W2).
   */
  readonly gates: number[];
  /** The families (endpointFlags) that no group serves yet. */
  wanted: number;
  /** Whether to skip "thin" pools, of which too little is up (`Strength.thin`). */
  passThin: boolean;
  /** Whether a thin pool was skipped. */
  passed: boolean;
  /** The groups that must not serve, as by the option `skip`. It grows during the search. */
  readonly left: LeftOut;
  /** Policies whose pools were tried. */
  readonly asked: Set<Policy>;
  /** The section that the first entry comes from. */
  first: Section | null;
}

/**
 * Computes the plan of one region. `strengths` is by group. `overloadedSince` affects the TTL
 * (lease.ts). `left` holds the groups that are left out from the start.
 */
export function planRegion(
  structure: PolicyStructure,
  region: number,
  strengths: readonly Strength[],
  now: number,
  overloadedSince: number | null = null,
  left: LeftOut = leaveNone(),
): RegionPlan {
  const line = structure.lines[structure.lineOf[region]!]!;
  const search: Search = {
    structure,
    region,
    strengths,
    entries: [],
    considered: [],
    gates: [],
    wanted: line.families,
    passThin: true,
    passed: false,
    left,
    asked: new Set(),
    first: null,
  };

  // First the row's own pools. Thin ones get a second chance after all others.
  serveFromSections(search, line.own, ways.up, ways.unknown);
  if (search.passed) {
    search.passThin = false;
    serveFromSections(search, line.own, ways.up, ways.unknown);
  }

  // Then the pools of other rows. If the row has nothing left, they may serve any family that they
  // have.
  if (search.entries.length === 0) search.wanted = 2 ** PLAN_FAMILIES - 1;
  serveFromSections(search, line.others, ways.up, ways.unknown);

  // Then draining endpoints, and finally those that are down.
  search.wanted &= line.families;
  if (search.wanted !== 0) {
    serveFromSections(search, [...line.own, ...line.others], ways.draining, ways.draining);
  }
  if (search.entries.length === 0) return planAllDown(search, line);
  const failed = structure.policy.allDown === "all" ? serveFailedFamily(search, line) : 0;

  // `beside` has the pools of the sibling branches, if this policy is a branch. Clients of a branch
  // that has failed should return soon, so its trouble counts for the TTL here. A healthy one is
  // only a gate.
  for (const whole of line.beside ?? []) {
    const { steady, thin } = strengths[whole]!;
    (steady === 0 || thin ? search.considered : search.gates).push(whole);
  }

  const lease = computePlanLease([...search.asked], search, strengths, now, overloadedSince);
  const plan = { ...lease, ...collectSearchResult(search) };
  return failed === 0 ? plan : { ...plan, failed };
}

/**
 * Applies the all-down rule to a family that is down while the other one is live. Returns the
 * families that it has served from endpoints that are down in them.
 */
function serveFailedFamily(search: Search, { own }: Line): number {
  const { strengths } = search;
  const missing = search.wanted & (endpointFlags.V4 | endpointFlags.V6);
  if (missing === 0) return 0;

  // First the endpoints that still work in the other family.
  search.wanted = missing;
  search.strengths = onlyPartlyDown(strengths);
  serveFromSections(search, own, ways.down, ways.down);

  // Endpoints that are down in both may serve only IPv4.
  const unserved = search.wanted & endpointFlags.V6;
  search.wanted &= endpointFlags.V4;
  search.strengths = strengths;
  serveFromSections(search, own, ways.down, ways.down);
  return missing & ~unserved & ~search.wanted;
}

const partlyDownViews = new WeakMap<readonly Strength[], readonly Strength[]>();

/**
 * The strengths in which the way "down" has only the families whose members are up in another
 * family (`partlyDown`). Made once for all regions.
 */
function onlyPartlyDown(strengths: readonly Strength[]): readonly Strength[] {
  const view =
    partlyDownViews.get(strengths) ??
    strengths.map((strength) => ({
      ...strength,
      serves: strength.serves.with(ways.down, strength.partlyDown),
    }));
  partlyDownViews.set(strengths, view);
  return view;
}

/** The fields of the plan that the search has collected. */
function collectSearchResult({
  structure,
  entries,
  considered,
  gates,
  first,
  asked,
  left,
}: Search) {
  const skip = first === null ? 0 : countSkippedRanks(first);
  const skipped = left.ranks.size === 0 ? {} : { skip, left: left.groups };
  const result = { entries, considered, gates, ...skipped };
  // Only a policy that refers to others records whose options apply.
  if (structure.named === undefined) return result;
  return { ...result, by: first?.by ?? structure.policy, asked: [...asked] };
}

/**
 * Tries the sections in order for the families that are still wanted. In each it tries the ways
 * from `bestWay` to `worstWay`.
 */
function serveFromSections(
  search: Search,
  sections: readonly Section[],
  bestWay: number,
  worstWay: number,
): void {
  for (const section of sections) {
    const policy = section.by ?? search.structure.policy;
    const together = policy.families === "together";
    if (together && bestWay === ways.up && yieldsToCompletePool(search, sections, section))
      continue;
    for (let way = bestWay; way <= worstWay; way += 1) {
      if (search.wanted === 0) return;
      search.asked.add(policy);

      if (search.passThin && way === ways.up && search.strengths[section.whole]!.thin) {
        search.gates.push(section.whole);
        search.considered.push(section.whole);
        search.passed = true;
        break;
      }

      const available = examineSection(search, section, way);
      if (available === 0) continue;
      if (together) serveTogether(search, section, way, available);
      else serveApart(search, section, way, available);
    }
  }
}

/**
 * Returns the wanted families that the section can serve in this way, and records how the plan
 * depends on it.
 */
function examineSection(search: Search, section: Section, way: number): number {
  const usableGroups = listOpenGroups(search.left, search.structure, section, [section.whole]);
  const available = search.wanted & findServedFamilies(search, usableGroups, way);
  if (available !== search.wanted) search.gates.push(section.whole);
  // If a pool should serve a family and cannot, its trouble counts for the TTL although none of
  // its groups serves.
  const lost = search.wanted & section.families & ~available;
  if (lost !== 0 && way <= ways.unknown) search.considered.push(section.whole);
  return available;
}

/**
 * For `families: together`: whether the pool is skipped because it has lost a family, and a later
 * pool has them all.
 */
function yieldsToCompletePool(
  search: Search,
  sections: readonly Section[],
  section: Section,
): boolean {
  const { strengths, structure, left } = search;
  const wanted = search.wanted & section.families;
  const { serves } = strengths[section.whole]!;
  const living = wanted & (serves[ways.up]! | serves[ways.unknown]!);
  if (living === 0 || living === wanted) return false;

  // The decision depends on this pool and on all later ones, so they are recorded whatever it is.
  const later = sections.slice(sections.indexOf(section) + 1);
  search.gates.push(...later.map(({ whole }) => whole));
  search.considered.push(section.whole);
  search.asked.add(section.by ?? structure.policy);
  return later.some((laterSection) => {
    const groups = listOpenGroups(left, structure, laterSection, [laterSection.whole]);
    const isEligible = laterSection.skipping === undefined && !strengths[laterSection.whole]!.thin;
    return isEligible && (findServedFamilies(search, groups, ways.up) & wanted) === wanted;
  });
}

/**
 * Lists the groups of a rank that `skip` does not leave out. The list is empty if the whole rank is
 * skipped. If a policy still has ranks to skip, this adds POPs of the rank to `search.left`. A rank
 * that cannot serve `wanted` does not count as skipped.
 */
function listUsableGroups(
  search: Search,
  section: Section,
  rank: readonly number[],
  wanted: number,
  way: number,
): readonly number[] {
  const { left, structure, strengths } = search;
  const groups = listOpenGroups(left, structure, section, rank);
  if (section.skipping === undefined) return groups;

  const living = groups.filter((group) => (strengths[group]!.serves[way]! & wanted) !== 0);
  if (living.length === 0) return [];
  // Whether a group at another POP could serve any family in this way or a better one. Unknown
  // always counts.
  const isLiving = (group: number): boolean =>
    strengths[group]!.serves.some(
      (flags, flagsWay) => flags !== 0 && flagsWay <= Math.max(way, ways.unknown),
    );
  if (!leaveOutRank(left, search, section, living, isLiving)) return groups;

  // Of several equally near POPs, some may remain after the skip. The recursion ends, because each
  // call uses up one of the ranks to skip.
  return listUsableGroups(search, section, rank, wanted, way);
}

/** The families in which any of the groups serves in this way. */
function findServedFamilies({ strengths }: Search, groups: readonly number[], way: number): number {
  let flags = 0;
  for (const group of groups) flags |= strengths[group]!.serves[way]!;
  return flags;
}

/** Serves each of `families` from the best rank that has it in this way. */
function serveApart(search: Search, section: Section, way: number, families: number): void {
  let remaining = families;
  const walk = newWalk();
  while (remaining !== 0) {
    const rank = nextRank(search.structure, search.region, section, walk);
    if (rank === null) return;

    search.considered.push(...rank);
    const groups = listUsableGroups(search, section, rank, remaining, way);
    const served = remaining & findServedFamilies(search, groups, way);
    if (served === 0) continue;
    takeRank(search, section, groups, served, way);
    remaining &= ~served;
  }
}

/** Serves `families` from one rank: the best that has them all, or else the best that has any. */
function serveTogether(search: Search, section: Section, way: number, families: number): void {
  let chosen: readonly number[] | null = null;
  for (const rank of iterateRanks(search.structure, search.region, section)) {
    search.considered.push(...rank);
    const groups = listUsableGroups(search, section, rank, families, way);
    const served = families & findServedFamilies(search, groups, way);
    if (served === 0) continue;
    if (chosen === null || served === families) chosen = groups;
    if (served === families) break;
  }

  if (chosen !== null) takeTogether(search, section, way, chosen, families);
}

/**
 * Serves `families` from the rank `chosen`, and those that it lacks from the best ranks that have
 * them.
 */
function takeTogether(
  search: Search,
  section: Section,
  way: number,
  chosen: readonly number[],
  families: number,
): void {
  takeRank(search, section, chosen, families & findServedFamilies(search, chosen, way), way);

  // A family that no probe can reach from here is unknown. The same rank still serves it.
  const unknownFamilies =
    way === ways.up ? search.wanted & findServedFamilies(search, chosen, ways.unknown) : 0;
  if (unknownFamilies !== 0) takeRank(search, section, chosen, unknownFamilies, ways.unknown);
  serveApart(search, section, way, families & search.wanted);

  // Clients prefer IPv6. If a later pool served it, they would bypass this pool, which has none.
  if ((section.families & endpointFlags.V6) === 0) search.wanted &= ~endpointFlags.V6;
}

/**
 * Adds the groups of a rank to the plan for `families`, with helpers if the rank is in a slow start
 * or a drain.
 */
function takeRank(
  search: Search,
  section: Section,
  rank: readonly number[],
  families: number,
  way: number,
): void {
  search.wanted &= ~families;
  search.first ??= section;

  const { strengths } = search;
  const serving = limitToPlanRoom(
    search,
    rank.filter((group) => (strengths[group]!.serves[way]! & families) !== 0),
  );
  const helpers = way === ways.up ? findHelpers(search, section, rank, families) : [];
  const [servingPart, helperPart] =
    helpers.length === 0 ? [PLAN_PART_ALL, 0] : computeRampParts(search, serving, helpers);

  const add = (groups: readonly number[], part: number): void => {
    for (const group of groups) {
      const flags = strengths[group]!.serves[way]! & families;
      if (flags !== 0) search.entries.push({ group, families: flags, part });
    }
  };
  add(serving, servingPart);
  add(limitToPlanRoom(search, helpers), helperPart);
}

/**
 * Cuts the groups down to the room that the plan has, leaving some for the families that are still
 * wanted. Those with the smallest hash of region and group stay, so that different regions keep
 * different ones.
 */
function limitToPlanRoom(search: Search, groups: readonly number[]): readonly number[] {
  const { structure, region, entries, wanted } = search;
  // One entry for each family is always held back, and two more for each family that is still
  // wanted (the sum counts its three bits).
  const freeEntries = PLAN_ENTRIES_MAX - PLAN_FAMILIES - entries.length;
  const reserve = 2 * ((wanted & 1) + ((wanted >> 1) & 1) + ((wanted >> 2) & 1));
  const room = Math.max(1, Math.min(SPREAD_MAX, freeEntries - reserve));
  if (groups.length <= room) return groups;

  const seed = textHash(structure.regions[region]!.name);
  // 0x9e3779b1, from the golden ratio, spreads consecutive numbers over all bits.
  const hashes = new Map(
    groups.map((group) => [group, mixHash(seed ^ Math.imul(group, 0x9e3779b1))]),
  );
  return [...groups].sort((a, b) => hashes.get(a)! - hashes.get(b)!).slice(0, room);
}

/**
 * Finds the groups that take the remaining clients while no group of `rank` is "steady", that is,
 * has a member at full strength. These are the next rank of the pool, if it is steady. During a
 * drain they may come from later pools, which will serve afterwards anyway.
 */
function findHelpers(
  search: Search,
  section: Section,
  rank: readonly number[],
  families: number,
): readonly number[] {
  const { structure, region, strengths, considered } = search;
  const isSteady = (groups: readonly number[]): boolean =>
    groups.some((group) => (strengths[group]!.steady & families) !== 0);
  if (isSteady(rank)) return [];

  const { own } = structure.lines[structure.lineOf[region]!]!;
  const isLeaving = rank.some((group) => strengths[group]!.leaving);
  const later = isLeaving ? own.slice(own.indexOf(section) + 1) : [];

  // The ranks are walked from the nearest. Only those after `rank` itself can help.
  let isPastRank = false;
  for (const candidateSection of [section, ...later]) {
    for (const candidateRank of iterateRanks(structure, region, candidateSection)) {
      const next = listOpenGroups(search.left, structure, candidateSection, candidateRank);
      if (isPastRank) {
        considered.push(...next);
        const able = next.filter(
          (group) => (strengths[group]!.serves[ways.up]! & families) === families,
        );
        if (isSteady(able)) return able;
        // A rank that is being drained takes no clients, so the search goes on. One that is
        // recovering ends it.
        if (able.some((group) => !strengths[group]!.leaving)) return [];
      }
      isPastRank ||= next.length > 0 && next[0] === rank[0];
    }
  }
  return [];
}

/**
 * Computes the parts of their weights such that `serving` takes what its slow start allows, and
 * `helpers` the rest. For example, `serving` has 20 of its full weight of 100, and the helpers have
 * 160. They must add 80, so their part is a half, and that of `serving` is whole.
 */
function computeRampParts(
  { strengths }: Search,
  serving: readonly number[],
  helpers: readonly number[],
): readonly [number, number] {
  const sum = (groups: readonly number[], field: "weight" | "fullWeight"): number =>
    groups.reduce((total, group) => total + strengths[group]![field], 0);
  const ratio = (sum(serving, "fullWeight") - sum(serving, "weight")) / sum(helpers, "weight");
  const toPart = (fraction: number): number =>
    Math.max(1, Math.round(PLAN_PART_ALL * Math.min(1, fraction)));
  return [toPart(1 / ratio), toPart(ratio)];
}

/**
 * The plan if nothing is live: the groups that would serve if all were up, except those that are
 * forced down.
 */
function planAllDown(search: Search, { own, others }: Line): RegionPlan {
  serveFromSections(search, own, ways.down, ways.down);
  if (search.entries.length === 0) search.wanted = 2 ** PLAN_FAMILIES - 1;
  if (search.entries.length === 0) serveFromSections(search, others, ways.down, ways.down);

  // A line without pools has tried no policy.
  const asked = search.asked.size === 0 ? [search.structure.policy] : [...search.asked];
  return {
    ttlSecs: Math.min(...asked.map(degradedTtl)),
    state: planStates.ALL_DOWN,
    nextChangeAt: Number.POSITIVE_INFINITY,
    ...collectSearchResult(search),
  };
}
