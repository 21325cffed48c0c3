// SPDX-License-Identifier: Apache-2.0
/**
 * Plans many policies at one moment, by their vectors (plan-vectors.ts). Each vector is made once:
 *   - Lines that begin with the same pool have the same vector, while that pool serves all families.
 *     `[eu, us]` in one policy and `[eu, asia]` in another differ only when `eu` has failed.
 *   - Regions with the same nearest POPs have the same plan, while those POPs serve them.
 *   - A plan of the previous vector stays, unless a group that it depends on has changed, or its
 *     time has come.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { SPREAD_MAX } from "../../base/layout/limits.ts";
import { describeOptions } from "../resource/equal-policies.ts";
import { branchId } from "../resource/shares.ts";
import { hasAbsentGroups, planWithoutAbsent } from "./absent.ts";
import { planFork } from "./fork-vectors.ts";
import type { Section } from "./groups.ts";
import {
  type Fork,
  isFork,
  isSelfContained,
  type Line,
  newWalk,
  nextRank,
  type PolicyStructure,
  type Step,
} from "./lines.ts";
import {
  buildVector,
  divideRegions,
  listZeros,
  type PlanVector,
  planAt,
  type RegionPlans,
} from "./plan-vectors.ts";
import { listAilingNeighbours, planRegion } from "./plans.ts";
import type { RegionPlan } from "./region-plan.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/**
 * Bits for how a group has changed. CHANGED: in any way. SERVES_OTHERWISE: in the families that it
 * serves, or how healthy it is in them.
 */
const CHANGED = 1;
const SERVES_OTHERWISE = 2;
/**
 * It has fallen below `minUpRatio`. That also affects plans which have considered only one POP of
 * the pool.
 */
const BECAME_THIN = 4;

export function classifyChange(old: Strength, next: Strength): number {
  if (next.thin && !old.thin) return CHANGED | SERVES_OTHERWISE | BECAME_THIN;

  const servesAlike =
    next.thin === old.thin &&
    next.steady === old.steady &&
    next.partlyDown === old.partlyDown &&
    next.serves.every((flags, way) => flags === old.serves[way]) &&
    sameValue(next.absent, old.absent);
  return servesAlike ? CHANGED : CHANGED | SERVES_OTHERWISE;
}

/** By group: the bits of `classifyChange`, or 0 if it is the same. */
export function compareStrengths(old: readonly Strength[], next: readonly Strength[]): Uint8Array {
  return Uint8Array.from(next, (strength, group) =>
    sameValue(old[group], strength) ? 0 : classifyChange(old[group]!, strength),
  );
}

/** The nearest POPs of a pool. Regions with the same groups share the object. */
type Rank = readonly number[];

/** What the planner has made for equal lines. */
interface LinePlans {
  readonly byRegions: Map<Uint16Array, PlanVector>;
  /** By the first rank, as if no group were absent. */
  readonly byRank: Map<Rank, RegionPlan>;
}

/** All structures must have the same groups, and the same regions for the same map. */
export class Planner {
  private readonly strengths: readonly Strength[];
  private readonly now: number;
  private readonly overloadedSince: number | null;
  private readonly changed: Uint8Array | null;
  /** By the options of a policy, and by the part of a line that its plans can reach. */
  private readonly lines = new Map<string, Map<string, LinePlans>>();
  /** By a pool and the options that order its POPs. */
  private readonly rankFinders = new Map<string, (region: number) => Rank>();
  private readonly areUnchanged = remembered((groups: readonly number[]) =>
    groups.every((group) => this.changed![group] === 0),
  );

  /**
   * `overloadedSince` is since when the server gets too many queries. `changed` has by group how its
   * strength differs from that of the earlier plans. Without it, all plans are new.
   */
  constructor(
    strengths: readonly Strength[],
    now: number,
    overloadedSince: number | null = null,
    changed: Uint8Array | null = null,
  ) {
    this.strengths = strengths;
    this.now = now;
    this.overloadedSince = overloadedSince;
    this.changed = changed;
  }

  /** `before` are the earlier plans of the same structure. */
  planPolicy(structure: PolicyStructure, before?: RegionPlans): RegionPlans {
    const { lineOf, lines } = structure;
    const { positionOf } = before ?? divideRegions(lineOf);
    const vectors = lines.map((_, line) => {
      const old = before?.vectors[line];
      const regions = old?.regions ?? divideRegions(lineOf).regionsOf(line);
      return this.planLine(structure, line, regions, old?.unmarked ?? old);
    });
    return { lineOf, positionOf, vectors };
  }

