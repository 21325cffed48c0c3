// SPDX-License-Identifier: Apache-2.0
/**
 * A sorted map with very many keys and few different values, without an object for each entry.
 *
 * The keys of some hundred entries are one string. Such pages are plain data, so a map can be saved and
 * sent to other threads at the speed of a copy. Versions of a map share the pages that a change has not
 * touched, and a comparison skips them.
 *
 * Invariants
 *   P1  Keys are printable ASCII, and ascend over all pages. No page is empty.
 *   P2  A page ends at a key with a certain hash. So equal entries give equal pages, in whatever order they
 *       came, and two maps that differ in one entry differ in one or two pages.
 *   P3  Values are plain data and never undefined. Those with equal JSON count as one.
 */

import { mixHash } from "./hash.ts";
import { getOrCompute, remembered } from "./remembered.ts";
import { sameValue } from "./same-value.ts";
import { scratchOctets, scratchWords } from "./slab.ts";

export interface Page<T> {
  /** Each is followed by a newline. */
  readonly keys: string;
  /** Each once. */
  readonly values: readonly T[];
  /** A character for each key: its code is an index into `values`. */
  readonly valueAt: string;
}

export type PackedMap<T> = readonly Page<T>[];

/** A power of two. */
const PAGE_KEYS_MEAN = 512;
/** Only keys that were chosen for their hashes reach it. */
const PAGE_KEYS_MAX = 32 * PAGE_KEYS_MEAN;

export function sizeOf(map: PackedMap<unknown>): number {
  return map.reduce((sum, { valueAt }) => sum + valueAt.length, 0);
}

/** Equal values may be among them as different objects. */
export function valuesOf<T>(map: PackedMap<T>): ReadonlySet<T> {
  const all = new Set<T>();
  for (const { values } of map) for (const value of values) all.add(value);
  return all;
}

/** Lookups in order of their keys split each page once. */
const recent = new Map<string, readonly string[]>();
const RECENT_MAX = 8;

export function keysOfPage({ keys }: Page<unknown>): readonly string[] {
  const known = recent.get(keys);
  if (known !== undefined) return known;
  if (recent.size === RECENT_MAX) recent.clear();
  const list = keys.slice(0, -1).split("\n");
  recent.set(keys, list);
  return list;
}

const valueIn = <T>({ values, valueAt }: Page<T>, at: number): T => values[valueAt.charCodeAt(at)]!;
const firstKey = ({ keys }: Page<unknown>): string => keys.slice(0, keys.indexOf("\n"));

/** Index of the last of `count` keys that is not greater than `key`; 0 if there is none. */
function lastUpTo(count: number, keyAt: (at: number) => string, key: string): number {
  let low = 0;
  for (let high = count; high - low > 1; ) {
    const middle = (low + high) >>> 1;
    if (keyAt(middle) <= key) low = middle;
    else high = middle;
  }
  return low;
}

function pageFor(map: PackedMap<unknown>, key: string): number {
  return lastUpTo(map.length, (at) => firstKey(map[at]!), key);
}

export function lookUp<T>(map: PackedMap<T>, key: string): T | undefined {
  const page = map[pageFor(map, key)];
  if (page === undefined) return undefined;
  const keys = keysOfPage(page);
  const at = lastUpTo(keys.length, (i) => keys[i]!, key);
  return keys[at] === key ? valueIn(page, at) : undefined;
}

/** The entries whose keys are not less than `from`. */
export function* entriesOf<T>(map: PackedMap<T>, from = ""): Generator<readonly [string, T]> {
  for (let i = pageFor(map, from); i < map.length; i += 1) {
    const page = map[i]!;
    const keys = keysOfPage(page);
    for (let at = 0; at < keys.length; at += 1) {
      if (keys[at]! >= from) yield [keys[at]!, valueIn(page, at)];
    }
  }
}

/** Whether a map has a key between the first and the last one of a page. */
export function overlaps(map: PackedMap<unknown>, page: Page<unknown>): boolean {
  const [next] = entriesOf(map, firstKey(page));
  const { keys } = page;
  return (
    next !== undefined && next[0] <= keys.slice(keys.lastIndexOf("\n", keys.length - 2) + 1, -1)
  );
}

/** The same keys with other values. `convert` is called once for each object. */
export function mapValues<T, U>(map: PackedMap<T>, convert: (value: T) => U): PackedMap<U> {
  const made = new Map([...valuesOf(map)].map((value) => [value, convert(value)]));
  return map.map((page) => ({ ...page, values: page.values.map((value) => made.get(value)!) }));
}

