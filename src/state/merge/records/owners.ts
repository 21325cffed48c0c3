// SPDX-License-Identifier: Apache-2.0
/**
 * Groups the input of a zone's merge by owner name: the stored RRset rows, their past, and further keys. The sorted streams
 * are read in step, so only the rows of one owner are in memory at a time.
 */

import { nameOfKey, type RRsetRow, rowKey } from "../../store/zone-rows.ts";
import type { PastRow } from "../past.ts";

export interface RRsetRows {
  readonly key: string;
  readonly type: number;
  stored: RRsetRow | undefined;
  /** Absent if it has not been read. */
  pastText?: string;
}

export interface OwnerRows {
  readonly owner: Uint8Array;
  readonly rrsets: readonly RRsetRows[];
}

/**
 * `rows` and `past` must be sorted by key. If there are only `rows`, it is enough that those of an owner are adjacent.
 * `otherKeys` names RRsets that are listed even without a row.
 */
export function* groupRowsByOwner(
  rows: Iterable<RRsetRow>,
  past: Iterable<PastRow>,
  otherKeys: readonly string[],
): Generator<OwnerRows> {
  const rowCursor = openCursor(rows, rowKey);
  const pastCursor = openCursor(past, ({ key }) => key);
  const keyCursor = openCursor(otherKeys.toSorted(), (key) => key);
  const cursors = [rowCursor, pastCursor, keyCursor];

  for (;;) {
    let smallestKey: string | null = null;
    for (const { key } of cursors)
      if (key !== null && (smallestKey === null || key < smallestKey)) smallestKey = key;
    if (smallestKey === null) return;

    // A key ends with the type, as in `r www.example.com. 28`, so the part before it identifies the owner.
    const prefix = smallestKey.slice(0, smallestKey.lastIndexOf(" ") + 1);
    const rrsetByKey = new Map<string, RRsetRows>();
    const entryFor = (key: string): RRsetRows => {
      const type = Number(key.slice(prefix.length));
      if (!rrsetByKey.has(key)) rrsetByKey.set(key, { key, type, stored: undefined });
      return rrsetByKey.get(key)!;
    };

    for (const [key, row] of rowCursor.take(prefix)) entryFor(key).stored = row;
    for (const [key, { text }] of pastCursor.take(prefix)) entryFor(key).pastText = text;
    for (const [key] of keyCursor.take(prefix)) entryFor(key);

    const rrsets = [...rrsetByKey.values()];
    yield { owner: (rrsets[0]!.stored ?? nameOfKey(smallestKey)).owner, rrsets };
  }
}

function openCursor<T>(items: Iterable<T>, keyOf: (item: T) => string) {
  const iterator = items[Symbol.iterator]();
  let item: T;
  const advance = (): string | null => {
    const { done, value } = iterator.next();
    item = value;
    return done ? null : keyOf(item);
  };
  return {
    /** The key of the next item; null at the end. */
    key: advance(),
    /** Consumes the next items whose keys begin with `prefix`. */
    take(prefix: string): [key: string, item: T][] {
      const taken: [string, T][] = [];
      for (; this.key?.startsWith(prefix); this.key = advance()) taken.push([this.key, item]);
      return taken;
    },
  };
}
