// SPDX-License-Identifier: Apache-2.0
/**
 * Counts answers by policy, region and POP. Each reader has words of its own for this, behind its
 * other counters. A plan names the first word of its policy and region; there is one word for each
 * POP of the table. If there are many regions, neighbours share words, so that all words can be
 * read every few seconds.
 *
 * The numbers of policies and POPs belong to one configuration. The next configuration uses other
 * words. The old words are added to the totals when every reader has left them.
 *
 * Where policies share rows (src/serving/table/shared-rows.ts), all take equally many words, the stride, and a
 * kernel finds those of a policy by its number in the table.
 *
 * A configuration has half of TALLIES_MAX. Policies that find no room there are counted together. If they
 * share rows, all are: each policy with words of its own would need rows of its own.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { runOf } from "../../base/common/runs.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Epoch } from "../../base/common/units.ts";
import { COUNTER_STEERED, POLICY_TALLIES_AT } from "../../base/layout/gen/counters.ts";
import { TALLIES_MAX, TALLY_WORD_BITS } from "../../base/layout/limits.ts";
import { createSpace, giveRun, type Space, takeRun } from "../../serving/table/space.ts";
import type { AnswerCells } from "../../steering/planning/shares.ts";
import { counterBlock, countReaders, type SharedMemory } from "./memory.ts";

/** Words of one configuration: policies in their order, for each of them its runs of regions, for each of these the POPs. */
export interface TallyRun {
  /** What it was made for. */
  readonly counted: readonly TalliedPolicy[];
  readonly first: number;
  readonly size: number;
  readonly policies: ReadonlyMap<string, PolicyWords>;
  /** A policy with more regions is divided into so many runs of neighbours. */
  readonly parts: number;
  /** 0: the plans of each policy name its own words. */
  readonly stride: number;
  readonly pops: readonly string[];
  /** Ids of the policies that are counted as OTHER_POLICIES. */
  readonly others: ReadonlySet<string>;
}

/** All that the writer of plans needs of a run. */
export type TallyShape = Pick<TallyRun, "parts" | "pops">;

/** One object for each run. */
export const findTallyShape = remembered(
  ({ parts, pops }: TallyRun): TallyShape => ({ parts, pops }),
);

export const OTHER_POLICIES = "*";

export interface TalliedPolicy {
  readonly id: string;
  /** Number of its regions. */
  readonly regions: number;
  /** Its totals are added to those of this policy. */
  readonly copyOf?: string | undefined;
  /** If rows are shared: its number in the table. */
  readonly number?: number | undefined;
}

interface PolicyWords extends TalliedPolicy {
  /** From the first word of the run. */
  readonly at: number;
  readonly size: number;
}

/** Words that telling regions apart may take: they are summed up every few seconds. */
const PARTS_WORDS_MAX = 32_768;
const RUN_SIZE_MAX = TALLIES_MAX / 2;
const STRIDE_MAX = 2 ** (32 - TALLY_WORD_BITS) - 1;

type Totals = Map<string, Map<string, number>>;

