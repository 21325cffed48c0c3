// SPDX-License-Identifier: Apache-2.0
/**
 * Rebases one steering row, a change by API, onto changed configuration files. split.ts finds the
 * change to merge, and three-way.ts merges it. This file decides which changes the row remembers
 * afterwards (`taken`), for the files that may come next.
 *
 * Words
 *   base       the text of the value before a change, or "" if the resource did not exist
 *   taken up   files contain the change
 *   seen       the author of the files knew the change
 *   ahead      the mark of a change that the files in force have not seen; it is served on top of them
 *   open       no export contains the change yet
 *   undone     later files have taken the change back
 *   hidden     of a field: the API has set it, and the files happen to have the same value. The row
 *              then shows no change of it, so it is remembered as an open change
 *   squash     join consecutive changes into one
 *
 * Invariants
 *   unseen-stays  A change that an export has taken up is served again with files from before that export:
 *       their author has not seen it, and so has not removed it. An undone change returns only with a real
 *       rollback. A lower export number is not enough, since an editor may delete the line with that number.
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
 * The seen changes always stay, so the cases differ in what becomes of the unseen ones. `isBack`
 * means that these files lack a change that the previous files had seen, and `isForward` the
 * reverse. Example: the API sets `.2` over `.1`, and export 1 has `.2`. That change is taken up
 * (case 2). A rollback to `.1` leaves it unseen, so it stays as ahead (case 4), and `.2` is served.
 * When export 1 returns, the change is seen again (case 3).
 */
function chooseRemembered(
  files: View,
  key: ResourceKey,
  row: LiveRow,
  { seen, unseen, change, isBack, isForward }: SplitChanges,
  merged: MergedValue,
): readonly TakenChange[] {
  // `restores` is the revision that a rollback brings back. Other files stand for their own
  // revision.
  const { exportNumber = 0, revision, restores = revision } = files.state;
  const comesByRollback = isRollback(files.state);
  const fileValue = rowValueIn(files, key);
  const hasConflict = merged.conflicts.length > 0;
  const hadOpenChange = row.taken?.at(-1)?.isOpen === true;
  const hasSeenAllExports = unseen.every(({ isOpen }) => isOpen);

  // Case 1: no export has come or gone, and the files happen to have some fields of the row. These
  // hidden fields become the open change.
  const isBetweenExports = !isForward && !isNewExport(row, exportNumber) && hasSeenAllExports;
  if (isBetweenExports && (comesByRollback || hadOpenChange)) {
    const hidden = rememberHiddenFields(files, key, row, merged.value);
    if (hidden.length > 0) return [...seen, ...hidden];
  }

  // Case 2: the files differ from the base, and have the change or a part of it. That part is
  // remembered as taken up, in place of the unseen changes.
  const isEdited = change.base !== computeOverrideBase(files, key, change.value);
  const takenValue = isEdited ? findTakenPart(change, fileValue, merged) : undefined;
  if (takenValue !== undefined) {
    // The files of a rollback agree with it without having seen it.
    if (comesByRollback && !hasConflict) return [...seen, ...unseen];

    // The change is remembered with the export number and the revision of these files. Without
    // either, nothing could show later which files are older, so the next cases decide.
    if (exportNumber > 0 || revision !== undefined) {
      const origin = { exportNumber, ...(restores !== undefined && { revision: restores }) };
      return squashToLimit([...seen, { ...origin, base: change.base, value: takenValue }]);
    }
  }

  // Case 3: an ordinary edit, which may undo the seen changes. If it concerns other fields, an open
  // change stays as it is.
  if (hasSeenAllExports) {
    const open = hadOpenChange && containsChanges(merged.value, unseen) ? unseen : [];
    return [...markUndone(squashToLimit(seen), fileValue), ...open];
  }

  // Case 4: the files are older than an export. The unseen changes are lost if the files win a
  // conflict, or if an edit has replaced one of their fields. The merge reports no conflict for a
  // hidden field, so `containsChanges` checks that.
  const isLost = hasConflict || (!comesByRollback && !containsChanges(merged.value, unseen));
  // Unseen changes that are not lost stay ahead. They are dropped only if these files contain the
  // change, which case 2 could not record, and are not older than the files before them.
  if (!isLost) return takenValue === undefined || isBack ? [...seen, ...unseen] : seen;
  // Lost changes are forgotten. Only the fields that are still hidden stay, unless the files have
  // come forward.
  return isForward ? seen : [...seen, ...rememberHiddenFields(files, key, row, merged.value)];
}

/**
 * Rebases a row that was written while these files were being rolled out. `value` is the value that
 * was stored for these files then, so nothing is merged. The files have not seen the change even if
 * they agree with it, so it is remembered for their rollback. `hasNewPool`: the row is an endpoint
 * of a pool that the API created during that rollout.
 */
export function rebaseAfterRollout(
  files: View,
  key: ResourceKey,
  row: LiveRow,
  { value, hasNewPool }: { readonly value: unknown; readonly hasNewPool: boolean },
): Rebased {
  const { seen, unseen, change, isForward } = splitChanges(files, key, row);
  const hidden = isForward ? [] : rememberHiddenFields(files, key, row, value);

  // The unseen changes stay if they fit these files and `value` still contains them. Otherwise the
  // row has won a conflict, and forgets them. The endpoints of a new pool always keep theirs, or a
  // rollback would leave the pool empty.
  const keepsUnseen =
    hasNewPool ||
    (mergeChange(files, key, change).conflicts.length === 0 && containsChanges(value, unseen));
  // A row has at most one open change, so `hidden` replaces the earlier one.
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
  // Move the base back to the values from before the API set the hidden fields. If that changes
  // nothing, none is hidden.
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
  // The API has created the resource, and the files have it too. That counts as the whole change,
  // whatever their value.
  if (change.base === "") return change.value;
  if (merged.conflicts.length > 0) return undefined;
  // The merge adds nothing to the files, so they have all of the change.
  if (isSame(merged.value, fileValue)) return change.value;

  // The merge adds nothing to the change, so the files have some of its fields and no other edit.
  const hasOnlyPart = isSame(merged.value, change.value) && merged.value !== null;
  return hasOnlyPart ? fileValue : undefined;
}

/**
 * Updates the flag `isUndone` of changes that the files have all seen. They are undone if the files
 * lack the resource, or have the base of one of them again.
 */
function markUndone(seen: readonly TakenChange[], fileValue: unknown): readonly TakenChange[] {
  // The files have the result of the last change, so none is undone.
  if (seen.length > 0 && isSame(seen.at(-1)!.value, fileValue))
    return seen.map(({ isUndone: _, ...change }) => change);

  const isUndone = fileValue === null || seen.some(({ base }) => base === canonicalText(fileValue));
  return isUndone ? seen.map((change) => ({ ...change, isUndone })) : seen;
}

function squashToLimit(taken: readonly TakenChange[]): readonly TakenChange[] {
  if (taken.length <= TAKEN_MAX) return taken;
  return squashToLimit([{ ...taken[0]!, ...squashChanges(taken.slice(0, 2)) }, ...taken.slice(2)]);
}
