// SPDX-License-Identifier: Apache-2.0
/**
 * Merges one item, such as an RRset or an endpoint, with the next version of its file, and updates the item's past. The past
 * is what lets a rollback keep a change whose row is gone:
 *
 *                                  file   row      past
 *   the API sets 2                 1      1 to 2   none
 *   an export comes into force     2      none     1 to 2, which this file has seen
 *   the first file returns         1      1 to 2   1 to 2, which this file has not seen
 */

import { type Decision, decide, type Rules } from "./decide.ts";
import {
  applyDifference,
  type Difference,
  type FieldPath,
  isEffective,
  isSame,
  isSameAt,
  keepFields,
  overlap,
  reverse,
  sumDifferences,
} from "./fields.ts";
import { type Dated, hasSeen, type Position, type Step } from "./positions.ts";

export interface Change extends Difference, Dated {}

/** The version of the open change: later than any export, so no file has seen it. past.ts stores a real version in its place. */
export const OPEN = Number.POSITIVE_INFINITY;

/** The most changes in the past of one item. */
const PAST_MAX = 32;

export interface Item {
  readonly past: readonly Change[];
  /** From the value in the former file to the served one. Absent if the two were the same. */
  readonly row: Difference | undefined;
  /** The value in the next file. */
  readonly inFile: unknown;
  /** For a new export, if the item was changed after it: what was served when it was written. */
  readonly atExport?: { readonly value: unknown } | undefined;
}

export interface Outcome<C extends Change = Change> {
  /** What is to be served. */
  readonly value: unknown;
  /** What the unseen changes lead to. It is the file's value if there are none. */
  readonly wanted: unknown;
  /** The fields of `wanted` that the file overrides. */
  readonly conflicts: readonly FieldPath[];
  /** The past to store. */
  readonly changes: readonly C[];
}

export function mergeItem(step: Step, item: Item, rules: Rules = {}): Outcome {
  const { past, inFile, atExport } = item;
  const all = [...past, findOpenChange(step.from, item)];
  const dated = atExport ? splitAtExport(step, all, atExport.value) : dateAsExported(step, all);
  const outcome = mergeChanges(step, dated, inFile, rules);

  const won = outcome.conflicts.filter((conflict) => rules.isWonInRollout?.(conflict));
  if (won.length > 0) return addRolloutChange(outcome, won, inFile);
  return omitUnseenOpenChange(outcome, step.to, inFile);
}

/** Example: the past has 1 to 2, unseen, and the row has 1 to 3. The open change is 2 to 3. */
function findOpenChange(position: Position, { past, row, inFile }: Item): Change {
  const unseen = listUnseen(position, past);
  if (unseen.length === 0) return { ...(row ?? { before: inFile, after: inFile }), version: OPEN };

  // The unseen changes had a row. If it is gone, the API has gone back to the file's value.
  const sum = sumDifferences(unseen);
  if (row === undefined) return { ...reverse(sum), version: OPEN };
  return { before: applyDifference(row.before, sum), after: row.after, version: OPEN };
}

/** If the next file is a new export, lowers the versions of these changes to its own, so that it has seen them. */
export function dateAsExported<C extends Change>({ exportedAt }: Step, changes: readonly C[]) {
  if (exportedAt === undefined) return changes;
  return changes.map((change): C => ({ ...change, version: Math.min(change.version, exportedAt) }));
}

/**
 * Dates only the changes that lead to the exported value. Example: the file has 1, the API sets 2, the export is written, and
 * the API sets 3. The open change, which is the last of `changes`, is split into 1 to 2, exported, and 2 to 3.
 */
export function splitAtExport<C extends Change>(
  step: Step,
  changes: readonly C[],
  exportedValue: unknown,
): readonly C[] {
  if (step.exportedAt === undefined) return changes;

  const firstLater = changes.findIndex(
    (change) => !hasSeen(step.to, change) && isSame(change.before, exportedValue),
  );
  if (firstLater >= 0)
    return [...dateAsExported(step, changes.slice(0, firstLater)), ...changes.slice(firstLater)];

  const open = changes.at(-1)!;
  const exported = changes.with(-1, { ...open, after: exportedValue });
  return [...dateAsExported(step, exported), { ...open, before: exportedValue }];
}