  /** Lets new policies use the vectors of these plans, which must be up to date. */
  offer({ vectors }: RegionPlans): void {
    for (const marked of vectors) {
      const vector = marked.unmarked ?? marked;
      if (vector.key === undefined) continue;
      const { byRegions } = this.findLinePlans(vector.key.options, vector.key.line);
      getOrCompute(byRegions, vector.regions, () => vector);
    }
  }

  /** Whether no group of the line's pools has changed. */
  isUntouched({ own, others, beside = [] }: Line): boolean {
    const isSame = ({ groups }: Section): boolean => this.areUnchanged(groups);
    if (this.changed === null || !own.every(isSame) || !others.every(isSame)) return false;
    return beside.every((group) => this.changed![group] === 0);
  }

  /**
   * A text that is equal for lines whose regions get the same groups, if their policies are self-contained and
   * have the same options. Of a share it has only whether it is a standby.
   */
  describeKind(structure: PolicyStructure, index: number): string {
    const line = structure.lines[index]!;
    const fork = structure.branches && line.steps?.find(isFork);
    if (!fork) {
      const { common, whole } = this.describeLine(line, null);
      return whole ?? common;
    }

    const branches = fork.branches.map(({ entry }) =>
      this.describeKind(findBranch(structure, entry), index),
    );
    return `${describeSteps(line.steps!)}(${branches.join("|")})`;
  }

  private findLinePlans(options: string, line: string): LinePlans {
    const byLine = getOrCompute(this.lines, options, () => new Map());
    return getOrCompute(byLine, line, () => ({ byRegions: new Map(), byRank: new Map() }));
  }

  /** `old` is the earlier vector of this line, without the marks of denials.ts. */
  planLine(
    structure: PolicyStructure,
    index: number,
    regions: Uint16Array,
    old: PlanVector | undefined,
  ): PlanVector {
    const line = structure.lines[index]!;
    const fork = structure.branches && line.steps?.find(isFork);
    if (fork) {
      // A branch is planned like a policy, and may have branches itself.
      const branches = fork.branches.map(({ entry }, i) =>
        this.planLine(findBranch(structure, entry), index, regions, old?.fork?.branches[i]),
      );
      const isSame =
        branches.every((branch, i) => branch === old?.fork?.branches[i]) &&
        line.own.every(({ whole }) => this.changed?.[whole] === 0);
      return isSame ? old! : planFork(structure, line, branches, this.strengths);
    }

    // The plans of a policy that is not self-contained depend on its id or on other policies.
    const { policy } = structure;
    const isShared = isSelfContained(structure);
    const options = isShared ? describeOptions(policy) : policy.id;
    const { common, whole } = this.describeLine(line, isShared ? null : index);
    const key = whole ?? common;
    return getOrCompute(this.findLinePlans(options, key).byRegions, regions, () => {
      const isKept = old?.key?.line === key && this.changed !== null && !this.hasNewThinPool(line);
      const stale = isKept ? old.plans.map((plan) => this.isStale(plan)) : null;
      if (stale?.includes(true) === false) return old!;

      const { byRank } = this.findLinePlans(options, common);
      const plan = this.createRegionPlanner(structure, line, byRank);
      const vector = buildVector(regions, (position) => {
        const kept = stale === null ? -1 : old!.planOf[position]!;
        return kept < 0 || stale![kept] ? plan(regions[position]!) : old!.plans[kept]!;
      });
      return { ...vector, key: { options, line: key } };
    });
  }

  private hasNewThinPool({ own, others }: Line): boolean {
    const isNew = ({ whole }: Section): boolean => (this.changed![whole]! & BECAME_THIN) !== 0;
    return own.some(isNew) || others.some(isNew);
  }

  /** Any change of a `considered` group counts, but one in `gates` only if it serves otherwise. */
  private isStale({ considered, gates, nextChangeAt }: RegionPlan): boolean {
    const changed = this.changed!;
    for (const group of considered) if (changed[group] !== 0) return true;
    for (const group of gates) if ((changed[group]! & SERVES_OTHERWISE) !== 0) return true;
    return nextChangeAt <= this.now;
  }

