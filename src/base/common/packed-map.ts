// SPDX-License-Identifier: Apache-2.0
/**
 * A sorted map with very many keys and few different values, without an object for each entry.
 *
 * The entries are kept in pages, and the keys of a page, some hundreds, are one string. Pages are
 * plain data, so a map can be saved or sent to other threads at the speed of a copy. Maps are
 * immutable. Versions of a map share the pages that a change has not touched, and a comparison
 * skips these.
 *
 * Invariants
 *   P1  Keys are printable ASCII, and ascend over all pages. No page is empty.
 *   P2  A page ends at a key with a certain hash. So equal entries give equal pages, in whatever
 *       order they were added, and two maps that differ in one entry differ in one or two pages.
 *   P3  Values are plain data and never undefined. Those with equal JSON count as one.
 */

import { mixHash } from "./hash.ts";
import { getOrCompute, remembered } from "./remembered.ts";
import { sameValue } from "./same-value.ts";
import { scratchOctets, scratchWords } from "./slab.ts";

export interface Page<T> {
  /** The keys in order, each followed by a newline. */
  readonly keys: string;
  /** The distinct values. */
  readonly values: readonly T[];
  /**
   * A character for each key: its code is an index into `values`. For example, the entries a=X, b=Y
   * and c=X have the values [X, Y] and the codes 0, 1, 0.
   */
  readonly valueAt: string;
}

export type PackedMap<T> = readonly Page<T>[];

/** The mean number of keys in a page. It must be a power of two. */
const PAGE_KEYS_MEAN = 512;
/** Only keys that were chosen for their hashes reach this limit. */
const PAGE_KEYS_MAX = 32 * PAGE_KEYS_MEAN;

export function sizeOf(map: PackedMap<unknown>): number {
  return map.reduce((sum, { valueAt }) => sum + valueAt.length, 0);
}

/** Returns the values of all pages. Equal values may appear several times, as different objects. */
export function valuesOf<T>(map: PackedMap<T>): ReadonlySet<T> {
  const all = new Set<T>();
  for (const { values } of map) for (const value of values) all.add(value);
  return all;
}

/**
 * Caches the split keys of recent pages, so that lookups in key order split each page only once.
 */
const recentKeyLists = new Map<string, readonly string[]>();
const RECENT_MAX = 8;

export function keysOfPage({ keys }: Page<unknown>): readonly string[] {
  const known = recentKeyLists.get(keys);
  if (known !== undefined) return known;

  if (recentKeyLists.size === RECENT_MAX) recentKeyLists.clear();
  const list = keys.slice(0, -1).split("\n");
  recentKeyLists.set(keys, list);
  return list;
}

const valueIn = <T>({ values, valueAt }: Page<T>, index: number): T =>
  values[valueAt.charCodeAt(index)]!;
const firstKey = ({ keys }: Page<unknown>): string => keys.slice(0, keys.indexOf("\n"));

/** Index of the last of `count` keys that is not greater than `key`; 0 if there is none. */
function searchLastAtMost(count: number, keyAt: (at: number) => string, key: string): number {
  let low = 0;
  for (let high = count; high - low > 1; ) {
    const middle = (low + high) >>> 1;
    if (keyAt(middle) <= key) low = middle;
    else high = middle;
  }
  return low;
}

function findPageIndex(map: PackedMap<unknown>, key: string): number {
  return searchLastAtMost(map.length, (at) => firstKey(map[at]!), key);
}

export function lookUp<T>(map: PackedMap<T>, key: string): T | undefined {
  const page = map[findPageIndex(map, key)];

  if (page === undefined) return undefined;
  const keys = keysOfPage(page);
  const index = searchLastAtMost(keys.length, (i) => keys[i]!, key);
  return keys[index] === key ? valueIn(page, index) : undefined;
}

/** The entries whose keys are not less than `from`. */
export function* entriesOf<T>(map: PackedMap<T>, from = ""): Generator<readonly [string, T]> {
  for (let i = findPageIndex(map, from); i < map.length; i += 1) {
    const page = map[i]!;
    const keys = keysOfPage(page);
    for (let index = 0; index < keys.length; index += 1) {
      if (keys[index]! >= from) yield [keys[index]!, valueIn(page, index)];
    }
  }
}

/** Whether a map has a key between the first and the last one of a page. */
export function overlaps(map: PackedMap<unknown>, page: Page<unknown>): boolean {
  const [next] = entriesOf(map, firstKey(page));
  const { keys } = page;
  // The slice is the last key of the page: the text between its last two newlines.
  return (
    next !== undefined && next[0] <= keys.slice(keys.lastIndexOf("\n", keys.length - 2) + 1, -1)
  );
}

