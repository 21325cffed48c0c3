// SPDX-License-Identifier: Apache-2.0
/**
 * Plans a region whose line has a step with shares (a "fork"), such as 90% to one pool and 10% to
 * another. It decides which branches get the clients now, and how many.
 *
 * Each branch has a complete plan of its own (branches.ts). For each address family these plans are
 * compared, and the branches with the best ones share the clients. So the order of failover is that of
 * a list: branches that are up, standby branches, later steps, thin pools and endpoints of weight 0,
 * the last resort, draining endpoints, the all-down rule.
 *
 * Invariants
 *   F1  The part of a branch does not depend on the number or the weights of its endpoints.
 *   F2  A branch that serves nobody gives its part to the others in proportion to theirs.
 *   F3  A branch that has just recovered, or is being drained, gets the same fraction of its part
 *       as its endpoints get of their weight.
 *   F4  A branch does not get the clients of another because only it has their address family, except
 *       with `families: apart`.
 */

import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import { BRANCH_WEIGHT_MAX, planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { branchId } from "../resource/shares.ts";
import type { Group, Section } from "./groups.ts";
import { isFork, type Line, listSections, type PolicyStructure } from "./lines.ts";
import { ADDRESSES, ALL_FAMILIES, uniteEntryFamilies } from "./overlay.ts";
import { joinBranchPlans } from "./plan-vectors.ts";
import type { RegionBranch, RegionPlan } from "./region-plan.ts";
import type { Strength } from "./strength.ts";
import { ways } from "./ways.ts";

/**
 * How well a branch would serve a family; lower is better. UP: from its own pools, or from a step
 * before the fork. STANDBY: the same, but its share is 0. LATER: from a step after the fork, or its
 * own pools do not work. WEAK: from a thin pool (too little is up) or endpoints of weight 0. LAST:
 * from the last resort. DRAINING: from draining endpoints, or those that are down for this region.
 * DOWN: from dead ones. NONE: not at all.
 */
const grades = { UP: 0, STANDBY: 1, LATER: 2, WEAK: 3, LAST: 4, DRAINING: 5, DOWN: 6, NONE: 7 };
/** The flag of each family. An index into this list is called a `kind`. */
const FLAGS = Array.from({ length: PLAN_FAMILIES }, (_, kind) => 1 << kind);

/** A branch while it is compared. */
interface Option {
  readonly id: string;
  /** Its configured part of the clients, 0..1. 0 for a standby. */
  readonly share: number;
  readonly plan: RegionPlan;
  /** The pools of the branch itself, without endpoints of weight 0. */
  readonly sections: readonly Section[];
  /** The pools of the steps before the shares. */
  readonly before: readonly Section[];
}

/** `plans` are those of the branches of the line's first step with shares, in their order. */
export function chooseBranches(
  { policy, groups }: PolicyStructure,
  line: Line,
  plans: readonly RegionPlan[],
  strengths: readonly Strength[],
): RegionPlan {
  const steps = line.steps!;
  const fork = steps.find(isFork)!;
  const before = listSections(steps.slice(0, steps.indexOf(fork)));
  const sum = fork.branches.reduce((total, { weight }) => total + weight, 0);
  const options = fork.branches.map(({ entry, weight, steps: branchSteps }, i): Option => {
    const sections = listSections(branchSteps).filter(({ standby }) => !standby);
    const id = branchId(policy.id, entry);
    return { id, share: weight / sum, plan: plans[i]!, sections, before };
  });

  const isAllDown = options.every(({ plan }) => plan.state === planStates.ALL_DOWN);
  const offered = uniteEntryFamilies(options.flatMap(({ plan }) => plan.entries));
  // By option and kind of family: its grade.
  const graded = options.map((option) =>
    FLAGS.map((wanted) => {
      // A branch keeps its clients in a family that it has closed, so the other family's grade counts (F4).
      const isClosed = (wanted & offered & (option.plan.closed ?? 0)) !== 0;
      const flag = isClosed ? ADDRESSES & ~wanted : wanted;
      // As in plans.ts: a dead machine is no answer for AAAA while another one works for A.
      const usesDeadEndpoints =
        isAllDown || (flag === endpointFlags.V4 && policy.allDown === "all");
      if (option.plan.state === planStates.ALL_DOWN && !usesDeadEndpoints) return grades.NONE;
      return gradeBranch(option, flag, line, groups, strengths);
    }),
  );

  let families = chooseBest(options, graded);
  if (line.own.some(({ by = policy }) => by.families === "together")) {
    families = keepTogether(options, graded, families);
  }
  // If no branch serves any family, all take part, so that their own plans decide the empty answer.
  if (families.every((flags) => flags === 0)) families = options.map(() => ALL_FAMILIES);

  // Only a branch that is UP or STANDBY in some family has a slow start or drain that counts.
  const ramps = options.map(({ sections }, i) =>
    Math.min(...graded[i]!) > grades.STANDBY ? 1 : computeBranchRamp(sections, strengths),
  );
  const weights = computeBranchWeights(options, families, ramps);
  const branches = options.map((option, i): RegionBranch => {
    const { id, share, plan } = option;
    const state = findBranchState(option, graded[i]!, ramps[i]!, strengths);
    return { id, share, weight: weights[i]!, families: families[i]!, state, plan };
  });
  const outline = { ...summarizeBranches(branches), branches, by: fork.by };
  return joinBranchPlans(outline, plans, listForkDependencies(line, strengths));
}

/**
 * The grade of a branch for one family: that of the best group which serves the family in its plan.
 */
function gradeBranch(
  { plan, share, sections, before }: Option,
  flag: number,
  { own }: Line,
  groups: readonly Group[],
  strengths: readonly Strength[],
): number {
  // A "way" is a level of health. They are ordered: up, unknown, draining, down.
  const servesAtLeast = (group: number, worstWay: number): boolean =>
    strengths[group]!.serves.some((flags, way) => way <= worstWay && (flags & flag) !== 0);

  // The tests go from the worst grade to the best. `plan.failed` has the families that dead
  // endpoints serve, and `plan.despite` those that groups may serve although they are down for this
  // region.
  const gradeOfGroup = (group: number): number => {
    const containsGroup = ({ whole }: Section): boolean => whole === groups[group]!.whole;
    const section = own.find(containsGroup);
    const isDown = plan.state === planStates.ALL_DOWN || ((plan.failed ?? 0) & flag) !== 0;
    if (isDown || !servesAtLeast(group, ways.draining)) return grades.DOWN;
    if (!servesAtLeast(group, ways.unknown) || ((plan.despite ?? 0) & flag) !== 0)
      return grades.DRAINING;
    if (section === undefined) return grades.LAST;
    if (section.standby || strengths[section.whole]!.thin) return grades.WEAK;

    const hasWorkingPool = sections.some(
      ({ whole }) => servesAtLeast(whole, ways.unknown) && !strengths[whole]!.thin,
    );
    if (!hasWorkingPool || !(sections.some(containsGroup) || before.some(containsGroup)))
      return grades.LATER;
    return share > 0 ? grades.UP : grades.STANDBY;
  };

  const serving = plan.entries.filter(({ families }) => (families & flag) !== 0);
  return Math.min(grades.NONE, ...serving.map(({ group }) => gradeOfGroup(group)));
}

/** By option: the families (endpointFlags) in which no other option has a better grade. */
function chooseBest(options: readonly Option[], graded: readonly (readonly number[])[]): number[] {
  const families = options.map(() => 0);
  FLAGS.forEach((flag, kind) => {
    // Among equals a standby is the worse one.
    const ranks = options.map(({ share }, i) => 2 * graded[i]![kind]! + (share > 0 ? 0 : 1));
    const best = Math.min(...ranks);
    ranks.forEach((rank, i) => {
      if (rank === best && graded[i]![kind] !== grades.NONE) families[i]! |= flag;
    });
  });
  return families;
}

/**
 * Applies `families: together`: if some branches have IPv4 and are up in all their address
 * families, only they serve A and AAAA.
 */
function keepTogether(
  options: readonly Option[],
  graded: readonly (readonly number[])[],
  families: number[],
): number[] {
  const isWhole = options.map(({ sections }, i) => {
    const ownFamilies = sections.reduce((all, section) => all | section.families, 0) & ADDRESSES;
    const isUp = FLAGS.every(
      (flag, kind) => (ownFamilies & flag) === 0 || graded[i]![kind] === grades.UP,
    );
    return isUp && (ownFamilies & endpointFlags.V4) !== 0;
  });
  if (!isWhole.includes(true)) return families;

  return families.map((flags, i) => (flags & ~ADDRESSES) | (isWhole[i] ? ADDRESSES : 0));
}

/**
 * The fraction of its weight that the branch's strongest pool takes during a slow start or drain,
 * 0..1 (F3).
 */
function computeBranchRamp(sections: readonly Section[], strengths: readonly Strength[]): number {
  const ramps = sections.flatMap(({ whole }) => {
    const { steady, weight, fullWeight, thin } = strengths[whole]!;
    if (thin || fullWeight === 0) return [];
    // `steady` has the families in which some member is at full strength.
    return [steady === 0 ? weight / fullWeight : 1];
  });
  // Endpoints that are not known to be up do not start slowly.
  return ramps.length === 0 ? 1 : Math.max(...ramps);
}

/**
 * Computes the weights for the table. What a ramping branch does not take goes to the steady ones
 * in proportion (F2, F3): with shares 0.5 and 0.5 and a ramp of 0.2, the parts are 0.1 and 0.9.
 * Standbys share equally, and only among themselves.
 */
function computeBranchWeights(
  options: readonly Option[],
  families: readonly number[],
  ramps: readonly number[],
): readonly number[] {
  const shares = options.map(({ share }, i) => (families[i] === 0 ? 0 : share));
  const sumOf = (term: (share: number, ramp: number) => number): number =>
    shares.reduce((total, share, i) => total + term(share, ramps[i]!), 0);
  const steadyShare = sumOf((share, ramp) => (ramp === 1 ? share : 0));
  const releasedShare = sumOf((share, ramp) => share * (1 - ramp));
  const parts = shares.map((share, i) =>
    ramps[i]! < 1 || share === 0 ? share * ramps[i]! : share * (1 + releasedShare / steadyShare),
  );

  const largestPart = Math.max(...parts);
  // A part of 0 is that of a standby, or of a branch that serves no family. All of these get one
  // weight.
  return parts.map((part) =>
    part === 0
      ? BRANCH_WEIGHT_MAX
      : Math.max(1, Math.round((BRANCH_WEIGHT_MAX * part) / largestPart)),
  );
}

/**
 * "empty": the branch has no endpoints in service. "up": its own pools serve all their families;
 * "ramping" is the same during a slow start or drain. "partial": they serve only some. If they
 * serve none, it is "thin" when too little is up, and otherwise "out".
 */
function findBranchState(
  { sections }: Option,
  graded: readonly number[],
  ramp: number,
  strengths: readonly Strength[],
): RegionBranch["state"] {
  if (sections.length === 0) return "empty";

  const ownFamilies = sections.reduce((all, section) => all | section.families, 0);
  const ownGrades = graded.filter((_, kind) => (ownFamilies & FLAGS[kind]!) !== 0);
  if (ownGrades.some((grade) => grade <= grades.STANDBY)) {
    if (ownGrades.some((grade) => grade > grades.STANDBY)) return "partial";
    return ramp < 1 ? "ramping" : "up";
  }

  const isThin = ({ whole }: Section) => strengths[whole]!.thin && strengths[whole]!.weight > 0;
  return sections.some(isThin) ? "thin" : "out";
}

/** The TTL, the state and the masks of families that follow from the serving branches. */
function summarizeBranches(branches: readonly RegionBranch[]) {
  const serving = branches.filter(({ families }) => families !== 0);

  // Unites a mask of the serving branches' plans, each limited to the families that its branch
  // serves.
  const flagsOf = (selectFlags: (plan: RegionPlan) => number | undefined): number =>
    serving.reduce((all, { plan, families }) => all | ((selectFlags(plan) ?? 0) & families), 0);
  const isDown = ({ state }: RegionPlan): boolean => state === planStates.ALL_DOWN;
  const states = serving.map(({ plan }) => plan.state);
  const isTroubled = states.includes(planStates.DEGRADED) || states.includes(planStates.ALL_DOWN);
  const liveState = isTroubled ? planStates.DEGRADED : Math.max(...states);
  // All down if every serving branch is; degraded if any is down or degraded; otherwise recovering
  // if any is.
  const state = serving.every(({ plan }) => isDown(plan)) ? planStates.ALL_DOWN : liveState;
  const failed = flagsOf((plan) => (isDown(plan) ? ALL_FAMILIES : plan.failed));
  const despite = flagsOf((plan) => plan.despite);
  const given = flagsOf((plan) => uniteEntryFamilies(plan.entries));
  const closed = serving.reduce((all, { plan }) => all | (plan.closed ?? 0), 0) & ~given;
  const limits = serving.flatMap(({ plan }) => plan.ttlLimitSecs ?? []);

  return {
    ttlSecs: Math.min(...serving.map(({ plan }) => plan.ttlSecs)),
    ...(limits.length > 0 && { ttlLimitSecs: Math.min(...limits) }),
    state,
    ...(state !== planStates.ALL_DOWN && failed !== 0 && { failed }),
    ...(despite !== 0 && { despite }),
    ...(closed !== 0 && { closed }),
  };
}

/**
 * What the choice depends on beside the plans of the branches. A pool without a member at full
 * strength is considered, because its ramp sets the weights.
 */
export function listForkDependencies({ own }: Line, strengths: readonly Strength[]) {
  const gates = own.map(({ whole }) => whole);
  return { considered: gates.filter((whole) => strengths[whole]!.steady === 0), gates };
}

/**
 * The part of the clients that each branch gets in the family `flag`. The parts add up to 1, or are
 * all 0.
 */
export function computeBranchParts(
  branches: readonly RegionBranch[],
  flag: number,
): readonly number[] {
  const weights = branches.map(({ families, weight }) => ((families & flag) === 0 ? 0 : weight));
  const sum = weights.reduce((total, weight) => total + weight, 0);
  return weights.map((weight) => (weight === 0 ? 0 : weight / sum));
}
