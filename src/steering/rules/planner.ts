// SPDX-License-Identifier: Apache-2.0
/**
 * Plans many regions of many policies at one moment, and computes each distinct plan once.
 *
 * 2,000 policies on 500 regions are a million plans, but few of them differ:
 *   - Regions with the same nearest POPs have the same plan, while those POPs serve them.
 *   - Lines that begin with the same pool have the same plans, while that pool serves all families.
 *     `[eu, us]` in one policy and `[eu, asia]` in another differ only when `eu` has failed.
 * Equal plans are one object, so later steps can also do their work once for each.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { SPREAD_MAX } from "../../base/layout/limits.ts";
import { describeOptions } from "../resource/equal-policies.ts";
import { hasAbsentGroups, planWithoutAbsent } from "./absent.ts";
import { createForkPlanner } from "./forks.ts";
import type { Section } from "./groups.ts";
import { isSelfContained, type Line, newWalk, nextRank, type PolicyStructure } from "./lines.ts";
import { planRegion } from "./plans.ts";
import type { RegionPlan } from "./region-plan.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

export type Planner = (region: number) => RegionPlan;

/** The cached plans of one line, shared by all policies with an equal line and equal options. */
interface LinePlans {
  readonly byRegion: (RegionPlan | undefined)[];
  /** By the groups of the first rank: the nearest POPs of the first pool. */
  readonly byRank: Map<string | number, RegionPlan>;
}

/**
 * Returns a function that creates the planner of a policy. All structures must have the same
 * groups, and the same regions for the same map. `overloadedSince` is since when the server gets
 * too many queries, or null.
 */
export function createPlanners(
  strengths: readonly Strength[],
  now: number,
  overloadedSince: number | null = null,
): (structure: PolicyStructure) => Planner {
  // The cached plans, by the options of a policy and then by line.
  const plainPlans = new Map<string, Map<string, LinePlans>>();
  const branchPlans: typeof plainPlans = new Map();

  const findLinePlans = (structure: PolicyStructure, line: number): LinePlans => {
    const { policy, named, lines, regions } = structure;
    // The plans of such a policy depend on its id or on other policies, so it gets a cache of its
    // own.
    const isUnshareable = !isSelfContained(structure);
    // `named` lists the policies that this one refers to; a branch refers to the policy that it is
    // derived from. Such plans name a policy in `by`, so they are cached apart. Any policy with the
    // same options will do there.
    const byOptions = named === undefined ? plainPlans : branchPlans;
    const byLine = getOrCompute(
      byOptions,
      isUnshareable ? policy.id : describeOptions(policy),
      () => new Map(),
    );
    return getOrCompute(
      byLine,
      isUnshareable ? `${line}` : describeLine(lines[line]!, strengths),
      () => ({
        byRegion: new Array(regions.length),
        byRank: new Map(),
      }),
    );
  };

  // Plans a region, or reuses the plan of another region with the same first rank.
  const planByRank = (structure: PolicyStructure, region: number, { byRank }: LinePlans) => {
    const [section] = structure.lines[structure.lineOf[region]!]!.own;
    const rank = section && nextRank(structure, region, section, newWalk());
    if (!rank) return planRegion(structure, region, strengths, now, overloadedSince);

    const key = rank.length === 1 ? rank[0]! : rank.join();
    const known = byRank.get(key);
    if (known !== undefined) return known;

    const plan = planRegion(structure, region, strengths, now, overloadedSince);
    // A plan that considered groups beyond the first rank depends on what else is near, so it
    // cannot be shared by rank.
    const isOfRank = plan.considered.every(
      (group) => group === section.whole || rank.includes(group),
    );
    if (isOfRank && rank.length <= SPREAD_MAX) byRank.set(key, plan);
    return plan;
  };

  // Plans the lines without shares. `planCommon` ignores that a group may be down for some regions
  // only ("absent"); `planWithoutAbsent` then corrects its plan.
  const createLinePlanner = (structure: PolicyStructure): Planner => {
    const byLine: LinePlans[] = [];
    const planCommon: Planner = (region) => {
      const line = structure.lineOf[region]!;
      byLine[line] ??= findLinePlans(structure, line);
      const plans = byLine[line];
      plans.byRegion[region] ??= planByRank(structure, region, plans);
      return plans.byRegion[region];
    };
    if (!hasAbsentGroups(strengths)) return planCommon;

    return (region) =>
      planWithoutAbsent(structure, region, strengths, planCommon(region), (seen, left) =>
        planRegion(structure, region, seen, now, overloadedSince, left),
      );
  };

  // A policy with shares has branches. Each is planned like a policy, and may have branches itself.
  const createFor = (structure: PolicyStructure): Planner => {
    const plain = createLinePlanner(structure);
    if (structure.branches === undefined) return plain;
    return createForkPlanner(structure, strengths, plain, createFor);
  };
  return createFor;
}

/** Creates the planner of a single policy. */
export function createPlanner(
  structure: PolicyStructure,
  strengths: readonly Strength[],
  now: number,
  overloadedSince: number | null = null,
): Planner {
  return createPlanners(strengths, now, overloadedSince)(structure);
}

/**
 * A cache key of the part of a line that its plans can reach with these strengths. That is the
 * first pool alone if it serves all families, is not thin and is not being drained. Otherwise it is
 * the whole line.
 */
function describeLine(
  { own, others, families, beside = [] }: Line,
  strengths: readonly Strength[],
): string {
  const isEnough = ({ whole }: Section): boolean => {
    const { serves, thin, leaving } = strengths[whole]!;
    const served = serves[ways.up]! | serves[ways.unknown]!;
    // Clients that are leaving a POP may be shared with the next pool.
    return families !== 0 && (served & families) === families && !thin && !leaving;
  };
  if (own[0] !== undefined && isEnough(own[0])) return `${families} ${own[0].whole} ${beside}`;

  const list = (sections: readonly Section[]): string => sections.map(({ whole }) => whole).join();
  return `${list(own)};${list(others)};${beside}`;
}
