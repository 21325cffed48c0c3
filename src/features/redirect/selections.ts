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

import { createCache } from "../../base/common/cache.ts";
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
  readonly found: SelectDocument;
  readonly untilMs: number;
}

export function rememberSelections({ select, version, now }: SelectionOptions): Select {
  const entries = createCache<CacheEntry>(SELECTIONS_MAX);
  let cachedVersion = Number.NaN;

  return (name, client, type) => {
    const current = version();
    if (current !== cachedVersion) entries.clear();
    cachedVersion = current;

    const key = `${name} ${client} ${type}`;
    const cached = entries.get(key);
    if (cached !== undefined && now() < cached.untilMs) return cached.found;

    const found = select(name, client, type);
    if (found !== null) entries.set(key, { found, untilMs: now() + found.ttlSecs * 1000 });
    return found;
  };
}
