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
import type { RegionPlan } from "../rules/region-plan.ts";
import { createPopWeights, rowsInForce } from "./destinations.ts";
import type { PolicyRecord, SteeringCore } from "./state.ts";

/** Answers since their words were taken; for each run of neighbouring regions a count for each POP. */
export interface AnswerCells {
  readonly pops: readonly string[];
  /** By policy. */
  readonly cells: ReadonlyMap<string, Float64Array>;
}

export interface PopShare {
  readonly policy: string;
  readonly pop: string;
  /** Parts of 1. */
  readonly wanted: number;
  readonly given: number;
  /** By more than chance explains, and by enough to matter. */
  readonly differs: boolean;
}

/** From one count to the next. Milliseconds. */
export const SHARE_STEP_MS = 5000;
/** Answers of so long count. Seconds. */
const WINDOW_SECS = 600;
/** What is left of a count after one step. */
const DECAY = 1 - SHARE_STEP_MS / 1000 / WINDOW_SECS;
/** Smaller differences cost nobody anything. */
const DIFFERENCE_MIN = 0.15;
/** Standard deviations: chance reaches them once in three million times. */
const DEVIATIONS_MIN = 5;

/** A policy with the sums of its last answers. Lists are by POP, unless noted otherwise. */
interface Watched {
  readonly rows: PolicyRecord["rows"];
  readonly strengths: SteeringCore["planned"]["strengths"];
  readonly pops: readonly string[];
  readonly cells: Float64Array;
  /** By run of regions: the shares that each of its regions wants; null if they differ. */
  readonly wanted: readonly (Float64Array | null)[];
  readonly given: Float64Array;
  readonly expected: Float64Array;
  readonly variance: Float64Array;
}

export type ShareWatch = Map<string, Watched>;

/**
 * Takes the next step. It changes `watch` in place, and keeps nothing of `cells`: new objects for ten
 * thousand policies every few seconds would make the engine collect the whole heap.
 */
export function watchShares(
  core: Pick<SteeringCore, "policies" | "planned">,
  watch: ShareWatch,
  { pops, cells: counted }: AnswerCells,
): void {
  const cells = withoutBranches(counted);
  const sharesOf = createExpectedShares(core, pops);
  const { strengths } = core.planned;
  // Equal policies have the same rows, and equally many runs of regions.
  const byRows = new Map<Watched["rows"], Watched["wanted"]>();
  for (const policy of watch.keys()) if (!cells.has(policy)) watch.delete(policy);
  cells.forEach((counts, policy) => {
    const record = core.policies.get(policy);
    const old = watch.get(policy);
    const isSame = old !== undefined && sameValue(old.pops, pops);
    const isAlike = isSame && old.cells.length === counts.length;
    const rows = record === undefined ? [] : rowsInForce(core.policies, record);
    if (isAlike && old.rows === rows && old.strengths === strengths) {
      addAnswers(old, counts);
    } else if (record === undefined || pickersOf(record).some(isUnweighted)) watch.delete(policy);
    else {
      const wanted = getOrCompute(byRows, rows, () =>
        expectedSharesOf(rows, counts.length / pops.length, sharesOf),
      );
      // While plans change, nobody knows which one an answer followed.
      if (isAlike && sameShares(old.wanted, wanted)) addAnswers(old, counts);
      // With thousands of policies all regions are counted together, and most have nothing to compare.
      const isComparable = wanted.some((shares) => shares !== null);
      const sums = isSame && old.given.length > 0 ? old : emptySums(isComparable ? pops.length : 0);
      watch.set(policy, { ...sums, rows, strengths, pops, cells: counts.slice(), wanted });
    }
  });
}

/** The answers of branches as those of their policies. */
function withoutBranches(cells: AnswerCells["cells"]): AnswerCells["cells"] {
  const branches = [...cells.keys()].filter(isBranch);
  if (branches.length === 0) return cells;
  const sums = new Map(cells);
  for (const id of branches) {
    const [policy, own] = [policyOfBranch(id), cells.get(id)!];
    sums.set(
      policy,
      sums.get(policy)!.map((count, i) => count + own[i]!),
    );
    sums.delete(id);
  }
  return sums;
}

/** All that may answer for a policy. */
const policiesOf = ({ structure }: PolicyRecord) => [structure.policy, ...(structure.named ?? [])];
const pickersOf = (record: PolicyRecord) => policiesOf(record).map(({ picker }) => picker);

const isUnweighted = (picker: Policy["picker"]): boolean =>
  picker === "all" || picker === "independent";

