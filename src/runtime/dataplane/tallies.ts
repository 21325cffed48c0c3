// SPDX-License-Identifier: Apache-2.0
/**
 * Counts steered answers by policy, region and POP; these counters are the tallies. Each reader (a
 * thread that answers) has its own 64-bit words for them, after its other counters. A plan stores
 * the first word for its policy and region, and one word follows for each POP. If there are many
 * regions, a run of neighbouring regions (a part) shares its words, so that all words can be summed
 * every few seconds.
 *
 * The numbering of policies and POPs belongs to one configuration, so each configuration gets a new
 * range of words, a `TallyRun`. The old range is added to the totals once no reader uses it. "Run"
 * alone means such a range; a "run of regions" is a part. A cell is the count of one part and one
 * POP. For example, a policy with 2 parts and 3 POPs takes 6 words.
 *
 * Where policies share plan rows (src/serving/table/shared-rows.ts), each takes the same number of
 * words, the stride, and a kernel finds a policy's words by its number in the table.
 *
 * A configuration may use half of TALLIES_MAX. Policies that do not fit are counted together. If
 * they share rows, all of them are counted together, because a policy with its own words would need
 * its own rows.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { runOf } from "../../base/common/runs.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Epoch } from "../../base/common/units.ts";
import { COUNTER_STEERED, POLICY_TALLIES_AT } from "../../base/layout/gen/counters.ts";
import { TALLIES_MAX, TALLY_WORD_BITS } from "../../base/layout/limits.ts";
import { createSpace, freeRun, type Space, takeRun } from "../../serving/table/space.ts";
import type { AnswerCells } from "../../steering/planning/shares.ts";
import { counterBlock, countReaders, type SharedMemory } from "./memory.ts";

/** The words of one configuration, ordered by policy, then by run of regions, then by POP. */
export interface TallyRun {
  /** The policies that it was allocated for. */
  readonly counted: readonly TalliedPolicy[];
  /** Index of its first word in the counter block of each reader. */
  readonly first: number;
  readonly size: number;
  readonly policies: ReadonlyMap<string, PolicyWords>;
  /** The most runs of regions that one policy is divided into. */
  readonly parts: number;
  /** Words per policy if rows are shared; 0 if the plans of each policy point to its own words. */
  readonly stride: number;
  readonly pops: readonly string[];
  /** Ids of the policies that are counted as OTHER_POLICIES. */
  readonly others: ReadonlySet<string>;
}

/** The part of a run that the writer of plans needs. */
export type TallyShape = Pick<TallyRun, "parts" | "pops">;

/** Returns the same object for the same run, so that shapes can be compared by identity. */
export const findTallyShape = remembered(
  ({ parts, pops }: TallyRun): TallyShape => ({ parts, pops }),
);

export const OTHER_POLICIES = "*";

export interface TalliedPolicy {
  readonly id: string;
  /** Number of its regions. */
  readonly regions: number;
  /**
   * Set if this policy is a copy of another: the id of the original, to whose totals its answers
   * are added.
   */
  readonly copyOf?: string | undefined;
  /** If rows are shared: its number in the table. */
  readonly number?: number | undefined;
}

interface PolicyWords extends TalliedPolicy {
  /** Offset from the first word of the run. */
  readonly at: number;
  readonly size: number;
}

/**
 * The most words to spend on counting regions separately, since they are summed every few seconds.
 */
const PARTS_WORDS_MAX = 32_768;
const RUN_SIZE_MAX = TALLIES_MAX / 2;
/** The stride must fit in the high bits of a 32-bit tally (`findPolicyTally`). */
const STRIDE_MAX = 2 ** (32 - TALLY_WORD_BITS) - 1;

type Totals = Map<string, Map<string, number>>;

export interface Tallies {
  readonly shared: SharedMemory;
  /** The allocator of words. */
  readonly space: Space;
  /** The run of the configuration in force. */
  present: TallyRun | null;
  /** Replaced runs that readers may still write to, each with the epoch of its replacement. */
  leaving: { readonly run: TallyRun; readonly epoch: Epoch }[];
  /** The answers counted in freed runs, by policy and POP. */
  readonly past: Totals;
  /**
   * The answers counted in freed runs, by POP alone. Unlike `past`, it keeps those of deleted
   * policies.
   */
  readonly pastByPop: Map<string, number>;
}

export interface PopAnswers {
  readonly policy: string;
  readonly pop: string;
  readonly answers: number;
}

