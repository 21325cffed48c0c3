// SPDX-License-Identifier: Apache-2.0
/** Maps of limited size, which evict the least recently used entry. Not for the path of a query. */
import { LRUCache } from "lru-cache";

export type Cache<V extends object | number> = LRUCache<string, V>;

export function createCache<V extends object | number>(entriesMax: number): Cache<V> {
  // The option `max` would allocate all places at once, and most caches stay nearly empty.
  return new LRUCache({ maxSize: entriesMax, sizeCalculation: () => 1 });
}
