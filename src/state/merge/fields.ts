// SPDX-License-Identifier: Apache-2.0
/**
 * Merges two versions of one value against their common base, field by field. A value is JSON: a mapping has fields, and
 * anything else, also a list, is one field. Null means that there is no such item or field.
 *
 * Example: the base is `{v4: .1, weight: 1}`. The API sets `weight: 5`, and the file sets `v4: .2`. The result has both.
 * Had the file set `weight: 3`, that field would be a conflict.
 */

import { canonicalText, isMapping } from "../../steering/resource/written.ts";

/** The names that lead to a field. */
export type FieldPath = readonly string[];

export const WHOLE_VALUE: FieldPath = [];

export interface Difference {
  readonly before: unknown;
  readonly after: unknown;
}

export const isSame = (a: unknown, b: unknown): boolean => canonicalText(a) === canonicalText(b);

export const isEffective = ({ before, after }: Difference): boolean => !isSame(before, after);

export const readField = (value: unknown, name: string): unknown =>
  (isMapping(value) && Object.hasOwn(value, name) ? value[name] : null) ?? null;

export const isSameAt = (path: FieldPath, a: unknown, b: unknown): boolean =>
  isSame(path.reduce(readField, a), path.reduce(readField, b));

/** Whether one path begins with the other. */
export const overlap = (a: FieldPath, b: FieldPath): boolean =>
  a.every((name, i) => i >= b.length || name === b[i]);

export const hasConflictIn = (conflicts: readonly FieldPath[], name: string): boolean =>
  conflicts.some((path) => path.length === 0 || path[0] === name);

const listFields = (...values: readonly unknown[]): string[] =>
  Object.keys(Object.assign({}, ...values));

/** Sets the fields that the difference changes, whatever `value` has there. */
export function applyDifference(value: unknown, { before, after }: Difference): unknown {
  if (isSame(before, after)) return value;
  if (!isMapping(value) || !isMapping(before) || !isMapping(after) || isSame(value, before))
    return after;

  const fields: [string, unknown][] = [];
  for (const name of listFields(value, after)) {
    const difference = { before: readField(before, name), after: readField(after, name) };
    const field = applyDifference(readField(value, name), difference);
    // A key that was written with the value null stays, so that a later check can report it, as in `records: {TXT: null}`.
    if (field !== null || value[name] === null || after[name] === null) fields.push([name, field]);
  }
  return Object.fromEntries(fields);
}

export const reverse = ({ before, after }: Difference): Difference => ({
  before: after,
  after: before,
});

/**
 * Joins differences, the oldest first. Each field gets the value before its first change and the value after its last.
 * Example: 1 to 2, and later 5 to 3, give 1 to 3. The step from 2 to 5 was an edit of the file, and is left out.
 */
export function sumDifferences(differences: readonly Difference[]): Difference {
  const before = differences.map(reverse).reduceRight(applyDifference, differences.at(-1)!.after);
  return { before, after: differences.reduce(applyDifference, before) };
}

export interface MergedFields {
  readonly value: unknown;
  /** The fields that both sides have changed, to different values. They have the value of the file. */
  readonly conflicts: readonly FieldPath[];
}

export function mergeFields(inFile: unknown, { before, after }: Difference): MergedFields {
  if (isSame(before, after) || isSame(inFile, after)) return { value: inFile, conflicts: [] };
  if (isSame(inFile, before)) return { value: after, conflicts: [] };
  if (!isMapping(inFile) || !isMapping(after)) return { value: inFile, conflicts: [WHOLE_VALUE] };

  const fields = listFields(inFile, after).map((name) => {
    const difference = { before: readField(before, name), after: readField(after, name) };
    return { name, ...mergeFields(readField(inFile, name), difference) };
  });
  const written = fields.filter(
    ({ name, value }) => value !== null || inFile[name] === null || after[name] === null,
  );
  return {
    value: Object.fromEntries(written.map(({ name, value }) => [name, value])),
    conflicts: fields.flatMap(({ name, conflicts }) => conflicts.map((path) => [name, ...path])),
  };
}

/** Returns the difference without the fields that fail the test: they get their value from `after` in `before` too. */
export function keepFields<D extends Difference>(
  difference: D,
  test: (path: FieldPath) => boolean,
): D {
  const restrict = (before: unknown, after: unknown, path: FieldPath): unknown => {
    if (isSame(before, after)) return after;
    if (!isMapping(before) || !isMapping(after)) return test(path) ? before : after;

    const fields: [string, unknown][] = [];
    for (const name of listFields(before, after)) {
      const field = restrict(readField(before, name), readField(after, name), [...path, name]);
      if (field !== null || after[name] === null) fields.push([name, field]);
    }
    return Object.fromEntries(fields);
  };
  return { ...difference, before: restrict(difference.before, difference.after, []) };
}