export interface Tallies {
  readonly shared: SharedMemory;
  readonly space: Space;
  present: TallyRun | null;
  leaving: { readonly run: TallyRun; readonly epoch: Epoch }[];
  /** Of runs that are gone, by policy and POP. */
  readonly past: Totals;
  /** The same by POP, with the answers of deleted policies. */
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

/** The words in force if they fit, else new ones; null if there is no room. */
export function tallyRunFor(
  tallies: Tallies,
  policies: readonly TalliedPolicy[],
  pops: readonly string[],
): TallyRun | null {
  const { present } = tallies;
  if (present && sameValue([present.counted, present.pops], [policies, pops])) return present;

  const places = placeByNumber(policies, pops.length) ?? placeInTurn(policies, pops.length);
  const { size } = places;
  const first = size === 0 ? -1 : takeRun(tallies.space, size);
  if (first < 0) return null;

  for (const words of listBlocks(tallies, countReaders(tallies.shared))) {
    // Pages that were never written stay so.
    for (let i = first; i < first + size; i += 1) if (words[i] !== 0) words[i] = 0;
  }
  return { counted: policies, first, pops, ...places };
}

type Places = Pick<TallyRun, "size" | "policies" | "parts" | "stride" | "others">;

/** Null without shared rows, or if the policies do not fit. */
function placeByNumber(policies: readonly TalliedPolicy[], pops: number): Places | null {
  if (pops === 0 || policies[0]?.number === undefined) return null;

  const count = policies.reduce((most, { number }) => Math.max(most, number! + 1), 0);
  const parts = Math.max(1, Math.floor(Math.min(PARTS_WORDS_MAX / count, STRIDE_MAX) / pops));
  const stride = parts * pops;
  if (stride > STRIDE_MAX || count * stride > RUN_SIZE_MAX) return null;

  const places = new Map<string, PolicyWords>();
  for (const { id, regions, copyOf, number } of policies) {
    const size = Math.max(1, Math.min(regions, parts)) * pops;
    places.set(id, { id, regions, copyOf, number, at: number! * stride, size });
  }
  return { size: count * stride, policies: places, parts, stride, others: new Set() };
}

function placeInTurn(policies: readonly TalliedPolicy[], pops: number): Places {
  const parts = partsFor(policies, Math.floor(PARTS_WORDS_MAX / Math.max(1, pops)));
  const places = new Map<string, PolicyWords>();
  const others = new Set<string>();
  let size = 0;
  const place = (policy: TalliedPolicy): void => {
    const own = Math.max(1, Math.min(policy.regions, parts)) * pops;
    places.set(policy.id, { ...policy, at: size, size: own });
    size += own;
  };

  const isCrowded = (policies.length + 1) * pops > RUN_SIZE_MAX;
  for (const policy of policies) {
    const hasRoom = size + 2 * parts * pops <= RUN_SIZE_MAX;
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

/** The runs of one policy if all together may have `runs`. Small policies leave their rest to the others. */
function partsFor(policies: readonly TalliedPolicy[], runs: number): number {
  const counts = policies.map(({ regions }) => regions).sort((a, b) => a - b);
  let left = runs;
  for (const [i, regions] of counts.entries()) {
    const share = Math.floor(left / (counts.length - i));
    if (share < regions) return Math.max(1, share);
    left -= regions;
  }
  return counts.at(-1) || 1;
}

/** Where the answers of a policy are counted, from its first region; 0 if they are not. */
export function tallyOf(run: TallyRun | null, policy: string): number {
  const place = run?.policies.get(run.others.has(policy) ? OTHER_POLICIES : policy);
  if (run === null || place === undefined) return 0;
  return run.first + (run.stride > 0 ? run.stride * 2 ** TALLY_WORD_BITS : place.at);
}

/** The same for one of `regions`; `tally` is that of the policy. */
export function regionTally(
  run: TallyShape | null,
  tally: number,
  region: number,
  regions: number,
): number {
  if (run === null || tally === 0) return tally;
  return tally + runOf(region, regions, Math.min(regions, run.parts)) * run.pops.length;
}

/** Gives back words that no plan has named: after a refused change. */
export function releaseTallies(tallies: Tallies, run: TallyRun | null): void {
  if (run !== null && run !== tallies.present) {
    giveRun(tallies.space, run.first, run.size);
  }
}

export function replaceTallies(tallies: Tallies, run: TallyRun | null, epoch: Epoch): void {
  const { present } = tallies;
  if (run === present) return;
  if (present !== null) tallies.leaving.push({ run: present, epoch });
  tallies.present = run;
}

/** Takes over the counts that no reader adds to any more. */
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
    giveRun(tallies.space, run.first, run.size);
    return false;
  });
  if (tallies.leaving.length < leaving.length) forgetDeleted(tallies);
}

function forgetDeleted({ past, pastByPop, present }: Tallies): void {
  for (const policy of past.keys()) if (tallyOf(present, policy) === 0) past.delete(policy);

  const pops = new Set(present?.pops);
  for (const pop of pastByPop.keys()) {
    if (pops.has(pop)) continue;
    for (const byPop of [pastByPop, ...past.values()]) byPop.delete(pop);
  }
}

function addAnswers(byPop: Map<string, number>, pop: string, answers: number): void {
  byPop.set(pop, (byPop.get(pop) ?? 0) + answers);
}

/** Of all policies since the start, without reading their words. */
export function steeredAnswers({ shared }: Tallies, readers: number): number {
  let steered = 0;
  for (let reader = 0; reader < readers; reader += 1) {
    steered += counterBlock(shared, reader)[COUNTER_STEERED]!;
  }
  return steered;
}

/**
 * Gives a function that says whether the words may have changed since its last call, without reading
 * them. After a change it says so once more: a reader counts an answer in two steps.
 */
export function watchTallies(tallies: Tallies, readers: number): () => boolean {
  let last: { readonly steered: number; readonly run: TallyRun | null } | null = null;
  let wasOther = false;
  return () => {
    const steered = steeredAnswers(tallies, readers);
    const isOther = steered !== last?.steered || tallies.present !== last.run;
    const isDue = isOther || wasOther;
    last = { steered, run: tallies.present };
    wasOther = isOther;
    return isDue;
  };
}

/** Answers since the start; pairs without any are left out. `readers`: how many there are. */
export function answersByPop(tallies: Tallies, readers: number): readonly PopAnswers[] {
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

/** The same for all policies together. */
export function totalsByPop(tallies: Tallies, readers: number): Omit<PopAnswers, "policy">[] {
  const totals = new Map(tallies.pastByPop);
  for (const run of listRuns(tallies))
    visitCounts(tallies, run, readers, (_, pop, answers) => addAnswers(totals, pop, answers));
  return Array.from(totals, ([pop, answers]) => ({ pop, answers }));
}

function listRuns({ leaving, present }: Tallies): TallyRun[] {
  return [...leaving.map(({ run }) => run), ...(present ? [present] : [])];
}

/** By policy in force: answers since its words were taken, by run of regions. */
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

/** The same in one list, in the order of the words. */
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
 * The same by run of regions and POP: for each run a count for each of `pops`. The next call writes
 * into the same lists.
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
      const at = first + policies.get(id)!.at;
      for (let i = 0; i < counts.length; i += 1) counts[i]! += words[at + i]!;
    }
  }
  return { pops, cells };
}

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
