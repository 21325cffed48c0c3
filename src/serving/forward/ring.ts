// SPDX-License-Identifier: Apache-2.0
/**
 * Writes entries into the cache of forwarded zones, and keeps the invariants of
 * src/serving/table/cache-entries.ts. There is one writer. It may die at any point, because only
 * its last store makes an entry visible in the index. The index is set-associative: a hash selects
 * a set of slots ("ways"). Each way holds a "place", the position of its entry in the ring plus 1,
 * or 0 if it is free.
 *
 * New entries are appended to a ring, and take the room of the oldest. An old entry that was used
 * since it was written is moved to the front instead (the second chance of CLOCK). So a flood of
 * random names does not evict the popular ones.
 */
import * as at from "../../base/layout/gen/forward.ts";
import { FORWARD_OCTETS } from "../../base/layout/limits.ts";
import {
  DATA_SIZE_MAX,
  dataAt,
  dataSizeOf,
  ENTRIES_AT,
  type EntryKey,
  entryAt,
  entrySize,
  findEntry,
  hashEntryKey,
  SET_SIZE,
  setAt,
  setOldest,
  WAYS_AT,
} from "../table/cache-entries.ts";
import type { TableViews } from "../table/reader.ts";

/**
 * While the live entries take at most this many octets, the cache is "sparse" and evicts none of
 * them. The room of removed and replaced entries is enough.
 */
const SPARSE_OCTETS = (FORWARD_OCTETS / 4) * 3;
/**
 * Indices into `i32` of two positions: that of the oldest entry, and that at which the next one is
 * written (the "front"). Positions only grow, and wrap at 32 bits. `entryAt` turns a position or a
 * place into an offset in the memory.
 */
const OLDEST = at.FORWARD_RING_OLDEST >> 2;
const NEXT = at.FORWARD_RING_NEXT >> 2;

export interface Ring {
  readonly memory: TableViews;
  /** The total size of the entries that the index refers to. */
  octets: number;
}

/** Replaces the entry of the key. Data that are too large for an entry only remove it. */
export function putEntry(
  ring: Ring,
  key: EntryKey,
  data: Uint8Array,
  ttlSecs: number,
  now: number,
): void {
  removeEntry(ring, key);
  if (data.length > DATA_SIZE_MAX) return;

  const { memory } = ring;
  const { u8, u16, i32 } = memory;
  const name = key.name.slice(key.from, key.to);
  makeRoom(ring, entrySize(name.length, data.length));

  const entry = entryAt(i32[NEXT]!);
  const hash = hashEntryKey(memory, key);
  i32[(entry + at.FORWARD_ENTRY_HASH) >> 2] = hash;
  i32[(entry + at.FORWARD_ENTRY_QUESTION) >> 2] = key.question;
  i32[(entry + at.FORWARD_ENTRY_VARIANT) >> 2] = key.variant;
  i32[(entry + at.FORWARD_ENTRY_STORED_MS) >> 2] = now;
  i32[(entry + at.FORWARD_ENTRY_TTL_SECS) >> 2] = ttlSecs;
  u16[(entry + at.FORWARD_ENTRY_DATA_SIZE) >> 1] = data.length;
  u8[entry + at.FORWARD_ENTRY_NAME_SIZE] = name.length;
  u8.set(name, entry + at.FORWARD_ENTRY_SIZE);
  u8.set(data, dataAt(memory, entry));

  linkEntry(ring, claimWay(ring, hash));
}

export function removeEntry(ring: Ring, key: EntryKey): void {
  const place = findEntry(ring.memory, key);
  if (place !== 0) unlinkEntry(ring, findWay(ring.memory, place));
}

/** Removes each entry for whose offset `isGone` returns true. */
export function removeEntries(ring: Ring, isGone: (entry: number) => boolean): void {
  if (ring.octets === 0) return;
  for (let way = WAYS_AT; way < ENTRIES_AT; way += at.FORWARD_WAY_SIZE) {
    const place = placeIn(ring.memory, way);
    if (place !== 0 && isGone(entryAt(place))) unlinkEntry(ring, way);
  }
}

