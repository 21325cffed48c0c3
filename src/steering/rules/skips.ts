// SPDX-License-Identifier: Apache-2.0
/**
 * The POPs that a policy leaves out (`skip`): those that would serve the client if it were 0. They
 * are for a second name, which clients try when the answer for the first one does not work.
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
  /** By policy: ranks that it has left out. */
  readonly ranks: Map<Policy, number>;
}

export function leaveNone(): LeftOut {
  return { groups: new Set(), ranks: new Map() };
}

interface Place {
  readonly structure: PolicyStructure;
  readonly region: number;
  readonly considered: number[];
}

/** How many of the best ranks of a section are left out. */
export function skipsOf({ skipping = [] }: Section): number {
  return skipping.reduce((sum, { skip = 0 }) => sum + skip, 0);
}

/** What is left out for a region if these POPs are its best, by whatever order. */
export function leaveOutPops(
  structure: PolicyStructure,
  region: number,
  pops: ReadonlySet<Pop | null>,
): LeftOut {
  const left = leaveNone();
  const { own, others } = structure.lines[structure.lineOf[region]!]!;
  const sections = [...own, ...others].filter(({ skipping }) => skipping !== undefined);
  for (const policy of sections.flatMap(({ skipping = [] }) => skipping)) {
    left.ranks.set(policy, policy.skip ?? 0);
  }
  closePops(left, structure, sections, pops);
  return left;
}

/** Closes the groups of these POPs, and those of all POPs that contain them. */
function closePops(
  left: LeftOut,
  { groups }: PolicyStructure,
  sections: readonly Section[],
  pops: ReadonlySet<Pop | null>,
): void {
  for (const one of sections) {
    const own = one.groups.filter((group) => pops.has(groups[group]!.pop));
    if (own.length > 0) for (const group of [...own, one.whole]) left.groups.add(group);
  }
}

/** The groups of a rank that may serve. */
export function openGroups(
  { groups }: LeftOut,
  { groups: all }: PolicyStructure,
  section: Section,
  rank: readonly number[],
): readonly number[] {
  if (groups.size === 0) return rank;
  return rank.flatMap((group) => {
    if (!groups.has(group)) return [group];
    if (all[group]!.pop !== null) return [];
    return section.groups.filter((one) => all[one]!.pop !== null && !groups.has(one));
  });
}

/**
 * Leaves out the POPs of these groups, the best that are left, if a policy has yet to do that. `considered`
 * gets the groups on which K2 depends.
 */
export function leaveOutRank(
  left: LeftOut,
  { structure, region, considered }: Place,
  section: Section,
  living: readonly number[],
  isLiving: (group: number) => boolean,
): boolean {
  const { skipping = [] } = section;
  const policy = skipping.find((one) => (left.ranks.get(one) ?? 0) < (one.skip ?? 0));
  if (policy === undefined || !isPlaced(structure, region, section)) return false;
  left.ranks.set(policy, (left.ranks.get(policy) ?? 0) + 1);
  const popOf = (group: number): Pop | null => structure.groups[group]!.pop;
  const { own: first, others: last } = structure.lines[structure.lineOf[region]!]!;
  const sections = [...first, ...last].filter(({ skipping }) => skipping?.includes(policy));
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
  closePops(left, structure, sections, pops);
  return true;
}

/** Whether the POPs of a section have an order for the region, and not their weights alone. */
function isPlaced(
  { policy, regions }: PolicyStructure,
  region: number,
  { by = policy }: Section,
): boolean {
  const { latitude, longitude } = regions[region]!;
  return by.order === "nearest" && latitude !== null && longitude !== null;
}
