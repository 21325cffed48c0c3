// SPDX-License-Identifier: Apache-2.0
/**
 * Lists that are sorted by a key, and the changes between two versions of one.
 *
 * After a small edit the new list has the same objects as the old one, but for a few. These are found
 * by comparing references, which takes a fraction of a millisecond for ten thousand rows.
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
  /** Rows that are new, or other objects than before. Their content may be the same. */
  readonly put: readonly T[];
}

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

/** For lists that are not sorted, `put` may also have rows that have only moved. */
export function changesOf<T>(
  before: SortedList<T>,
  after: SortedList<T>,
  keyOf: KeyOf<T>,
): ListChanges<T> {
  if (before.length === 0 && Array.isArray(after)) return { removed: [], put: after };
  const left: string[] = [];
  const put: T[] = [];
  const [olds, rows] = before === after ? [[], []] : unshared(pagesOf(before), pagesOf(after));
  for (let i = 0, j = 0; i < olds.length || j < rows.length; ) {
    const old = olds[i];
    const row = rows[j];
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

/** For each row of `after`: the index of the same object in `before`, or -1. A row that has moved may count as new. */
export function alignRows<T>(
  before: readonly T[],
  after: readonly T[],
  keyOf: KeyOf<T>,
): Int32Array {
  const places = new Int32Array(after.length).fill(-1);
  for (let i = 0, j = 0; i < before.length && j < after.length; ) {
    if (before[i] === after[j]) places[j++] = i++;
    else if (keyOf(after[j]!) <= keyOf(before[i]!)) j += 1;
    else i += 1;
  }
  return places;
}

/** For each of two lists, the rows of the pages that the other one lacks. */
function unshared<T>(a: readonly Page<T>[], b: readonly Page<T>[]): [Page<T>, Page<T>] {
  // Most changes touch one page, which is found without a set.
  const count = Math.min(a.length, b.length);
  let first = 0;
  while (first < count && a[first] === b[first]) first += 1;
  let last = 0;
  while (first + last < count && a[a.length - 1 - last] === b[b.length - 1 - last]) last += 1;
  const [ofA, ofB] = [a.slice(first, a.length - last), b.slice(first, b.length - last)];
  return [rowsOnlyIn(ofA, new Set(ofB)), rowsOnlyIn(ofB, new Set(ofA))];
}

function rowsOnlyIn<T>(pages: readonly Page<T>[], others: ReadonlySet<Page<T>>): Page<T> {
  const own = pages.filter((page) => !others.has(page));
  // Many times quicker than flat().
  return own.length === 1 ? own[0]! : ([] as T[]).concat(...own);
}

/** The list after the changes, in pages if it is long; the same list if there are none. */
export function withChanges<T>(
  list: SortedList<T>,
  changes: ListChanges<T>,
  keyOf: KeyOf<T>,
): SortedList<T> {
  const { put } = changes;
  if (list.length === 0 && put.length > PAGE_ROWS_MAX && isAscending(put, keyOf))
    return new PagedList(cut(put));
  const pages = pagesOf(list);
  const next = [...pages];
  let isSame = true;
  const byPage = Map.groupBy(editsOf(changes, keyOf), ([key]) => pageOf(pages, key, keyOf));
  // From the end, so that the pages before keep their places.
  for (const [at, edits] of [...byPage].reverse()) {
    const page = edited(pages[at]!, edits, keyOf);
    if (page === pages[at]) continue;
    next.splice(at, 1, ...cut(page));
    isSame = false;
  }
  if (isSame) return list;
  return next.length > 1 ? new PagedList(next) : (next[0] ?? []);
}

function isAscending<T>(rows: readonly T[], keyOf: KeyOf<T>): boolean {
  return rows.every((row, i) => i === 0 || keyOf(rows[i - 1]!) < keyOf(row));
}

/** The same for a list that has to stay an array. It is copied as a whole. */
export function arrayWithChanges<T>(
  list: readonly T[],
  changes: ListChanges<T>,
  keyOf: KeyOf<T>,
): readonly T[] {
  return edited(list, editsOf(changes, keyOf), keyOf);
}

/** Without a row the key is removed. */
type Edit<T> = readonly [key: string, row: T | undefined];

/** In the order of their keys. */
function editsOf<T>({ removed, put }: ListChanges<T>, keyOf: KeyOf<T>): Edit<T>[] {
  const wanted = new Map<string, T | undefined>(removed.map((key) => [key, undefined]));
  for (const row of put) wanted.set(keyOf(row), row);
  return [...wanted].sort((a, b) => (a[0] < b[0] ? -1 : 1));
}

/** The same page if the edits change nothing. */
function edited<T>(page: Page<T>, edits: readonly Edit<T>[], keyOf: KeyOf<T>): Page<T> {
  const next: T[] = [];
  let from = 0;
  for (const [key, row] of edits) {
    const at = placeOf(page, key, keyOf);
    const old = at < page.length && keyOf(page[at]!) === key ? page[at] : undefined;
    if (old === row) continue;
    while (from < at) next.push(page[from++]!);
    if (row !== undefined) next.push(row);
    if (old !== undefined) from += 1;
  }
  return from + next.length === 0 ? page : next.concat(page.slice(from));
}

function cut<T>(page: Page<T>): Page<T>[] {
  if (page.length <= PAGE_ROWS_MAX) return page.length === 0 ? [] : [page];
  const count = Math.floor(page.length / (PAGE_ROWS_MAX / 2));
  const startOf = (i: number): number => Math.floor((i * page.length) / count);
  return Array.from({ length: count }, (_, i) => page.slice(startOf(i), startOf(i + 1)));
}

/** Gives the rows that pass `test`, of one version of a list after the other. Only new rows are tested. */
export function createFilter<T>(
  keyOf: KeyOf<T>,
  test: (row: T) => boolean,
): (list: SortedList<T>) => ReadonlyMap<string, T> {
  const passed = new Map<string, T>();
  let before: SortedList<T> = [];
  return (list) => {
    const { removed, put } = changesOf(before, list, keyOf);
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
  /** It may have left the list since, so only what is described may be read. */
  readonly sample: T;
  readonly count: number;
}

/** Counts the kinds of rows, of one version of a list after the other. Only rows that come or go are described. */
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
    const places = alignRows(before, list, keyOf);
    let next = 0;
    for (let i = 0; i < list.length; i += 1) {
      const place = places[i]!;
      if (place < 0) add(list[i]!, 1);
      for (; next <= place; next += 1) if (next < place) add(before[next]!, -1);
    }
    for (; next < before.length; next += 1) add(before[next]!, -1);

    before = list;
    return [...kinds.values()];
  };
}

/** Gives what `select` finds in each page of a list. A page that versions share is searched once. */
export function createPageSearch<T, Found>(
  select: (rows: readonly T[]) => readonly Found[],
): (list: SortedList<T>) => Found[] {
  const searchPage = remembered(select);
  return (list) => pagesOf(list).flatMap((page) => searchPage(page));
}

export function findRow<T>(list: SortedList<T>, key: string, keyOf: KeyOf<T>): T | undefined {
  const pages = pagesOf(list);
  const page = pages[pageOf(pages, key, keyOf)]!;
  const row = page[placeOf(page, key, keyOf)];
  return row !== undefined && keyOf(row) === key ? row : undefined;
}

/** The rows whose keys are greater than `key`. */
export function* rowsAfter<T>(list: SortedList<T>, key: string, keyOf: KeyOf<T>): Generator<T> {
  const pages = pagesOf(list);
  for (const page of pages.slice(pageOf(pages, key, keyOf))) {
    for (let at = placeOf(page, key, keyOf); at < page.length; at += 1) {
      if (keyOf(page[at]!) !== key) yield page[at]!;
    }
  }
}

/** Index of the page that a key belongs into. */
function pageOf<T>(pages: readonly Page<T>[], key: string, keyOf: KeyOf<T>): number {
  if (pages.length === 1) return 0;
  const lastKeyOf = (page: Page<T>): string => keyOf(page[page.length - 1]!);
  return Math.min(pages.length - 1, placeOf(pages, key, lastKeyOf));
}

/** Index of the first row whose key is not less than `key`. */
export function placeOf<T>(list: readonly T[], key: string, keyOf: KeyOf<T>): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keyOf(list[middle]!) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