/**
 * Frees the oldest entries until `wanted` octets fit. Those that get a second chance move to the
 * front.
 */
function makeRoom(ring: Ring, wanted: number): void {
  const { memory } = ring;
  const { u8, i32 } = memory;
  // Readers may mark entries as used as fast as they are moved. So at most one whole ring is moved,
  // and after that used entries are evicted too.
  let moved = 0;

  while (((i32[NEXT]! - i32[OLDEST]!) | 0) + wanted > FORWARD_OCTETS) {
    const oldest = i32[OLDEST]!;
    const entry = entryAt(oldest);
    const size = sizeAt(memory, entry);
    const way = findWay(memory, oldest + 1);
    // An entry is moved to the front if it is still in the index, the round is not over, and either
    // the cache is sparse or a reader has used the entry.
    const getsSecondChance =
      way !== 0 &&
      moved < FORWARD_OCTETS &&
      (ring.octets <= SPARSE_OCTETS || u8[way + at.FORWARD_WAY_USED] !== 0);

    if (way !== 0) unlinkEntry(ring, way);
    setOldest(i32, oldest + size);
    if (!getsSecondChance) continue;
    u8.copyWithin(entryAt(i32[NEXT]!), entry, entry + size);
    linkEntry(ring, way);
    moved += size;
  }
}

/**
 * Returns a free way in the set of `hash`. If the set is full, it evicts the oldest unused entry,
 * or else the oldest of all.
 */
function claimWay(ring: Ring, hash: number): number {
  const { memory } = ring;
  const { u8, i32 } = memory;
  const set = setAt(hash);

  let chosen = set;
  let lowest = Number.POSITIVE_INFINITY;
  for (let way = set; way < set + SET_SIZE; way += at.FORWARD_WAY_SIZE) {
    const place = placeIn(memory, way);
    if (place === 0) return way;
    // The lowest rank is evicted. It is the distance from the oldest entry, plus a whole ring if
    // the entry was used.
    const rank = ((place - i32[OLDEST]!) | 0) + u8[way + at.FORWARD_WAY_USED]! * FORWARD_OCTETS;
    if (rank >= lowest) continue;
    chosen = way;
    lowest = rank;
  }

  unlinkEntry(ring, chosen);
  return chosen;
}

/** Publishes the entry that was written at the position NEXT, and moves NEXT behind it. */
function linkEntry(ring: Ring, way: number): void {
  const { u8, u16, i32 } = ring.memory;
  const position = i32[NEXT]!;
  const entry = entryAt(position);
  const size = sizeAt(ring.memory, entry);
  i32[NEXT] = position + size;
  ring.octets += size;

  // The tag is the upper half of the hash. It lets a reader skip a way without reading its entry.
  u16[(way + at.FORWARD_WAY_TAG) >> 1] = i32[(entry + at.FORWARD_ENTRY_HASH) >> 2]! >>> 16;
  u8[way + at.FORWARD_WAY_USED] = 0;
  Atomics.store(i32, (way + at.FORWARD_WAY_PLACE) >> 2, position + 1);
}

function unlinkEntry(ring: Ring, way: number): void {
  const { memory } = ring;
  ring.octets -= sizeAt(memory, entryAt(placeIn(memory, way)));
  Atomics.store(memory.i32, (way + at.FORWARD_WAY_PLACE) >> 2, 0);
}

/** The way that refers to the entry at `place`; 0 if the entry was removed. */
function findWay(memory: TableViews, place: number): number {
  const set = setAt(memory.i32[(entryAt(place) + at.FORWARD_ENTRY_HASH) >> 2]!);
  for (let way = set; way < set + SET_SIZE; way += at.FORWARD_WAY_SIZE) {
    if (placeIn(memory, way) === place) return way;
  }
  return 0;
}

function placeIn({ i32 }: TableViews, way: number): number {
  return i32[(way + at.FORWARD_WAY_PLACE) >> 2]!;
}

function sizeAt(memory: TableViews, entry: number): number {
  return entrySize(memory.u8[entry + at.FORWARD_ENTRY_NAME_SIZE]!, dataSizeOf(memory, entry));
}
