// SPDX-License-Identifier: Apache-2.0
/**
 * Finds entries in the cache of forwarded zones, for the kernel, which answers queries, and for the
 * cache's only writer (src/serving/forward/ring.ts). The entries are in a ring buffer, behind a
 * set-associative index: a hash selects a set of slots ("ways"). A "position" counts the octets
 * written to the ring so far, and wraps at 32 bits. Each way holds a "place": the position of its
 * entry plus 1, or 0 if the way is free.
 *
 * Readers take no lock and never make the writer wait. They copy what they need, and then check
 * that the entry was not overwritten meanwhile.
 *
 * Invariants
 *   C1  A way refers only to a completely written entry, and an entry does not change.
 *   C2  The ring's header has `oldest`, the position of the oldest valid entry. It is moved past an
 *       entry before any octet of that entry is overwritten.
 *   C3  Even if garbage is read as the head of an entry, its name and data are inside the memory.
 *
 * Twin: part of native/src/kernel/cached.cc.
 */
import { hashLabel, mixHash } from "../../base/common/hash.ts";
import {
  FORWARD_ENTRY_DATA_SIZE,
  FORWARD_ENTRY_NAME_SIZE,
  FORWARD_ENTRY_QUESTION,
  FORWARD_ENTRY_SIZE,
  FORWARD_ENTRY_VARIANT,
  FORWARD_RING_NEXT,
  FORWARD_RING_OLDEST,
  FORWARD_RING_SEED,
  FORWARD_RING_SIZE,
  FORWARD_WAY_PLACE,
  FORWARD_WAY_SIZE,
  FORWARD_WAY_TAG,
  FORWARD_WAY_USED,
} from "../../base/layout/gen/forward.ts";
import {
  FORWARD_OCTETS,
  FORWARD_SETS,
  FORWARD_WAYS,
  NAME_SIZE_MAX,
} from "../../base/layout/limits.ts";
import type { TableViews } from "./reader.ts";

export const SET_SIZE = FORWARD_WAYS * FORWARD_WAY_SIZE;
/**
 * The memory has three parts: the ring's header, the ways from WAYS_AT, and the entries from
 * ENTRIES_AT.
 */
export const WAYS_AT = FORWARD_RING_SIZE;
export const ENTRIES_AT = WAYS_AT + FORWARD_SETS * SET_SIZE;
export const DATA_SIZE_MAX = 0xffff;
/**
 * An entry that begins near the end of the ring does not wrap. It continues in spare room for one
 * entry of the largest size (C3).
 */
export const FORWARD_MEMORY_SIZE =
  ENTRIES_AT + FORWARD_OCTETS + entrySize(NAME_SIZE_MAX, DATA_SIZE_MAX);

/** The key fields of a ForwardEntry. The name is `name[from, to)`, in lower case. */
export interface EntryKey {
  readonly name: Uint8Array;
  from: number;
  to: number;
  /** Type << 16 | class; 0 for the access list of a zone. */
  question: number;
  /** The number of labels of the apex << 8 | FORWARD_FLAG_ bits. */
  variant: number;
}

/** The size of an entry, rounded up to a multiple of 4. */
export function entrySize(nameSize: number, dataSize: number): number {
  return (FORWARD_ENTRY_SIZE + nameSize + dataSize + 3) & ~3;
}

/** Offset in the memory of the entry at a position or a place. */
export function entryAt(place: number): number {
  // FORWARD_OCTETS is a power of two, and positions are multiples of 4. So the mask both wraps
  // around the ring and drops the 1 of a place.
  return ENTRIES_AT + (place & (FORWARD_OCTETS - 4));
}

/** The offset of the data of the entry at offset `entry`. The data follow its head and its name. */
export function dataAt({ u8 }: TableViews, entry: number): number {
  return entry + FORWARD_ENTRY_SIZE + u8[entry + FORWARD_ENTRY_NAME_SIZE]!;
}

