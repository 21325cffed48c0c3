// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two values of plain data, without converting them to JSON. For a hundred thousand rows,
 * the conversion would take most of the time, and leave garbage.
 */
import { remembered } from "./remembered.ts";

/**
 * Deep equality. Keys named `except` or `also` are ignored at every depth. A key whose value is
 * undefined counts as absent.
 */
export function sameValue(a: unknown, b: unknown, except?: string, also?: string): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;

  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    for (let i = 0; i < a.length; i += 1) if (!sameValue(a[i], b[i], except, also)) return false;
    return true;
  }

  const [left, right] = [a as Record<string, unknown>, b as Record<string, unknown>];
  for (const key in left) {
    if (key !== except && key !== also && !sameValue(left[key], right[key], except, also))
      return false;
  }
  for (const key in right) {
    if (key === except || key === also) continue;
    if (right[key] !== undefined && left[key] === undefined) return false;
  }
  return true;
}

const compareOnce = remembered((a: object) => remembered((b: object) => sameValue(a, b)));

/**
 * Compares lists of large, immutable values, such as the pools of each policy. The result for each
 * pair of values is cached.
 */
export function sameLargeValues(a: readonly object[], b: readonly object[]): boolean {
  return (
    a.length === b.length && a.every((value, i) => value === b[i] || compareOnce(value)(b[i]!))
  );
}
