// SPDX-License-Identifier: Apache-2.0
/**
 * A cache of the endpoints of clients, for programs that ask for the same clients again and again.
 *
 * Invariants
 *   C1  An entry is valid for the table and the plans that it was computed from, and for the TTL of
 *       the answer, as in the cache of a resolver.
 *   C2  There are at most SELECTIONS_MAX entries. The one that was not used for the longest time is
 *       replaced.
 */

import { createOrder, type Place, placeOf } from "../../base/common/order.ts";
import type { SelectDocument } from "../../state/documents/documents.ts";

/** Clients of some pages that are busy at the same time; each takes about a kilobyte. */
const SELECTIONS_MAX = 10_000;

type Select = (name: string, client: string, type: string) => SelectDocument | null;

export interface SelectionOptions {
  readonly select: Select;
  /** Another number whenever another decision is possible. */
  readonly version: () => number;
  /** Milliseconds of any clock that only goes forward. */
  readonly now: () => number;
}

interface Known {
  readonly key: string;
  readonly found: SelectDocument;
  readonly untilMs: number;
}

export function rememberSelections({ select, version, now }: SelectionOptions): Select {
  const known = new Map<string, Place<Known>>();
  // A Map has an order, too, but finds its first key only behind all that were deleted before it.
  let order = createOrder<Known>();
  let ofVersion = Number.NaN;
  const forget = (place: Place<Known>): void => {
    order.remove(place);
    known.delete(place.value.key);
  };
  return (name, client, type) => {
    const current = version();
    if (current !== ofVersion) {
      known.clear();
      order = createOrder();
    }
    ofVersion = current;
    const key = `${name} ${client} ${type}`;
    const last = known.get(key);
    if (last !== undefined) {
      if (now() < last.value.untilMs) {
        order.toEnd(last);
        return last.value.found;
      }
      forget(last);
    }
    const found = select(name, client, type);
    if (found === null) return null;
    const place = placeOf<Known>({ key, found, untilMs: now() + found.ttlSecs * 1000 });
    known.set(key, place);
    order.toEnd(place);
    if (known.size > SELECTIONS_MAX) forget(known.get(order.first!.key)!);
    return found;
  };
}
