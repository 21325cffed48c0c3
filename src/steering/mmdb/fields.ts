// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes only the fields of a record that are used.
 *
 * A city record has the names of city, country and continent in eight languages, and a large
 * database has hundreds of thousands of records. Decoding them completely took most of the time of
 * building a map.
 *
 * Invariants
 *   F1  Only values that guard.ts has checked are read here, so they lie within the file.
 *   F2  Pointers are followed on the paths of used fields only. So a value costs no more than its
 *       own octets, however often its parts refer to each other.
 *
 * MaxMind DB file format 2.0, "Data Section".
 */
import type { FieldPath } from "../geo/fields.ts";
import { isContainer, pointerTarget, readUint, types } from "./guard.ts";

/** Keys that are wanted, each with what is wanted below it. Indices of arrays are keys as text. */
type Wanted = ReadonlyMap<string, Wanted>;

export type FieldReader = (at: number) => unknown;

/** Reads the values at `paths` of the record at an offset of the file. Pointers count from `base`. */
export function createFieldReader(
  octets: Buffer,
  base: number,
  paths: Iterable<FieldPath>,
): FieldReader {
  const wanted = wantedOf(paths);
  /** By offset: nearly all keys are pointers to few strings. */
  const keys = new Map<number, string>();
  const head = { type: 0, size: 0, next: 0 };

  /** The key at `at`, behind which `head.next` is. */
  const readKey = (at: number): string => {
    readHead(octets, at, base, head);
    if (head.type !== types.POINTER) {
      const from = head.next;
      head.next += head.size;
      return octets.toString("latin1", from, head.next);
    }
    const { size: target, next } = head;
    let key = keys.get(target);
    if (key === undefined) {
      readHead(octets, target, base, head);
      key = octets.toString("latin1", head.next, head.next + head.size);
      keys.set(target, key);
      head.next = next;
    }
    return key;
  };

  const readParts = (below: Wanted, isMap: boolean): unknown => {
    const found: Record<string, unknown> = {};
    const { size } = head;
    let at = head.next;
    for (let i = 0; i < size; i += 1) {
      let key = String(i);
      if (isMap) {
        key = readKey(at);
        at = head.next;
      }
      const one = below.get(key);
      if (one === undefined) at = skipValue(octets, at, base, head);
      else {
        found[key] = read(at, one);
        at = head.next;
      }
    }
    head.next = at;
    return found;
  };

  const read = (at: number, below: Wanted): unknown => {
    readHead(octets, at, base, head);
    const { type, size, next } = head;
    if (type === types.POINTER) {
      const value = read(size, below);
      head.next = next;
      return value;
    }
    if (isContainer(type)) return readParts(below, type === types.MAP);
    head.next = type === types.BOOLEAN ? next : next + size;
    return scalarAt(octets, type, next, size);
  };
  return (at) => read(at, wanted);
}

/** The keys of the record at an offset of the file; none if it is no map. */
export function fieldNames(octets: Buffer, at: number, base: number): readonly string[] {
  const head = { type: 0, size: 0, next: 0 };
  const resolve = (from: number): void => {
    readHead(octets, from, base, head);
    while (head.type === types.POINTER) readHead(octets, head.size, base, head);
  };
  resolve(at);
  if (head.type !== types.MAP) return [];
  const names: string[] = [];
  for (let left = head.size, key = head.next; left > 0; left -= 1) {
    resolve(key);
    names.push(octets.toString("utf8", head.next, head.next + head.size));
    key = skipValue(octets, skipValue(octets, key, base, head), base, head);
  }
  return names;
}

function wantedOf(paths: Iterable<FieldPath>): Wanted {
  type Tree = Map<string, Tree>;
  const root: Tree = new Map();
  for (const path of paths) {
    let at = root;
    for (const key of path) {
      const next: Tree = at.get(String(key)) ?? new Map();
      at.set(String(key), next);
      at = next;
    }
  }
  return root;
}

/** Of a value at `at`: its type, size (of a pointer its target) and where its own octets begin. */
function readHead(
  octets: Uint8Array,
  at: number,
  base: number,
  head: { type: number; size: number; next: number },
): void {
  const control = octets[at]!;
  head.type = control >>> 5;
  head.next = at + 1;
  if (head.type === types.POINTER) {
    head.size = pointerTarget(octets, control, at + 1, base);
    head.next = at + 2 + ((control >>> 3) & 3);
    return;
  }
  if (head.type === 0) {
    head.type = octets[at + 1]! + 7;
    head.next += 1;
  }
  head.size = control & 0x1f;
  if (head.size < 29) return;
  const more = head.size - 28;
  const least = head.size === 29 ? 29 : head.size === 30 ? 285 : 65821;
  head.size = least + readUint(octets, head.next, more);
  head.next += more;
}

/** Where the value at `at` ends. */
function skipValue(
  octets: Uint8Array,
  at: number,
  base: number,
  head: { type: number; size: number; next: number },
): number {
  let end = at;
  // Parts that are still to come, of this value and of those around it.
  for (let left = 1; left > 0; left -= 1) {
    readHead(octets, end, base, head);
    const { type, size, next } = head;
    end = next;
    if (isContainer(type)) left += type === types.MAP ? 2 * size : size;
    else if (type !== types.POINTER && type !== types.BOOLEAN) end += size;
  }
  return end;
}

/** Texts and numbers; other types are not used. */
function scalarAt(octets: Buffer, type: number, at: number, size: number): unknown {
  if (type === types.STRING) return octets.toString("utf8", at, at + size);
  if (type === types.DOUBLE) return octets.readDoubleBE(at);
  if (type === types.FLOAT) return octets.readFloatBE(at);
  if (type === types.INT32 && size === 4) return octets.readInt32BE(at);
  if (type === types.UINT16 || type === types.UINT32 || type === types.INT32) {
    return readUint(octets, at, size);
  }
  return undefined;
}
