// SPDX-License-Identifier: Apache-2.0
/**
 * Lists that are sorted by a key, and the changes between two versions of one.
 *
 * After a small edit the new list has the same objects as the old one, but for a few. These are found
 * by comparing references, which takes a fraction of a millisecond for ten thousand rows. A list that
 * `withChanges` has made needs no comparison with the one that it was made from.
 */

export type KeyOf<T> = (row: T) => string;

export interface ListChanges<T> {
  /** Keys that the new list lacks, in the order of the old one. */
  readonly removed: readonly string[];
  /** Rows that are new, or other objects than before. Their content may be the same. */
  readonly put: readonly T[];
}

/** The last change of a list. It does not refer to the list before, which may then be collected. */
interface Step {
  readonly from: symbol;
  readonly changes: ListChanges<unknown>;
}

const marks = new WeakMap<readonly unknown[], symbol>();
const steps = new WeakMap<readonly unknown[], Step>();

/** For lists that are not sorted, `put` may also have rows that have only moved. */
export function changesOf<T>(
  before: readonly T[],
  after: readonly T[],
  keyOf: KeyOf<T>,
): ListChanges<T> {
  const step = steps.get(after);
  if (step !== undefined && step.from === marks.get(before)) return step.changes as ListChanges<T>;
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
  const edits = editsOf(list, { removed, put }, keyOf);
  if (edits.length === 0) return list;
  const next = edited(list, edits);
  const from = marks.get(list) ?? Symbol();
  marks.set(list, from);
  const changes = {
    removed: edits.flatMap(({ key, rows }) => (rows.length === 0 ? key : [])),
    put: edits.flatMap(({ rows }) => rows),
  };
  steps.set(next, { from, changes });
  return next;
}

/** At the index `at`, `count` rows are replaced by `rows`. Both are one row or none. */
interface Edit<T> {
  readonly key: string;
  readonly at: number;
  readonly count: number;
  readonly rows: readonly T[];
}

/** In the order of the list, without those that change nothing. */
function editsOf<T>(
  list: readonly T[],
  { removed, put }: ListChanges<T>,
  keyOf: KeyOf<T>,
): Edit<T>[] {
  const wanted = new Map<string, T | undefined>(removed.map((key) => [key, undefined]));
  for (const row of put) wanted.set(keyOf(row), row);
  return [...wanted.keys()].sort().flatMap((key) => {
    const at = placeOf(list, key, keyOf);
    const old = at < list.length && keyOf(list[at]!) === key ? list[at] : undefined;
    const row = wanted.get(key);
    if (old === row) return [];
    return { key, at, count: old === undefined ? 0 : 1, rows: row === undefined ? [] : [row] };
  });
}

function edited<T>(list: readonly T[], edits: readonly Edit<T>[]): T[] {
  const [first] = edits;
  // One copy of memory, which is several times faster than the loop.
  if (edits.length === 1) return list.toSpliced(first!.at, first!.count, ...first!.rows);
  const size = edits.reduce((sum, { count, rows }) => sum - count + rows.length, list.length);
  const next = new Array<T>(size);
  let from = 0;
  let to = 0;
  for (const { at, count, rows } of edits) {
    while (from < at) next[to++] = list[from++]!;
    for (const row of rows) next[to++] = row;
    from += count;
  }
  while (to < size) next[to++] = list[from++]!;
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

/** The rows whose keys are greater than `key`. */
export function* rowsAfter<T>(list: readonly T[], key: string, keyOf: KeyOf<T>): Generator<T> {
  for (let at = placeOf(list, key, keyOf); at < list.length; at += 1) {
    if (keyOf(list[at]!) !== key) yield list[at]!;
  }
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
