// SPDX-License-Identifier: Apache-2.0
/**
 * Caches the endpoints that were selected for each name, client and type, for programs that ask
 * about the same clients again and again.
 *
 * Invariants
 *   C1  An entry is valid only for the table and the plans from which it was computed, and only for
 *       the TTL of the answer, as in the cache of a resolver.
 *   C2  There are at most SELECTIONS_MAX entries. The least recently used one is evicted.
 */

import { createOrder, createOrderPlace, type Place } from "../../base/common/order.ts";
import type { SelectDocument } from "../../state/documents/documents.ts";

/** Enough for the clients of several busy sites. Each entry takes about a kilobyte. */
const SELECTIONS_MAX = 10_000;

type Select = (name: string, client: string, type: string) => SelectDocument | null;

export interface SelectionOptions {
  readonly select: Select;
  /** Returns a number that changes whenever a selection may change. */
  readonly version: () => number;
  /** Returns the milliseconds of a monotonic clock. */
  readonly now: () => number;
}

interface CacheEntry {
  readonly key: string;
  readonly found: SelectDocument;
  readonly untilMs: number;
}

export function rememberSelections({ select, version, now }: SelectionOptions): Select {
  const entries = new Map<string, Place<CacheEntry>>();
  // The order of use is a list of its own. A Map is ordered too, but finding its first key scans
  // all keys that were deleted before it.
  let order = createOrder<CacheEntry>();
  let cachedVersion = Number.NaN;

  const evict = (place: Place<CacheEntry>): void => {
    order.remove(place);
    entries.delete(place.value.key);
  };

  return (name, client, type) => {
    const current = version();
    if (current !== cachedVersion) {
      entries.clear();
      order = createOrder();
    }
    cachedVersion = current;

    const key = `${name} ${client} ${type}`;
    const cached = entries.get(key);
    if (cached !== undefined) {
      if (now() < cached.value.untilMs) {
        order.toEnd(cached);
        return cached.value.found;
      }
      evict(cached);
    }

    const found = select(name, client, type);
    if (found === null) return null;

    const place = createOrderPlace<CacheEntry>({
      key,
      found,
      untilMs: now() + found.ttlSecs * 1000,
    });
    entries.set(key, place);
    order.toEnd(place);
    if (entries.size > SELECTIONS_MAX) evict(entries.get(order.first!.key)!);
    return found;
  };
}
