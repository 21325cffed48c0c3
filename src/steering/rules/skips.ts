// SPDX-License-Identifier: Apache-2.0
/**
 * Implements the option `skip` of a policy: it leaves out the best POPs, which would otherwise
 * serve the client. Such a policy is for a second name, which clients try when the answer for the
 * first one does not work.
 *
 * A policy with `skip` leaves out POPs in all its pools, and in those of the policies that it names.
 *
 * Invariants
 *   K1  A POP that is left out serves in no way: not as a neighbour that takes load, not while others
 *       start slowly, not as the last resort. If no other POP works, the all-down rule applies to the
 *       others.
 *   K2  POPs that count as equally near are left out together, because any of them may have been the
 *       answer for the first name. If no other POP works, only the nearest of them is left out.
 *   K3  Where no POP is the best, because weights alone decide or the location of the clients is not
 *       known, none is left out.
 */
import type { Policy, Pop } from "../resource/types.ts";
import type { Section } from "./groups.ts";
import type { PolicyStructure } from "./lines.ts";

/** What is left out for one region. */
export interface LeftOut {
  /** Numbers of groups. A group of all POPs is among them if one of these POPs is. */
  readonly groups: Set<number>;
  /** By policy: how many ranks (sets of equally near POPs) it has left out so far. */
  readonly ranks: Map<Policy, number>;
}

export function leaveNone(): LeftOut {
  return { groups: new Set(), ranks: new Map() };
}

interface SearchContext {
  readonly structure: PolicyStructure;
  readonly region: number;
  /** The groups whose health affects the plan. `leaveOutRank` adds to it. */
  readonly considered: number[];
}

/** How many of the best ranks are left out of a section, by all policies that lead to it. */
export function countSkippedRanks({ skipping = [] }: Section): number {
  return skipping.reduce((sum, { skip = 0 }) => sum + skip, 0);
}

/** Builds the `LeftOut` of a region whose best POPs are already known, for example from scores. */
export function leaveOutPops(
  structure: PolicyStructure,
  region: number,
  pops: ReadonlySet<Pop | null>,
): LeftOut {
  const left = leaveNone();
  const { own, others } = structure.lines[structure.lineOf[region]!]!;
  const sections = [...own, ...others].filter(({ skipping }) => skipping !== undefined);
  // Each policy counts as having skipped all its ranks, so the search leaves out no more.
  for (const policy of sections.flatMap(({ skipping = [] }) => skipping)) {
    left.ranks.set(policy, policy.skip ?? 0);
  }

  excludePops(left, structure, sections, pops);
  return left;
}

/** Leaves out the groups of these POPs, and the whole-pool groups that contain them. */
function excludePops(
  left: LeftOut,
  { groups }: PolicyStructure,
  sections: readonly Section[],
  pops: ReadonlySet<Pop | null>,
): void {
  for (const section of sections) {
    const popGroups = section.groups.filter((group) => pops.has(groups[group]!.pop));
    if (popGroups.length > 0)
      for (const group of [...popGroups, section.whole]) left.groups.add(group);
  }
}

/**
 * The groups of a rank that are not left out. An excluded whole-pool group is replaced by those of
 * its remaining POPs.
 */
export function listOpenGroups(
  { groups }: LeftOut,
  { groups: allGroups }: PolicyStructure,
  section: Section,
  rank: readonly number[],
): readonly number[] {
  if (groups.size === 0) return rank;
  return rank.flatMap((group) => {
    if (!groups.has(group)) return [group];
    if (allGroups[group]!.pop !== null) return [];
    return section.groups.filter(
      (popGroup) => allGroups[popGroup]!.pop !== null && !groups.has(popGroup),
    );
  });
}

/**
 * Leaves out the POPs of `living`, the best remaining groups, if a policy has not yet skipped as
 * many ranks as it should. Returns whether it did. The groups that decide whether equally near POPs
 * go together (K2) are added to `considered`.
 */
export function leaveOutRank(
  left: LeftOut,
  { structure, region, considered }: SearchContext,
  section: Section,
  living: readonly number[],
  isLiving: (group: number) => boolean,
): boolean {
  const { skipping = [] } = section;
  // `skipping` has the policies with `skip` that lead to this pool. The first that has ranks left
  // to skip is charged.
  const policy = skipping.find((skipper) => (left.ranks.get(skipper) ?? 0) < (skipper.skip ?? 0));
  if (policy === undefined || !isOrderedByDistance(structure, region, section)) return false;

  left.ranks.set(policy, (left.ranks.get(policy) ?? 0) + 1);
  const popOf = (group: number): Pop | null => structure.groups[group]!.pop;
  const { own, others: lastResort } = structure.lines[structure.lineOf[region]!]!;
  const sections = [...own, ...lastResort].filter(({ skipping }) => skipping?.includes(policy));

  // If no other POP works, only the nearest of equally near ones is left out (K2).
  let pops = new Set(living.map(popOf));
  if (pops.size > 1) {
    const others = sections
      .flatMap(({ groups }) => groups)
      .filter(
        (group) => popOf(group) !== null && !pops.has(popOf(group)) && !left.groups.has(group),
      );
    if (!others.some(isLiving)) {
      pops = new Set([popOf(living[0]!)]);
      considered.push(...others);
    }
  }

  excludePops(left, structure, sections, pops);
  return true;
}

/**
 * Whether the POPs of a section are ordered by distance for the region, and not shared by weight
 * alone.
 */
function isOrderedByDistance(
  { policy, regions }: PolicyStructure,
  region: number,
  { by = policy }: Section,
): boolean {
  const { latitude, longitude } = regions[region]!;
  return by.order === "nearest" && latitude !== null && longitude !== null;
}
