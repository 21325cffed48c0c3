// SPDX-License-Identifier: Apache-2.0
/**
 * Rebases one steering row, a change by API, onto changed configuration files. split.ts finds the
 * change to merge, and three-way.ts merges it. This file decides which changes are remembered
 * afterwards, for the files that may come next. Files have "taken up" a change once they contain
 * it. A change is "open" while no export contains it.
 *
 * Invariants
 *   unseen-stays  A change that an export has taken up is served again with files from before that export:
 *       their author has not seen it, and so has not removed it. If later files have undone it, it returns
 *       only with a rollback, since files may also lose their number by accident.
 *   seen-is-no-edit  If that export then comes back, it is the base of the merge: its edits apply again,
 *       and later changes stay.
 */
import { assert } from "../../../base/common/assert.ts";
import { isRollback } from "../../../steering/resource/changes.ts";
import type { Change, ResourceKey, TakenChange } from "../../../steering/resource/overlay/keys.ts";
import { computeOverrideBase, type View } from "../../../steering/resource/overlay/view.ts";
import { canonicalText } from "../../../steering/resource/written.ts";
import {
  isNewExport,
  type LiveRow,
  revealFields,
  revealHiddenFields,
  type SplitChanges,
  splitChanges,
} from "./split.ts";
import {
  containsChanges,
  isSame,
  type MergedValue,
  mergeChange,
  rowValueIn,
  squashChanges,
} from "./three-way.ts";

export interface Rebased extends MergedValue {
  /** The value that the API had set. */
  readonly wanted: unknown;
  /** The changes that are to be remembered. */
  readonly taken: readonly TakenChange[];
}

/** At most this many changes of one resource are remembered separately. Older ones are squashed. */
const TAKEN_MAX = 8;

/** Merges a row with the files, which win any conflict. */
export function rebaseSteeringRow(files: View, key: ResourceKey, row: LiveRow): Rebased {
  const changes = splitChanges(files, key, row);
  const merged = mergeChange(files, key, changes.change);

  const taken = chooseRemembered(files, key, row, changes, merged);
  assertLegalFlags(taken);
  return { ...merged, wanted: changes.change.value, taken };
}

/**
 * Chooses the changes that the row remembers after the merge. The first case that applies decides.
 */
function chooseRemembered(
  files: View,
  key: ResourceKey,
  row: LiveRow,
  { seen, unseen, change, isBack, isForward }: SplitChanges,
  merged: MergedValue,
): readonly TakenChange[] {
  const { exportNumber = 0, revision, restores = revision } = files.state;
  const isRestored = isRollback(files.state);
  const fileValue = rowValueIn(files, key);
  const hasConflict = merged.conflicts.length > 0;
  const hadOpenChange = row.taken?.at(-1)?.isOpen === true;
  const lacksNoExport = unseen.every(({ isOpen }) => isOpen);

  // No export has come or gone, and the files happen to have some fields of the row.
  const isBetweenExports = !isForward && !isNewExport(row, exportNumber) && lacksNoExport;
  if (isBetweenExports && (isRestored || hadOpenChange)) {
    const hidden = rememberHiddenFields(files, key, row, merged.value);
    if (hidden.length > 0) return [...seen, ...hidden];
  }

  // The files have the change, or a part of it.
  const isEdited = change.base !== computeOverrideBase(files, key, change.value);
  const takenValue = isEdited ? findTakenPart(change, fileValue, merged) : undefined;
  if (takenValue !== undefined) {
    // The files of a rollback agree with it without having seen it.
    if (isRestored && !hasConflict) return [...seen, ...unseen];

    // Without a number or a revision, nothing could show later which files are older.
    if (exportNumber > 0 || revision !== undefined) {
      const origin = { exportNumber, ...(restores !== undefined && { revision: restores }) };
      return squashToLimit([...seen, { ...origin, base: change.base, value: takenValue }]);
    }
  }

  // An ordinary edit. If it concerns other fields, an open change stays as it is.
  if (lacksNoExport) {
    const open = hadOpenChange && containsChanges(merged.value, unseen) ? unseen : [];
    return [...markUndone(squashToLimit(seen), fileValue), ...open];
  }

  // The files are older than an export. An edit of them may also replace a hidden field, which shows no conflict.
  const isLost = hasConflict || (!isRestored && !containsChanges(merged.value, unseen));
  if (!isLost) return takenValue === undefined || isBack ? [...seen, ...unseen] : seen;
  return isForward ? seen : [...seen, ...rememberHiddenFields(files, key, row, merged.value)];
}

