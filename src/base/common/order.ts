// SPDX-License-Identifier: Apache-2.0
/**
 * A queue in the order of last use, as a doubly linked list: the entry that has been idle longest
 * is at the front.
 *
 * It serves the timeouts of connections. All connections of a thread have the same time limits, so
 * the one at the front expires first. One timer checks it, instead of two timers for each
 * connection. Every operation is a few assignments.
 */

/**
 * A node of the list. It is created once for each value, and reused. `before` points towards the
 * front.
 */
export interface Place<T> {
  readonly value: T;
  before: Place<T> | null;
  behind: Place<T> | null;
}

export interface Order<T> {
  readonly first: T | null;
  /** Moves a node to the end, or appends it if it is not in the queue. */
  toEnd(place: Place<T>): void;
  /**
   * Like `toEnd`, but keeps the node in front of the last entries for which `isLater` is true. It
   * visits each of these.
   */
  insertInOrder(place: Place<T>, isLater: (other: T) => boolean): void;
  /** Removes a node. Does nothing if it is not in the queue. */
  remove(place: Place<T>): void;
}

export function createOrderPlace<T>(value: T): Place<T> {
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

  const insertAfter = (before: Place<T> | null, place: Place<T>): void => {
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
      insertAfter(last, place);
    },
    insertInOrder(place, isLater) {
      remove(place);
      let before = last;
      while (before !== null && isLater(before.value)) before = before.before;
      insertAfter(before, place);
    },
  };
}
