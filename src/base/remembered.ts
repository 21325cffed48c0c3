// SPDX-License-Identifier: Apache-2.0
/** Makes a value once for each object, and keeps it as long as the object lives. */

export function remembered<K extends object, V>(make: (key: K) => V): (key: K) => V {
  const known = new WeakMap<K, V>();
  return (key) => known.get(key) ?? known.set(key, make(key)).get(key)!;
}