/** Merges the unseen changes with the file. Those that it contains are marked as seen, and those that it overrides dropped. */
export function mergeChanges<C extends Change>(
  step: Step,
  all: readonly C[],
  inFile: unknown,
  rules: Rules = {},
): Outcome<C> {
  const changes = all.filter(isEffective);
  const unseen = listUnseen(step.to, changes);
  if (unseen.length === 0)
    return { value: inFile, wanted: inFile, conflicts: [], changes: limitPast(changes) };

  const decision = decide(unseen, inFile, rules);
  const { sum, value, conflicts } = decision;
  // Changes that cancel each other stay unseen. If a later file overrides one of them, the others must count again.
  if (!isEffective(sum)) return { value, wanted: value, conflicts, changes: limitPast(changes) };

  const lost = conflicts.filter((conflict) => !rules.isWonInRollout?.(conflict));
  const fateOf = (path: FieldPath): Fate => findFate(path, inFile, decision, lost);
  const next = changes.flatMap((change) => {
    if (!unseen.includes(change)) return change;

    const seenPart = keepFields(change, (path) => fateOf(path) === "seen");
    const servedPart = keepFields(change, (path) => fateOf(path) === "served");
    return [markSeen(step, seenPart), servedPart].filter(isEffective);
  });
  return { value, wanted: sum.after, conflicts, changes: limitPast(next) };
}

/** What becomes of one field of an unseen change: the file has it, it is served on top of the file, or it is overridden. */
type Fate = "seen" | "served" | "dropped";

function findFate(
  path: FieldPath,
  inFile: unknown,
  { sum, value }: Decision,
  lost: readonly FieldPath[],
): Fate {
  // An overridden addition counts as seen, and is not dropped, so that the item returns with a file that lacks it.
  const isAddition = sum.before === null;
  if (!isAddition && lost.some((conflict) => overlap(path, conflict))) return "dropped";

  // The item is added or deleted as a whole.
  if (inFile === null || value === null) return inFile === value ? "seen" : "served";
  return isAddition || isSameAt(path, value, inFile) ? "seen" : "served";
}

/**
 * Example: while a file with 5 is rolled out, the API sets 1 to 2, and wins. The past keeps 1 to 2 for a rollback. It also
 * gets 5 to 2, so that `findOpenChange` notices if the API later goes back to 5.
 */
function addRolloutChange(outcome: Outcome, won: readonly FieldPath[], inFile: unknown): Outcome {
  const fromFile = { before: inFile, after: outcome.wanted, version: OPEN };
  const change = keepFields(fromFile, (path) => won.some((conflict) => overlap(path, conflict)));
  return { ...outcome, changes: [...outcome.changes, change] };
}

/** The new row shows an unseen open change again, so that need not be stored. Most items therefore never get a past. */
function omitUnseenOpenChange(outcome: Outcome, position: Position, inFile: unknown): Outcome {
  const unseen = listUnseen(position, outcome.changes);
  // If the file is gone, the row has no base, and would show any change as an addition.
  const isShownByRow = ({ version, before }: Change): boolean =>
    version === OPEN && (before === null) === (inFile === null);
  if (!unseen.every(isShownByRow)) return outcome;
  return { ...outcome, changes: outcome.changes.filter((change) => !unseen.includes(change)) };
}

/** Joins the oldest changes. A file that has seen only some of them then gets a conflict, so nothing is lost unreported. */
function limitPast<C extends Change>(changes: readonly C[]): readonly C[] {
  const excess = changes.length - PAST_MAX;
  if (excess <= 0) return changes;

  const oldest = changes.slice(0, excess + 1);
  const last = oldest.at(-1)!;
  const isMarkOfAll = (mark: number) => oldest.every((change) => change.seenBy?.includes(mark));
  const joined = { ...last, ...sumDifferences(oldest), seenBy: last.seenBy?.filter(isMarkOfAll) };
  return [joined, ...changes.slice(excess + 1)];
}

export const listUnseen = <C extends Change>(position: Position, changes: readonly C[]): C[] =>
  changes.filter((change) => !hasSeen(position, change));

export function markSeen<C extends Change>({ mark }: Step, change: C): C {
  return { ...change, seenBy: [...(change.seenBy ?? []), mark] };
}
