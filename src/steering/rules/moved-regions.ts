// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the shares of load sharing, which are by site, to the `Sharing` of each region that
 * departs from its plan, which is by group. balance.ts defines "site", "row" and "left out".
 * Unchanged results stay the same objects, so that their plans are not made again.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { PLAN_PART_ALL } from "../../base/layout/limits.ts";
import { createMissedSitesFinder } from "./missed.ts";
import {
  restrictToFamilies,
  type Sharing,
  sharesToEntries,
  uniteEntryFamilies,
} from "./overlay.ts";
import { planRegion } from "./plans.ts";
import { createIsLeftOut, isScored, scoreSites } from "./preferences.ts";
import type { RegionEntry } from "./region-plan.ts";
import { type BalanceInput, findRowStrengths, type Row, type Rows, resolveRow } from "./rows.ts";
import type { SiteLoads } from "./sites.ts";
import { leaveOutPops } from "./skips.ts";
import type { Share } from "./spill.ts";
import { chooseTrials } from "./trials.ts";
import { ways } from "./ways.ts";

/** What all rows of one evaluation have in common. */
export interface Round {
  readonly input: BalanceInput;
  readonly rows: Rows;
  readonly loads: SiteLoads;
}

/** By policy and region: how clients are shared, where that differs from the plan. */
export type MovedRegions = ReadonlyMap<string, ReadonlyMap<number, Sharing>>;

/** The result of the previous evaluation. */
interface OldSharing {
  readonly shares: readonly (readonly Share[])[];
  readonly moved: MovedRegions;
}

/** Builds `Balance.moved` from the shares. Unchanged entries are the same objects as in `old`. */
export function collectMovedRegions(
  round: Round,
  shares: readonly (readonly Share[])[],
  old: OldSharing,
): MovedRegions {
  const moved = new Map<string, Map<number, Sharing>>();
  const findSharing = createSharingFinder(round);

  shares.forEach((rowShares, row) => {
    if (rowShares.length === 0) return;

    const rowInfo = resolveRow(round.input, round.rows, row);
    const { id } = rowInfo.structure.policy;
    const before =
      rowShares === old.shares[row] ? old.moved.get(id)?.get(rowInfo.region) : undefined;
    const sharing = findSharing(row, rowInfo, rowShares, before);
    if (sharing === null) return;

    const regions = moved.get(id) ?? new Map<number, Sharing>();
    moved.set(id, regions);
    regions.set(rowInfo.region, sharing);
  });

  return reuseUnchangedPolicies(moved, old);
}

/**
 * Returns a function that gives the sharing of a row, or null if the row follows its plan. `before`
 * is its last sharing if the shares are the same, and is returned if nothing else has changed.
 */
function createSharingFinder(round: Round) {
  const { input, rows, loads } = round;
  const missedBy = createMissedSitesFinder(input, rows);
  // Equal sharings are one object, so that their plans are made once.
  const known = new Map<string, Sharing>();
  const intern = (sharing: Sharing) => getOrCompute(known, JSON.stringify(sharing), () => sharing);

  return (
    row: number,
    rowInfo: Row,
    rowShares: readonly Share[],
    before: Sharing | undefined,
  ): Sharing | null => {
    const { entries, considered } = input.policies[rowInfo.policy]!.plans[rowInfo.region]!;
    // Whether scores choose the sites, instead of the order of the plan.
    const scored = isScored(rowInfo.by);
    // Further POPs to which a few clients are sent on trial (trials.ts).
    const trials = chooseTrials(input, rows, loads, rowInfo, rowShares);
    const isPlanned = hasOnlyPlannedSite(rows, entries, rowShares) && trials.length === 0;
    if (isPlanned && !scored) return null;

    const groupOf = (site: number): number => rows.groupAt[rowInfo.policy]![site]!;
    // The groups that would get clients if they were up. They affect the TTL.
    const missed = missedBy(row, rowShares).map(groupOf);
    // A scored row follows its plan only if the plan also depends on no other group.
    if (isPlanned && considered.length === 1 && missed.length === 0) return null;

    const left = listLeftOutGroups(round, rowInfo, entries);
    const instead = scored ? findFamilySubstitutes(input, rows, loads, rowInfo, rowShares) : [];
    const isUnchanged =
      before !== undefined &&
      sameValue(before.missed, missed) &&
      sameValue([before.left, before.instead, before.trials ?? []], [left, instead, trials]);
    if (isUnchanged) return before;

    const shares = rowShares.map(({ group, part }) => ({ group: groupOf(group), part }));
    return intern({ shares, missed, left, instead, scored, ...(trials.length > 0 && { trials }) });
  };
}

