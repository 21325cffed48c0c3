// SPDX-License-Identifier: Apache-2.0
/**
 * Allocates small zeroed arrays for use within one job.
 *
 * Compiling a small zone needs some thirty of them. An array with memory of its own costs more than
 * filling it: a call of the allocator, and work for the garbage collector. Here they are cut from
 * larger ones.
 *
 * Invariants
 *   S1  No piece is returned twice, so every piece is zeroed.
 *   S2  Not for data that is kept or passed to another thread: a piece would keep or copy its whole
 *       slab.
 */

const SLAB_SIZE = 128 * 1024;
/** Octets from which on memory of its own is worth it. */
const PIECE_SIZE_MAX = 16 * 1024;

let slab = new ArrayBuffer(SLAB_SIZE);
let used = 0;

export function scratchWords(length: number): Uint32Array {
  if (length * 4 > PIECE_SIZE_MAX) return new Uint32Array(length);
  const at = take(length * 4);
  return new Uint32Array(slab, at, length);
}

export function scratchOctets(length: number): Uint8Array {
  if (length > PIECE_SIZE_MAX) return new Uint8Array(length);
  const at = take(length);
  return new Uint8Array(slab, at, length);
}

/** Where the next piece begins in `slab`, which may be another one by then: ask first. */
function take(size: number): number {
  if (used + size > SLAB_SIZE) {
    slab = new ArrayBuffer(SLAB_SIZE);
    used = 0;
  }
  const at = used;
  used += (size + 7) & ~7;
  return at;
}