export function dataSizeOf({ u16 }: TableViews, entry: number): number {
  return u16[(entry + FORWARD_ENTRY_DATA_SIZE) >> 1]!;
}

/** Hashes a key. The ring's seed keeps clients from choosing names that evict a certain entry. */
export function hashEntryKey({ i32 }: TableViews, key: EntryKey): number {
  const seed = i32[FORWARD_RING_SEED >> 2]!;
  const nameHash = hashLabel(seed, key.name, key.from, key.to - key.from);
  return mixHash(mixHash(nameHash ^ key.question) ^ key.variant) | 0;
}

/** Offset of the first way of the set for a hash. */
export function setAt(hash: number): number {
  return WAYS_AT + (hash & (FORWARD_SETS - 1)) * SET_SIZE;
}

/** Returns the place of the entry and marks it as used; 0 if there is none. */
export function findEntry(memory: TableViews, key: EntryKey): number {
  const { u8, u16, i32 } = memory;
  const hash = hashEntryKey(memory, key);
  const set = setAt(hash);
  for (let way = set; way < set + SET_SIZE; way += FORWARD_WAY_SIZE) {
    // The tag is the upper half of the hash. It saves reading the entries of other keys.
    if (u16[(way + FORWARD_WAY_TAG) >> 1] !== hash >>> 16) continue;
    const place = Atomics.load(i32, (way + FORWARD_WAY_PLACE) >> 2);
    if (place === 0 || !hasKey(memory, entryAt(place), key)) continue;
    // The flag is stored only if it changes: a store for each query would move the cache line
    // between processors.
    if (u8[way + FORWARD_WAY_USED] === 0) u8[way + FORWARD_WAY_USED] = 1;
    return place;
  }
  return 0;
}

function hasKey({ u8, i32 }: TableViews, entry: number, key: EntryKey): boolean {
  const size = key.to - key.from;
  if (i32[(entry + FORWARD_ENTRY_QUESTION) >> 2] !== key.question) return false;
  if (i32[(entry + FORWARD_ENTRY_VARIANT) >> 2] !== key.variant) return false;
  if (u8[entry + FORWARD_ENTRY_NAME_SIZE] !== size) return false;
  for (let i = 0; i < size; i += 1) {
    if (u8[entry + FORWARD_ENTRY_SIZE + i] !== key.name[key.from + i]) return false;
  }
  return true;
}

/** A word that exists only for the atomic store in `isIntact`. */
const fence = new Int32Array(new SharedArrayBuffer(4));

/** Whether all that was read of an entry since findEntry is valid (C2). */
export function isIntact({ i32 }: TableViews, place: number): boolean {
  // JavaScript has no memory fence. On arm64, earlier reads may be delayed past an atomic load, but
  // not past an atomic store followed by an atomic load.
  Atomics.store(fence, 0, 0);
  // The entry is intact while the position of the oldest entry has not passed it. `| 0` keeps the
  // difference right when positions wrap at 32 bits.
  return ((place - Atomics.load(i32, FORWARD_RING_OLDEST >> 2)) | 0) > 0;
}

/**
 * Empties the cache. The writer calls it, or the main thread after the writer has ended. An empty
 * cache is not touched.
 */
export function clearEntries({ i32 }: TableViews): void {
  const next = i32[FORWARD_RING_NEXT >> 2]!;
  if (i32[FORWARD_RING_OLDEST >> 2] === next) return;
  i32.fill(0, WAYS_AT >> 2, ENTRIES_AT >> 2);
  setOldest(i32, next);
}

/** Announces that all entries before `position` may now be overwritten (C2). */
export function setOldest(i32: Int32Array, position: number): void {
  Atomics.store(i32, FORWARD_RING_OLDEST >> 2, position);
  // As in `isIntact`, the store and this load together are a fence: no later write can overtake
  // them.
  Atomics.load(i32, FORWARD_RING_OLDEST >> 2);
}
