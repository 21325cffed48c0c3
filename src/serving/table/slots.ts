// SPDX-License-Identifier: Apache-2.0
/**
 * Lays out the hash tables of the table (zone shards and index shards): it chooses the slot of each
 * entry so that searches are short and bounded. A "mixed" hash is a name's hash after `mixHash`.
 *
 * Open addressing with robin-hood order. The "home" of an entry is the slot that its hash selects.
 * An entry that is further from its home takes the place of one that is nearer. This keeps the
 * longest search short at a load of 0.8. A search for a missing entry ends as soon as it finds an
 * entry nearer to its home than the search is. The length of the longest search is stored and
 * bounded by PROBE_MAX, so a hostile name costs a bounded number of steps.
 *
 * Invariants
 *   K1  Entries come in canonical order (mixed hash, hash, octets), so equal sets give equal slots.
 *   K2  If an entry is d slots behind its home, each of the d slots before it is taken. The entry k
 *       slots behind that home is at least k slots from its own.
 */
import { PROBE_MAX } from "../../base/layout/limits.ts";

/** The layout of one hash table. `entries[slot]` is the index of an entry in `mixed`, or −1. */
export interface Placement {
  readonly slotCount: number;
  /** Slots that the longest search looks at: greatest distance + 1; 0 without entries. */
  readonly probeMax: number;
  /** Valid until the next placement, which reuses the memory. */
  readonly entries: Int32Array;
}

/** The memory of `Placement.entries`. */
let scratch = new Int32Array(1024);

/**
 * How often the slots may be doubled to shorten the searches, before the names count as an attack.
 */
const DOUBLINGS_MAX = 6;

/**
 * Places entries [from, to), whose mixed hashes are in `mixed`. Returns null if some search would
 * read more than PROBE_MAX slots. The hash function is not secret, so the author of a zone can
 * choose names that collide. Such a zone is refused, so that memory does not fill with empty slots.
 */
export function placeEntries(mixed: Uint32Array, from: number, to: number): Placement | null {
  const count = to - from;
  let slotCount = 1;
  // A load of at most 0.8; integers, so that every machine agrees.
  while (slotCount * 4 < count * 5) slotCount *= 2;

  for (let doublings = 0; doublings <= DOUBLINGS_MAX; doublings += 1) {
    if (scratch.length < slotCount) scratch = new Int32Array(slotCount * 2);
    const entries = scratch.subarray(0, slotCount);
    const probeMax = tryPlace(entries, mixed, from, to);
    if (probeMax <= PROBE_MAX) return { slotCount, probeMax, entries };
    slotCount *= 2;
  }
  return null;
}

/**
 * Fills `entries` and returns the length of the longest search. It gives up once that exceeds
 * PROBE_MAX.
 */
function tryPlace(entries: Int32Array, mixed: Uint32Array, from: number, to: number): number {
  const mask = entries.length - 1;
  let probeMax = 0;
  entries.fill(-1);

  for (let i = from; i < to; i += 1) {
    let entry = i;
    let distance = 0;
    let slot = mixed[i]! & mask;
    // Walks on to a free slot. Where the occupant is nearer to its home than `entry` is, they swap,
    // and the walk goes on with the occupant.
    for (;;) {
      const occupant = entries[slot]!;
      if (occupant < 0) break;
      const occupantDistance = (slot - mixed[occupant]!) & mask;
      if (occupantDistance < distance) {
        entries[slot] = entry;
        if (distance >= probeMax) probeMax = distance + 1;
        entry = occupant;
        distance = occupantDistance;
      }
      slot = (slot + 1) & mask;
      distance += 1;
      if (distance > PROBE_MAX) return distance;
    }
    entries[slot] = entry;
    if (distance >= probeMax) probeMax = distance + 1;
  }
  return probeMax;
}

/** The shard of a mixed hash among 2^bits: its top bits; the home slot is the low ones. */
export function shardOf(mixed: number, bits: number): number {
  return bits === 0 ? 0 : mixed >>> (32 - bits);
}

/** Indices sorted by their mixed hashes. */
export interface HashOrder {
  readonly order: Uint32Array;
  /** `mixed[i]` is the mixed hash of `order[i]`. */
  readonly mixed: Uint32Array;
}

/**
 * Up to this many, insertion sort is faster than radix sort. Most servers have many small zones.
 */
const FEW_HASHES_MAX = 64;

function insertionSortByHash(mixed: Uint32Array, count: number): HashOrder {
  const order = new Uint32Array(count);
  const keys = new Uint32Array(count);
  for (let i = 0; i < count; i += 1) {
    const key = mixed[i]!;
    let at = i;
    for (; at > 0 && keys[at - 1]! > key; at -= 1) {
      keys[at] = keys[at - 1]!;
      order[at] = order[at - 1]!;
    }
    keys[at] = key;
    order[at] = i;
  }
  return { order, mixed: keys };
}

/**
 * Sorts the indices 0..count by their mixed hash. It is a radix sort, since a
 * comparison sort of a million would take longer than everything else. The hashes move with the
 * indices, so that each pass reads sequentially. It is stable; the caller orders equal hashes.
 */
export function sortByHash(mixed: Uint32Array, count: number): HashOrder {
  if (count <= FEW_HASHES_MAX) return insertionSortByHash(mixed, count);
  let order = new Uint32Array(count);
  let keys = mixed.slice(0, count);
  let toOrder = new Uint32Array(count);
  let toKeys = new Uint32Array(count);
  // For a few hundred keys, as in an index shard, a further pass costs less than many counters.
  const digitBits = count < 2048 ? 8 : 11;
  const mask = (1 << digitBits) - 1;
  const starts = new Uint32Array(mask + 2);
  for (let i = 0; i < count; i += 1) order[i] = i;

  // Each pass sorts by one digit: it counts its values, turns the counts into start positions, and
  // moves each key to its place.
  for (let shift = 0; shift < 32; shift += digitBits) {
    starts.fill(0);
    for (let i = 0; i < count; i += 1) starts[((keys[i]! >>> shift) & mask) + 1]! += 1;
    for (let d = 0; d <= mask; d += 1) starts[d + 1]! += starts[d]!;
    for (let i = 0; i < count; i += 1) {
      const key = keys[i]!;
      const digit = (key >>> shift) & mask;
      const to = starts[digit]!;
      toOrder[to] = order[i]!;
      toKeys[to] = key;
      starts[digit] = to + 1;
    }
    [order, toOrder] = [toOrder, order];
    [keys, toKeys] = [toKeys, keys];
  }
  return { order, mixed: keys };
}
