// SPDX-License-Identifier: Apache-2.0
/**
 * A queue in the order of the last use: the entry that has waited the longest is in front.
 *
 * All connections of a thread have the same time limits, so the one in front expires first. One
 * timer checks it, instead of two timers for each connection. Every operation is a few stores.
 */

/** A place in one order. Made once for each thing, and used again. */
export interface Place<T> {
  readonly value: T;
  before: Place<T> | null;
  behind: Place<T> | null;
}

export interface Order<T> {
  readonly first: T | null;
  /** Puts a place at the end, from wherever it stood. */
  toEnd(place: Place<T>): void;
  /** The same, but in front of the entries at the end that `isLater` accepts. It looks at each of them. */
  toTurn(place: Place<T>, isLater: (other: T) => boolean): void;
  /** Takes a place out; nothing if it does not stand in it. */
  remove(place: Place<T>): void;
}

export function placeOf<T>(value: T): Place<T> {
  return { value, before: null, behind: null };
}

export function createOrder<T>(): Order<T> {
  let first: Place<T> | null = null;
  let last: Place<T> | null = null;
  const remove = (place: Place<T>): void => {
    const { before, behind } = place;
    if (before === null && first !== place) return;
    if (before === null) first = behind;
    else before.behind = behind;
    if (behind === null) last = before;
    else behind.before = before;
    place.before = null;
    place.behind = null;
  };
  const putBehind = (before: Place<T> | null, place: Place<T>): void => {
    place.before = before;
    place.behind = before === null ? first : before.behind;
    if (before === null) first = place;
    else before.behind = place;
    if (place.behind === null) last = place;
    else place.behind.before = place;
  };
  return {
    get first() {
      return first === null ? null : first.value;
    },
    remove,
    toEnd(place) {
      remove(place);
      putBehind(last, place);
    },
    toTurn(place, isLater) {
      remove(place);
      let before = last;
      while (before !== null && isLater(before.value)) before = before.before;
      putBehind(before, place);
    },
  };
}
