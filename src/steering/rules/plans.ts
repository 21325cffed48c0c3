// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the present plan of a region: which groups serve it, and the TTL of answers.
 *
 * The line of the region is followed until every address family is served: in each pool by
 * endpoints that are up, else by unknown ones. Pools of other rows come after those of the region's
 * own row, and draining endpoints serve a family only if nothing else does. When a group fails, the
 * next call finds its successor, however many have failed before. If no group is live, the plan is
 * marked so and contains the groups that would serve if everything were up; then the policy's
 * all-down rule decides.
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
 *   W2  Equal arguments give equal results, and the result stays the same until `nextChangeAt`,
 *       until the strength of a group in `considered` or the ways to live of one in `gates` change,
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
import { degradedTtl, leaseOfPlan } from "./lease.ts";
import { type Line, newWalk, nextRank, type PolicyStructure, ranksOf } from "./lines.ts";
import type { RegionEntry, RegionPlan } from "./region-plan.ts";
import { type LeftOut, leaveNone, leaveOutRank, openGroups, skipsOf } from "./skips.ts";
import { type Strength, ways } from "./strength.ts";

/** A plan while it is made. */
interface Search {
  readonly structure: PolicyStructure;
  readonly region: number;
  strengths: readonly Strength[];
  readonly entries: RegionEntry[];
  readonly considered: number[];
  readonly gates: number[];
  /** endpointFlags that nobody serves yet. */
  wanted: number;
  /** Pools of which too little is up are passed over (Strength.thin). */
  passThin: boolean;
  /** One was. */
  passed: boolean;
  readonly left: LeftOut;
  /** Policies whose pools were tried. */
  readonly asked: Set<Policy>;
  /** Where the first entry comes from. */
  first: Section | null;
}

/** The plan of one region. `strengths` by group. `overloadedSince`: lease.ts. `left`: what is left out already. */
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
  serve(search, line.own, ways.up, ways.unknown);
  if (search.passed) {
    search.passThin = false;
    serve(search, line.own, ways.up, ways.unknown);
  }
  // The row has nothing left: then what others give is taken in every family.
  if (search.entries.length === 0) search.wanted = 2 ** PLAN_FAMILIES - 1;
  serve(search, line.others, ways.up, ways.unknown);
  search.wanted &= line.families;
  if (search.wanted !== 0) {
    serve(search, [...line.own, ...line.others], ways.draining, ways.draining);
  }
  if (search.entries.length === 0) return allDownPlan(search, line);
  const failed = structure.policy.allDown === "all" ? serveFailed(search, line) : 0;
  // Clients of a branch that has failed should return soon, so its trouble counts for the TTL here.
  for (const whole of line.beside ?? []) {
    const { steady, thin } = strengths[whole]!;
    (steady === 0 || thin ? search.considered : search.gates).push(whole);
  }
  const lease = leaseOfPlan([...search.asked], search, strengths, now, overloadedSince);
  const plan = { ...lease, ...foundBy(search) };
  return failed === 0 ? plan : { ...plan, failed };
}

/** The all-down rule for a family that is down while the other one lives. Gives the families served. */
function serveFailed(search: Search, { own }: Line): number {
  const { strengths } = search;
  const missing = search.wanted & (endpointFlags.V4 | endpointFlags.V6);
  if (missing === 0) return 0;
  search.wanted = missing;
  search.strengths = onlyPartlyDown(strengths);
  serve(search, own, ways.down, ways.down);
  const unserved = search.wanted & endpointFlags.V6;
  search.wanted &= endpointFlags.V4;
  search.strengths = strengths;
  serve(search, own, ways.down, ways.down);
  return missing & ~unserved & ~search.wanted;
}

const partlyDownViews = new WeakMap<readonly Strength[], readonly Strength[]>();

/** The strengths without the members that are down in all families. Made once for all regions. */
function onlyPartlyDown(strengths: readonly Strength[]): readonly Strength[] {
  const view =
    partlyDownViews.get(strengths) ??
    strengths.map((one) => ({ ...one, serves: one.serves.with(ways.down, one.partlyDown) }));
  partlyDownViews.set(strengths, view);
  return view;
}

/** What was found on the way. */
function foundBy({ structure, entries, considered, gates, first, asked, left }: Search) {
  const skip = first === null ? 0 : skipsOf(first);
  const skipped = left.ranks.size === 0 ? {} : { skip, left: left.groups };
  const found = { entries, considered, gates, ...skipped };
  if (structure.named === undefined) return found;
  return { ...found, by: first?.by ?? structure.policy, asked: [...asked] };
}

