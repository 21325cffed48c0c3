// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the actual share of each POP in the answers of a policy with the planned share.
 *
 * Both are added up over time, the planned share with the plans that were in force for each answer.
 * So failovers, drains and changes in where clients are active cause no difference. A remaining
 * difference has a real cause: a few networks send most queries, or a thread does not follow its
 * plans.
 *
 * Random variation causes differences too. With rendezvous a network always gets the same endpoint,
 * so all its queries count as one. The number of these queries follows from the TTL, since a
 * resolver asks again when it has expired.
 *
 * The pickers `all` and `independent` are not compared: only the first endpoint of an answer is
 * counted, and there it does not depend on weights.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { runStart } from "../../base/common/runs.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { planStates } from "../../base/layout/plan.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { isBranch, policyOfBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import { planAt, type RegionPlans } from "../rules/plan-vectors.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import { findRowsInForce } from "./destinations.ts";
import { createPopWeights } from "./plan-weights.ts";
import type { PolicyRecord, SteeringCore } from "./state.ts";

/**
 * The total answers since the counters were allocated. For each run of adjacent regions there is
 * one cell for each POP.
 */
export interface AnswerCells {
  readonly pops: readonly string[];
  /** By policy. */
  readonly cells: ReadonlyMap<string, Float64Array>;
}

export interface PopShare {
  readonly policy: string;
  readonly pop: string;
  /** The planned share, and (`given`) the actual one, as parts of 1. */
  readonly wanted: number;
  readonly given: number;
  /** Whether they differ by more than chance explains, and by enough to matter. */
  readonly differs: boolean;
}

/** The interval between two counts. */
export const SHARE_STEP_MS = 5000;
/** The time over which answers are summed. */
const WINDOW_SECS = 600;
/** What is left of a count after one step. */
const DECAY = 1 - SHARE_STEP_MS / 1000 / WINDOW_SECS;
/** Smaller differences are harmless, and are not reported. */
const DIFFERENCE_MIN = 0.15;
/**
 * A difference must be this many standard deviations. Chance reaches that once in three million
 * times.
 */
const DEVIATIONS_MIN = 5;

/** A policy with the sums of its last answers. Lists are by POP, unless noted otherwise. */
interface Watched {
  /** The rows and (`strengths`) the strengths that `wanted` was computed from. */
  readonly rows: PolicyRecord["rows"];
  readonly strengths: SteeringCore["planned"]["strengths"];
  readonly pops: readonly string[];
  /** The counters at the last step, by run of regions and then by POP. */
  readonly cells: Float64Array;
  /**
   * By run of regions: the planned shares of the POPs. Null if the regions of the run have
   * different ones.
   */
  readonly wanted: readonly (Float64Array | null)[];
  /**
   * Decaying sums: the answers that each POP got, those that it should have got, and the variance
   * of that by chance.
   */
  readonly given: Float64Array;
  readonly expected: Float64Array;
  readonly variance: Float64Array;
}

/** By policy. */
export type ShareWatch = Map<string, Watched>;

/**
 * Adds the answers since the last step. It changes `watch` in place, and keeps no reference to the
 * cells: new objects for ten thousand policies every few seconds would make the engine collect the
 * whole heap.
 */
export function watchShares(
  core: Pick<SteeringCore, "policies" | "planned">,
  watch: ShareWatch,
  { pops, cells: counted }: AnswerCells,
): void {
  const cells = mergeBranchCells(counted);
  const sharesOf = createExpectedShares(core, pops);
  const { strengths } = core.planned;
  // Equal policies have the same rows, and equally many runs of regions.
  const byRows = new Map<Watched["rows"], Watched["wanted"]>();

  for (const policy of watch.keys()) if (!cells.has(policy)) watch.delete(policy);
  cells.forEach((counts, policy) => {
    const record = core.policies.get(policy);
    const old = watch.get(policy);
    const hasSamePops = old !== undefined && sameValue(old.pops, pops);
    const hasSameCells = hasSamePops && old.cells.length === counts.length;
    const rows = record && findRowsInForce(core.policies, record);
    // The usual case: nothing has changed since the last step.
    if (hasSameCells && old.rows === rows && old.strengths === strengths) {
      addAnswers(old, counts);
      return;
    }
    if (rows === undefined || pickersOf(record!).some(isUnweighted)) {
      watch.delete(policy);
      return;
    }

    const wanted = getOrCompute(byRows, rows, () =>
      listExpectedShares(rows, counts.length / pops.length, sharesOf),
    );
    // If the planned shares have changed, it is unknown which plan an answer followed, so the step is skipped.
    if (hasSameCells && sameShares(old.wanted, wanted)) addAnswers(old, counts);

    // The sums go on while the POPs are the same, unless they are empty (`startSums`).
    const sums = hasSamePops && old.given.length > 0 ? old : startSums(wanted, pops.length);
    watch.set(policy, { ...sums, rows, strengths, pops, cells: counts.slice(), wanted });
  });
}

/** Adds the answers of branches to those of their policies. */
function mergeBranchCells(cells: AnswerCells["cells"]): AnswerCells["cells"] {
  const branches = [...cells.keys()].filter(isBranch);
  if (branches.length === 0) return cells;
  const sums = new Map(cells);
  for (const id of branches) {
    const [policy, branchCells] = [policyOfBranch(id), cells.get(id)!];
    sums.set(
      policy,
      sums.get(policy)!.map((count, i) => count + branchCells[i]!),
    );
    sums.delete(id);
  }
  return sums;
}

/** A policy and all that it refers to. */
const policiesOf = ({ structure }: PolicyRecord) => [structure.policy, ...(structure.named ?? [])];
const pickersOf = (record: PolicyRecord) => policiesOf(record).map(({ picker }) => picker);

const isUnweighted = (picker: Policy["picker"]): boolean =>
  picker === "all" || picker === "independent";

/** Returns sums of zero for each POP, or empty lists if no run of regions can be compared. */
function startSums(
  wanted: Watched["wanted"],
  popCount: number,
): Pick<Watched, "given" | "expected" | "variance"> {
  // With thousands of policies all regions are counted together, and most have nothing to compare.
  const isComparable = wanted.some((shares) => shares !== null);
  const length = isComparable ? popCount : 0;
  const [given, expected, variance] = [0, 0, 0].map(() => new Float64Array(length));
  return { given: given!, expected: expected!, variance: variance! };
}

/** Applies the decay of several steps without answers at once. */
export function fadeShares(watch: ShareWatch, steps: number): void {
  if (steps > 0) for (const watched of watch.values()) fade(watched, DECAY ** steps);
}

function fade({ given, expected, variance }: Watched, factor: number): void {
  for (let pop = 0; pop < given.length; pop += 1) {
    given[pop]! *= factor;
    expected[pop]! *= factor;
    variance[pop]! *= factor;
  }
}

/** Adds the answers since the last counts, and stores the new counts. */
function addAnswers(watched: Watched, cells: Float64Array): void {
  const { cells: before, wanted, given, expected, variance } = watched;
  const { length } = given;
  fade(watched, DECAY);

  // A `part` is a run of adjacent regions. Its cells begin at `first`.
  for (let part = 0; part < wanted.length; part += 1) {
    const shares = wanted[part]!;
    const first = part * length;
    let answers = 0;
    for (let pop = 0; pop < length; pop += 1) answers += cells[first + pop]! - before[first + pop]!;
    if (shares === null || answers <= 0) continue;
    for (let pop = 0; pop < length; pop += 1) {
      const share = shares[pop]!;
      given[pop]! += cells[first + pop]! - before[first + pop]!;
      expected[pop]! += answers * share;
      // The variance of a binomial distribution.
      variance[pop]! += answers * share * (1 - share);
    }
  }

  before.set(cells);
}

type ExpectedShares = (row: RegionPlan) => Float64Array | null;

/**
 * Returns a function that gives the shares of POPs in a plan. They are null if they differ between
 * families, or no POP serves.
 */
function createExpectedShares(
  core: Pick<SteeringCore, "planned">,
  pops: readonly string[],
): ExpectedShares {
  const weightsOf = createPopWeights(core);
  const known = new Map<RegionPlan, Float64Array | null>();
  const make = (row: RegionPlan): Float64Array | null => {
    if (row.state === planStates.ALL_DOWN) return null;
    const byFamily = [endpointFlags.V4, endpointFlags.V6, endpointFlags.OTHER].flatMap((flag) => {
      const weights = weightsOf(row, flag);
      const total = [...weights.values()].reduce((sum, weight) => sum + weight, 0);
      if (total === 0) return [];
      return [Float64Array.from(pops, (pop) => (weights.get(pop) ?? 0) / total)];
    });
    const [first = null] = byFamily;
    return byFamily.every((shares) => isEqual(shares, first)) ? first : null;
  };
  return (row) => {
    const cached = known.get(row);
    if (cached !== undefined) return cached;
    const shares = make(row);
    known.set(row, shares);
    return shares;
  };
}

/** For each of the `parts` runs of regions: the shares that all its regions have, or null. */
function listExpectedShares(
  rows: RegionPlans,
  parts: number,
  sharesOf: ExpectedShares,
): Watched["wanted"] {
  return Array.from({ length: parts }, (_, part) => {
    const end = runStart(part + 1, rows.lineOf.length, parts);
    const first = runStart(part, rows.lineOf.length, parts);
    const shares = sharesOf(planAt(rows, first));
    for (let i = first + 1; i < end; i += 1) {
      if (!isEqual(sharesOf(planAt(rows, i)), shares)) return null;
    }
    return shares;
  });
}

function sameShares(a: Watched["wanted"], b: Watched["wanted"]): boolean {
  return a === b || a.every((shares, part) => isEqual(shares, b[part]!));
}

function isEqual(a: Float64Array | null, b: Float64Array | null): boolean {
  if (a === b) return true;
  return a !== null && b !== null && a.every((share, i) => Math.abs(share - b[i]!) < 1e-9);
}

/**
 * Compares the shares for all policies that divide clients among POPs and have had queries
 * recently.
 */
export function comparePopShares(
  { policies }: Pick<SteeringCore, "policies">,
  watch: ReadonlyMap<string, Watched>,
): readonly PopShare[] {
  return [...watch].flatMap(([id, { pops, given, expected, variance }]): PopShare[] => {
    const record = policies.get(id);
    const total = given.reduce((sum, count) => sum + count, 0);
    if (record === undefined || total < 1 || variance.every((value) => value === 0)) return [];

    // With these pickers a network always gets the same endpoint. Its repeated queries are no new
    // samples, so they widen what chance explains.
    const isSticky = pickersOf(record).some(
      (picker) => picker === "rendezvous" || picker === "name",
    );
    const ttlSecs = Math.min(...policiesOf(record).map((policy) => policy.ttlSecs));
    const queriesPerNetwork = isSticky ? Math.max(1, WINDOW_SECS / Math.max(1, ttlSecs)) : 1;

    return pops.flatMap((pop, i): PopShare[] => {
      if (given[i] === 0 && expected[i] === 0) return [];
      const [wanted, real] = [expected[i]! / total, given[i]! / total];
      const chance = (DEVIATIONS_MIN * Math.sqrt(variance[i]! * queriesPerNetwork)) / total;
      const differs = Math.abs(real - wanted) > Math.max(DIFFERENCE_MIN, chance);
      return [{ policy: id, pop, wanted, given: real, differs }];
    });
  });
}
