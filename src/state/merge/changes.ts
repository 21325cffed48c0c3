// SPDX-License-Identifier: Apache-2.0
/**
 * The merge of one item, such as an RRset or an endpoint, with another version of its file. The file is served, and on top
 * of it the changes that it has not seen. It wins a conflict.
 *
 * The store has two things of an item. Its row has the served value and the value in the file, and is all that a request
 * writes. Its past has the earlier changes, and is written only here. What the row has beyond them is the "open" change.
 *
 * Example: the file has 1, and the API sets 2. An export has seen that, so the change moves to the past, and the row goes.
 * The first file returns, and has not seen it, so the row is made again.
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
  reverse,
  sumDifferences,
} from "./fields.ts";
import { type Dated, hasSeen, type Position, type Step } from "./positions.ts";

export interface Change extends Difference, Dated {}

/** The version of the open change. It gets a real one if it has to be stored. */
export const OPEN = Number.POSITIVE_INFINITY;

/** The most changes in the past of one item. The oldest are joined. */
const PAST_MAX = 32;

export interface Item {
  readonly past: readonly Change[];
  /** From the value in the former file to the served one. Absent if the two were the same. */
  readonly row: Difference | undefined;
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
  readonly changes: readonly C[];
}

/** `changes` of the result is the past to store. */
export function mergeItem(step: Step, item: Item, rules: Rules = {}): Outcome {
  const all = [...item.past, findOpenChange(step.from, item)];
  const outcome = mergeChanges(step, splitAtExport(step, all, item.atExport), item.inFile, rules);

  // A change during the rollout of this file wins its conflicts (`Rules.isWon`). It is stored a second time, from the file's
  // value to its own. If the API later returns to the file's value, `findOpenChange` can then record that too.
  const won = outcome.conflicts.filter((conflict) => rules.isWon?.(conflict));
  if (won.length > 0) {
    const onFile = { before: item.inFile, after: outcome.wanted, version: OPEN };
    const change = keepFields(onFile, (path) => won.some((conflict) => overlap(path, conflict)));
    return { ...outcome, changes: [...outcome.changes, change] };
  }

  // An unseen open change is not stored, since the new row shows it again. So most items never get a past. The exception
  // is a change of an item whose file is gone: its row has no base, and looks like an addition.
  const unseen = listUnseen(step.to, outcome.changes);
  const isInRow = ({ version, before }: Change) =>
    version === OPEN && (before === null) === (item.inFile === null);
  if (!unseen.every(isInRow)) return outcome;
  return { ...outcome, changes: outcome.changes.filter((change) => !unseen.includes(change)) };
}

export const listUnseen = <C extends Change>(position: Position, changes: readonly C[]): C[] =>
  changes.filter((change) => !hasSeen(position, change));

function findOpenChange(position: Position, { past, row, inFile }: Item): Change {
  const unseen = listUnseen(position, past);
  if (unseen.length === 0) return { ...(row ?? { before: inFile, after: inFile }), version: OPEN };

  // The unseen changes had a row. If it is gone, the API has gone back to the file's value.
  const sum = sumDifferences(unseen);
  if (row === undefined) return { ...reverse(sum), version: OPEN };
  // Otherwise the open change leads from their result to the served value.
  return { before: applyDifference(row.before, sum), after: row.after, version: OPEN };
}

/**
 * Gives the changes that a new export contains its version. Example: the file has 1, the API sets 2, the export is written,
 * and the API sets 3. The open change, 1 to 3, is split at 2. The last of `changes` is the open one.
 */
export function splitAtExport<C extends Change>(
  { to, exportedAt }: Step,
  changes: readonly C[],
  atExport: Item["atExport"],
): readonly C[] {
  if (exportedAt === undefined) return changes;

  const date = (change: C): C => ({ ...change, version: Math.min(change.version, exportedAt) });
  if (atExport === undefined) return changes.map(date);

  // If a stored change begins at the exported value, that is the first one after the export.
  const { value } = atExport;
  const first = changes.findIndex((change) => !hasSeen(to, change) && isSame(change.before, value));
  if (first >= 0) return [...changes.slice(0, first).map(date), ...changes.slice(first)];

  const open = changes.at(-1)!;
  const [exported, later] = [
    { ...open, after: value },
    { ...open, before: value },
  ];
  return [...changes.with(-1, exported).map(date), later];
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

  const lost = conflicts.filter((conflict) => !rules.isWon?.(conflict));
  const next = changes.flatMap((change) => {
    if (!unseen.includes(change)) return change;

    const select = (fate: Fate) =>
      keepFields(
        change,
        (path) => findFate({ ...decision, conflicts: lost }, inFile, path) === fate,
      );
    return [markSeen(step, select("seen")), select("served")].filter(isEffective);
  });
  return { value, wanted: sum.after, conflicts, changes: limitPast(next) };
}

/** What becomes of one field of an unseen change: the file has it, it is served on top of the file, or it is overridden. */
type Fate = "seen" | "served" | "dropped";

function findFate({ sum, value, conflicts }: Decision, inFile: unknown, path: FieldPath): Fate {
  // An addition is never dropped. A file that has the item counts as having seen the addition, so the item returns with a file that lacks it.
  const isAddition = sum.before === null;
  if (!isAddition && conflicts.some((conflict) => overlap(path, conflict))) return "dropped";

  // The item is added or deleted as a whole.
  if (inFile === null || value === null) return inFile === value ? "seen" : "served";
  return isAddition || isSameAt(path, value, inFile) ? "seen" : "served";
}

/** Whether one path begins with the other. */
const overlap = (a: FieldPath, b: FieldPath): boolean =>
  a.every((name, i) => name === (b[i] ?? name));

export const markSeen = <C extends Change>({ mark }: Step, change: C): C => ({
  ...change,
  seenBy: [...(change.seenBy ?? []), mark],
});

/** A file that has seen only a part of the joined changes gets a conflict, and loses nothing in silence. */
function limitPast<C extends Change>(changes: readonly C[]): readonly C[] {
  const excess = changes.length - PAST_MAX;
  if (excess <= 0) return changes;

  const oldest = changes.slice(0, excess + 1);
  const last = oldest.at(-1)!;
  const seenBy = last.seenBy?.filter((mark) =>
    oldest.every((change) => change.seenBy?.includes(mark)),
  );
  const joined = { ...last, ...sumDifferences(oldest), seenBy };
  return [joined, ...changes.slice(excess + 1)];
}
