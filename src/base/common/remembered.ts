// SPDX-License-Identifier: Apache-2.0
/** Results that are computed once. */

interface Cache<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
}

/** The value of `key` in a Map or WeakMap. `compute` gives a missing one. */
export function getOrCompute<K, V>(cache: Cache<K, V>, key: K, compute: (key: K) => NoInfer<V>): V {
  const known = cache.get(key);
  if (known !== undefined) return known;

  const value = compute(key);
  cache.set(key, value);
  return value;
}

/** Makes a value once for each object, and keeps it as long as the object lives. */
export function remembered<K extends object, V>(make: (key: K) => V): (key: K) => V {
  const known = new WeakMap<K, V>();
  return (key) => getOrCompute(known, key, make);
}

const indices = new WeakMap<object, ReadonlyMap<string, unknown>>();

/** The rows of a list that never changes, by their ids. */
export function indexById<T extends { readonly id: string }>(
  rows: readonly T[],
): ReadonlyMap<string, T> {
  const index = getOrCompute(indices, rows, () => new Map(rows.map((row) => [row.id, row])));
  return index as ReadonlyMap<string, T>;
}