export function createTallies(shared: SharedMemory): Tallies {
  const space = createSpace(POLICY_TALLIES_AT, POLICY_TALLIES_AT + TALLIES_MAX);
  return { shared, space, present: null, leaving: [], past: new Map(), pastByPop: new Map() };
}

/**
 * Returns the run in force if policies and POPs are unchanged, or else allocates a zeroed one.
 * Returns null if there is no room.
 */
export function allocateTallyRun(
  tallies: Tallies,
  policies: readonly TalliedPolicy[],
  pops: readonly string[],
): TallyRun | null {
  const { present } = tallies;
  if (present && sameValue([present.counted, present.pops], [policies, pops])) return present;

  const places = placeByNumber(policies, pops.length) ?? placeConsecutively(policies, pops.length);
  const { size } = places;
  const first = size === 0 ? -1 : takeRun(tallies.space, size);
  if (first < 0) return null;

  for (const words of listBlocks(tallies, countReaders(tallies.shared))) {
    // Writing only non-zero words keeps untouched pages from taking memory.
    for (let i = first; i < first + size; i += 1) if (words[i] !== 0) words[i] = 0;
  }
  return { counted: policies, first, pops, ...places };
}

type Places = Pick<TallyRun, "size" | "policies" | "parts" | "stride" | "others">;

/**
 * Places each policy at its number times the stride. Returns null without shared rows, or if the
 * policies do not fit.
 */
function placeByNumber(policies: readonly TalliedPolicy[], popCount: number): Places | null {
  if (popCount === 0 || policies[0]?.number === undefined) return null;

  const count = policies.reduce((end, { number }) => Math.max(end, number! + 1), 0);
  // As many parts as a policy's share of PARTS_WORDS_MAX and the largest stride allow, but at least
  // one.
  const parts = Math.max(1, Math.floor(Math.min(PARTS_WORDS_MAX / count, STRIDE_MAX) / popCount));
  const stride = parts * popCount;
  if (stride > STRIDE_MAX || count * stride > RUN_SIZE_MAX) return null;

  const places = new Map<string, PolicyWords>();
  for (const { id, regions, copyOf, number } of policies) {
    const size = Math.max(1, Math.min(regions, parts)) * popCount;
    places.set(id, { id, regions, copyOf, number, at: number! * stride, size });
  }
  return { size: count * stride, policies: places, parts, stride, others: new Set() };
}

/** Places the policies one after another. Those that do not fit are counted as OTHER_POLICIES. */
function placeConsecutively(policies: readonly TalliedPolicy[], popCount: number): Places {
  const parts = chooseParts(policies, Math.floor(PARTS_WORDS_MAX / Math.max(1, popCount)));
  const places = new Map<string, PolicyWords>();
  const others = new Set<string>();
  let size = 0;
  const place = (policy: TalliedPolicy): void => {
    const policySize = Math.max(1, Math.min(policy.regions, parts)) * popCount;
    places.set(policy.id, { ...policy, at: size, size: policySize });
    size += policySize;
  };

  // Even with one part each, the policies and OTHER_POLICIES would not all fit.
  const isCrowded = (policies.length + 1) * popCount > RUN_SIZE_MAX;
  for (const policy of policies) {
    // Room for this policy, and for OTHER_POLICIES after it.
    const hasRoom = size + 2 * parts * popCount <= RUN_SIZE_MAX;
    // Only a policy that shares rows has a `number`. In a crowded run none of those gets its own
    // words.
    if (hasRoom && (!isCrowded || policy.number === undefined)) place(policy);
    else others.add(policy.id);
  }
  if (others.size > 0) place({ id: OTHER_POLICIES, regions: parts });
  return { size, policies: places, parts, stride: 0, others };
}

/** The words of the readers that have ever steered an answer. */
function listBlocks({ shared }: Tallies, readers: number): Float64Array[] {
  const blocks = Array.from({ length: readers }, (_, reader) => counterBlock(shared, reader));
  return blocks.filter((words) => words[COUNTER_STEERED] !== 0);
}

/**
 * Returns the most parts that one policy may have, if all together may have `runs` parts. Small
 * policies leave their unused share to the others. For example, with 100 parts for policies of 10,
 * 80 and 200 regions, the first takes 10, and the result is 45.
 */
