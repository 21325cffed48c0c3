// SPDX-License-Identifier: Apache-2.0
/**
 * Immutable lists that are sorted by a key, with functions to find and to apply the changes between
 * two versions.
 *
 * After a small edit, the new list has nearly the same objects as the old one. The few others are
 * found by comparing references, which takes a fraction of a millisecond for ten thousand rows.
 *
 * A long list that changes often is kept in pages. Its versions share all pages that a change has not
 * touched, so neither the change nor the comparison looks at the other rows.
 */

import { remembered } from "./remembered.ts";

export type KeyOf<T> = (row: T) => string;

/** An array, or a list in pages. To send it to another thread or to save it, make an array of it. */
export interface SortedList<T> extends Iterable<T> {
  readonly length: number;
}

export interface ListChanges<T> {
  /** Keys that the new list lacks, in the order of the old one. */
  readonly removed: readonly string[];
  /** Rows that are new, or are different objects than before, even if their content is the same. */
  readonly put: readonly T[];
}

export const NO_CHANGES: ListChanges<never> = { removed: [], put: [] };

type Page<T> = readonly T[];

/** A longer page is cut into pieces of about half of this. */
const PAGE_ROWS_MAX = 512;

class PagedList<T> implements SortedList<T> {
  /** None is empty. */
  readonly pages: readonly Page<T>[];
  readonly length: number;

  constructor(pages: readonly Page<T>[]) {
    this.pages = pages;
    this.length = pages.reduce((sum, { length }) => sum + length, 0);
  }

  *[Symbol.iterator](): Iterator<T> {
    for (const page of this.pages) yield* page;
  }
}

function pagesOf<T>(list: SortedList<T>): readonly Page<T>[] {
  return list instanceof PagedList ? list.pages : [list as Page<T>];
}

/**
 * Finds the changes from `before` to `after`. For lists that are not sorted, `put` may also have
 * rows that have only moved.
 */
export function diffSortedLists<T>(
  before: SortedList<T>,
  after: SortedList<T>,
  keyOf: KeyOf<T>,
): ListChanges<T> {
  if (before.length === 0 && Array.isArray(after)) return { removed: [], put: after };

  const missingKeys: string[] = [];
  const put: T[] = [];
  const [oldRows, newRows] =
    before === after ? [[], []] : listUnsharedRows(pagesOf(before), pagesOf(after));
  // Walks both lists in key order, with three cases. The same object is skipped. A new row that
  // does not sort after the old one is put, and replaces the old one if their keys are equal.
  // Otherwise the old row is missing.
  for (let i = 0, j = 0; i < oldRows.length || j < newRows.length; ) {
    const old = oldRows[i];
    const row = newRows[j];
    if (old === row) {
      i += 1;
      j += 1;
    } else if (row !== undefined && (old === undefined || keyOf(row) <= keyOf(old))) {
      if (old !== undefined && keyOf(row) === keyOf(old)) i += 1;
      put.push(row);
      j += 1;
    } else {
      missingKeys.push(keyOf(old!));
      i += 1;
    }
  }

  // In an unsorted list, a key can be missing at one place and put at another. It is not removed
  // then.
  const moved = new Set(missingKeys.length === 0 ? [] : put.map(keyOf));
  return { removed: missingKeys.filter((key) => !moved.has(key)), put };
}

/** For each row of `after`: the index of the same object in `before`, or -1. A row that has moved may count as new. */
export function alignRows<T>(
  before: readonly T[],
  after: readonly T[],
  keyOf: KeyOf<T>,
): Int32Array {
  const oldIndexes = new Int32Array(after.length).fill(-1);
  for (let i = 0, j = 0; i < before.length && j < after.length; ) {
    if (before[i] === after[j]) oldIndexes[j++] = i++;
    else if (keyOf(after[j]!) <= keyOf(before[i]!)) j += 1;
    else i += 1;
  }
  return oldIndexes;
}

