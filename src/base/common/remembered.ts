// SPDX-License-Identifier: Apache-2.0
/** Helpers for memoisation: results that are computed once and then cached. */

interface Cache<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
}

/** Returns the value of `key` in a Map or WeakMap. A missing one is computed and stored. */
export function getOrCompute<K, V>(cache: Cache<K, V>, key: K, compute: (key: K) => NoInfer<V>): V {
  const known = cache.get(key);
  if (known !== undefined) return known;

  const value = compute(key);
  cache.set(key, value);
  return value;
}

/** Memoises a function of one object. A result is kept as long as that object lives. */
export function remembered<K extends object, V>(make: (key: K) => V): (key: K) => V {
  const known = new WeakMap<K, V>();
  return (key) => getOrCompute(known, key, make);
}

const indices = new WeakMap<object, ReadonlyMap<string, unknown>>();

/** Returns the rows of a list by their ids. The index is cached, so the list must never change. */
export function indexById<T extends { readonly id: string }>(
  rows: readonly T[],
): ReadonlyMap<string, T> {
  const index = getOrCompute(indices, rows, () => new Map(rows.map((row) => [row.id, row])));
  return index as ReadonlyMap<string, T>;
}
