// SPDX-License-Identifier: Apache-2.0
/**
 * Plan rows that the policies of a large configuration share. A plan is the steering decision of
 * one policy for one region, and takes one row of plan memory (plans.ts). A million policies ×
 * regions have only some thousand different plans. So each policy gets an "index" instead of its
 * own rows: one word for each region, with the number of a shared row. All of this is in one "run"
 * of consecutive rows:
 *
 *   indices of all policies │ header row │ rows in use │ spare rows
 *
 * Invariants
 *   append-only  A shared row never changes. A new plan takes a spare row, and then indices point to it.
 *       When half of the spare rows are taken, the publisher replaces the whole run.
 *   copied-upwards  The writer stores the row, then the header, then the index. A save copies them in the
 *       opposite order, so it has every row that its indices name.
 */
import { ALL_DOWN_SERVFAIL, PLAN_STATE_ALL_DOWN } from "../../base/layout/gen/enums.ts";
import { PLAN_INDEX_BASE } from "../../base/layout/limits.ts";
import { type EncodedPlan, encodePlan, PLAN_ROW_WORDS, type RowRun, storePlan } from "./plans.ts";

export interface SharedRows extends RowRun {
  /** The header row. */
  readonly header: number;
}

/**
 * Words of the header row. NEXT is the first spare row, and END the row behind the run. When NEXT
 * reaches RENEW_AT, the run should be replaced.
 */
const NEXT = 0;
const RENEW_AT = 1;
const END = 2;

/** Enough for every plan to change several times, also while the control thread is busy. */
const SPARE_FACTOR = 3;
const SPARE_MIN = 16_384;
const SPARE_MAX = 262_144;

/**
 * Allocates a run for `cells` (policies × regions) that have `plans` different plans; null without
 * room. `takeRows` allocates `count` rows, and clears all but the first `filled`.
 */
export function createSharedRows(
  words: Int32Array,
  cells: number,
  plans: number,
  takeRows: (count: number, filled: number) => number | null,
): SharedRows | null {
  const indexRows = Math.ceil(cells / PLAN_ROW_WORDS);
  const spare = Math.min(SPARE_MIN + SPARE_FACTOR * plans, SPARE_MAX);
  const count = indexRows + plans + spare;
  // Nothing needs clearing: a spare row is cleared when it is taken.
  const row = takeRows(count, count);
  if (row === null) return null;

  const run = { row, count, header: row + indexRows };
  const base = run.header * PLAN_ROW_WORDS;
  words.fill(0, base, base + PLAN_ROW_WORDS);
  words[base + NEXT] = run.header + 1;
  words[base + RENEW_AT] = row + count - (spare >> 1);
  words[base + END] = row + count;

  // Every index first points to a SERVFAIL row, so it is valid even if its plan later gets no row.
  const rule = { picker: 0, answers: 1, allDown: ALL_DOWN_SERVFAIL };
  const failure = encodePlan(rule, { ttlSecs: 0, state: PLAN_STATE_ALL_DOWN, entries: [] });
  // The 0 is the row's tally: its answers are not counted.
  words.fill(appendRow(words, run, failure, 0)!, row * PLAN_ROW_WORDS, base);
  return run;
}

/**
 * The number of a new row with this plan; null if no spare one is left. `tally` is the row's
 * statistics counter.
 */
export function appendRow(
  words: Int32Array,
  { header }: SharedRows,
  plan: EncodedPlan,
  tally: number,
): number | null {
  const base = header * PLAN_ROW_WORDS;
  const row = words[base + NEXT]!;
  if (row >= words[base + END]!) return null;

  // A saved table may have a half-written row here.
  words.fill(0, row * PLAN_ROW_WORDS, (row + 1) * PLAN_ROW_WORDS);
  storePlan(words, row, plan, tally);
  Atomics.store(words, base + NEXT, row + 1);
  // This returns `row`. But the atomic load is a fence: the caller's plain stores to indices cannot
  // overtake the stores above.
  return Atomics.load(words, base + NEXT) - 1;
}

export function needsRenewal(words: Int32Array, { header }: SharedRows): boolean {
  const base = header * PLAN_ROW_WORDS;
  return Atomics.load(words, base + NEXT) >= words[base + RENEW_AT]!;
}

export function findRowsInUse(words: Int32Array, { header }: SharedRows): RowRun {
  return { row: header + 1, count: words[header * PLAN_ROW_WORDS + NEXT]! - header - 1 };
}

/**
 * Whether a policy has an index instead of rows of its own. `first` is the policy's entry in the
 * table's directory: either its first row, or PLAN_INDEX_BASE plus the word at which its index
 * begins.
 */
export function isRowIndex(first: number): boolean {
  return first >= PLAN_INDEX_BASE;
}

/** The row of a policy's plan for a region. `first` is as in `isRowIndex`. */
export function findRow(words: Int32Array, first: number, region: number): number {
  return first < PLAN_INDEX_BASE ? first + region : words[first - PLAN_INDEX_BASE + region]!;
}

/**
 * The row behind the rows or the index of a policy. `row` is like `first` of `isRowIndex`, and
 * `count` is the number of regions.
 */
export function findEnd({ row, count }: RowRun): number {
  return isRowIndex(row)
    ? Math.ceil((row - PLAN_INDEX_BASE + count) / PLAN_ROW_WORDS)
    : row + count;
}

/** The run that the indices among these policies belong to; null if there are none. */
export function findSharedRows(words: Int32Array, policies: readonly RowRun[]): SharedRows | null {
  const indices = policies.filter(({ row }) => isRowIndex(row)).sort((a, b) => a.row - b.row);
  if (indices.length === 0) return null;

  // The run begins with the first index, and its header follows the last.
  const row = Math.floor((indices[0]!.row - PLAN_INDEX_BASE) / PLAN_ROW_WORDS);
  const header = findEnd(indices.at(-1)!);
  return { row, count: words[header * PLAN_ROW_WORDS + END]! - row, header };
}