/** `mapValues` for one version of a map after the other. A page that they share is converted once, and stays shared. */
export function createValueMapper<T, U>(
  convert: (value: T) => U,
): (map: PackedMap<T>) => PackedMap<U> {
  const convertPage = remembered((page: Page<T>) =>
    joinEqualValues({ ...page, values: page.values.map(convert) }),
  );
  return (map) => map.map((page) => convertPage(page));
}

/** Different values may be converted to equal ones. Kept apart, they would give equal entries another digest (P2). */
function joinEqualValues<T>(page: Page<T>): Page<T> {
  const values: T[] = [];
  const codeByText = new Map<string, number>();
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
  /** The first ones. */
  readonly keys: string[];
  count: number;
}

/** The keys by their values, with `listedMax` of each group at most. `except` are in none. */
export function groupKeys<T>(
  map: PackedMap<T>,
  listedMax: number,
  except: ReadonlySet<string> = new Set(),
): readonly KeyGroup<T>[] {
  const byText = new Map<string, KeyGroup<T>>();
  const grouped = mapValues(map, (value) => {
    const text = JSON.stringify(value);
    if (!byText.has(text)) byText.set(text, { value, keys: [], count: 0 });
    return byText.get(text)!;
  });
  for (const page of grouped) {
    const [first, second] = page.values;
    if (second === undefined && first!.keys.length === listedMax) {
      first!.count += page.valueAt.length;
      continue;
    }
    for (let at = 0; at < page.valueAt.length; at += 1) {
      const group = valueIn(page, at);
      group.count += 1;
      const key = group.keys.length < listedMax ? keysOfPage(page)[at]! : null;
      if (key !== null && !except.has(key)) group.keys.push(key);
    }
  }
  for (const key of [...except].sort()) {
    const group = lookUp(grouped, key);
    if (group !== undefined) group.count -= 1;
  }
  return [...byText.values()].filter(({ count }) => count > 0);
}

/** Takes entries in the order of their keys. */
function createWriter<T>() {
  const pages: Page<T>[] = [];
  const byText = new Map<string, T>();
  let keys: string[] = [];
  let codes: number[] = [];
  let values: T[] = [];
  const codeOf = new Map<T, number>();
  const newCode = (value: T): number => {
    const text = JSON.stringify(value);
    if (!byText.has(text)) byText.set(text, value);
    const first = byText.get(text)!;
    const code = codeOf.get(first) ?? values.push(first) - 1;
    codeOf.set(first, code).set(value, code);
    return code;
  };
  const endPage = (): void => {
    if (keys.length === 0) return;
    keys.push("");
    pages.push({ keys: keys.join("\n"), values, valueAt: String.fromCharCode(...codes) });
    [keys, codes, values] = [[], [], []];
    codeOf.clear();
  };
  const add = (key: string, value: T): void => {
    keys.push(key);
    codes.push(codeOf.get(value) ?? newCode(value));
    if (endsPage(key) || keys.length === PAGE_KEYS_MAX) endPage();
  };
  return {
    add,
    addPage(page: Page<T>): void {
      if (keys.length === 0) pages.push(page);
      else for (const [key, value] of entriesOf([page])) add(key, value);
    },
    end(): PackedMap<T> {
      endPage();
      return pages;
    },
  };
}

/** P2. */
function endsPage(key: string): boolean {
  let hash = 0;
  for (let i = 0; i < key.length; i += 1) hash = (Math.imul(hash, 31) + key.charCodeAt(i)) | 0;
  return (mixHash(hash) & (PAGE_KEYS_MEAN - 1)) === 0;
}

/** The map after the changes. Undefined removes a key. */
export function withEntries<T>(
  map: PackedMap<T>,
  changes: ReadonlyMap<string, T | undefined>,
): PackedMap<T> {
  if (changes.size === 0) return map;
  const byPage = Map.groupBy(changes.keys(), (key) => pageFor(map, key));
  const writer = createWriter<T>();
  for (let at = 0; at < Math.max(1, map.length); at += 1) {
    const changed = byPage.get(at);
    if (changed === undefined) writer.addPage(map[at]!);
    else {
      const entries = new Map<string, T | undefined>(entriesOf(map.slice(at, at + 1)));
      for (const key of changed) entries.set(key, changes.get(key));
      for (const key of [...entries.keys()].sort()) {
        const value = entries.get(key);
        if (value !== undefined) writer.add(key, value);
      }
    }
  }
  return writer.end();
}