function emptySums(pops: number): Pick<Watched, "given" | "expected" | "variance"> {
  const [given, expected, variance] = [0, 0, 0].map(() => new Float64Array(pops));
  return { given: given!, expected: expected!, variance: variance! };
}

/** Takes so many steps without an answer at once. */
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

/** Adds what was answered since the last counts, and keeps these. */
function addAnswers(watched: Watched, cells: Float64Array): void {
  const { cells: before, wanted, given, expected, variance } = watched;
  const { length } = given;
  fade(watched, DECAY);
  for (let part = 0; part < wanted.length; part += 1) {
    const shares = wanted[part]!;
    const first = part * length;
    let all = 0;
    for (let pop = 0; pop < length; pop += 1) all += cells[first + pop]! - before[first + pop]!;
    if (shares === null || all <= 0) continue;
    for (let pop = 0; pop < length; pop += 1) {
      const share = shares[pop]!;
      given[pop]! += cells[first + pop]! - before[first + pop]!;
      expected[pop]! += all * share;
      variance[pop]! += all * share * (1 - share);
    }
  }
  before.set(cells);
}

type ExpectedShares = (row: RegionPlan) => Float64Array | null;

/** Gives the shares of POPs in a plan; null if they are others for IPv6 than for IPv4, or nobody serves. */
function createExpectedShares(
  core: Pick<SteeringCore, "planned">,
  pops: readonly string[],
): ExpectedShares {
  const weightsOf = createPopWeights(core);
  const known = new Map<RegionPlan, Float64Array | null>();
  const make = (row: RegionPlan): Float64Array | null => {
    if (row.state === planStates.ALL_DOWN) return null;
    const all = [endpointFlags.V4, endpointFlags.V6, endpointFlags.OTHER].flatMap((flag) => {
      const weights = weightsOf(row, flag);
      const total = [...weights.values()].reduce((sum, one) => sum + one, 0);
      if (total === 0) return [];
      return [Float64Array.from(pops, (pop) => (weights.get(pop) ?? 0) / total)];
    });
    const [first = null] = all;
    return all.every((one) => isEqual(one, first)) ? first : null;
  };
  return (row) => {
    const before = known.get(row);
    if (before !== undefined) return before;
    const shares = make(row);
    known.set(row, shares);
    return shares;
  };
}

function expectedSharesOf(
  rows: readonly RegionPlan[],
  parts: number,
  sharesOf: ExpectedShares,
): Watched["wanted"] {
  return Array.from({ length: parts }, (_, part) => {
    const end = runStart(part + 1, rows.length, parts);
    const first = runStart(part, rows.length, parts);
    const shares = sharesOf(rows[first]!);
    for (let i = first + 1; i < end; i += 1) {
      if (rows[i] !== rows[i - 1] && !isEqual(sharesOf(rows[i]!), shares)) return null;
    }
    return shares;
  });
}

function sameShares(a: Watched["wanted"], b: Watched["wanted"]): boolean {
  return a === b || a.every((shares, part) => isEqual(shares, b[part]!));
}

function isEqual(a: Float64Array | null, b: Float64Array | null): boolean {
  if (a === b) return true;
  return a !== null && b !== null && a.every((one, i) => Math.abs(one - b[i]!) < 1e-9);
}

/** Of all policies that share clients among POPs, and have been asked of late. */
export function popShares(
  { policies }: Pick<SteeringCore, "policies">,
  watch: ReadonlyMap<string, Watched>,
): readonly PopShare[] {
  return [...watch].flatMap(([id, { pops, given, expected, variance }]): PopShare[] => {
    const record = policies.get(id);
    const all = given.reduce((sum, one) => sum + one, 0);
    if (record === undefined || all < 1 || variance.every((one) => one === 0)) return [];
    const isSticky = pickersOf(record).some((one) => one === "rendezvous" || one === "name");
    const ttlSecs = Math.min(...policiesOf(record).map((one) => one.ttlSecs));
    const asks = isSticky ? Math.max(1, WINDOW_SECS / Math.max(1, ttlSecs)) : 1;
    return pops.flatMap((pop, i): PopShare[] => {
      if (given[i] === 0 && expected[i] === 0) return [];
      const [wanted, real] = [expected[i]! / all, given[i]! / all];
      const chance = (DEVIATIONS_MIN * Math.sqrt(variance[i]! * asks)) / all;
      const differs = Math.abs(real - wanted) > Math.max(DIFFERENCE_MIN, chance);
      return [{ policy: id, pop, wanted, given: real, differs }];
    });
  });
}
