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

import {
  applyDifference,
  type Difference,
  type FieldPath,
  isSame,
  keepFields,
  mergeFields,
  readField,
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

export interface Rules {
  /** The file wins, whatever it has. */
  readonly isOverridden?: boolean;
  /** There is no file any more, so the changes win. */
  readonly hasNoFile?: boolean;
  /** Whether a deletion still holds, although the item has changed so in the file. */
  readonly isSlight?: (edit: Difference) => boolean;
  /** Both sides must agree in all fields if they add the item. Otherwise the API may have more. */
  readonly isAddedWhole?: boolean;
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

  // A change that only the row needs stays open, so most items never get a past.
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

  const { value } = atExport;
  const first = changes.findIndex((change) => !hasSeen(to, change) && isSame(change.before, value));
  if (first >= 0) return [...changes.slice(0, first).map(date), ...changes.slice(first)];

  const open = changes.at(-1)!;
  return [...changes.with(-1, { ...open, after: value }).map(date), { ...open, before: value }];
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

  const sum = chooseBase(unseen, inFile, rules);
  const { value, conflicts } = decide(inFile, sum, unseen[0]!.before, rules);

  // No file contains changes that cancel each other. One of them may yet be overridden, and the others then count.
  if (!isEffective(sum)) return { value, wanted: value, conflicts, changes: limitPast(changes) };

  // What the API has added is kept even if it is overridden, so that it returns with a file that lacks it.
  const isAdded = sum.before === null;
  const overlaps = (a: FieldPath, b: FieldPath) => a.every((name, i) => name === (b[i] ?? name));
  const isLost = (path: FieldPath) => !isAdded && conflicts.some((other) => overlaps(path, other));
  const isServed = (path: FieldPath): boolean =>
    inFile === null || value === null
      ? inFile !== value
      : !isAdded && !isSame(path.reduce(readField, value), path.reduce(readField, inFile));

  const next = changes.flatMap((change) => {
    if (!unseen.includes(change)) return change;

    const seen = keepFields(change, (path) => !isLost(path) && !isServed(path));
    const served = keepFields(change, (path) => !isLost(path) && isServed(path));
    return [markSeen(step, seen), served].filter(isEffective);
  });
  return { value, wanted: sum.after, conflicts, changes: limitPast(next) };
}

export const markSeen = <C extends Change>({ mark }: Step, change: C): C => ({
  ...change,
  seenBy: [...(change.seenBy ?? []), mark],
});

const isEffective = ({ before, after }: Difference): boolean => !isSame(before, after);

/**
 * Joins the changes. If the file was edited between two of them, the later one was made on that edit, which is a base too.
 * Example: the API sets 1 to 2, the file is edited to 5, and the API sets 3. Neither 1 nor 5 in a file is a conflict.
 */
function chooseBase(changes: readonly Change[], inFile: unknown, rules: Rules): Difference {
  const sum = sumDifferences(changes);
  const fits = (one: Difference): boolean =>
    isEffective(one)
      ? decide(inFile, one, one.before, rules).conflicts.length === 0
      : isSame(inFile, one.after);
  if (changes.length === 1 || fits(sum)) return sum;

  const onEdits = changes.flatMap((change, i) => {
    const { after } = sumDifferences(changes.slice(0, Math.max(1, i)));
    if (i === 0 || isSame(applyDifference(after, reverse(change)), after)) return [];
    return {
      ...sum,
      before: applyDifference(sum.before, reverse(sumDifferences(changes.slice(i)))),
    };
  });
  // Changes that cancel each other beside one base do not hide a conflict beside another.
  return onEdits.findLast(fits) ?? [sum, ...onEdits].find(isEffective) ?? sum;
}

/** `first` is the value before the first change. It differs from that in `sum` if the file was edited in between. */
function decide(inFile: unknown, sum: Difference, first: unknown, rules: Rules) {
  const { before, after } = sum;
  if (rules.hasNoFile && !rules.isOverridden) return { value: after, conflicts: [] };

  const isStandingDeletion =
    before !== null &&
    after === null &&
    inFile !== null &&
    (isSame(inFile, first) || rules.isSlight?.({ before, after: inFile }));
  const merged = isStandingDeletion ? { value: null, conflicts: [] } : mergeFields(inFile, sum);
  const overridden = { value: inFile, conflicts: [[]] };
  if (rules.isOverridden && !isSame(merged.value, inFile)) return overridden;

  // Both have added the item, so there is no base that shows who has changed a field.
  if (before !== null || after === null || inFile === null) return merged;
  if (isSame(rules.isAddedWhole ? inFile : merged.value, after)) return merged;
  return merged.conflicts.length > 0 ? { ...merged, value: inFile } : overridden;
}

/** A file that has seen only a part of the joined changes gets a conflict, and loses nothing in silence. */
function limitPast<C extends Change>(changes: readonly C[]): readonly C[] {
  const excess = changes.length - PAST_MAX;
  if (excess <= 0) return changes;

  const joined = { ...changes[excess]!, ...sumDifferences(changes.slice(0, excess + 1)) };
  return [joined, ...changes.slice(excess + 1)];
}
