// SPDX-License-Identifier: Apache-2.0
/**
 * Splits the changes by API of one steering row into those that the author of the configuration
 * files has seen and the others, and finds the one change that is to be merged with these files.
 * Usually that is the row itself. After a rollback, or on the way forward again, it is the *sum* of
 * the unseen changes: all of them squashed into one.
 *
 * A change has a value and a *base*, the text of the value before it. A row remembers its earlier
 * changes in `taken`. Such a change is *ahead* if the files in force have not seen it, *open* if no
 * export contains it yet, and *undone* if files have seen it and taken it back. Exports are
 * numbered, and files have usually seen the changes up to their `exportNumber`.
 *
 * A field is *hidden* if the API has set it and the files in force happen to have the same value. The row then shows
 * no change of it, and only a remembered change that is ahead does.
 */
import { isRollback } from "../../../steering/resource/changes.ts";
import {
  type Change,
  isChange,
  type Override,
  type ResourceKey,
  type TakenChange,
} from "../../../steering/resource/overlay/keys.ts";
import { computeOverrideBase, type View } from "../../../steering/resource/overlay/view.ts";
import { canonicalText, isMapping } from "../../../steering/resource/written.ts";
import { isSeenIn } from "./seen.ts";
import {
  isSame,
  mergeValues,
  parseBase,
  readField,
  rowValueIn,
  squashChanges,
  toRowValue,
} from "./three-way.ts";

/** A row that has not ended, and so has a base. */
export type LiveRow = Override & Change;

export interface SplitChanges {
  /** The changes that the files have seen. None of them is ahead. */
  readonly seen: readonly TakenChange[];
  /**
   * The other changes, which are all ahead. The last is open if the row has a change that no export
   * has.
   */
  readonly unseen: readonly TakenChange[];
  /** The change to merge with the files. */
  readonly change: Change;
  /** These files lack a change that the files before them had seen. */
  readonly isBack: boolean;
  /** These files have seen a change that the files before them lacked. */
  readonly isForward: boolean;
}

export function splitChanges(files: View, key: ResourceKey, row: LiveRow): SplitChanges {
  const { exportNumber = 0 } = files.state;
  const comesByRollback = isRollback(files.state);

  const remembered = listRemembered(files, key, row);
  const seen = remembered.filter((taken) => isSeenIn(taken, files.state));
  const rememberedUnseen = remembered.filter((taken) => !seen.includes(taken));
  const unseen = appendOpenChange(rememberedUnseen, findOwnChange(key, row), exportNumber);
  const isForward = seen.some(({ isAhead }) => isAhead);
  const isBack = rememberedUnseen.some(({ isAhead }) => !isAhead);

  const fileValue = rowValueIn(files, key);
  // All unseen changes as one. Without any, it is a change that leaves the files as they are.
  const sum = squashChanges(
    unseen.length > 0 ? unseen : [{ base: canonicalText(fileValue), value: fileValue }],
  );
  const baseInFiles = computeOverrideBase(files, key, sum.value);
  // The base of a pool's deletion must include the pool's endpoints. If the pool was deleted while
  // older files were in force, it lacks them. So on the way forward, a base that equals the files
  // without endpoints is replaced by the complete one.
  const sumBase = isForward && sum.base === canonicalText(fileValue) ? baseInFiles : sum.base;

  // The change that the row itself shows. A rollback or a new export may differ in the hidden
  // fields, so those are then included.
  const rowChange =
    comesByRollback || isNewExport(row, exportNumber) ? revealHiddenFields(row) : row;
  // The row shows no change, but unseen ones exist, and a rollback or a new export may reveal them.
  const isWhollyHidden =
    !isChange(rowChange) &&
    rememberedUnseen.some((taken) => comesByRollback || isOpenBefore(taken, exportNumber));
  // A rollback has led to the very value that the unseen changes began with.
  const restoresBase = comesByRollback && sumBase === baseInFiles;
  // The row's change is enough if these files have seen the same changes as the files before them,
  // and neither case above applies.
  const needsSum = isForward || isBack || isWhollyHidden || restoresBase;
  const change = needsSum ? { base: sumBase, value: sum.value } : rowChange;

  return {
    seen: seen.map(({ isAhead: _, ...taken }): TakenChange => taken),
    unseen: unseen.map(({ isUndone: _, ...taken }): TakenChange => ({ ...taken, isAhead: true })),
    change: comesByRollback ? withKnownBases(change, rememberedUnseen, fileValue) : change,
    isBack,
    isForward,
  };
}

/**
 * Whether the change is open, and was stored while files with a lower export number were in force.
 */
const isOpenBefore = (change: TakenChange, exportNumber: number): boolean =>
  change.isOpen === true && change.exportNumber < exportNumber;

/**
 * Whether files with this number are a later export than those that were in force when the open
 * change was stored.
 */
export const isNewExport = ({ taken = [] }: Override, exportNumber: number): boolean =>
  taken.some((change) => isOpenBefore(change, exportNumber));

