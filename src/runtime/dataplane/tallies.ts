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
import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Epoch } from "../../base/common/units.ts";
import { COUNTER_STEERED, POLICY_TALLIES_AT } from "../../base/layout/gen/counters.ts";
import { TALLIES_MAX } from "../../base/layout/limits.ts";
import { createSpace, freeRun, type Space, takeRun } from "../../serving/table/space.ts";
import { counterBlock, countReaders, type SharedMemory } from "./memory.ts";
import {
  findPolicyTally,
  placeByNumber,
  placeConsecutively,
  type TalliedPolicy,
  type TallyRun,
} from "./tally-layout.ts";

export type Totals = Map<string, Map<string, number>>;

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

/** The words of the readers that have ever steered an answer. */
function listBlocks({ shared }: Tallies, readers: number): Float64Array[] {
  const blocks = Array.from({ length: readers }, (_, reader) => counterBlock(shared, reader));
  return blocks.filter((words) => words[COUNTER_STEERED] !== 0);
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

export function addAnswers(byPop: Map<string, number>, pop: string, answers: number): void {
  byPop.set(pop, (byPop.get(pop) ?? 0) + answers);
}

/**
 * Calls `visit` for each policy and POP that has answers in the run, summed over all parts and
 * readers. A copy is reported under the id of its original.
 */
export function visitCounts(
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