/** A map for a thread that has an earlier version. A number stands for the page at that place there. */
export type SentPages<T> = readonly (Page<T> | number)[];

export function omitKnownPages<T>(known: PackedMap<T>, map: PackedMap<T>): SentPages<T> {
  const places = new Map(known.map((page, i) => [page, i]));
  return map.map((page) => places.get(page) ?? page);
}

export function restoreKnownPages<T>(known: PackedMap<T>, sent: SentPages<T>): PackedMap<T> {
  return sent.map((page) => (typeof page === "number" ? known[page]! : page));
}

export type Difference<T> = readonly [key: string, before: T | undefined, after: T | undefined];

/** The keys that only one of two maps has, or whose values differ; in order. */
export function* differences<T>(
  before: PackedMap<T>,
  after: PackedMap<T>,
  isSame: (a: T, b: T) => boolean = sameValue,
): Generator<Difference<T>> {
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
  const [olds, news] = [entriesOf(onlyBefore), entriesOf([...onlyAfter.values()])];
  for (let old = olds.next(), next = news.next(); !old.done || !next.done; ) {
    const key = next.done || (!old.done && old.value[0] < next.value[0]) ? old.value : next.value;
    const was = !old.done && old.value[0] === key[0] ? old.value[1] : undefined;
    const is = !next.done && next.value[0] === key[0] ? next.value[1] : undefined;
    if (was === undefined || is === undefined || !isSame(was, is)) yield [key[0], was, is];
    if (was !== undefined) old = olds.next();
    if (is !== undefined) next = news.next();
  }
}

/** Keys that are joined at a time: a million strings would outlive the young heap. */
const JOINED_KEYS = 4096;

/** A map of the entries that `fill` adds, in any order. `join` gives the value of a key that comes again. */
export function packEntries<T>(
  fill: (add: (key: string, value: T) => void) => void,
  join: (earlier: T, later: T, key: string) => T,
): PackedMap<T> {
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
  const order = sortedKeys(text, starts);
  const writer = createWriter<T>();
  const keyAt = (at: number): string =>
    at < order.length ? text.slice(starts[order[at]!], starts[order[at]! + 1]! - 1) : "";
  for (let at = 0, next = keyAt(0); at < order.length; ) {
    const key = next;
    let value: T = values[order[at]!]!;
    for (next = keyAt(++at); at < order.length && next === key; next = keyAt(++at)) {
      value = join(value, values[order[at]!]!, key);
    }
    writer.add(key, value);
  }
  return writer.end();
}

/** Key i begins at `starts[i]`. Gives their numbers; equal keys keep their order. */
function sortedKeys(text: string, starts: readonly number[]): Uint32Array {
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
  readonly order: Uint32Array;
  readonly spare: Uint32Array;
  /** The character that decides, for each place of `order`. */
  readonly codes: Uint8Array;
}

const NEWLINE = 0x0a;
const CODES = 128;
/** Up to here inserting is quicker than counting. */
const INSERTION_MAX = 24;

/**
 * A stable radix sort of `order[from, to)`, whose keys agree in `depth` characters. It needs no string for
 * each key, and a fraction of the time of a sort by comparisons.
 */
function sortKeys(s: Sorting, from: number, to: number, depth: number): void {
  const { text, starts, order, spare, codes } = s;
  // Programs mostly write their lists in order.
  let sorted = from + 1;
  while (sorted < to && !isLess(s, order[sorted]!, order[sorted - 1]!, depth)) sorted += 1;
  if (sorted >= to) return;
  if (to - from <= INSERTION_MAX) {
    for (let i = sorted; i < to; i += 1) {
      const one = order[i]!;
      let at = i;
      for (; at > from && isLess(s, one, order[at - 1]!, depth); at -= 1)
        order[at] = order[at - 1]!;
      order[at] = one;
    }
    return;
  }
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
  for (let code = NEWLINE + 1; code < CODES; code += 1) {
    if (ends[code]! - ends[code - 1]! > 1) sortKeys(s, ends[code - 1]!, ends[code]!, depth + 1);
  }
}

function isLess({ text, starts }: Sorting, a: number, b: number, depth: number): boolean {
  for (let i = starts[a]! + depth, k = starts[b]! + depth; ; i += 1, k += 1) {
    const code = text.charCodeAt(i);
    const other = text.charCodeAt(k);
    if (code !== other || code === NEWLINE) return code < other;
  }
}