/** The same keys with other values. `convert` is called once for each object. */
export function mapValues<T, U>(map: PackedMap<T>, convert: (value: T) => U): PackedMap<U> {
  const converted = new Map([...valuesOf(map)].map((value) => [value, convert(value)]));
  return map.map((page) => ({
    ...page,
    values: page.values.map((value) => converted.get(value)!),
  }));
}

/**
 * Like `mapValues`, for successive versions of a map. A page that they share is converted once, and
 * stays shared.
 */
export function createValueMapper<T, U>(
  convert: (value: T) => U,
): (map: PackedMap<T>) => PackedMap<U> {
  const convertPage = remembered((page: Page<T>) =>
    joinEqualValues({ ...page, values: page.values.map(convert) }),
  );
  return (map) => map.map((page) => convertPage(page));
}

/**
 * Merges values that a conversion has made equal. Otherwise equal entries would not give equal
 * pages (P2), and so would get different digests.
 */
function joinEqualValues<T>(page: Page<T>): Page<T> {
  const values: T[] = [];
  const codeByText = new Map<string, number>();
  // For each old value, its index in the new `values`.
  const codes = page.values.map((value) =>
    getOrCompute(codeByText, JSON.stringify(value), () => values.push(value) - 1),
  );
  if (values.length === codes.length) return page;

  const valueAt = page.valueAt.split("").map((old) => codes[old.charCodeAt(0)]!);
  return { keys: page.keys, values, valueAt: String.fromCharCode(...valueAt) };
}

/** Keys with equal values. */
export interface KeyGroup<T> {
  readonly value: T;
  /** The first keys of the group. `count` is the number of all. */
  readonly keys: string[];
  count: number;
}

/**
 * Groups the keys by their values, and lists at most `listedMax` keys of each group. The keys in
 * `except` are left out.
 */
export function groupKeys<T>(
  map: PackedMap<T>,
  listedMax: number,
  except: ReadonlySet<string> = new Set(),
): readonly KeyGroup<T>[] {
  const byText = new Map<string, KeyGroup<T>>();
  // A map with the same keys, whose values are their groups.
  const grouped = mapValues(map, (value) => {
    const text = JSON.stringify(value);
    if (!byText.has(text)) byText.set(text, { value, keys: [], count: 0 });
    return byText.get(text)!;
  });

  for (const page of grouped) {
    // A page with a single value is only counted, once its group has enough keys.
    const [first, second] = page.values;
    if (second === undefined && first!.keys.length === listedMax) {
      first!.count += page.valueAt.length;
      continue;
    }
    for (let index = 0; index < page.valueAt.length; index += 1) {
      const group = valueIn(page, index);
      group.count += 1;
      const key = group.keys.length < listedMax ? keysOfPage(page)[index]! : null;
      if (key !== null && !except.has(key)) group.keys.push(key);
    }
  }

  // The keys in `except` were counted above, and are subtracted here.
  for (const key of [...except].sort()) {
    const group = lookUp(grouped, key);
    if (group !== undefined) group.count -= 1;
  }
  return [...byText.values()].filter(({ count }) => count > 0);
}

/** Builds the pages of a map from entries that are added in key order. */
function createWriter<T>() {
  const pages: Page<T>[] = [];
  // By JSON: the first value that was added with it. All equal values are replaced by that one.
  const byText = new Map<string, T>();
  // These four describe the page that is being written. A code is an index into `values`.
  let keys: string[] = [];
  let codes: number[] = [];
  let values: T[] = [];
  const codeOf = new Map<T, number>();

  const assignCode = (value: T): number => {
    const text = JSON.stringify(value);
    if (!byText.has(text)) byText.set(text, value);
    const first = byText.get(text)!;
    const code = codeOf.get(first) ?? values.push(first) - 1;
    codeOf.set(first, code).set(value, code);
    return code;
  };

  const endPage = (): void => {
    if (keys.length === 0) return;
    // The empty string puts a newline after the last key.
    keys.push("");
    pages.push({ keys: keys.join("\n"), values, valueAt: String.fromCharCode(...codes) });
    [keys, codes, values] = [[], [], []];
    codeOf.clear();
  };

  const add = (key: string, value: T): void => {
    keys.push(key);
    codes.push(codeOf.get(value) ?? assignCode(value));
    if (endsPage(key) || keys.length === PAGE_KEYS_MAX) endPage();
  };

  return {
    add,
    addPage(page: Page<T>): void {
      // At a page boundary the page is shared as it is. Otherwise its entries continue the open
      // page.
      if (keys.length === 0) pages.push(page);
      else for (const [key, value] of entriesOf([page])) add(key, value);
    },
    end(): PackedMap<T> {
      endPage();
      return pages;
    },
  };
}