/** For each of two lists, the rows of the pages that the other one lacks. */
function listUnsharedRows<T>(a: readonly Page<T>[], b: readonly Page<T>[]): [Page<T>, Page<T>] {
  // Counts the pages that both lists share at their start (`first`) and at their end (`last`). Most
  // changes touch one page, which is found in this way.
  const count = Math.min(a.length, b.length);
  let first = 0;
  while (first < count && a[first] === b[first]) first += 1;
  let last = 0;
  while (first + last < count && a[a.length - 1 - last] === b[b.length - 1 - last]) last += 1;

  const [middleOfA, middleOfB] = [a.slice(first, a.length - last), b.slice(first, b.length - last)];
  return [rowsOnlyIn(middleOfA, new Set(middleOfB)), rowsOnlyIn(middleOfB, new Set(middleOfA))];
}

function rowsOnlyIn<T>(pages: readonly Page<T>[], others: ReadonlySet<Page<T>>): Page<T> {
  const exclusive = pages.filter((page) => !others.has(page));
  // Many times quicker than flat().
  return exclusive.length === 1 ? exclusive[0]! : ([] as T[]).concat(...exclusive);
}

/**
 * Returns the list with the changes applied, in pages if it is long. Without any change it returns
 * the same list.
 */
export function withChanges<T>(
  list: SortedList<T>,
  changes: ListChanges<T>,
  keyOf: KeyOf<T>,
): SortedList<T> {
  const { put } = changes;
  if (list.length === 0 && put.length > PAGE_ROWS_MAX && isAscending(put, keyOf))
    return new PagedList(splitPage(put));

  const pages = pagesOf(list);
  const next = [...pages];
  let isSame = true;
  const byPage = Map.groupBy(toSortedEdits(changes, keyOf), ([key]) =>
    findPageIndex(pages, key, keyOf),
  );
  // The pages are replaced from the end, so that the indexes of earlier ones stay valid.
  for (const [pageIndex, edits] of [...byPage].reverse()) {
    const page = applyEdits(pages[pageIndex]!, edits, keyOf);
    if (page === pages[pageIndex]) continue;
    next.splice(pageIndex, 1, ...splitPage(page));
    isSame = false;
  }

  if (isSame) return list;
  return next.length > 1 ? new PagedList(next) : (next[0] ?? []);
}

function isAscending<T>(rows: readonly T[], keyOf: KeyOf<T>): boolean {
  return rows.every((row, i) => i === 0 || keyOf(rows[i - 1]!) < keyOf(row));
}

/** Like `withChanges`, for a list that must stay an array. It is copied as a whole. */
export function arrayWithChanges<T>(
  list: readonly T[],
  changes: ListChanges<T>,
  keyOf: KeyOf<T>,
): readonly T[] {
  return applyEdits(list, toSortedEdits(changes, keyOf), keyOf);
}

/** An undefined row removes the key. */
type Edit<T> = readonly [key: string, row: T | undefined];

/** Converts changes to edits, sorted by key. */
function toSortedEdits<T>({ removed, put }: ListChanges<T>, keyOf: KeyOf<T>): Edit<T>[] {
  const wanted = new Map<string, T | undefined>(removed.map((key) => [key, undefined]));
  for (const row of put) wanted.set(keyOf(row), row);
  return [...wanted].sort((a, b) => (a[0] < b[0] ? -1 : 1));
}

/** Applies sorted edits to a page. Returns the same page if they change nothing. */
function applyEdits<T>(page: Page<T>, edits: readonly Edit<T>[], keyOf: KeyOf<T>): Page<T> {
  const next: T[] = [];
  // The rows of `page` before this index are already copied or dropped.
  let from = 0;
  for (const [key, row] of edits) {
    const index = findLowerBound(page, key, keyOf);
    const old = index < page.length && keyOf(page[index]!) === key ? page[index] : undefined;
    if (old === row) continue;
    while (from < index) next.push(page[from++]!);
    if (row !== undefined) next.push(row);
    if (old !== undefined) from += 1;
  }
  // If nothing was copied, added or dropped, no edit has had an effect.
  return from + next.length === 0 ? page : next.concat(page.slice(from));
}

function splitPage<T>(page: Page<T>): Page<T>[] {
  if (page.length <= PAGE_ROWS_MAX) return page.length === 0 ? [] : [page];
  const count = Math.floor(page.length / (PAGE_ROWS_MAX / 2));
  const startOf = (i: number): number => Math.floor((i * page.length) / count);
  return Array.from({ length: count }, (_, i) => page.slice(startOf(i), startOf(i + 1)));
}

