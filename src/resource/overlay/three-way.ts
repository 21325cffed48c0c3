// SPDX-License-Identifier: Apache-2.0
/**
 * Merges a change of one resource with other files, field by field. A list is one field.
 *
 * Invariant
 *   unseen-stays  A change that an export has taken up returns with files from before that export: their
 *       author has not seen it, and so has not removed it. If later files have taken it back, it returns only
 *       with a rollback, since files may also lose their number by accident.
 *   seen-is-no-edit  If that export then comes again, it is the base of the merge, so later changes stay.
 */
import { valueAt } from "../place.ts";
import { canonicalText, isMapping } from "../written.ts";
import type { Change, Override, ResourceKey, TakenChange } from "./keys.ts";
import { baseOf, settingsOf, type View, valueIn } from "./view.ts";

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
  const { exportNumber = 0 } = files.state;
  const all = row.taken ?? [];
  const past = all.filter(({ isAhead }) => !isAhead);
  const ahead = all.filter((one) => one.isAhead && one.exportNumber > exportNumber);
  const reached = all.filter((one) => one.isAhead && one.exportNumber <= exportNumber);
  const base = reached.length === 0 ? null : baseWith(files, key, row, reached);
  const taken = base === null ? past : [...past, ...reached.map(({ isAhead: _, ...one }) => one)];
  const rebased = rebaseChanges(files, key, { ...row, base: base ?? row.base, taken });
  const unseen = past.filter((one) => one.exportNumber > exportNumber);
  const hasReturned = row.base !== baseOf(files, key, row.value) || isCircle(unseen, row);
  if (rebased.conflicts.length > 0 || unseen.some(({ isUndone }) => isUndone)) return rebased;
  const rest = [...(hasReturned ? unseen : []), ...ahead].map((one) => ({ ...one, isAhead: true }));
  return { ...rebased, taken: [...rebased.taken, ...rest] };
}

/** Several exports have led back to where they began, so files from before them look like the last one. */
const isCircle = (unseen: readonly TakenChange[], { base }: Change): boolean =>
  unseen.length > 1 && unseen[0]!.base === base;

/** The base of a row with these changes. Null if the files lack the result: what has returned is the API's. */
function baseWith(
  files: View,
  key: ResourceKey,
  { base, value }: Change,
  changes: readonly Change[],
): string | null {
  const from = key.kind === "pools" ? settingsOf(parseBase(base)) : parseBase(base);
  const seen = squash([{ base, value: from }, ...changes]).value;
  const theirs = rowValueIn(files, key);
  if (isSame(seen, theirs)) return baseOf(files, key, value);
  return theirs === null ? null : canonicalText(seen);
}

function rebaseChanges(files: View, key: ResourceKey, row: Override & Change): Rebased {
  const { exportNumber = 0, isRollback = false } = files.state;
  const before = (row.taken ?? []).filter(
    (one) => !one.isUndone || isRollback || one.exportNumber <= exportNumber,
  );
  const seen = before.filter((one) => one.exportNumber <= exportNumber);
  const unseen = before.slice(seen.length);
  const isAsBefore =
    row.base === baseOf(files, key, row.value) &&
    !(isRollback && unseen.length > 0) &&
    !isCircle(unseen, row);
  const change = isAsBefore ? row : squash([...unseen, row]);
  const theirs = rowValueIn(files, key);
  const merged = mergeChange(files, key, change);
  const result = { ...merged, wanted: change.value };
  if (exportNumber === 0) return { ...result, taken: [] };
  if (isAsBefore) {
    const lowered = unseen.map((one) => ({ ...one, exportNumber }));
    return { ...result, taken: [...seen, ...lowered] };
  }
  const value = takenPart(change, theirs, merged);
  if (value === undefined) {
    const isUndone =
      unseen.length === 0 &&
      (theirs === null || seen.some(({ base }) => base === canonicalText(theirs)));
    return { ...result, taken: isUndone ? seen.map((one) => ({ ...one, isUndone })) : seen };
  }
  const taken = [...seen, { exportNumber, base: change.base, value }];
  while (taken.length > TAKEN_MAX)
    taken.splice(0, 2, { ...taken[0]!, ...squash(taken.slice(0, 2)) });
  return { ...result, taken };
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
