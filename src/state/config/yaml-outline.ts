// SPDX-License-Identifier: Apache-2.0
/**
 * Records where each value is in a YAML text, so that a fault can be reported with its place (file,
 * line and column). It converts paths of keys to offsets, and offsets to places.
 *
 * The place of a fault is that of its value. If the value is empty, or a block that begins on the next line,
 * it is the place of the key, where people look first. Aliases and merge keys are followed to the
 * original text, since that is the line to edit.
 *
 * An outline lives as long as its configuration, so it is a flat array of numbers instead of a tree
 * of objects. Each value has an entry, in the order of the text. Entry 0 is the whole document.
 */
import type { Place } from "../../base/common/faults.ts";
import type { Path, PlaceOf } from "../../steering/resource/place.ts";

export const MERGE_KEY = "<<";

/** The offset of something absent, as in js-yaml. */
export const NOWHERE = -1;

/**
 * The four numbers of an entry: the offsets of its key and its value, the entry after its last
 * descendant, and the entry that has its content (itself, unless it is an alias).
 */
const [KEY_AT, VALUE_AT, END, CONTENT] = [0, 1, 2, 3];
const ENTRY_WORDS = 4;

/** The index of a collection's children is cached if it has at least this many. */
const INDEXED_MIN = 16;

export class Outline {
  readonly file: string;

  readonly #text: string;
  #placeAt: ((offset: number) => Place) | undefined;
  /** The key of each entry; null for the items of a list. */
  readonly #keys: (string | null)[] = [];
  #words: Int32Array;
  readonly #indexes = new Map<number, ReadonlyMap<string, number>>();

  constructor(file: string, text: string, entriesExpected: number) {
    this.file = file;
    this.#text = text;
    this.#words = new Int32Array(entriesExpected * ENTRY_WORDS);
  }

  /** Adds an entry. The entries that are added until `close` are its descendants. */
  open(key: string | null, keyAt: number, valueAt: number): number {
    const entry = this.#keys.push(key) - 1;
    const base = entry * ENTRY_WORDS;
    if (base === this.#words.length) {
      const larger = new Int32Array(2 * base);
      larger.set(this.#words);
      this.#words = larger;
    }

    this.#words[base + KEY_AT] = keyAt;
    this.#words[base + VALUE_AT] = valueAt;
    this.#words[base + CONTENT] = entry;
    return entry;
  }

  close(entry: number): void {
    this.#words[entry * ENTRY_WORDS + END] = this.#keys.length;
  }

  link(alias: number, target: number): void {
    this.#words[alias * ENTRY_WORDS + CONTENT] = target;
  }

  /** Undefined until the alias is linked. */
  findTarget(alias: number): number | undefined {
    const target = this.#read(alias, CONTENT);
    return target === alias ? undefined : target;
  }

  /** Returns the entry that follows this one and all its descendants. */
  skip(entry: number): number {
    return this.#read(entry, END);
  }

  readKey(entry: number): string | null {
    return this.#keys[entry] ?? null;
  }

  readKeyAt(entry: number): number {
    return this.#read(entry, KEY_AT);
  }

  readValueAt(entry: number): number {
    return this.#read(entry, VALUE_AT);
  }

  locate(offset: number): Place {
    if (offset === NOWHERE) return { file: this.file, line: 0, column: 0 };
    this.#placeAt ??= createOffsetLocator(this.file, this.#text);
    return this.#placeAt(offset);
  }

  createPlaceOf(): PlaceOf {
    return (path, part) => this.locate(this.#findOffset(path, part === "key"));
  }

  /** If the path leads nowhere, returns the offset of the last value on it that exists. */
  #findOffset(path: Path, wantsKey: boolean): number {
    let entry = 0;
    let offset = NOWHERE;
    for (const step of path) {
      const child = this.#findChild(entry, String(step));
      if (child === undefined) return offset;
      entry = child;
      offset = this.readValueAt(entry);
    }
    return wantsKey && this.readKey(entry) !== null ? this.readKeyAt(entry) : offset;
  }

  /**
   * Finds a child by key or index, also through merge keys. `seen` keeps a mapping that is merged
   * many times from being searched more than once.
   */
  #findChild(parent: number, step: string, seen = new Set<number>()): number | undefined {
    const content = this.#read(parent, CONTENT);
    if (seen.has(content)) return undefined;
    seen.add(content);

    const children = this.#listChildren(content);
    const merge = children.get(MERGE_KEY);
    if (children.has(step) || merge === undefined) return children.get(step);

    // The value of `<<` is one mapping, or a list of them. The first that has the key wins.
    const merged = this.#read(merge, CONTENT);
    for (const source of this.#isList(merged) ? this.#listChildren(merged).values() : [merged]) {
      if (this.#isList(source)) continue;
      const child = this.#findChild(source, step, seen);
      if (child !== undefined) return child;
    }
    return undefined;
  }

  /**
   * A collection is a list if its first child, the next entry, has no key. The result for an entry
   * without children is arbitrary.
   */
  #isList(entry: number): boolean {
    return this.#keys[this.#read(entry, CONTENT) + 1] === null;
  }

  /** Returns the children by key, or by position in a list. */
  #listChildren(parent: number): ReadonlyMap<string, number> {
    const cached = this.#indexes.get(parent);
    if (cached !== undefined) return cached;

    const children = new Map<string, number>();
    for (let child = parent + 1; child < this.skip(parent); child = this.skip(child)) {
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

export function createOffsetLocator(file: string, text: string): (offset: number) => Place {
  const lineStarts = [0];
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1))
    lineStarts.push(at + 1);

  return (offset) => {
    let low = 0;
    let high = lineStarts.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (lineStarts[middle]! <= offset) low = middle;
      else high = middle;
    }
    return { file, line: low + 1, column: offset - lineStarts[low]! + 1 };
  };
}
