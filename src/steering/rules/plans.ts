// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the present plan of a region: which groups serve it, and the TTL of answers.
 *
 * The line of the region (its ordered pools, lines.ts) is followed until every address family is
 * served: in each pool by endpoints that are up, else by unknown ones. These levels of health are
 * the "ways" of ways.ts, in the order up, unknown, draining, down. A "section" is one pool of
 * the line, and a "rank" is its groups at equally near POPs. Pools of other rows come after those
 * of the region's own row, and draining endpoints serve a family only if nothing else does. When a
 * group fails, the next call finds its successor, however many have failed before. If no group is
 * live, the plan is marked so and contains the groups that would serve if everything were up; then
 * the policy's all-down rule decides.
 *
 * **Families.** Each is served by the best group that is live in it, so a problem with IPv6 moves
 * no IPv4 client. A serving pool that has no address of a family "closes" it: no later pool serves it, except
 * with `families: apart`. With `families: together` both are served by one rank: the nearest with all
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
 *       until one of its pools becomes thin, or until `listAilingNeighbours` changes.
 */

import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Section } from "./groups.ts";
import { computePlanLease, degradedTtl } from "./lease.ts";
import { isSelfContained, type Line, type PolicyStructure } from "./lines.ts";
import { ADDRESSES, uniteEntryFamilies } from "./overlay.ts";
import { type Search, serveFromSections } from "./plan-search.ts";
import type { RegionPlan } from "./region-plan.ts";
import { countSkippedRanks, type LeftOut, leaveNone } from "./skips.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

const EVERY_FAMILY = 2 ** PLAN_FAMILIES - 1;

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
    closed: 0,
    closer: null,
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
  if (search.entries.length === 0) search.wanted = EVERY_FAMILY;
  serveFromSections(search, line.others, ways.up, ways.unknown);

  // Then draining endpoints, and finally those that are down. A closed family may still come from
  // the pools before the one that has closed it.
  const all = [...line.own, ...line.others];
  const reopened = search.closed & line.families;
  const open = reopened === 0 ? all : all.slice(0, all.indexOf(search.closer!));
  search.wanted = (search.wanted | reopened) & line.families;
  if (search.wanted !== 0) serveFromSections(search, open, ways.draining, ways.draining);
  if (search.entries.length === 0) return planAllDown(search, line);
  const failed =
    structure.policy.allDown === "all"
      ? serveFailedFamily(search, open.slice(0, line.own.length))
      : 0;

  search.considered.push(...listAilingNeighbours(line, strengths));
  const lease = computePlanLease([...search.asked], search, strengths, now, overloadedSince);
  const plan = { ...lease, ...collectSearchResult(search) };
  return failed === 0 ? plan : { ...plan, failed };
}

/**
 * The pools of sibling branches whose trouble counts for the TTL of a branch, so that their clients
 * return soon.
 */
export function listAilingNeighbours({ beside = [] }: Line, strengths: readonly Strength[]) {
  return beside.filter((whole) => strengths[whole]!.steady === 0 || strengths[whole]!.thin);
}

/**
 * Applies the all-down rule to a family that is down while the other one is live. Returns the
 * families that it has served from endpoints that are down in them.
 */
function serveFailedFamily(search: Search, own: readonly Section[]): number {
  const { strengths } = search;
  const missing = search.wanted & ADDRESSES;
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
  closed: everClosed,
}: Search) {
  const closed = everClosed & ~uniteEntryFamilies(entries);
  const skip = first === null ? 0 : countSkippedRanks(first);
  const skipped = left.ranks.size === 0 ? {} : { skip, left: left.groups };
  const result = { entries, considered, gates, ...skipped, ...(closed !== 0 && { closed }) };
  // Only a policy that refers to others records whose options apply. Other plans may be shared, and
  // must name no policy.
  if (structure.named === undefined || isSelfContained(structure)) return result;
  return { ...result, by: first?.by ?? structure.policy, asked: [...asked] };
}

/**
 * The plan if nothing is live: the groups that would serve if all were up, except those that are
 * forced down.
 */
function planAllDown(search: Search, { own, others }: Line): RegionPlan {
  serveFromSections(search, own, ways.down, ways.down);
  if (search.entries.length === 0) {
    search.wanted = EVERY_FAMILY;
    serveFromSections(search, others, ways.down, ways.down);
  }

  // A line without pools has tried no policy.
  const asked = search.asked.size === 0 ? [search.structure.policy] : [...search.asked];
  return {
    ttlSecs: Math.min(...asked.map(degradedTtl)),
    state: planStates.ALL_DOWN,
    nextChangeAt: Number.POSITIVE_INFINITY,
    ...collectSearchResult(search),
  };
}
