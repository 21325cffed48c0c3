// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the shares that load sharing has computed into a plan. For each group, a plan contains the
 * fraction of its weight that counts, in 127ths. The weight of a group is that of its machines. So
 * the fractions are chosen such that weight times fraction is proportional to the shares. For
 * example, equal shares for groups of weight 10 and 20 give the fractions 127 and 64.
 */
import { PLAN_FAMILIES, PLAN_PART_ALL, SPREAD_MAX } from "../../base/layout/limits.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { RegionEntry, RegionPlan } from "./region-plan.ts";
import type { Share } from "./spill.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

export const ALL_FAMILIES = 2 ** PLAN_FAMILIES - 1;
export const ADDRESSES = endpointFlags.V4 | endpointFlags.V6;

/** How the clients of a region are shared. */
export interface Sharing {
  /** By group. */
  readonly shares: readonly Share[];
  /** Groups that would get clients if they were up (missed.ts). */
  readonly missed: readonly number[];
  /** Groups of the plan that must not serve, since their scores are the best and the policy skips them. */
  readonly left: readonly number[];
  /** For a scored policy: the groups that serve the address families that none of `shares` has. */
  readonly instead: readonly RegionEntry[];
  /** Whether scores decide. Then it does not matter where the plan would send the clients. */
  readonly scored: boolean;
  readonly trials?: readonly Trial[];
}

/** The clients of one bucket get this group (trials.ts). */
export interface Trial {
  readonly group: number;
  /** 1..TRIAL_BUCKETS. */
  readonly bucket: number;
}

/**
 * Adds the trials to a plan. A trial ends at once when its POP is in any trouble, and the POP must
 * have the families of the one that it replaces.
 */
export function overlayTrials(
  plan: RegionPlan,
  { trials = [] }: Sharing,
  strengths: readonly Strength[],
): RegionPlan {
  // A family that only a later pool has, such as the IPv6 of a backup, stays there.
  const families = plan.entries[0]?.families ?? 0;
  const entries = trials.flatMap(({ group, bucket }) => {
    const { steady, serves, troubled } = strengths[group]!;
    // The group must be up in all these families, and have a member at full strength in each
    // (`steady`).
    const isAble = (steady & serves[ways.up]! & families) === families;
    return isAble && !troubled ? { group, families, part: bucket } : [];
  });
  return entries.length === 0 ? plan : { ...plan, trials: entries };
}

/** The largest shares, as many as a plan has room for. */
export function largestShares(shares: readonly Share[]): readonly Share[] {
  return shares.toSorted((a, b) => b.part - a.part || a.group - b.group).slice(0, SPREAD_MAX);
}

/**
 * Converts shares to entries of a plan. Each entry serves those of `families` in which its group is
 * up.
 */
export function sharesToEntries(
  shares: readonly Share[],
  families: number,
  strengths: readonly Strength[],
): readonly RegionEntry[] {
  // `part` of a share is 0..1. That of an entry is 1..PLAN_PART_ALL, where the group with the
  // largest share per weight gets the maximum.
  const ratios = largestShares(shares).map(({ group, part }) => ({
    group,
    ratio: part / Math.max(1, strengths[group]!.weight),
  }));

  const maxRatio = Math.max(...ratios.map(({ ratio }) => ratio));
  return ratios.flatMap(({ group, ratio }) => {
    const part = Math.round((PLAN_PART_ALL * ratio) / maxRatio);
    const upFamilies = strengths[group]!.serves[ways.up]! & families;
    return part === 0 || upFamilies === 0 ? [] : [{ group, families: upFamilies, part }];
  });
}

/**
 * Returns the plan with its clients shared as `sharing` says. Unless scores decide, only the
 * address families of the plan's first entry are shared; the others stay as they are. The TTL is
 * still that of the plan.
 */
export function overlayShares(
  plan: RegionPlan,
  sharing: Sharing,
  strengths: readonly Strength[],
): RegionPlan {
  const { shares, missed, scored } = sharing;
  const families = scored ? ALL_FAMILIES & ~(plan.closed ?? 0) : plan.entries[0]!.families;
  const entries = sharesToEntries(shares, families, strengths);

  // Find the entries of the plan that stay. Without scores, an entry for other families stays
  // whole. Any other stays only for the families that none of the shares has.
  const unserved = families & ~uniteEntryFamilies(entries);
  const planned = plan.entries.flatMap((entry) => {
    if (!scored && entry.families !== families) return [entry];
    return (entry.families & unserved) === 0
      ? []
      : [{ ...entry, families: entry.families & unserved }];
  });
  const kept = replaceSkippedEntries(planned, sharing, unserved);

  // `considered` lists the groups whose health affects the plan. With scores, those of the original
  // plan count only if one of its entries has stayed.
  const isPlanned = !scored || kept.some((entry) => planned.includes(entry));
  const plannedGroups = isPlanned ? plan.considered : [];
  const considered = [...plannedGroups, ...entries.map(({ group }) => group), ...missed];
  if (scored) considered.push(...kept.map(({ group }) => group));
  return { ...plan, entries: [...entries, ...kept], considered: [...new Set(considered)] };
}

/**
 * Drops the entries that the policy skips. For `families`, the substitutes chosen by score replace
 * the planned ones.
 */
export function replaceSkippedEntries(
  planned: readonly RegionEntry[],
  { left, instead }: Sharing,
  families = ALL_FAMILIES,
): readonly RegionEntry[] {
  const better = restrictToFamilies(instead, families);
  const kept = planned.filter(({ group }) => !left.includes(group));
  return [...better, ...restrictToFamilies(kept, ~uniteEntryFamilies(better))];
}

/** Restricts the entries to these address families, and drops those that have none of them. */
export function restrictToFamilies(
  entries: readonly RegionEntry[],
  families: number,
): readonly RegionEntry[] {
  return entries.flatMap((entry) => {
    const common = entry.families & families;
    if (common === 0) return [];
    return common === entry.families ? [entry] : [{ ...entry, families: common }];
  });
}

export function uniteEntryFamilies(entries: readonly RegionEntry[]): number {
  return entries.reduce((all, { families }) => all | families, 0);
}
