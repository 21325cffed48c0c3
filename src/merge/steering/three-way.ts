// SPDX-License-Identifier: Apache-2.0
/**
 * Merges a change of one resource with other files, field by field. A list is one field.
 *
 * Invariant
 *   unseen-stays  A change that an export has taken up returns with files from before that export: their
 *       author has not seen it, and so has not removed it. If later files have taken it back, it returns only
 *       with a rollback, since files may also lose their number by accident.
 *   seen-is-no-edit  If that export then comes again, it is the base of the merge: its edits count again,
 *       and later changes stay.
 */
import { isRollback } from "../../resource/changes.ts";
import {
  type Change,
  isChange,
  type Override,
  type ResourceKey,
  type TakenChange,
} from "../../resource/overlay/keys.ts";
import { baseOf, settingsOf, type View, valueIn } from "../../resource/overlay/view.ts";
import { valueAt } from "../../resource/place.ts";
import { canonicalText, isMapping } from "../../resource/written.ts";
import { isInExport } from "./seen.ts";

export interface MergedValue {
  /** Null if there is none. */
  readonly value: unknown;
  /** The paths of the fields that both have changed, to different values. An empty one means the whole. */
  readonly conflicts: readonly (readonly string[])[];
}

export const isSame = (a: unknown, b: unknown): boolean => canonicalText(a) === canonicalText(b);

export const parseBase = (base: string): unknown => (base === "" ? null : JSON.parse(base));

/** `winner` decides conflicts. */
export function mergeValues(base: unknown, winner: unknown, other: unknown): MergedValue {
  if (isSame(other, base) || isSame(other, winner)) return { value: winner, conflicts: [] };
  if (isSame(winner, base)) return { value: other, conflicts: [] };
  if (!isMapping(winner) || !isMapping(other)) return { value: winner, conflicts: [[]] };
  const fields = Object.keys({ ...winner, ...other }).map((name) => {
    const at = (value: unknown): unknown => valueAt(value, [name]) ?? null;
    return { name, ...mergeValues(at(base), at(winner), at(other)) };
  });
  // A key that is written without a value may mean something, as in `records`.
  const kept = fields.filter(
    ({ name, value }) => value !== null || winner[name] === null || other[name] === null,
  );
  return {
    value: Object.fromEntries(kept.map(({ name, value }) => [name, value])),
    conflicts: fields.flatMap(({ name, conflicts }) => conflicts.map((path) => [name, ...path])),
  };
}

/** What the files say, in the form of a row: a pool without its endpoints. */
export function rowValueIn(files: View, key: ResourceKey): unknown {
  return key.kind === "pools" ? settingsOf(valueIn(files, key)) : valueIn(files, key);
}

export interface Rebased extends MergedValue {
  /** The value that the API had set. */
  readonly wanted: unknown;
  readonly taken: readonly TakenChange[];
}

/** Changes of one resource that are remembered apart. The oldest ones become one. */
const TAKEN_MAX = 8;

/** A row on top of other files, which win conflicts. */
export function rebase(files: View, key: ResourceKey, row: Override & Change): Rebased {
  const { exportNumber = 0, revision, restores = revision } = files.state;
  const { seen, unseen, change, isBack, isForward } = changesOf(files, key, row);
  const theirs = rowValueIn(files, key);
  const merged = mergeChange(files, key, change);
  const withTaken = (taken: readonly TakenChange[]) => ({ ...merged, wanted: change.value, taken });
  const isEdited = change.base !== baseOf(files, key, change.value);
  const value = isEdited ? takenPart(change, theirs, merged) : undefined;
  const hasConflict = merged.conflicts.length > 0;
  const isBetweenExports = !isForward && !isNewExport(row, exportNumber) && areOpen(unseen);
  const isRemembered = isBetweenExports && (isRollback(files.state) || row.taken?.at(-1)?.isOpen);
  const shared = isRemembered ? sharedFields(files, key, row, merged.value) : [];
  if (shared.length > 0) return withTaken([...seen, ...shared]);
  // The files of a rollback agree with a change without having seen it.
  if (value !== undefined && isRollback(files.state) && !hasConflict)
    return withTaken([...seen, ...unseen]);
  if (value !== undefined && (exportNumber > 0 || revision !== undefined)) {
    const origin = { exportNumber, ...(restores !== undefined && { revision: restores }) };
    return withTaken(withinLimit([...seen, { ...origin, base: change.base, value }]));
  }
  if (areOpen(unseen)) {
    // An edit of other fields leaves a remembered change as it is.
    const open = row.taken?.at(-1)?.isOpen && areIn(merged.value, unseen) ? unseen : [];
    return withTaken([...withUndone(withinLimit(seen), theirs), ...open]);
  }
  // An edit may also replace a field that the files only happened to have.
  const isLost = hasConflict || (!isRollback(files.state) && !areIn(merged.value, unseen));
  if (!isLost && (value === undefined || isBack)) return withTaken([...seen, ...unseen]);
  return withTaken([
    ...seen,
    ...(isLost && !isForward ? sharedFields(files, key, row, merged.value) : []),
  ]);
}