/** Follows the sections for what is wanted; in each of them the ways to live from `first` to `last`. */
function serve(search: Search, sections: readonly Section[], first: number, last: number): void {
  for (const section of sections) {
    const policy = section.by ?? search.structure.policy;
    const together = policy.families === "together";
    if (together && first === ways.up && isPassedForWhole(search, sections, section)) continue;
    for (let way = first; way <= last; way += 1) {
      if (search.wanted === 0) return;
      search.asked.add(policy);
      if (search.passThin && way === ways.up && search.strengths[section.whole]!.thin) {
        search.gates.push(section.whole);
        search.considered.push(section.whole);
        search.passed = true;
        break;
      }
      const all = openGroups(search.left, search.structure, section, [section.whole]);
      const missing = search.wanted & livesIn(search, all, way);
      if (missing !== search.wanted) search.gates.push(section.whole);
      // Of a pool that ought to serve and cannot, the trouble counts, though nobody of it serves.
      const lost = search.wanted & section.families & ~missing;
      if (lost !== 0 && way <= ways.unknown) search.considered.push(section.whole);
      if (missing === 0) continue;
      if (together) serveTogether(search, section, way, missing);
      else serveApart(search, section, way, missing);
    }
  }
}

/** `families: together`: the pool has lost one of its families, and a later one has them all. */
function isPassedForWhole(search: Search, sections: readonly Section[], section: Section): boolean {
  const { strengths, structure, left } = search;
  const wanted = search.wanted & section.families;
  const { serves } = strengths[section.whole]!;
  const living = wanted & (serves[ways.up]! | serves[ways.unknown]!);
  if (living === 0 || living === wanted) return false;
  const later = sections.slice(sections.indexOf(section) + 1);
  search.gates.push(...later.map(({ whole }) => whole));
  search.considered.push(section.whole);
  search.asked.add(section.by ?? structure.policy);
  return later.some((one) => {
    const groups = openGroups(left, structure, one, [one.whole]);
    const isAble = one.skipping === undefined && !strengths[one.whole]!.thin;
    return isAble && (livesIn(search, groups, ways.up) & wanted) === wanted;
  });
}

/** Those of a rank that may serve `wanted` in this way; none if the rank is to be left out. */
function open(
  search: Search,
  section: Section,
  rank: readonly number[],
  wanted: number,
  way: number,
): readonly number[] {
  const { left, structure, strengths } = search;
  const groups = openGroups(left, structure, section, rank);
  if (section.skipping === undefined) return groups;
  const living = groups.filter((group) => (strengths[group]!.serves[way]! & wanted) !== 0);
  if (living.length === 0) return [];
  const isLiving = (group: number): boolean =>
    strengths[group]!.serves.some((own, at) => own !== 0 && at <= Math.max(way, ways.unknown));
  if (!leaveOutRank(left, search, section, living, isLiving)) return groups;
  // Of several that are equally near some may be left.
  return open(search, section, rank, wanted, way);
}

/** endpointFlags in which any of the groups lives in this way. */
function livesIn({ strengths }: Search, groups: readonly number[], way: number): number {
  let flags = 0;
  for (const group of groups) flags |= strengths[group]!.serves[way]!;
  return flags;
}

/** Each family by the best rank that lives in it. */
function serveApart(search: Search, section: Section, way: number, missing: number): void {
  let left = missing;
  const walk = newWalk();
  while (left !== 0) {
    const rank = nextRank(search.structure, search.region, section, walk);
    if (rank === null) return;
    search.considered.push(...rank);
    const groups = open(search, section, rank, left, way);
    const given = left & livesIn(search, groups, way);
    if (given === 0) continue;
    take(search, section, groups, given, way);
    left &= ~given;
  }
}

/** All families by one rank: the best that gives whatever the pool can give, else the best. */
function serveTogether(search: Search, section: Section, way: number, missing: number): void {
  let chosen: readonly number[] | null = null;
  for (const rank of ranksOf(search.structure, search.region, section)) {
    search.considered.push(...rank);
    const groups = open(search, section, rank, missing, way);
    const given = missing & livesIn(search, groups, way);
    if (given === 0) continue;
    if (chosen === null || given === missing) chosen = groups;
    if (given === missing) break;
  }
  if (chosen !== null) takeTogether(search, section, way, chosen, missing);
}