  /**
   * Keys of the part of a line that its plans can reach. `common` has the first pool
   * alone if that serves all families, is not thin and is not being drained. `whole` is given if
   * regions may get further all the same, because groups are absent for them. `ownIndex` is
   * the number of a line that no other policy can share.
   */
  private describeLine(line: Line, ownIndex: number | null) {
    const { strengths } = this;
    const { own, others, families } = line;
    const neighbours = listAilingNeighbours(line, strengths);
    if (ownIndex !== null) return { common: `${ownIndex} ${neighbours}` };

    const list = (sections: readonly Section[]): string =>
      sections.map(({ whole }) => whole).join();
    const describeAll = (): string => `${neighbours} ${list(own)};${list(others)}`;

    const first = own[0]?.whole;
    if (first === undefined || !isEnough(strengths[first]!, families))
      return { common: describeAll() };
    const isAbsent = [first, ...neighbours].some((group) => strengths[group]!.absent);
    return {
      common: `${neighbours} ${families} ${first}`,
      ...(isAbsent && { whole: describeAll() }),
    };
  }

  /** Plans any region of the map by this line, also those that its policy gives to other lines. */
  private createRegionPlanner(outer: PolicyStructure, line: Line, byRank: LinePlans["byRank"]) {
    const { strengths, now, overloadedSince } = this;
    const structure = { ...outer, lines: [line], lineOf: listZeros(outer.regions) };
    const [section] = line.own;
    const findRank = section && this.findRankFinder(structure, section);

    // Ignores that a group may be down for some regions only. `planWithoutAbsent` corrects that.
    const planCommon = (region: number): RegionPlan => {
      const rank = findRank?.(region) ?? NO_RANK;
      const known = byRank.get(rank);
      if (known !== undefined) return known;

      const plan = planRegion(structure, region, strengths, now, overloadedSince);
      // A plan that considered groups beyond the first rank depends on what else is near.
      const isOfRank = plan.considered.every(
        (group) => group === section?.whole || rank.includes(group),
      );
      if (isOfRank && rank.length <= SPREAD_MAX) byRank.set(rank, plan);
      return plan;
    };
    if (!hasAbsentGroups(strengths)) return planCommon;

    return (region: number): RegionPlan =>
      planWithoutAbsent(structure, region, strengths, planCommon(region), (seen, left) =>
        planRegion(structure, region, seen, now, overloadedSince, left),
      );
  }

  /** Returns a function that gives the first rank of a pool for a region. */
  private findRankFinder(structure: PolicyStructure, section: Section) {
    const { map, client } = structure.policy;
    const { order, spread, toleranceRatio } = section.by ?? structure.policy;
    const key = `${section.whole} ${map} ${client} ${order} ${spread} ${toleranceRatio}`;
    return getOrCompute(this.rankFinders, key, () => {
      const byRegion: Rank[] = [];
      const byGroups = new Map<string, Rank>();
      return (region) => {
        if (byRegion[region] === undefined) {
          const rank = nextRank(structure, region, section, newWalk()) ?? NO_RANK;
          byRegion[region] = getOrCompute(byGroups, rank.join(), () => rank);
        }
        return byRegion[region];
      };
    });
  }
}

const NO_RANK: Rank = [];

const findBranch = ({ policy, branches }: PolicyStructure, entry: string): PolicyStructure =>
  branches!.get(branchId(policy.id, entry))!;

function describeSteps(steps: readonly Step[]): string {
  const describeFork = ({ branches }: Fork): string =>
    `{${branches.map(({ weight, steps }) => `${weight > 0}:${describeSteps(steps)}`).join("|")}}`;
  return steps.map((step) => (isFork(step) ? describeFork(step) : step.whole)).join();
}

/** Whether a pool serves all these families, so that no later one is tried. */
function isEnough({ serves, thin, leaving }: Strength, families: number): boolean {
  const served = serves[ways.up]! | serves[ways.unknown]!;
  // Clients that are leaving a POP may be shared with the next pool.
  return families !== 0 && (served & families) === families && !thin && !leaving;
}

/** Plans a single policy, and returns a function that gives the plan of a region. */
export function createPlanner(
  structure: PolicyStructure,
  strengths: readonly Strength[],
  now: number,
  overloadedSince: number | null = null,
): (region: number) => RegionPlan {
  const plans = new Planner(strengths, now, overloadedSince).planPolicy(structure);
  return (region) => planAt(plans, region);
}