const areOpen = (changes: readonly TakenChange[]): boolean => changes.every(({ isOpen }) => isOpen);

const isNewExport = ({ taken = [] }: Override, exportNumber: number): boolean =>
  taken.some((one) => one.isOpen && one.exportNumber < exportNumber);

/** A change together with the fields of an earlier one that its base only happens to have. */
function withHidden(change: Change, earlier: Change): Change {
  const [{ value }, base, first] = [change, parseBase(change.base), parseBase(earlier.base)];
  if (![value, base, first, earlier.value].every(isMapping)) return change;
  const without = mergeValues(earlier.value, value, first).value;
  return { base: canonicalText(mergeValues(value, base, without).value), value };
}

const wholeChange = (row: Override & Change): Change =>
  (row.taken ?? []).filter(({ isAhead }) => isAhead).reduceRight<Change>(withHidden, row);

/** Remembers the fields of a row that these files have without having seen them. `value`: the row beside them. */
function sharedFields(
  files: View,
  key: ResourceKey,
  row: Override & Change,
  value: unknown,
): TakenChange[] {
  const inFiles = baseOf(files, key, value);
  const { base } = withHidden({ base: inFiles, value }, wholeChange(row));
  const { exportNumber = 0 } = files.state;
  return base === inFiles ? [] : [{ base, value, exportNumber, isOpen: true, isAhead: true }];
}

function areIn(whole: unknown, changes: readonly Change[]): boolean {
  if (changes.length === 0) return true;
  const { base, value } = squash(changes);
  return isSame(mergeValues(parseBase(base), value, whole).value, whole);
}

/**
 * A row that was written during the rollout of these files, and has `value` beside them. They have not seen its
 * change even if they agree with it, so it is remembered for their rollback.
 */
export function afterRollout(
  files: View,
  key: ResourceKey,
  row: Override & Change,
  { value, hasNewPool }: { readonly value: unknown; readonly hasNewPool: boolean },
): Rebased {
  const { seen, unseen, change, isForward } = changesOf(files, key, row);
  const shared = isForward ? [] : sharedFields(files, key, row, value);
  // A row that has won a conflict has these files as its base. But a new pool must not outlast its endpoints.
  const isKept =
    hasNewPool || (mergeChange(files, key, change).conflicts.length === 0 && areIn(value, unseen));
  const ahead = isKept ? unseen.filter(({ isOpen }) => !isOpen || shared.length === 0) : [];
  const taken = [...withinLimit(seen), ...ahead, ...shared];
  return { value, wanted: change.value, conflicts: [], taken };
}

/** The changes of a row that these files have seen, the others, and what is to be merged with the files. */
function changesOf(files: View, key: ResourceKey, row: Override & Change) {
  const { exportNumber = 0 } = files.state;
  const all = takenBeside(files, key, row);
  const seen = all.filter((one) => isInExport(one, files.state));
  const others = all.filter((one) => !seen.includes(one));
  const unseen = withOwn(others, ownChange(key, row), exportNumber);
  const isForward = seen.some(({ isAhead }) => isAhead);
  const isBack = others.some(({ isAhead }) => !isAhead);
  const theirs = rowValueIn(files, key);
  const sum = squash(unseen.length > 0 ? unseen : [{ base: canonicalText(theirs), value: theirs }]);
  const inFiles = baseOf(files, key, sum.value);
  // A pool that was deleted beside older files lacks the endpoints in its base.
  const base = isForward && sum.base === canonicalText(theirs) ? inFiles : sum.base;
  const own = isRollback(files.state) || isNewExport(row, exportNumber) ? wholeChange(row) : row;
  // The files in force only happen to agree with these changes, so the row says nothing.
  const isHidden =
    !isChange(own) &&
    others.some(
      (one) => isRollback(files.state) || (one.isOpen && one.exportNumber < exportNumber),
    );
  const isOther = isForward || isBack || isHidden || (isRollback(files.state) && base === inFiles);
  const change = isOther ? { base, value: sum.value } : own;
  return {
    seen: seen.map(({ isAhead: _, ...one }): TakenChange => one),
    unseen: unseen.map(({ isUndone: _, ...one }): TakenChange => ({ ...one, isAhead: true })),
    change: isRollback(files.state) ? withKnownBases(change, others, theirs) : change,
    isBack,
    isForward,
  };
}

