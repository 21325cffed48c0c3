// SPDX-License-Identifier: Apache-2.0
/**
 * Lists that are sorted by a key, and the changes between two versions of one.
 *
 * After a small edit the new list has the same objects as the old one, but for a few. These are found
 * by comparing references, which takes a fraction of a millisecond for ten thousand rows.
 */

export type KeyOf<T> = (row: T) => string;

export interface ListChanges<T> {
  /** Keys that the new list lacks, in the order of the old one. */
  readonly removed: readonly string[];
  /** Rows that are new, or other objects than before. Their content may be the same. */
  readonly put: readonly T[];
}

/** For lists that are not sorted, `put` may also have rows that have only moved. */
export function changesOf<T>(
  before: readonly T[],
  after: readonly T[],
  keyOf: KeyOf<T>,
): ListChanges<T> {
  const left: string[] = [];
  const put: T[] = [];
  let j = before === after ? after.length : 0;
  for (let i = j; i < before.length || j < after.length; ) {
    const old = before[i];
    const row = after[j];
    if (old === row) {
      i += 1;
      j += 1;
    } else if (row !== undefined && (old === undefined || keyOf(row) <= keyOf(old))) {
      if (old !== undefined && keyOf(row) === keyOf(old)) i += 1;
      put.push(row);
      j += 1;
    } else {
      left.push(keyOf(old!));
      i += 1;
    }
  }
  const moved = new Set(left.length === 0 ? [] : put.map(keyOf));
  return { removed: left.filter((key) => !moved.has(key)), put };
}

/** The list after the changes; the same list if there are none. */
export function withChanges<T>(
  list: readonly T[],
  { removed, put }: ListChanges<T>,
  keyOf: KeyOf<T>,
): readonly T[] {
  if (removed.length + put.length === 0) return list;
  const next = list.slice();
  const replace = (key: string, ...rows: T[]): void => {
    const at = placeOf(next, key, keyOf);
    next.splice(at, at < next.length && keyOf(next[at]!) === key ? 1 : 0, ...rows);
  };
  for (const key of removed) replace(key);
  for (const row of put) replace(keyOf(row), row);
  return next;
}

/** Gives the rows that pass `test`, of one version of a list after the other. Only new rows are tested. */
export function createFilter<T>(
  keyOf: KeyOf<T>,
  test: (row: T) => boolean,
): (list: readonly T[]) => ReadonlyMap<string, T> {
  const passed = new Map<string, T>();
  let before: readonly T[] = [];
  return (list) => {
    const { removed, put } = changesOf(before, list, keyOf);
    before = list;
    for (const key of removed) passed.delete(key);
    for (const row of put) {
      if (test(row)) passed.set(keyOf(row), row);
      else passed.delete(keyOf(row));
    }
    return passed;
  };
}

export function findRow<T>(list: readonly T[], key: string, keyOf: KeyOf<T>): T | undefined {
  const row = list[placeOf(list, key, keyOf)];
  return row !== undefined && keyOf(row) === key ? row : undefined;
}

/** Index of the first row whose key is not less than `key`. */
function placeOf<T>(list: readonly T[], key: string, keyOf: KeyOf<T>): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keyOf(list[middle]!) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
