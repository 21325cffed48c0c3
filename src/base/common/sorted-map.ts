// SPDX-License-Identifier: Apache-2.0
/**
 * An immutable map in the order of its keys. A change creates a new version, which shares all
 * untouched pages with the old one (sorted-list.ts). So a change, or the comparison of two
 * versions, reads only the rows of the changed pages.
 *
 * Any two maps can be compared. A cache that is updated with `changesSince` is therefore correct
 * whichever version it saw last, even that of a refused change.
 */
import {
  diffSortedLists,
  findRow,
  rowsAfter,
  type SortedList,
  withChanges,
} from "./sorted-list.ts";

export type Entry<T> = readonly [key: string, value: T];

/** Undefined stands for a removed key. */
export type MapChange<T> = Entry<T | undefined>;

const keyOfEntry = (entry: Entry<unknown>): string => entry[0];

export class SortedMap<T> implements ReadonlyMap<string, T> {
  readonly list: SortedList<Entry<T>>;

  constructor(list: SortedList<Entry<T>> = []) {
    this.list = list;
  }

  static from<T>(entries: Iterable<Entry<T>>): SortedMap<T> {
    return new SortedMap<T>().with(entries);
  }

  get size(): number {
    return this.list.length;
  }

  get(key: string): T | undefined {
    return findRow(this.list, key, keyOfEntry)?.[1];
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /**
   * Returns the map with the changes applied, or this map if it has these very values already. If a
   * key is changed twice, the last change wins.
   */
  with(changes: Iterable<MapChange<T>>): SortedMap<T> {
    const removed: string[] = [];
    const put: Entry<T>[] = [];
    for (const [key, value] of new Map(changes)) {
      if (value === undefined) removed.push(key);
      else if (value !== this.get(key)) put.push([key, value]);
    }

    const list = withChanges(this.list, { removed, put }, keyOfEntry);
    return list === this.list ? this : new SortedMap(list);
  }

  /** Returns the changes that turn `before` into this map. Values are compared by identity. */
  changesSince(before: SortedMap<T>): MapChange<T>[] {
    const { removed, put } = diffSortedLists(before.list, this.list, keyOfEntry);
    return [
      ...removed.map((key) => [key, undefined] as const),
      ...put.filter(([key, value]) => before.get(key) !== value),
    ];
  }

  /** The entries whose keys are longer than `prefix`, and begin with it. */
  *entriesBelow(prefix: string): Generator<Entry<T>> {
    for (const entry of rowsAfter(this.list, prefix, keyOfEntry)) {
      if (!entry[0].startsWith(prefix)) return;
      yield entry;
    }
  }

  *entries(): MapIterator<[string, T]> {
    for (const [key, value] of this.list) yield [key, value];
  }

  *keys(): MapIterator<string> {
    for (const [key] of this.list) yield key;
  }

  *values(): MapIterator<T> {
    for (const [, value] of this.list) yield value;
  }

  forEach(visit: (value: T, key: string, map: this) => void): void {
    for (const [key, value] of this.list) visit(value, key, this);
  }

  [Symbol.iterator](): MapIterator<[string, T]> {
    return this.entries();
  }
}
