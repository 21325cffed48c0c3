// SPDX-License-Identifier: Apache-2.0
/**
 * An immutable map from the keys of steering resources (`keyText`) to values. It can hold millions
 * of steered names, because those are in a packed map for each zone. A change makes a new version,
 * which shares all untouched pages.
 */
import {
  entriesOf,
  lookUp,
  type PackedMap,
  sizeOf,
  withEntries,
} from "../../../base/common/packed-map.ts";
import { SortedMap } from "../../../base/common/sorted-map.ts";
import { keyText, resourceKeyFromText } from "./keys.ts";

const NAME_KEY_PREFIX = "names ";

export class RowMap<T> implements ReadonlyMap<string, T> {
  /** The values of all resources that are not steered names. */
  readonly others: SortedMap<T>;
  /** The values of steered names, by apex and owner. No zone's map is empty. */
  readonly names: SortedMap<PackedMap<T>>;
  #size: number | undefined;

  constructor(others = new SortedMap<T>(), names = new SortedMap<PackedMap<T>>()) {
    this.others = others;
    this.names = names;
  }

  static from<T>(rows: Iterable<readonly [string, T]>): RowMap<T> {
    return rows instanceof RowMap ? rows : new RowMap<T>().with(rows);
  }

  get size(): number {
    this.#size ??= this.names.values().reduce((sum, zone) => sum + sizeOf(zone), this.others.size);
    return this.#size;
  }

  get(text: string): T | undefined {
    if (!text.startsWith(NAME_KEY_PREFIX)) return this.others.get(text);
    const { parent, id } = resourceKeyFromText(text);
    return lookUp(this.names.get(parent) ?? [], id);
  }

  has(text: string): boolean {
    return this.get(text) !== undefined;
  }

  /** Undefined removes a key. */
  with(changes: Iterable<readonly [string, T | undefined]>): RowMap<T> {
    const others = new Map<string, T | undefined>();
    const byZone = new Map<string, Map<string, T | undefined>>();
    for (const [text, value] of changes) {
      if (text.startsWith(NAME_KEY_PREFIX)) {
        const { parent, id } = resourceKeyFromText(text);
        byZone.set(parent, (byZone.get(parent) ?? new Map()).set(id, value));
      } else others.set(text, value);
    }

    let size = this.size - this.others.size;
    const zones = [...byZone].map(([apex, zoneChanges]) => {
      const before = this.names.get(apex) ?? [];
      const zone = withEntries(before, zoneChanges);
      size += sizeOf(zone) - sizeOf(before);
      return [apex, zone.length === 0 ? undefined : zone] as const;
    });

    const next = new RowMap(this.others.with(others), this.names.with(zones));
    next.#size = size + next.others.size;
    return next;
  }

  *entries(): MapIterator<[string, T]> {
    yield* this.others;
    for (const [parent, zone] of this.names) {
      for (const [id, value] of entriesOf(zone))
        yield [keyText({ kind: "names", parent, id }), value];
    }
  }

  keys(): MapIterator<string> {
    return this.entries().map(([text]) => text);
  }

  values(): MapIterator<T> {
    return this.entries().map(([, value]) => value);
  }

  forEach(visit: (value: T, text: string, map: this) => void): void {
    for (const [text, value] of this) visit(value, text, this);
  }

  [Symbol.iterator](): MapIterator<[string, T]> {
    return this.entries();
  }
}