/** A sum has the base of its first part. Files do not conflict with it where they have the base of a later one. */
function withKnownBases(sum: Change, parts: readonly Change[], theirs: unknown): Change {
  const [base, value] = [parseBase(sum.base), sum.value];
  if (!isMapping(base) || !isMapping(value) || !isMapping(theirs)) return sum;
  const beganWith = (field: string, part: Change): boolean => {
    const [from, to] = [parseBase(part.base), part.value].map(
      (one) => valueAt(one, [field]) ?? null,
    );
    return isSame(from, theirs[field] ?? null) && !isSame(from, to);
  };
  const known = mergeValues(base, theirs, value)
    .conflicts.map(([field]) => field!)
    .filter((field) => parts.some((part) => beganWith(field, part)));
  const fields = Object.keys({ ...base, ...theirs }).flatMap((field) => {
    const from = known.includes(field) ? theirs : base;
    return field in from ? [[field, from[field]]] : [];
  });
  return { base: canonicalText(Object.fromEntries(fields)), value };
}

/** Files that have a lower number, say the same and are no rollback have lost that number by accident. */
function takenBeside(
  files: View,
  key: ResourceKey,
  row: Override & Change,
): readonly TakenChange[] {
  const { exportNumber = 0 } = files.state;
  if (isRollback(files.state)) return row.taken ?? [];
  const all = (row.taken ?? []).filter((one) => !one.isUndone || isInExport(one, files.state));
  const lost = all.filter((one) => !one.isAhead && !isInExport(one, files.state));
  if (row.base !== baseOf(files, key, row.value) || isCircle(lost, row)) return all;
  if (exportNumber === 0) return all.filter((one) => !lost.includes(one));
  return all.map((one) => (lost.includes(one) ? { ...one, exportNumber } : one));
}

/** Several exports have led back to where they began, so files from before them look like the last one. */
const isCircle = (unseen: readonly TakenChange[], { base }: Change): boolean =>
  unseen.length > 1 && unseen[0]!.base === base;

/** The change of a row without what has returned. */
function ownChange(key: ResourceKey, { base, value, taken = [] }: Override & Change): Change {
  const ahead = taken.filter(({ isAhead }) => isAhead);
  if (ahead.length === 0) return { base, value };
  const from = key.kind === "pools" ? settingsOf(parseBase(base)) : parseBase(base);
  return { base: canonicalText(squash([{ base, value: from }, squash(ahead)]).value), value };
}

/** What no export has is one change, and the last. */
function withOwn(
  unseen: readonly TakenChange[],
  own: Change,
  exportNumber: number,
): readonly TakenChange[] {
  const open = squash([...unseen.filter(({ isOpen }) => isOpen), own]);
  const exported = unseen.filter(({ isOpen }) => !isOpen);
  return isChange(open) ? [...exported, { ...open, exportNumber, isOpen: true }] : exported;
}

function withinLimit(taken: readonly TakenChange[]): readonly TakenChange[] {
  if (taken.length <= TAKEN_MAX) return taken;
  return withinLimit([{ ...taken[0]!, ...squash(taken.slice(0, 2)) }, ...taken.slice(2)]);
}

/** What is remembered beside files that have seen all these changes, and say `theirs`. */
function withUndone(taken: readonly TakenChange[], theirs: unknown): readonly TakenChange[] {
  if (taken.length > 0 && isSame(taken.at(-1)!.value, theirs))
    return taken.map(({ isUndone: _, ...one }) => one);
  const isUndone = theirs === null || taken.some(({ base }) => base === canonicalText(theirs));
  return isUndone ? taken.map((one) => ({ ...one, isUndone })) : taken;
}

function mergeChange(files: View, key: ResourceKey, { base, value }: Change): MergedValue {
  const theirs = rowValueIn(files, key);
  const whole = { value: theirs, conflicts: [[]] };
  if (base === baseOf(files, key, value)) return { value, conflicts: [] };
  // The base of a deleted pool has its endpoints, so an edit of one is a conflict.
  if (value === null && base !== "" && theirs !== null) return whole;
  const from = key.kind === "pools" ? settingsOf(parseBase(base)) : parseBase(base);
  const merged = mergeValues(from, theirs, value);
  if (base !== "" || value === null) return merged;
  // Two new resources may share nothing but their id. An export may lack fields that were set after it.
  return isSame(key.kind === "names" ? theirs : merged.value, value) ? merged : whole;
}

/** As much of a change as the files have; undefined if they have changed something else. */
function takenPart(change: Change, theirs: unknown, { value, conflicts }: MergedValue): unknown {
  if ([change.value, theirs].some((one) => canonicalText(one) === change.base)) return undefined;
  if (change.base === "") return change.value;
  if (conflicts.length > 0) return undefined;
  if (isSame(value, theirs)) return change.value;
  return isSame(value, change.value) && value !== null ? theirs : undefined;
}

/** Changes that were made one after the other, as one. What files did between them is left out. */
function squash(changes: readonly Change[]): Change {
  return changes.reduce((sum, { base, value }) => {
    return { base: sum.base, value: mergeValues(parseBase(base), value, sum.value).value };
  });
}