function chooseParts(policies: readonly TalliedPolicy[], runs: number): number {
  const counts = policies.map(({ regions }) => regions).sort((a, b) => a - b);
  let left = runs;
  for (const [i, regions] of counts.entries()) {
    const share = Math.floor(left / (counts.length - i));
    if (share < regions) return Math.max(1, share);
    left -= regions;
  }
  return counts.at(-1) || 1;
}

/**
 * Returns the tally that plans store for a policy: its first word, or with shared rows the run's
 * first word and the stride in the high bits. Returns 0 if the policy is not counted.
 */
export function findPolicyTally(run: TallyRun | null, policy: string): number {
  const place = run?.policies.get(run.others.has(policy) ? OTHER_POLICIES : policy);
  if (run === null || place === undefined) return 0;
  return run.first + (run.stride > 0 ? run.stride * 2 ** TALLY_WORD_BITS : place.at);
}

/**
 * Returns the tally of one region, from the `tally` of its policy and the number of its `regions`.
 */
export function regionTally(
  run: TallyShape | null,
  tally: number,
  region: number,
  regions: number,
): number {
  if (run === null || tally === 0) return tally;
  // `runOf` gives the number of the part that the region belongs to.
  return tally + runOf(region, regions, Math.min(regions, run.parts)) * run.pops.length;
}

/** Frees a run that never came into force, after a refused change. */
export function releaseTallies(tallies: Tallies, run: TallyRun | null): void {
  if (run !== null && run !== tallies.present) {
    freeRun(tallies.space, run.first, run.size);
  }
}

/** Puts `run` in force. `epoch` is the version of the table from which on readers use it. */
export function replaceTallies(tallies: Tallies, run: TallyRun | null, epoch: Epoch): void {
  const { present } = tallies;
  if (run === present) return;
  if (present !== null) tallies.leaving.push({ run: present, epoch });
  tallies.present = run;
}

/**
 * Adds the counts of runs that no reader uses any more to the totals, and frees those runs.
 * `observed` is the oldest epoch (version of the table) that a reader still uses.
 */
export function reclaimTallies(tallies: Tallies, observed: Epoch): void {
  const { past, pastByPop, leaving } = tallies;
  if (leaving.length === 0) return;

  tallies.leaving = leaving.filter(({ run, epoch }) => {
    if (epoch > observed) return true;
    visitCounts(tallies, run, countReaders(tallies.shared), (policy, pop, answers) => {
      addAnswers(
        getOrCompute(past, policy, () => new Map()),
        pop,
        answers,
      );
      addAnswers(pastByPop, pop, answers);
    });
    freeRun(tallies.space, run.first, run.size);
    return false;
  });

  if (tallies.leaving.length < leaving.length) forgetDeleted(tallies);
}

/** Drops the totals of policies and POPs that the configuration in force does not count. */
function forgetDeleted({ past, pastByPop, present }: Tallies): void {
  for (const policy of past.keys()) if (findPolicyTally(present, policy) === 0) past.delete(policy);

  const pops = new Set(present?.pops);
  for (const pop of pastByPop.keys()) {
    if (pops.has(pop)) continue;
    for (const byPop of [pastByPop, ...past.values()]) byPop.delete(pop);
  }
}

function addAnswers(byPop: Map<string, number>, pop: string, answers: number): void {
  byPop.set(pop, (byPop.get(pop) ?? 0) + answers);
}

/**
 * Returns the steered answers since the start. It reads one counter per reader, not the tallies.
 */
export function countSteeredAnswers({ shared }: Tallies, readers: number): number {
  let steered = 0;
  for (let reader = 0; reader < readers; reader += 1) {
    steered += counterBlock(shared, reader)[COUNTER_STEERED]!;
  }
  return steered;
}

/**
 * Returns a cheap test of whether the tallies may have changed since its last call. After a change
 * it returns true once more, because a reader counts an answer in two steps.
 */
export function watchTallies(tallies: Tallies, readers: number): () => boolean {
  let last: { readonly steered: number; readonly run: TallyRun | null } | null = null;
  let hadChanged = false;
  return () => {
    const steered = countSteeredAnswers(tallies, readers);
    const hasChanged = steered !== last?.steered || tallies.present !== last.run;
    const isDue = hasChanged || hadChanged;
    last = { steered, run: tallies.present };
    hadChanged = hasChanged;
    return isDue;
  };
}

/**
 * Sums the answers since the start by policy and POP, without pairs that have none. `readers` is
 * the number of readers.
 */
