// SPDX-License-Identifier: Apache-2.0
/**
 * Gives each key of an ascending list its position as a row number. Unlike a `Map` it costs nothing
 * to build, and work that goes through the keys in order finds each with one comparison.
 */
import { findLowerBound } from "./sorted-list.ts";

const identity = (key: string): string => key;

export class SortedKeys {
  /** Its owner may append greater keys. */
  readonly keys: readonly string[];
  #last = 0;

  constructor(keys: readonly string[]) {
    this.keys = keys;
  }

  /** Returns -1 for any other key. */
  rowOf(key: string): number {
    const { keys } = this;
    if (keys.length === 0) return -1;
    if (keys[this.#last] === key) return this.#last;
    if (this.#last + 1 < keys.length && keys[this.#last + 1] === key) return (this.#last += 1);
    if (key > keys[keys.length - 1]!) return -1;

    this.#last = findLowerBound(keys, key, identity);
    return keys[this.#last] === key ? this.#last : -1;
  }
}