/** Returns the change of a row together with its hidden fields. */
export const revealHiddenFields = (row: LiveRow): Change =>
  (row.taken ?? []).filter(({ isAhead }) => isAhead).reduceRight<Change>(revealFields, row);

/**
 * Moves the base of `change` back for the fields that `earlier` has set. Example: `earlier` has set weight 1 to 5, and
 * `change` has weight 5 in base and value. The result has weight 1 in its base.
 */
export function revealFields(change: Change, earlier: Change): Change {
  const { value } = change;
  const base = parseBase(change.base);
  const earlierBase = parseBase(earlier.base);
  if (![value, base, earlierBase, earlier.value].every(isMapping)) return change;

  // The first merge undoes the fields of `earlier` in `value`. The second copies the undone fields
  // into the base. `mergeValues` takes the common base first, then the side that wins conflicts.
  const withoutEarlier = mergeValues(earlier.value, value, earlierBase).value;
  return { base: canonicalText(mergeValues(value, base, withoutEarlier).value), value };
}

/**
 * Removes false conflicts from a sum, which has the base of its first part. Example: the parts set
 * weight 1 to 2 and 2 to 3, so the sum sets 1 to 3. A rollback leads to files with weight 2, which
 * would look like a conflicting edit. But a part began with 2, so the sum gets weight 2 in its
 * base.
 */
function withKnownBases(sum: Change, parts: readonly Change[], fileValue: unknown): Change {
  const base = parseBase(sum.base);
  const { value } = sum;
  if (!isMapping(base) || !isMapping(value) || !isMapping(fileValue)) return sum;

  const beganWithFileValue = (field: string, part: Change): boolean => {
    const from = readField(parseBase(part.base), field);
    return isSame(from, fileValue[field] ?? null) && !isSame(from, readField(part.value, field));
  };
  const knownFields = mergeValues(base, fileValue, value)
    .conflicts.map(([field]) => field!)
    .filter((field) => parts.some((part) => beganWithFileValue(field, part)));

  const fields = Object.keys({ ...base, ...fileValue }).flatMap((field) => {
    const source = knownFields.includes(field) ? fileValue : base;
    return field in source ? [[field, source[field]]] : [];
  });
  return { base: canonicalText(Object.fromEntries(fields)), value };
}

/**
 * Lists the remembered changes that matter for these files. Files can lose their export number by
 * accident, as when an editor drops the first line. That must not look like a rollback.
 */
function listRemembered(files: View, key: ResourceKey, row: LiveRow): readonly TakenChange[] {
  const { exportNumber = 0 } = files.state;
  const { taken = [] } = row;
  if (isRollback(files.state)) return taken;

  // An undone change returns only with a real rollback.
  const kept = taken.filter((change) => !change.isUndone || isSeenIn(change, files.state));
  // The changes that the files before these had seen, and that these files seem not to have seen.
  const newlyUnseen = kept.filter((change) => !change.isAhead && !isSeenIn(change, files.state));
  const isEdited = row.base !== computeOverrideBase(files, key, row.value);
  // The files really are older if they differ from the row's base, or if the changes cancel out.
  if (isEdited || isRoundTrip(newlyUnseen, row)) return kept;

  // The export number is lower, but the resource is the same, so the files have seen these changes
  // after all. The changes get that lower number, or are forgotten if the files have none.
  if (exportNumber === 0) return kept.filter((change) => !newlyUnseen.includes(change));
  return kept.map((change) =>
    newlyUnseen.includes(change) ? { ...change, exportNumber } : change,
  );
}

/**
 * Whether several exports have led back to the value that they began with, so that files from
 * before them look like the last one.
 */
const isRoundTrip = (unseen: readonly TakenChange[], { base }: Change): boolean =>
  unseen.length > 1 && unseen[0]!.base === base;

/**
 * Returns what the API has changed on top of the remembered changes that are ahead. The row's value
 * includes those changes, so its base is moved past them.
 */
function findOwnChange(key: ResourceKey, { base, value, taken = [] }: LiveRow): Change {
  const ahead = taken.filter(({ isAhead }) => isAhead);
  if (ahead.length === 0) return { base, value };

  // The new base is the row's base with the changes that are ahead applied to it.
  const unchanged = { base, value: toRowValue(key, parseBase(base)) };
  return { base: canonicalText(squashChanges([unchanged, squashChanges(ahead)]).value), value };
}

/** Joins all changes that no export has into one open change, which comes last. */
function appendOpenChange(
  unseen: readonly TakenChange[],
  ownChange: Change,
  exportNumber: number,
): readonly TakenChange[] {
  const open = squashChanges([...unseen.filter(({ isOpen }) => isOpen), ownChange]);
  const exported = unseen.filter(({ isOpen }) => !isOpen);
  return isChange(open) ? [...exported, { ...open, exportNumber, isOpen: true }] : exported;
}
