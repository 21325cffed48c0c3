// SPDX-License-Identifier: Apache-2.0
/**
 * Merges two versions of a steering resource against their common base, field by field. A list is one field.
 *
 * Example: the base is `{v4: .1, weight: 1}`. The API sets `weight: 5`, and the files set `v4: .2`. The result has
 * both. Had the files set `weight: 3`, that field would be a conflict.
 *
 * Throughout this folder, a value of null means that there is no such resource.
 */
import type { Change, ResourceKey } from "../../../steering/resource/overlay/keys.ts";
import {
  computeOverrideBase,
  findValueInView,
  omitPoolEndpoints,
  type View,
} from "../../../steering/resource/overlay/view.ts";
import { valueAt } from "../../../steering/resource/place.ts";
import { canonicalText, isMapping } from "../../../steering/resource/written.ts";

export interface MergedValue {
  /** Null if there is none. */
  readonly value: unknown;
  /** The paths of the fields that both have changed, to different values. An empty path means the whole resource. */
  readonly conflicts: readonly (readonly string[])[];
}

export const isSame = (a: unknown, b: unknown): boolean => canonicalText(a) === canonicalText(b);

/** A base is stored as canonical JSON, or "" if the resource did not exist. */
export const parseBase = (base: string): unknown => (base === "" ? null : JSON.parse(base));

export const readField = (value: unknown, name: string): unknown => valueAt(value, [name]) ?? null;

/** Merges `winner` and `other`, which both derive from `base`. `winner` decides conflicts. */
export function mergeValues(base: unknown, winner: unknown, other: unknown): MergedValue {
  if (isSame(other, base) || isSame(other, winner)) return { value: winner, conflicts: [] };
  if (isSame(winner, base)) return { value: other, conflicts: [] };
  // Both sides have changed the value. Only mappings can be merged further, field by field.
  if (!isMapping(winner) || !isMapping(other)) return { value: winner, conflicts: [[]] };

  const fields = Object.keys({ ...winner, ...other }).map((name) => ({
    name,
    ...mergeValues(readField(base, name), readField(winner, name), readField(other, name)),
  }));

  // A field whose merged value is null is dropped, unless a side has written that key without a
  // value. Such a key may mean something, as in `records`.
  const kept = fields.filter(
    ({ name, value }) => value !== null || winner[name] === null || other[name] === null,
  );
  return {
    value: Object.fromEntries(kept.map(({ name, value }) => [name, value])),
    conflicts: fields.flatMap(({ name, conflicts }) => conflicts.map((path) => [name, ...path])),
  };
}

/**
 * Converts a value to the form of a row. The row of a pool has no endpoints, since each has a row
 * of its own.
 */
export const toRowValue = (key: ResourceKey, value: unknown): unknown =>
  key.kind === "pools" ? omitPoolEndpoints(value) : value;

export function rowValueIn(files: View, key: ResourceKey): unknown {
  return toRowValue(key, findValueInView(files, key));
}

/** Merges one change with the files, which win conflicts. */
export function mergeChange(files: View, key: ResourceKey, { base, value }: Change): MergedValue {
  const fileValue = rowValueIn(files, key);
  const wholeConflict = { value: fileValue, conflicts: [[]] };
  // The files still have the base, so they have not touched the resource.
  if (base === computeOverrideBase(files, key, value)) return { value, conflicts: [] };

  // The base of a deleted pool includes its endpoints, so an edit of an endpoint is a conflict too.
  const isDeletion = value === null && base !== "";
  if (isDeletion && fileValue !== null) return wholeConflict;

  const merged = mergeValues(toRowValue(key, parseBase(base)), fileValue, value);
  const isCreation = value !== null && base === "";
  if (!isCreation) return merged;

  // Both sides have added the resource, so they have no common base. That is no conflict only if
  // the merge gives the API's value: the API may have more fields, since an export lacks those that
  // were set after it, but the files may not. A steered name must be equal on both sides.
  return isSame(key.kind === "names" ? fileValue : merged.value, value) ? merged : wholeConflict;
}

/**
 * Joins consecutive changes into one, which has the base of the first. Each later change wins for
 * the fields that it sets. Edits of the files between the changes are left out.
 */
export function squashChanges(changes: readonly Change[]): Change {
  return changes.reduce((sum, { base, value }) => {
    return { base: sum.base, value: mergeValues(parseBase(base), value, sum.value).value };
  });
}

/**
 * Whether `whole` has every field as these changes have set it, so that applying them changes
 * nothing.
 */
export function containsChanges(whole: unknown, changes: readonly Change[]): boolean {
  if (changes.length === 0) return true;

  const { base, value } = squashChanges(changes);
  return isSame(mergeValues(parseBase(base), value, whole).value, whole);
}