export function sumAnswersByPolicyAndPop(tallies: Tallies, readers: number): readonly PopAnswers[] {
  const totals: Totals = new Map(tallies.past.entries().map(([id, byPop]) => [id, new Map(byPop)]));
  for (const run of listRuns(tallies)) {
    visitCounts(tallies, run, readers, (policy, pop, answers) =>
      addAnswers(
        getOrCompute(totals, policy, () => new Map()),
        pop,
        answers,
      ),
    );
  }
  return [...totals].flatMap(([policy, byPop]) =>
    Array.from(byPop, ([pop, answers]) => ({ policy, pop, answers })),
  );
}

/** Sums the answers since the start by POP, over all policies. */
export function totalsByPop(tallies: Tallies, readers: number): Omit<PopAnswers, "policy">[] {
  const totals = new Map(tallies.pastByPop);
  for (const run of listRuns(tallies))
    visitCounts(tallies, run, readers, (_, pop, answers) => addAnswers(totals, pop, answers));
  return Array.from(totals, ([pop, answers]) => ({ pop, answers }));
}

function listRuns({ leaving, present }: Tallies): TallyRun[] {
  return [...leaving.map(({ run }) => run), ...(present ? [present] : [])];
}

/** For each policy in force: sums its answers by run of regions, since its words were allocated. */
export function answersByPart(
  tallies: Tallies,
  readers: number,
): ReadonlyMap<string, Float64Array> {
  const { pops, cells } = answersByCell(tallies, readers);
  return new Map(
    Array.from(cells, ([policy, counts]) => {
      const sums = new Float64Array(counts.length / pops.length);
      counts.forEach((count, i) => {
        sums[Math.floor(i / pops.length)]! += count;
      });
      return [policy, sums];
    }),
  );
}

/** Like `answersByPart`, but with all policies in one array, in the order of their words. */
export function answersByRun({ shared, present }: Tallies, readers: number): Float64Array {
  if (present === null) return new Float64Array(0);
  const { first, size, pops } = present;
  const sums = new Float64Array(size / pops.length);
  for (let reader = 0; reader < readers; reader += 1) {
    const words = counterBlock(shared, reader);
    for (let i = 0; i < size; i += 1) sums[Math.floor(i / pops.length)]! += words[first + i]!;
  }
  return sums;
}

/** The last result of `answersByCell` for each run. */
const lastCells = new WeakMap<TallyRun, Map<string, Float64Array>>();

/**
 * For each policy in force: sums its answers by run of regions and POP, with one count for each of
 * `pops` in each run. The next call overwrites the returned arrays.
 */
export function answersByCell({ shared, present }: Tallies, readers: number): AnswerCells {
  if (present === null) return { pops: [], cells: new Map() };
  const { first, policies, pops } = present;
  const cells =
    lastCells.get(present) ??
    new Map(Array.from(policies, ([id, { size }]) => [id, new Float64Array(size)]));
  lastCells.set(present, cells);

  for (const counts of cells.values()) counts.fill(0);
  for (let reader = 0; reader < readers; reader += 1) {
    const words = counterBlock(shared, reader);
    for (const [id, counts] of cells) {
      const offset = first + policies.get(id)!.at;
      for (let i = 0; i < counts.length; i += 1) counts[i]! += words[offset + i]!;
    }
  }

  return { pops, cells };
}

/**
 * Calls `visit` for each policy and POP that has answers in the run, summed over all parts and
 * readers. A copy is reported under the id of its original.
 */
function visitCounts(
  tallies: Tallies,
  { first, policies, pops }: TallyRun,
  readers: number,
  visit: (policy: string, pop: string, answers: number) => void,
): void {
  const blocks = listBlocks(tallies, readers);
  // Plain loops: it runs every few seconds, and most policies have nothing to report.
  for (const { id, copyOf = id, at, size } of policies.values()) {
    if (blocks.every((words) => isZero(words, first + at, size))) continue;

    for (let pop = 0; pop < pops.length; pop += 1) {
      let answers = 0;
      for (let reader = 0; reader < blocks.length; reader += 1) {
        const words = blocks[reader]!;
        for (let i = pop; i < size; i += pops.length) answers += words[first + at + i]!;
      }
      if (answers !== 0) visit(copyOf, pops[pop]!, answers);
    }
  }
}

function isZero(words: Float64Array, first: number, size: number): boolean {
  for (let i = first; i < first + size; i += 1) if (words[i] !== 0) return false;
  return true;
}