/**
 * Whether a page ends at this key, as it does for one key in PAGE_KEYS_MEAN. That depends on the
 * key alone, so equal entries give equal pages (P2).
 */
function endsPage(key: string): boolean {
  let hash = 0;
  for (let i = 0; i < key.length; i += 1) hash = (Math.imul(hash, 31) + key.charCodeAt(i)) | 0;
  return (mixHash(hash) & (PAGE_KEYS_MEAN - 1)) === 0;
}

/** Returns the map with the changes applied. A value of undefined removes a key. */
export function withEntries<T>(
  map: PackedMap<T>,
  changes: ReadonlyMap<string, T | undefined>,
): PackedMap<T> {
  if (changes.size === 0) return map;

  const byPage = Map.groupBy(changes.keys(), (key) => findPageIndex(map, key));
  const writer = createWriter<T>();
  // An empty map gets one round too, in which its first entries are added.
  for (let pageIndex = 0; pageIndex < Math.max(1, map.length); pageIndex += 1) {
    const changed = byPage.get(pageIndex);
    if (changed === undefined) writer.addPage(map[pageIndex]!);
    else {
      const entries = new Map<string, T | undefined>(
        entriesOf(map.slice(pageIndex, pageIndex + 1)),
      );
      for (const key of changed) entries.set(key, changes.get(key));
      for (const key of [...entries.keys()].sort()) {
        const value = entries.get(key);
        if (value !== undefined) writer.add(key, value);
      }
    }
  }
  return writer.end();
}

/**
 * A map as it is sent to a thread that has an earlier version. A number stands for the page at that
 * index in the earlier version.
 */
export type SentPages<T> = readonly (Page<T> | number)[];

export function omitKnownPages<T>(known: PackedMap<T>, map: PackedMap<T>): SentPages<T> {
  const places = new Map(known.map((page, i) => [page, i]));
  return map.map((page) => places.get(page) ?? page);
}

export function restoreKnownPages<T>(known: PackedMap<T>, sent: SentPages<T>): PackedMap<T> {
  return sent.map((page) => (typeof page === "number" ? known[page]! : page));
}

export type Difference<T> = readonly [key: string, before: T | undefined, after: T | undefined];

/** Yields, in order, the keys that only one of two maps has, or whose values differ. */
export function* differences<T>(
  before: PackedMap<T>,
  after: PackedMap<T>,
  isSame: (a: T, b: T) => boolean = sameValue,
): Generator<Difference<T>> {
  const [onlyBefore, onlyAfter] = omitCommonPages(before, after, isSame);

  // The entries of the remaining pages are merged in key order.
  const [olds, news] = [entriesOf(onlyBefore), entriesOf(onlyAfter)];
  for (let old = olds.next(), next = news.next(); !old.done || !next.done; ) {
    // Each round takes the smaller of the two next keys, and advances the side or sides that have
    // it.
    const smallest =
      next.done || (!old.done && old.value[0] < next.value[0]) ? old.value : next.value;
    const oldValue = !old.done && old.value[0] === smallest[0] ? old.value[1] : undefined;
    const newValue = !next.done && next.value[0] === smallest[0] ? next.value[1] : undefined;
    if (oldValue === undefined || newValue === undefined || !isSame(oldValue, newValue))
      yield [smallest[0], oldValue, newValue];
    if (oldValue !== undefined) old = olds.next();
    if (newValue !== undefined) next = news.next();
  }
}

/** Returns the pages of each map that the other map lacks. */
function omitCommonPages<T>(
  before: PackedMap<T>,
  after: PackedMap<T>,
  isSame: (a: T, b: T) => boolean,
): readonly [PackedMap<T>, PackedMap<T>] {
  const isSamePage = (a: Page<T>, b: Page<T>): boolean =>
    a === b ||
    (a.keys === b.keys &&
      a.valueAt === b.valueAt &&
      a.values.every((value, i) => isSame(value, b.values[i]!)));

  const onlyBefore: Page<T>[] = [];
  const onlyAfter = new Map(after.map((page) => [firstKey(page), page]));
  for (const page of before) {
    const other = onlyAfter.get(firstKey(page));
    if (other !== undefined && isSamePage(page, other)) onlyAfter.delete(firstKey(page));
    else onlyBefore.push(page);
  }
  return [onlyBefore, [...onlyAfter.values()]];
}

/**
 * Keys are joined in batches of this size, because a million separate strings would survive the
 * young generation of the heap.
 */
const JOINED_KEYS = 4096;

/**
 * Builds a map of the entries that `fill` adds, in any order. `join` combines the values of a key
 * that is added twice.
 */