/**
 * Whether the plan has one site for the families of its first entry, and the shares name only that
 * site.
 */
function hasOnlyPlannedSite(
  { sites }: Rows,
  entries: readonly RegionEntry[],
  shares: readonly Share[],
): boolean {
  const planned = entries.filter(({ families }) => families === entries[0]!.families);
  const site = sites.ofGroup[planned[0]!.group];
  return shares.length === 1 && planned.length === 1 && shares[0]!.group === site;
}

/** The groups of the plan whose sites the policy leaves out. */
function listLeftOutGroups(
  { input, rows, loads }: Round,
  rowInfo: Row,
  entries: readonly RegionEntry[],
): readonly number[] {
  const isLeftOut = createIsLeftOut(input, rows, loads, rowInfo);
  return entries.flatMap(({ group }) => {
    const site = rows.sites.ofGroup[group]!;
    return site >= 0 && isLeftOut(site) ? [group] : [];
  });
}

/** A policy whose regions all have their old sharings keeps its old map. */
function reuseUnchangedPolicies(moved: MovedRegions, old: OldSharing): MovedRegions {
  return new Map(
    [...moved].map(([id, regions]) => {
      const before = old.moved.get(id);
      const hasSameSize = before?.size === regions.size;
      const isUnchanged =
        hasSameSize && [...regions].every(([region, sharing]) => before.get(region) === sharing);
      return [id, isUnchanged ? before : regions];
    }),
  );
}

/**
 * For a scored row, finds the groups that serve the address families that none of its shares has.
 * The site with the best score that has a family serves it. If no scored site has it, the ordinary
 * plan decides, without the POPs that are left out.
 */
function findFamilySubstitutes(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  rowInfo: Row,
  /** By site. */
  shares: readonly Share[],
): readonly RegionEntry[] {
  const { policies } = input;
  const strengths = findRowStrengths(input, rowInfo);
  const { policy, region, structure, by } = rowInfo;
  const { families } = structure.lines[structure.lineOf[region]!]!;
  const { entries: plannedEntries, closed = 0 } = policies[policy]!.plans[region]!;
  const wantedFamilies =
    by.families === "together" ? uniteEntryFamilies(plannedEntries) : families & ~closed;
  const groupOf = (site: number): number => rows.groupAt[policy]![site]!;
  const lacks = (group: number): number => wantedFamilies & ~strengths[group]!.serves[ways.up]!;
  if (shares.every(({ group: site }) => lacks(groupOf(site)) === 0)) return [];

  const byGroup = shares.map(({ group, part }) => ({ group: groupOf(group), part }));
  let missing =
    wantedFamilies & ~uniteEntryFamilies(sharesToEntries(byGroup, wantedFamilies, strengths));
  if (missing === 0) return [];

  const isLeftOut = createIsLeftOut(input, rows, loads, rowInfo);
  const entries: RegionEntry[] = [];
  for (const { site } of scoreSites(input, rows, loads, rowInfo)) {
    const group = groupOf(site);
    const families = strengths[group]!.serves[ways.up]! & missing;
    if (families === 0 || isLeftOut(site)) continue;
    entries.push({ group, families, part: PLAN_PART_ALL });
    missing &= ~families;
  }
  if (missing === 0 || rowInfo.skip === 0) return entries;

  const { sites } = rows.sites;
  const pops = new Set(sites.filter((_, site) => isLeftOut(site)).map(({ pop }) => pop));
  const left = leaveOutPops(structure, region, pops);
  const planned = planRegion(structure, region, strengths, 0, null, left).entries;
  return [...entries, ...restrictToFamilies(planned, missing)];
}
