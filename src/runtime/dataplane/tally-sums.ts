// SPDX-License-Identifier: Apache-2.0
/**
 * Sums the tallies of all readers by policy, POP, part or cell. The head of tallies.ts explains
 * these words.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { COUNTER_STEERED } from "../../base/layout/gen/counters.ts";
import type { AnswerCells } from "../../steering/planning/shares.ts";
import { counterBlock } from "./memory.ts";
import { addAnswers, type Tallies, type Totals, visitCounts } from "./tallies.ts";
import type { TallyRun } from "./tally-layout.ts";

export interface PopAnswers {
  readonly policy: string;
  readonly pop: string;
  readonly answers: number;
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
      for (let i = 0; i < counts.length; i += 1) sums[Math.floor(i / pops.length)]! += counts[i]!;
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