/**
 * Rebases a row that was written during the rollout of these files, and has `value` on top of them.
 * They have not seen its change even if they agree with it, so it is remembered for their rollback.
 */
export function rebaseAfterRollout(
  files: View,
  key: ResourceKey,
  row: LiveRow,
  { value, hasNewPool }: { readonly value: unknown; readonly hasNewPool: boolean },
): Rebased {
  const { seen, unseen, change, isForward } = splitChanges(files, key, row);
  const hidden = isForward ? [] : rememberHiddenFields(files, key, row, value);

  // A row that has won a conflict has these files as its base, and forgets its earlier bases. The endpoints of a new
  // pool keep theirs, or a rollback would leave the pool empty.
  const keepsUnseen =
    hasNewPool ||
    (mergeChange(files, key, change).conflicts.length === 0 && containsChanges(value, unseen));
  const ahead = keepsUnseen ? unseen.filter(({ isOpen }) => !isOpen || hidden.length === 0) : [];

  const taken = [...squashToLimit(seen), ...ahead, ...hidden];
  assertLegalFlags(taken);
  return { value, wanted: change.value, conflicts: [], taken };
}

/**
 * Asserts that the flags are consistent. The list must come from `splitChanges`, which sets them
 * regardless of what the store had.
 */
function assertLegalFlags(taken: readonly TakenChange[]): void {
  for (const [i, { isAhead, isUndone, isOpen }] of taken.entries()) {
    if (isAhead) {
      assert(!isUndone, "a change that is ahead is not undone");
      assert(!isOpen || i === taken.length - 1, "only the last change is open");
    } else {
      assert(!taken[i - 1]?.isAhead, "changes that are ahead come last");
      assert(!isOpen, "an open change is ahead");
    }
  }
}

/**
 * Returns an open change for the fields of a row that these files have without having seen them, if
 * there are any. `value` is the merged row.
 */
function rememberHiddenFields(
  files: View,
  key: ResourceKey,
  row: LiveRow,
  value: unknown,
): TakenChange[] {
  const { exportNumber = 0 } = files.state;
  const baseInFiles = computeOverrideBase(files, key, value);
  const { base } = revealFields({ base: baseInFiles, value }, revealHiddenFields(row));
  return base === baseInFiles ? [] : [{ base, value, exportNumber, isOpen: true, isAhead: true }];
}

/**
 * Returns the value of as much of a change as the files contain, or undefined if they have only
 * changed something else.
 */
function findTakenPart(change: Change, fileValue: unknown, merged: MergedValue): unknown {
  const isUnchanged = (value: unknown): boolean => canonicalText(value) === change.base;
  if (isUnchanged(change.value) || isUnchanged(fileValue)) return undefined;
  if (change.base === "") return change.value;
  if (merged.conflicts.length > 0) return undefined;
  if (isSame(merged.value, fileValue)) return change.value;

  const hasOnlyPart = isSame(merged.value, change.value) && merged.value !== null;
  return hasOnlyPart ? fileValue : undefined;
}

/** The files have seen all these changes. They are undone if the files lack the resource, or have one of their bases again. */
function markUndone(seen: readonly TakenChange[], fileValue: unknown): readonly TakenChange[] {
  if (seen.length > 0 && isSame(seen.at(-1)!.value, fileValue))
    return seen.map(({ isUndone: _, ...change }) => change);

  const isUndone = fileValue === null || seen.some(({ base }) => base === canonicalText(fileValue));
  return isUndone ? seen.map((change) => ({ ...change, isUndone })) : seen;
}

/** Squashes the oldest changes until at most TAKEN_MAX are left. */
function squashToLimit(taken: readonly TakenChange[]): readonly TakenChange[] {
  if (taken.length <= TAKEN_MAX) return taken;
  return squashToLimit([{ ...taken[0]!, ...squashChanges(taken.slice(0, 2)) }, ...taken.slice(2)]);
}
