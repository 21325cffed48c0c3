// SPDX-License-Identifier: Apache-2.0
/** Joins the kinds of rows that a merge reads, so that it holds only those of one owner at a time. */

import { nameOfKey, type RRsetRow, rowKey } from "../../store/zone-rows.ts";
import type { TakenRow } from "./past.ts";

interface RRsetRows {
  readonly key: string;
  readonly type: number;
  stored: RRsetRow | undefined;
  takenText: string | null;
}

export interface OwnerRows {
  readonly owner: Uint8Array;
  readonly rrsets: readonly RRsetRows[];
}

/**
 * `rows` and `taken` are in the order of their keys. If there are only `rows`, it is enough that those of an owner
 * follow each other. `otherKeys`: RRsets that are listed even without a row.
 */
export function* rowsByOwner(
  rows: Iterable<RRsetRow>,
  taken: Iterable<TakenRow>,
  otherKeys: readonly string[],
): Generator<OwnerRows> {
  const cursors = [
    openCursor(rows, rowKey),
    openCursor(taken, ({ key }) => key),
    openCursor(otherKeys.toSorted(), (key) => key),
  ] as const;
  for (;;) {
    let first: string | null = null;
    for (const { key } of cursors) if (key !== null && (first === null || key < first)) first = key;
    if (first === null) return;

    const prefix = first.slice(0, first.lastIndexOf(" ") + 1);
    const found = new Map<string, RRsetRows>();
    const entryFor = (key: string): RRsetRows => {
      const type = Number(key.slice(prefix.length));
      if (!found.has(key)) found.set(key, { key, type, stored: undefined, takenText: null });
      return found.get(key)!;
    };
    for (const [key, row] of cursors[0].take(prefix)) entryFor(key).stored = row;
    for (const [key, { text }] of cursors[1].take(prefix)) entryFor(key).takenText = text;
    for (const [key] of cursors[2].take(prefix)) entryFor(key);

    const rrsets = [...found.values()];
    yield { owner: (rrsets[0]!.stored ?? nameOfKey(first)).owner, rrsets };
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
    take(prefix: string): [key: string, item: T][] {
      const taken: [string, T][] = [];
      for (; this.key?.startsWith(prefix); this.key = advance()) taken.push([this.key, item]);
      return taken;
    },
  };
}