/**
 * Returns a function that filters successive versions of a list, and gives the passing rows by key.
 * It tests only the rows that have changed since its last call.
 */
export function createFilter<T>(
  keyOf: KeyOf<T>,
  test: (row: T) => boolean,
): (list: SortedList<T>) => ReadonlyMap<string, T> {
  const passed = new Map<string, T>();
  let before: SortedList<T> = [];
  return (list) => {
    const { removed, put } = diffSortedLists(before, list, keyOf);
    before = list;
    for (const key of removed) passed.delete(key);
    for (const row of put) {
      if (test(row)) passed.set(keyOf(row), row);
      else if (passed.size > 0) passed.delete(keyOf(row));
    }
    return passed;
  };
}

/** Rows with the same description. */
export interface Kind<T> {
  /**
   * One such row. It may have left the list since, so read only the fields that its description
   * covers.
   */
  readonly sample: T;
  readonly count: number;
}

/**
 * Returns a function that counts the kinds of rows in successive versions of a list. It describes
 * only the rows that were added or removed since its last call.
 */
export function createKindCounter<T>(
  keyOf: KeyOf<T>,
  describe: (row: T) => string,
): (list: readonly T[]) => Kind<T>[] {
  const kinds = new Map<string, Kind<T>>();
  const add = (row: T, step: number): void => {
    const text = describe(row);
    const { sample, count } = kinds.get(text) ?? { sample: row, count: 0 };
    if (count + step === 0) kinds.delete(text);
    else kinds.set(text, { sample, count: count + step });
  };

  let before: readonly T[] = [];
  return (list) => {
    const oldIndexes = alignRows(before, list, keyOf);
    // The first index of `before` that is not handled yet.
    let next = 0;
    for (let i = 0; i < list.length; i += 1) {
      const oldIndex = oldIndexes[i]!;
      if (oldIndex < 0) add(list[i]!, 1);
      // The old rows that were skipped on the way to this row have been removed.
      for (; next <= oldIndex; next += 1) if (next < oldIndex) add(before[next]!, -1);
    }
    for (; next < before.length; next += 1) add(before[next]!, -1);

    before = list;
    return [...kinds.values()];
  };
}

/**
 * Returns a function that runs `select` on each page of a list, and joins the results. A page that
 * versions share is searched only once.
 */
export function createPageSearch<T, Found>(
  select: (rows: readonly T[]) => readonly Found[],
): (list: SortedList<T>) => Found[] {
  const searchPage = remembered(select);
  return (list) => pagesOf(list).flatMap((page) => searchPage(page));
}

export function findRow<T>(list: SortedList<T>, key: string, keyOf: KeyOf<T>): T | undefined {
  const pages = pagesOf(list);
  const page = pages[findPageIndex(pages, key, keyOf)]!;
  const row = page[findLowerBound(page, key, keyOf)];
  return row !== undefined && keyOf(row) === key ? row : undefined;
}

/** The rows whose keys are greater than `key`. */
export function* rowsAfter<T>(list: SortedList<T>, key: string, keyOf: KeyOf<T>): Generator<T> {
  const pages = pagesOf(list);
  for (const page of pages.slice(findPageIndex(pages, key, keyOf))) {
    for (let index = findLowerBound(page, key, keyOf); index < page.length; index += 1) {
      if (keyOf(page[index]!) !== key) yield page[index]!;
    }
  }
}

/** Returns the index of the page in which a key belongs. */
function findPageIndex<T>(pages: readonly Page<T>[], key: string, keyOf: KeyOf<T>): number {
  if (pages.length === 1) return 0;
  const lastKeyOf = (page: Page<T>): string => keyOf(page[page.length - 1]!);
  return Math.min(pages.length - 1, findLowerBound(pages, key, lastKeyOf));
}

/** Index of the first row whose key is not less than `key`. */
export function findLowerBound<T>(list: readonly T[], key: string, keyOf: KeyOf<T>): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keyOf(list[middle]!) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
