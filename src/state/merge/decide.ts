// SPDX-License-Identifier: Apache-2.0
/**
 * Decides what is served for one item, from its value in the file and the changes that the file has not seen. This is the
 * table in docs/changes.md. Null means that there is no such item.
 */

import {
  applyDifference,
  type Difference,
  type FieldPath,
  isEffective,
  isSame,
  type MergedFields,
  mergeFields,
  reverse,
  sumDifferences,
  WHOLE_VALUE,
} from "./fields.ts";

/** What is particular to one kind of item, or to one merge. */
export interface Rules {
  /** The file wins, whatever it has. */
  readonly isOverridden?: boolean;
  /** There is no file any more, so the changes win. */
  readonly hasNoFile?: boolean;
  /** Whether a change made during the rollout of this file wins this conflict. The caller then serves that change. */
  readonly isWonInRollout?: (conflict: FieldPath) => boolean;
  /** Whether this edit of the file is too slight to override a deletion, as a new TTL is. */
  readonly isSlight?: (edit: Difference) => boolean;
  /** If both sides add the item, they must agree in all fields. By default the API's value may have more fields than the file's. */
  readonly isAddedWhole?: boolean;
}

export interface Decision extends MergedFields {
  /** All changes as one, from the base that was used. */
  readonly sum: Difference;
}

/** `changes` has the oldest first, and is not empty. */
export function decide(changes: readonly Difference[], inFile: unknown, rules: Rules): Decision {
  const sum = chooseBase(changes, inFile, rules);
  return { sum, ...mergeSum(inFile, sum, changes[0]!.before, rules) };
}

/** Joins the changes, on the base that fits the file. */
function chooseBase(changes: readonly Difference[], inFile: unknown, rules: Rules): Difference {
  const fits = (sum: Difference): boolean => {
    if (!isEffective(sum)) return isSame(inFile, sum.after);
    return mergeSum(inFile, sum, sum.before, rules).conflicts.length === 0;
  };
  const fromFirst = sumDifferences(changes);
  if (changes.length === 1 || fits(fromFirst)) return fromFirst;

  const fromEdits = listSumsFromEdits(changes, fromFirst);
  const fitting = fromEdits.findLast(fits);
  if (fitting !== undefined) return fitting;

  // No base fits. A sum that changes nothing would hide that conflict, so another one is preferred.
  return [fromFirst, ...fromEdits].find(isEffective) ?? fromFirst;
}

/**
 * If the file was edited between two changes, the later one was made on that edit, which is a base too.
 *
 * Example: the API sets 1 to 2, the file is edited to 5, and the API sets 5 to 3. `fromFirst` is 1 to 3, and this
 * returns 5 to 3. So neither 1 nor 5 in a file is a conflict.
 */
function listSumsFromEdits(changes: readonly Difference[], fromFirst: Difference): Difference[] {
  const sums: Difference[] = [];
  for (let i = 1; i < changes.length; i += 1) {
    const reached = sumDifferences(changes.slice(0, i)).after;
    const madeOn = applyDifference(reached, reverse(changes[i]!));
    if (isSame(madeOn, reached)) continue;

    // Only the fields that the later changes touch get the new base.
    const later = sumDifferences(changes.slice(i));
    sums.push({ ...fromFirst, before: applyDifference(fromFirst.before, reverse(later)) });
  }
  return sums;
}

/** `first` is the whole value before the first change. `sum.before` may have other fields from later edits of the file. */
function mergeSum(inFile: unknown, sum: Difference, first: unknown, rules: Rules): MergedFields {
  const { before, after } = sum;
  if (rules.hasNoFile && !rules.isOverridden) return { value: after, conflicts: [] };

  const isDeletion = before !== null && after === null && inFile !== null;
  const staysDeleted =
    isDeletion && (isSame(inFile, first) || rules.isSlight?.({ before, after: inFile }));
  const merged = staysDeleted ? { value: null, conflicts: [] } : mergeFields(inFile, sum);
  const overridden = { value: inFile, conflicts: [WHOLE_VALUE] };
  if (rules.isOverridden && !isSame(merged.value, inFile)) return overridden;

  const isAddedByBoth = before === null && after !== null && inFile !== null;
  if (!isAddedByBoth) return merged;

  // No base shows who has set which field, so the two are not mixed: either the API's value has all of the file's, or the
  // file wins as a whole.
  if (isSame(rules.isAddedWhole ? inFile : merged.value, after)) return merged;
  return merged.conflicts.length > 0 ? { ...merged, value: inFile } : overridden;
}
