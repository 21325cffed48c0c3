// SPDX-License-Identifier: Apache-2.0
/**
 * The places of the values of a YAML text: converts paths to offsets, and offsets to lines and columns.
 *
 * The place of a fault is that of its value. If the value is empty, or a block that begins on the next line,
 * the parsers give the place of the key, where people look first. Aliases and merge keys are followed to the
 * original text, since that is the line to edit.
 *
 * An outline lives as long as its configuration, so it is a flat list of numbers and no tree of objects.
 * Each value has an entry, in the order of the text. Entry 0 is the whole document.
 */
import type { Place } from "../../base/common/faults.ts";
import type { Path, PlaceOf } from "../../steering/resource/place.ts";

/** The key whose mappings are merged into the one around it. */
export const MERGE_KEY = "<<";

/** No offset, as js-yaml writes it. */
export const NOWHERE = -1;

/** The words of an entry: two offsets, the entry after its last descendant, the entry that has its content. */
const [KEY_AT, VALUE_AT, END, CONTENT] = [0, 1, 2, 3];
const ENTRY_WORDS = 4;

/** A collection with so many children keeps its index. */
const INDEXED_MIN = 16;

export class Outline {
  readonly file: string;

  readonly #text: string;
  #placeAt: ((offset: number) => Place) | undefined;
  /** Null for the items of a list. */
  readonly #keys: (string | null)[] = [];
  #words: Int32Array;
  readonly #indexes = new Map<number, ReadonlyMap<string, number>>();

  constructor(file: string, text: string, entriesExpected: number) {
    this.file = file;
    this.#text = text;
    this.#words = new Int32Array(entriesExpected * ENTRY_WORDS);
  }

  /** Adds an entry; those until `close` are within it. */
  open(key: string | null, keyAt: number, valueAt: number): number {
    const entry = this.#keys.push(key) - 1;
    const at = entry * ENTRY_WORDS;
    if (at === this.#words.length) {
      const larger = new Int32Array(2 * at);
      larger.set(this.#words);
      this.#words = larger;
    }

    this.#words[at + KEY_AT] = keyAt;
    this.#words[at + VALUE_AT] = valueAt;
    this.#words[at + CONTENT] = entry;
    return entry;
  }

  close(entry: number): void {
    this.#words[entry * ENTRY_WORDS + END] = this.#keys.length;
  }

  /** Makes an alias stand for the entry of its anchor. */
  link(alias: number, target: number): void {
    this.#words[alias * ENTRY_WORDS + CONTENT] = target;
  }

  /** Undefined until the alias is linked. */
  findTarget(alias: number): number | undefined {
    const target = this.#read(alias, CONTENT);
    return target === alias ? undefined : target;
  }

  /** The entry after this one and all that are within it. */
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
    this.#placeAt ??= placesIn(this.file, this.#text);
    return this.#placeAt(offset);
  }

  createPlaceOf(): PlaceOf {
    return (path, part) => this.locate(this.#findOffset(path, part === "key"));
  }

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

  /** `seen` keeps a mapping that is merged in a hundred ways from being searched a hundred times. */
  #findChild(parent: number, step: string, seen = new Set<number>()): number | undefined {
    const content = this.#read(parent, CONTENT);
    if (seen.has(content)) return undefined;
    seen.add(content);

    const children = this.#listChildren(content);
    const merge = children.get(MERGE_KEY);
    if (children.has(step) || merge === undefined) return children.get(step);

    const merged = this.#read(merge, CONTENT);
    for (const source of this.#isList(merged) ? this.#listChildren(merged).values() : [merged]) {
      if (this.#isList(source)) continue;
      const child = this.#findChild(source, step, seen);
      if (child !== undefined) return child;
    }
    return undefined;
  }

  /** The answer for an entry without children is arbitrary. */
  #isList(entry: number): boolean {
    return this.#keys[this.#read(entry, CONTENT) + 1] === null;
  }

  /** By key, or by position in a list. */
  #listChildren(parent: number): ReadonlyMap<string, number> {
    const known = this.#indexes.get(parent);
    if (known !== undefined) return known;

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

/**
 * The place of an offset. Not the library's own counter: that one misses line ends in what it could
 * not understand, which is where places matter.
 */
export function placesIn(file: string, text: string): (offset: number) => Place {
  const starts = [0];
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) starts.push(at + 1);
  return (offset) => {
    let low = 0;
    let high = starts.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (starts[middle]! <= offset) low = middle;
      else high = middle;
    }
    return { file, line: low + 1, column: offset - starts[low]! + 1 };
  };
}
