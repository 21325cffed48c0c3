// SPDX-License-Identifier: Apache-2.0
/**
 * Searches the sections of a line for the ranks that serve each address family, and adds their
 * groups to the plan. plans.ts decides which sections and ways are tried, and its head has the
 * words and the rules for families and slow starts.
 */

import { mixHash } from "../../base/common/hash.ts";
import {
  PLAN_ENTRIES_MAX,
  PLAN_FAMILIES,
  PLAN_PART_ALL,
  SPREAD_MAX,
} from "../../base/layout/limits.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Policy } from "../resource/types.ts";
import { textHash } from "./endpoints.ts";
import type { Section } from "./groups.ts";
import { iterateRanks, newWalk, nextRank, type PolicyStructure } from "./lines.ts";
import { ADDRESSES, uniteEntryFamilies } from "./overlay.ts";
import type { RegionEntry } from "./region-plan.ts";
import { type LeftOut, leaveOutRank, listOpenGroups } from "./skips.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/** The state of the search for one plan. */
export interface Search {
  readonly structure: PolicyStructure;
  readonly region: number;
  /** By group. `serveFailedFamily` replaces it for a while. */
  strengths: readonly Strength[];
  readonly entries: RegionEntry[];
  /**
   * Groups whose trouble lowers the TTL. Any change of their strength makes the plan stale
   * (plans.ts W2).
   */
  readonly considered: number[];
  /**
   * Whole-pool groups that make the plan stale only if the families that they serve change
   * (plans.ts W2).
   */
  readonly gates: number[];
  /** The families (endpointFlags) that no group serves yet. */
  wanted: number;
  /** `RegionPlan.closed`, and the section that has closed them. */
  closed: number;
  closer: Section | null;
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
 * Tries the sections in order for the families that are still wanted. In each it tries the ways
 * from `bestWay` to `worstWay`.
 */
export function serveFromSections(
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
      if ((available & ~search.wanted & ADDRESSES) !== 0) closeLackingFamily(search, section);
    }
  }
}

/**
 * Keeps later pools from serving an address family that this serving pool lacks: clients with both
 * families would bypass it. Only the first pool closes IPv4, so that no outage takes that away.
 */
function closeLackingFamily(search: Search, section: Section): void {
  const { policy, lines, lineOf } = search.structure;
  if ((section.familyRule ?? policy.families) === "apart") return;

  const isFirst = section === lines[lineOf[search.region]!]!.own[0];
  const lacking = (isFirst ? ADDRESSES : endpointFlags.V6) & ~section.families;
  const closed = lacking & ~uniteEntryFamilies(search.entries);
  if (closed === 0) return;

  search.closer ??= section;
  search.closed |= closed;
  search.wanted &= ~closed;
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
