// SPDX-License-Identifier: Apache-2.0
/**
 * The places of the values that yaml-events.ts has read, by the rules of yaml-places.ts.
 *
 * It lives as long as its configuration, so it is a flat list of numbers and no tree of objects. Each value
 * has an entry, in the order of the text. Entry 0 is the whole document.
 */
import type { Place } from "../base/faults.ts";
import type { Path, PlaceOf } from "../resource/place.ts";
import { MERGE_KEY, placesIn } from "./yaml-places.ts";

/** No offset, as js-yaml writes it. */
export const NOWHERE = -1;

/** The words of an entry: two offsets, the entry after its last descendant, the entry that has its content. */
const [KEY_AT, VALUE_AT, END, CONTENT] = [0, 1, 2, 3];
const ENTRY_WORDS = 4;

/** A collection with so many children keeps its index. */
const INDEXED_MIN = 16;

export class Outline {
  /** Null for the items of a list. */
  readonly #keys: (string | null)[] = [];
  #words = new Int32Array(64 * ENTRY_WORDS);
  readonly #indexes = new Map<number, ReadonlyMap<string, number>>();

  /** Adds an entry; those until `close` are within it. An alias names the entry of its anchor. */
  open(key: string | null, keyAt: number, valueAt: number, anchor?: number): number {
    const entry = this.#keys.push(key) - 1;
    const at = entry * ENTRY_WORDS;
    if (at === this.#words.length) {
      const larger = new Int32Array(2 * at);
      larger.set(this.#words);
      this.#words = larger;
    }

    this.#words[at + KEY_AT] = keyAt;
    this.#words[at + VALUE_AT] = valueAt;
    this.#words[at + CONTENT] = anchor ?? entry;
    return entry;
  }

  close(entry: number): void {
    this.#words[entry * ENTRY_WORDS + END] = this.#keys.length;
  }

  createPlaceOf(file: string, text: string): PlaceOf {
    let placeAt: ((offset: number) => Place) | undefined;
    return (path, part) => {
      const offset = this.#findOffset(path, part === "key");
      if (offset === NOWHERE) return { file, line: 0, column: 0 };
      placeAt ??= placesIn(file, text);
      return placeAt(offset);
    };
  }

  #findOffset(path: Path, wantsKey: boolean): number {
    let entry = 0;
    let offset = NOWHERE;
    for (const step of path) {
      const child = this.#findChild(entry, String(step));
      if (child === undefined) return offset;
      entry = child;
      offset = this.#read(entry, VALUE_AT);
    }
    return wantsKey && this.#keys[entry] !== null ? this.#read(entry, KEY_AT) : offset;
  }

  /** `seen` keeps a mapping that is merged in a hundred ways from being searched a hundred times. */
  #findChild(parent: number, step: string, seen = new Set<number>()): number | undefined {
    const content = this.#read(parent, CONTENT);
    if (seen.has(content)) return undefined;
    seen.add(content);

    const children = this.#listChildren(content);
    const merge = children.get(MERGE_KEY);
    if (children.has(step) || merge === undefined) return children.get(step);

    const merged = this.#read(merge, CONTENT);
    const isList = this.#keys[merged + 1] === null;
    for (const source of isList ? this.#listChildren(merged).values() : [merged]) {
      const child = this.#findChild(source, step, seen);
      if (child !== undefined) return child;
    }
    return undefined;
  }

  /** By key, or by position in a list. */
  #listChildren(parent: number): ReadonlyMap<string, number> {
    const known = this.#indexes.get(parent);
    if (known !== undefined) return known;

    const children = new Map<string, number>();
    for (let child = parent + 1; child < this.#read(parent, END); child = this.#read(child, END)) {
      const step = this.#keys[child] ?? String(children.size);
      if (!children.has(step)) children.set(step, child);
    }

    if (children.size >= INDEXED_MIN) this.#indexes.set(parent, children);
    return children;
  }

  #read(entry: number, word: number): number {
    return this.#words[entry * ENTRY_WORDS + word]!;
  }
}
