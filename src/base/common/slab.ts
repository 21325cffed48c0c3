// SPDX-License-Identifier: Apache-2.0
/**
 * Allocates small zeroed arrays for use within one job.
 *
 * Compiling a small zone needs some thirty of them. Allocating a separate buffer for each costs
 * more than filling it: a call of the allocator, and work for the garbage collector. So they are
 * cut as pieces from a larger buffer, the slab.
 *
 * Invariants
 *   S1  No piece is returned twice, so every piece is zeroed.
 *   S2  Not for data that is kept or passed to another thread: a piece would keep or copy its whole
 *       slab.
 */

const SLAB_SIZE = 128 * 1024;
/** Larger arrays get a buffer of their own. */
const PIECE_SIZE_MAX = 16 * 1024;

let slab = new ArrayBuffer(SLAB_SIZE);
let used = 0;

export function scratchWords(length: number): Uint32Array {
  if (length * 4 > PIECE_SIZE_MAX) return new Uint32Array(length);
  const offset = reservePiece(length * 4);
  return new Uint32Array(slab, offset, length);
}

export function scratchOctets(length: number): Uint8Array {
  if (length > PIECE_SIZE_MAX) return new Uint8Array(length);
  const offset = reservePiece(length);
  return new Uint8Array(slab, offset, length);
}

/**
 * Reserves a piece, and returns its offset in `slab`. It may replace `slab`, so call it before
 * reading that variable.
 */
function reservePiece(size: number): number {
  if (used + size > SLAB_SIZE) {
    slab = new ArrayBuffer(SLAB_SIZE);
    used = 0;
  }
  const offset = used;
  used += (size + 7) & ~7;
  return offset;
}
