// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes a record of a MaxMind DB (MMDB) file, but only the fields that a map uses.
 *
 * A city record has the names of city, country and continent in eight languages, and a large
 * database has hundreds of thousands of records. Decoding them completely would take most of the
 * time of building a map.
 *
 * Invariants
 *   F1  Only values that guard.ts has checked are read here, so they are within the file.
 *   F2  Pointers are followed on the paths of used fields only. So a value costs no more than its
 *       own octets, however often its parts refer to each other.
 *
 * MaxMind DB file format 2.0, "Data Section".
 */
import type { FieldPath } from "../geo/fields.ts";
import { isContainer, pointerTarget, readUint, types } from "./guard.ts";

/** A tree of the keys to read. Indices of arrays are keys as text. */
type KeyTree = ReadonlyMap<string, KeyTree>;

export type FieldReader = (offset: number) => unknown;

/**
 * Returns a function that reads the values at `paths` from the record at an offset. Pointers are
 * relative to `base`.
 */
export function createFieldReader(
  octets: Buffer,
  base: number,
  paths: Iterable<FieldPath>,
): FieldReader {
  const wanted = buildKeyTree(paths);
  /** Caches keys by offset: nearly all keys are pointers to a few strings. */
  const keys = new Map<number, string>();
  // The header that was read last (see `readHead`). After a value is read, `next` is the offset
  // behind it.
  const head = { type: 0, size: 0, next: 0 };

  /** Reads the key at `offset`, and leaves `head.next` at its value. */
  const readKey = (offset: number): string => {
    readHead(octets, offset, base, head);
    if (head.type !== types.POINTER) {
      const from = head.next;
      head.next += head.size;
      return octets.toString("latin1", from, head.next);
    }

    // For a pointer, `size` is its target. Reading the target overwrites `head`, so `next` is
    // restored afterwards.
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

  // Reads the wanted items of the map or array whose header is in `head`, and skips the others. An
  // array also becomes an object, with its indices as keys.
  const readContainer = (wantedKeys: KeyTree, isMap: boolean): unknown => {
    const values: Record<string, unknown> = {};
    const { size } = head;
    let offset = head.next;
    for (let i = 0; i < size; i += 1) {
      let key = String(i);
      if (isMap) {
        key = readKey(offset);
        offset = head.next;
      }
      const subtree = wantedKeys.get(key);
      if (subtree === undefined) offset = skipValue(octets, offset, base, head);
      else {
        values[key] = readValue(offset, subtree);
        offset = head.next;
      }
    }
    head.next = offset;
    return values;
  };

  // Reads any value, and leaves `head.next` behind it; for a pointer, behind the pointer itself. It
  // recurses through `readContainer`; guard.ts has limited the depth.
  const readValue = (offset: number, wantedKeys: KeyTree): unknown => {
    readHead(octets, offset, base, head);
    const { type, size, next } = head;
    if (type === types.POINTER) {
      const value = readValue(size, wantedKeys);
      head.next = next;
      return value;
    }
    if (isContainer(type)) return readContainer(wantedKeys, type === types.MAP);
    // A boolean has its value in the size field, and no further octets.
    head.next = type === types.BOOLEAN ? next : next + size;
    return readScalar(octets, type, next, size);
  };

  return (offset) => readValue(offset, wanted);
}

/** Lists the keys of the record at an offset of the file. Empty if the record is not a map. */
export function listRecordFieldNames(
  octets: Buffer,
  offset: number,
  base: number,
): readonly string[] {
  const head = { type: 0, size: 0, next: 0 };
  const readHeadAfterPointers = (from: number): void => {
    readHead(octets, from, base, head);
    while (head.type === types.POINTER) readHead(octets, head.size, base, head);
  };

  readHeadAfterPointers(offset);
  if (head.type !== types.MAP) return [];

  const names: string[] = [];
  for (let remaining = head.size, keyOffset = head.next; remaining > 0; remaining -= 1) {
    readHeadAfterPointers(keyOffset);
    names.push(octets.toString("utf8", head.next, head.next + head.size));
    // Skips the key, and then its value.
    keyOffset = skipValue(octets, skipValue(octets, keyOffset, base, head), base, head);
  }
  return names;
}

function buildKeyTree(paths: Iterable<FieldPath>): KeyTree {
  type Tree = Map<string, Tree>;
  const root: Tree = new Map();
  for (const path of paths) {
    let node = root;
    for (const key of path) {
      const next: Tree = node.get(String(key)) ?? new Map();
      node.set(String(key), next);
      node = next;
    }
  }
  return root;
}

/**
 * Reads the header of the value at `offset` into `head`: its type, its size (for a pointer, the
 * target), and the offset that follows the header.
 */
function readHead(
  octets: Uint8Array,
  offset: number,
  base: number,
  head: { type: number; size: number; next: number },
): void {
  // The control octet has the type in its top 3 bits, and the size in the other 5.
  const control = octets[offset]!;
  head.type = control >>> 5;
  head.next = offset + 1;

  if (head.type === types.POINTER) {
    head.size = pointerTarget(octets, control, offset + 1, base);
    // Bits 3 and 4 give the number of the pointer's further octets, minus one.
    head.next = offset + 2 + ((control >>> 3) & 3);
    return;
  }

  // Type 0 means that the next octet has the type, minus 7.
  if (head.type === 0) {
    head.type = octets[offset + 1]! + 7;
    head.next += 1;
  }

  head.size = control & 0x1f;
  // The sizes 29, 30 and 31 mean that 1, 2 or 3 further octets hold the size.
  if (head.size < 29) return;
  const extraOctets = head.size - 28;
  // Each range begins where the previous one ends: 285 = 29 + 2^8, and 65821 = 285 + 2^16.
  const sizeBase = head.size === 29 ? 29 : head.size === 30 ? 285 : 65821;
  head.size = sizeBase + readUint(octets, head.next, extraOctets);
  head.next += extraOctets;
}

/** Returns the offset at which the value at `offset` ends. */
function skipValue(
  octets: Uint8Array,
  offset: number,
  base: number,
  head: { type: number; size: number; next: number },
): number {
  let end = offset;
  // `remaining` counts the values still to skip, including the items of the containers met so far.
  for (let remaining = 1; remaining > 0; remaining -= 1) {
    readHead(octets, end, base, head);
    const { type, size, next } = head;
    end = next;
    if (isContainer(type)) remaining += type === types.MAP ? 2 * size : size;
    else if (type !== types.POINTER && type !== types.BOOLEAN) end += size;
  }
  return end;
}

/** Decodes a string or a number. Other types give undefined. */
function readScalar(octets: Buffer, type: number, offset: number, size: number): unknown {
  if (type === types.STRING) return octets.toString("utf8", offset, offset + size);
  if (type === types.DOUBLE) return octets.readDoubleBE(offset);
  if (type === types.FLOAT) return octets.readFloatBE(offset);
  if (type === types.INT32 && size === 4) return octets.readInt32BE(offset);
  if (type === types.UINT16 || type === types.UINT32 || type === types.INT32) {
    return readUint(octets, offset, size);
  }
  return undefined;
}