function takeTogether(
  search: Search,
  section: Section,
  way: number,
  chosen: readonly number[],
  missing: number,
): void {
  take(search, section, chosen, missing & livesIn(search, chosen, way), way);
  // A family that no probe can reach from here is no reason to give none of it.
  const unsure = way === ways.up ? search.wanted & livesIn(search, chosen, ways.unknown) : 0;
  if (unsure !== 0) take(search, section, chosen, unsure, ways.unknown);
  serveApart(search, section, way, missing & search.wanted);
  // Clients prefer IPv6: with that of a later pool they would pass by this one, which has none.
  if ((section.families & endpointFlags.V6) === 0) search.wanted &= ~endpointFlags.V6;
}

/** Lets the groups of a rank serve `families`. */
function take(
  search: Search,
  section: Section,
  rank: readonly number[],
  families: number,
  way: number,
): void {
  search.wanted &= ~families;
  search.first ??= section;
  const { strengths } = search;
  const serving = keep(
    search,
    rank.filter((group) => (strengths[group]!.serves[way]! & families) !== 0),
  );
  const peers = way === ways.up ? peersOf(search, section, rank, families) : [];
  const [own, rest] = peers.length === 0 ? [PLAN_PART_ALL, 0] : partsOf(search, serving, peers);
  const add = (groups: readonly number[], part: number): void => {
    for (const group of groups) {
      const flags = strengths[group]!.serves[way]! & families;
      if (flags !== 0) search.entries.push({ group, families: flags, part });
    }
  };
  add(serving, own);
  add(keep(search, peers), rest);
}

/**
 * As many groups as the plan has room for, beside what other families may need. Of equals those with
 * the smallest hash of region and POP stay, so that other regions keep others.
 */
function keep(search: Search, groups: readonly number[]): readonly number[] {
  const { structure, region, entries, wanted } = search;
  const shared = PLAN_ENTRIES_MAX - PLAN_FAMILIES - entries.length;
  const reserve = 2 * ((wanted & 1) + ((wanted >> 1) & 1) + ((wanted >> 2) & 1));
  const room = Math.max(1, Math.min(SPREAD_MAX, shared - reserve));
  if (groups.length <= room) return groups;
  const seed = textHash(structure.regions[region]!.name);
  const hashes = new Map(
    groups.map((group) => [group, mixHash(seed ^ Math.imul(group, 0x9e3779b1))]),
  );
  return [...groups].sort((a, b) => hashes.get(a)! - hashes.get(b)!).slice(0, room);
}

/**
 * Who carries the rest while all of `rank` starts slowly: the next rank of the pool, if it can. While
 * clients are leaving it may be of the next pools: they will serve in any case.
 */
function peersOf(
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
  let behind = false;
  for (const one of [section, ...later]) {
    for (const all of ranksOf(structure, region, one)) {
      const next = openGroups(search.left, structure, one, all);
      if (behind) {
        considered.push(...next);
        const able = next.filter(
          (group) => (strengths[group]!.serves[ways.up]! & families) === families,
        );
        if (isSteady(able)) return able;
        // Whoever loses its own clients takes no others; whoever recovers will soon be able to.
        if (able.some((group) => !strengths[group]!.leaving)) return [];
      }
      behind ||= next.length > 0 && next[0] === rank[0];
    }
  }
  return [];
}

/** Parts such that `serving` takes what its slow start allows, and `peers` the rest. */
function partsOf(
  { strengths }: Search,
  serving: readonly number[],
  peers: readonly number[],
): readonly [number, number] {
  const sum = (groups: readonly number[], of: "weight" | "fullWeight"): number =>
    groups.reduce((total, group) => total + strengths[group]![of], 0);
  const ratio = (sum(serving, "fullWeight") - sum(serving, "weight")) / sum(peers, "weight");
  const part = (of: number): number => Math.max(1, Math.round(PLAN_PART_ALL * Math.min(1, of)));
  return [part(1 / ratio), part(ratio)];
}

/** What would serve if everything were up, but for what is forced down. */
function allDownPlan(search: Search, { own, others }: Line): RegionPlan {
  serve(search, own, ways.down, ways.down);
  if (search.entries.length === 0) search.wanted = 2 ** PLAN_FAMILIES - 1;
  if (search.entries.length === 0) serve(search, others, ways.down, ways.down);
  // Nobody was, if there is nobody.
  const asked = search.asked.size === 0 ? [search.structure.policy] : [...search.asked];
  return {
    ttlSecs: Math.min(...asked.map(degradedTtl)),
    state: planStates.ALL_DOWN,
    nextChangeAt: Number.POSITIVE_INFINITY,
    ...foundBy(search),
  };
}