export function packEntries<T>(
  fill: (add: (key: string, value: T) => void) => void,
  join: (earlier: T, later: T, key: string) => T,
): PackedMap<T> {
  // All keys become one text, with a newline after each. Key i begins at `starts[i]`, and has
  // `values[i]`.
  const texts: string[] = [];
  let keys: string[] = [];
  const starts = [0];
  const values: T[] = [];

  fill((key, value) => {
    starts.push(starts[values.length]! + key.length + 1);
    values.push(value);
    if (keys.push(key) < JOINED_KEYS) return;
    texts.push(keys.join("\n"));
    keys = [];
  });

  const text = [...texts, ...keys, ""].join("\n");
  const order = sortKeyIndexes(text, starts);

  const writer = createWriter<T>();
  // Returns the key at this position in sorted order, or "" beyond the end.
  const keyAt = (rank: number): string =>
    rank < order.length ? text.slice(starts[order[rank]!], starts[order[rank]! + 1]! - 1) : "";
  // Each round writes one key. The inner loop joins the values of its duplicates, which follow it.
  for (let rank = 0, next = keyAt(0); rank < order.length; ) {
    const key = next;
    let value: T = values[order[rank]!]!;
    for (next = keyAt(++rank); rank < order.length && next === key; next = keyAt(++rank)) {
      value = join(value, values[order[rank]!]!, key);
    }
    writer.add(key, value);
  }
  return writer.end();
}

/**
 * Returns the indexes of the keys in sorted order. Key i begins at `starts[i]` in `text`. Equal
 * keys keep their order.
 */
function sortKeyIndexes(text: string, starts: readonly number[]): Uint32Array {
  const count = starts.length - 1;
  const order = scratchWords(count);
  for (let i = 0; i < count; i += 1) order[i] = i;
  sortKeys(
    { text, starts, order, spare: scratchWords(count), codes: scratchOctets(count) },
    0,
    count,
    0,
  );
  return order;
}

interface Sorting {
  readonly text: string;
  readonly starts: readonly number[];
  /** The indexes of the keys, which are sorted in place. */
  readonly order: Uint32Array;
  /** Room for a copy of `order`, while its keys are distributed. */
  readonly spare: Uint32Array;
  /** The character at the present depth, for each position of `order`. */
  readonly codes: Uint8Array;
}

const NEWLINE = 0x0a;
/** Keys are ASCII (P1). */
const CODES = 128;
/** Up to this many keys, an insertion sort is faster than a counting sort. */
const INSERTION_MAX = 24;

/**
 * A stable radix sort of `order[from, to)`, whose keys agree in `depth` characters. It needs no string for
 * each key, and a fraction of the time of a sort by comparisons.
 */
function sortKeys(sorting: Sorting, from: number, to: number, depth: number): void {
  const { text, starts, order, spare, codes } = sorting;
  // Generated lists are mostly in order already.
  let sorted = from + 1;
  while (sorted < to && !isLess(sorting, order[sorted]!, order[sorted - 1]!, depth)) sorted += 1;
  if (sorted >= to) return;

  if (to - from <= INSERTION_MAX) {
    for (let i = sorted; i < to; i += 1) {
      const keyIndex = order[i]!;
      let at = i;
      for (; at > from && isLess(sorting, keyIndex, order[at - 1]!, depth); at -= 1)
        order[at] = order[at - 1]!;
      order[at] = keyIndex;
    }
    return;
  }

  // Count the keys for each character, turn the counts into offsets, and distribute the keys.
  // `ends[code]` is first the size of that character's bucket, then its start, and at last its end.
  const ends = scratchWords(CODES);
  for (let i = from; i < to; i += 1) {
    codes[i] = text.charCodeAt(starts[order[i]!]! + depth);
    ends[codes[i]!]! += 1;
  }
  for (let code = 0, at = from; code < CODES; code += 1) {
    const count = ends[code]!;
    ends[code] = at;
    at += count;
  }
  for (let i = from; i < to; i += 1) spare[ends[codes[i]!]!++] = order[i]!;
  order.set(spare.subarray(from, to), from);

  // Sort each bucket by the next character. Keys that end here are equal, and need no more sorting.
  for (let code = NEWLINE + 1; code < CODES; code += 1) {
    if (ends[code]! - ends[code - 1]! > 1)
      sortKeys(sorting, ends[code - 1]!, ends[code]!, depth + 1);
  }
}

/**
 * Compares two keys, given by index, from `depth` on. The loop ends at a difference, or at the
 * newline that ends both.
 */
function isLess({ text, starts }: Sorting, a: number, b: number, depth: number): boolean {
  for (let i = starts[a]! + depth, k = starts[b]! + depth; ; i += 1, k += 1) {
    const code = text.charCodeAt(i);
    const other = text.charCodeAt(k);
    if (code !== other || code === NEWLINE) return code < other;
  }
}
