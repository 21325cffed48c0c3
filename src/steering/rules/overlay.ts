// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the shares of sites into a plan. For each group, a plan contains the fraction of its
 * weight that counts, in 127ths. The weight of a group is that of its machines. So the fractions
 * are chosen such that weight times fraction is proportional to the shares.
 */
import { PLAN_FAMILIES, PLAN_PART_ALL, SPREAD_MAX } from "../../base/layout/limits.ts";
import type { RegionEntry, RegionPlan } from "./region-plan.ts";
import type { Share } from "./spill.ts";
import { type Strength, ways } from "./strength.ts";

export const ALL_FAMILIES = 2 ** PLAN_FAMILIES - 1;

/** How the clients of a region are shared. */
export interface Sharing {
  /** By group. */
  readonly shares: readonly Share[];
  /** Groups that would get clients if they were up (missed.ts). */
  readonly missed: readonly number[];
  /** Groups of the plan that must not serve, since their scores are the best and the policy skips them. */
  readonly left: readonly number[];
  /** By scores: the groups that serve the address families that none of `shares` has. */
  readonly instead: readonly RegionEntry[];
  /** By scores: where the plan would send clients is of no importance. */
  readonly scored: boolean;
  readonly trials?: readonly Trial[];
}

/** The clients of one bucket get this group (trials.ts). */
export interface Trial {
  readonly group: number;
  /** 1..TRIAL_BUCKETS. */
  readonly bucket: number;
}

/** A trial ends at once when its POP is in any trouble. It must have the families of the POP that it replaces. */
export function overlayTrials(
  plan: RegionPlan,
  { trials = [] }: Sharing,
  strengths: readonly Strength[],
): RegionPlan {
  // A family that only a later pool has, such as the IPv6 of a backup, stays there.
  const families = plan.entries[0]?.families ?? 0;
  const entries = trials.flatMap(({ group, bucket }) => {
    const { steady, serves, troubled } = strengths[group]!;
    const isAble = (steady & serves[ways.up]! & families) === families;
    return isAble && !troubled ? { group, families, part: bucket } : [];
  });
  return entries.length === 0 ? plan : { ...plan, trials: entries };
}

/** Those for which a plan has room. */
export function largestShares(shares: readonly Share[]): readonly Share[] {
  return shares.toSorted((a, b) => b.part - a.part || a.group - b.group).slice(0, SPREAD_MAX);
}

/** The shares as entries of a plan that serve `families`, as far as each has them. */
export function shareEntries(
  shares: readonly Share[],
  families: number,
  strengths: readonly Strength[],
): readonly RegionEntry[] {
  const ratios = largestShares(shares).map(({ group, part }) => ({
    group,
    ratio: part / Math.max(1, strengths[group]!.weight),
  }));
  const most = Math.max(...ratios.map(({ ratio }) => ratio));
  return ratios.flatMap(({ group, ratio }) => {
    const part = Math.round((PLAN_PART_ALL * ratio) / most);
    const own = strengths[group]!.serves[ways.up]! & families;
    return part === 0 || own === 0 ? [] : [{ group, families: own, part }];
  });
}

/**
 * The plan with its clients shared in this way. By load only those of the address families of its first
 * entry are shared; the others stay as they are. Its TTL is still that of the plan.
 */
export function overlayShares(
  plan: RegionPlan,
  sharing: Sharing,
  strengths: readonly Strength[],
): RegionPlan {
  const { shares, missed, scored } = sharing;
  const families = scored ? ALL_FAMILIES : plan.entries[0]!.families;
  const entries = shareEntries(shares, families, strengths);
  // A family that none of them has goes on as planned.
  const left = families & ~familiesOf(entries);
  const planned = plan.entries.flatMap((entry) => {
    if (!scored && entry.families !== families) return [entry];
    return (entry.families & left) === 0 ? [] : [{ ...entry, families: entry.families & left }];
  });
  const kept = replaceLeft(planned, sharing, left);
  const isPlanned = !scored || kept.some((entry) => planned.includes(entry));
  const before = isPlanned ? plan.considered : [];
  const considered = [...before, ...entries.map(({ group }) => group), ...missed];
  if (scored) considered.push(...kept.map(({ group }) => group));
  return { ...plan, entries: [...entries, ...kept], considered: [...new Set(considered)] };
}

/** Entries of a plan; where scores decide, with those that they prefer. */
export function replaceLeft(
  planned: readonly RegionEntry[],
  { left, instead }: Sharing,
  families = ALL_FAMILIES,
): readonly RegionEntry[] {
  const better = only(instead, families);
  const kept = planned.filter(({ group }) => !left.includes(group));
  return [...better, ...only(kept, ~familiesOf(better))];
}

/** What the entries do for these address families. */
export function only(entries: readonly RegionEntry[], families: number): readonly RegionEntry[] {
  return entries.flatMap((entry) => {
    const own = entry.families & families;
    if (own === 0) return [];
    return own === entry.families ? [entry] : [{ ...entry, families: own }];
  });
}

export function familiesOf(entries: readonly RegionEntry[]): number {
  return entries.reduce((all, { families }) => all | families, 0);
}
