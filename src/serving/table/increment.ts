// SPDX-License-Identifier: Apache-2.0
/**
 * An increment of the saved table: the parts of table memory and plan memory that were written
 * since the last save. Increments follow the "image", the whole table as it was first saved, in its
 * file (image.ts). So an edit does not save the other zones again. `root` is the offset of the
 * table's directory, `used` the octets of table memory in use, and `planRows` the rows of plan
 * memory.
 *
 *   size, ~size, root, used, planRows, time (2 words) │ previous digest │ ranges │ digest
 *   range: memory (0 table, 1 plans), offset, size │ its octets
 *
 * Invariants
 *   G1  For any n, the image with its first n increments is a table that was once published.
 *   G2  An increment contains the digest of the one before it, or of the image, and fits nowhere else.
 *   G3  Each increment is written before the next is begun, so only the last one can be unfinished,
 *       and it is ignored. Any other difference is damage.
 *   G4  `used` and `planRows` only grow, so those of the last increment cover all that was read.
 */
import type { Ref } from "../../base/common/units.ts";
import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import { DIGEST_SIZE, type Digest, equalDigests } from "./digest.ts";
import { type ImageHeader, type ImageOutline, planOctets } from "./image.ts";

/** The number of leading octets that `readIncrementSize` needs. */
export const INCREMENT_HEAD_SIZE = 8;
/**
 * A larger change saves the whole table. An increment is copied and hashed without a pause, which
 * at this size takes some milliseconds.
 */
export const INCREMENT_SIZE_MAX = 4 * 1024 * 1024;

/** The offsets of the previous digest, which follows seven words, and of the first range. */
const PREVIOUS = 28;
const RANGES = PREVIOUS + DIGEST_SIZE;
/** Three words: memory, offset and size. */
const RANGE_HEAD_SIZE = 12;
/** The size of an increment without ranges. */
const SIZE_MIN = RANGES + DIGEST_SIZE;

/** Table memory and plan memory. */
export type Memories = readonly [table: Uint8Array, plans: Uint8Array];

export interface Range {
  /** Index into Memories. */
  readonly memory: number;
  readonly at: number;
  readonly size: number;
}

export interface Increment extends ImageOutline {
  /** When this table was published, in UNIX seconds. */
  readonly savedAtSecs: number;
  readonly ranges: readonly Range[];
}

export function sizeOfIncrement(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { size }) => sum + RANGE_HEAD_SIZE + size, SIZE_MIN);
}

/**
 * Encodes an increment, and copies its ranges out of `memories`. `previous` is the digest of the
 * increment or image before it. Its own digest is its last DIGEST_SIZE octets.
 */
export function buildIncrement(
  { root, used, planRows, savedAtSecs, ranges }: Increment,
  memories: Memories,
  previous: Uint8Array,
  digest: Digest,
): Uint8Array {
  const octets = new Uint8Array(sizeOfIncrement(ranges));
  const view = new DataView(octets.buffer);
  const putWords = (at: number, words: readonly number[]): void => {
    for (const [i, word] of words.entries()) view.setUint32(at + 4 * i, word, true);
  };

  const time = [savedAtSecs, Math.floor(savedAtSecs / 2 ** 32)];
  putWords(0, [octets.length, ~octets.length, root, used, planRows, ...time]);
  octets.set(previous, PREVIOUS);

  let end = RANGES;
  for (const { memory, at, size } of ranges) {
    putWords(end, [memory, at, size]);
    octets.set(memories[memory]!.subarray(at, at + size), end + RANGE_HEAD_SIZE);
    end += RANGE_HEAD_SIZE + size;
  }

  octets.set(digest(octets.subarray(0, end)).subarray(0, DIGEST_SIZE), end);
  return octets;
}

/**
 * The size of the increment that begins with `head`, with `left` octets from there to the end of the
 * file. After a power failure, a file system may show zeros for what was not written yet.
 */
export function readIncrementSize(
  head: Uint8Array,
  left: number,
): number | "unfinished" | "damaged" {
  if (left < INCREMENT_HEAD_SIZE) return "unfinished";
  const [size = 0, inverse = 0] = readWords(head, 0, 2);
  // A head of zeros was not written yet, unless more follows than one increment can have.
  if (size === 0 && inverse === 0 && left <= INCREMENT_SIZE_MAX) return "unfinished";
  // The second word is the first with all bits inverted, so that a damaged size is noticed.
  if (size !== ~inverse >>> 0 || size < SIZE_MIN || size > INCREMENT_SIZE_MAX) return "damaged";
  return size > left ? "unfinished" : size;
}

/**
 * The header of the table after the increment. Null unless the increment is intact and follows
 * `before` (G2).
 */
export function readHeaderAfterIncrement(
  octets: Uint8Array,
  before: ImageHeader,
  digest: Digest,
): ImageHeader | null {
  const end = octets.length - DIGEST_SIZE;
  const followsAndIsIntact =
    equalDigests(octets, PREVIOUS, before.digest, 0) &&
    equalDigests(octets, end, digest(octets.subarray(0, end)), 0);

  // The five words behind the size and its inverse.
  const [root = 0, used = 0, planRows = 0, timeLow = 0, timeHigh = 0] = readWords(octets, 8, 5);
  if (!followsAndIsIntact || used % 4 !== 0 || root % SEGMENT_ALIGN !== 0) return null;
  if (used < before.used || planRows < before.planRows) return null;

  const savedAtSecs = timeLow + timeHigh * 2 ** 32;
  return { ...before, root: root as Ref, used, planRows, savedAtSecs, digest: octets.slice(end) };
}

/**
 * Writes the ranges of an increment into the memories. `after` is the header after this increment,
 * and must fit into them (`checkImageFits`). Returns false if a range is outside of the table; some
 * may have been written then.
 */
export function applyIncrement(
  octets: Uint8Array,
  after: ImageHeader,
  memories: Memories,
): boolean {
  const memoryEnds = [after.used, planOctets(after)];
  const digestAt = octets.length - DIGEST_SIZE;
  for (let from = RANGES; from < digestAt; ) {
    const [memory = 0, at = 0, size = 0] = readWords(octets, from, 3);
    // From here on, `from` is the end of this range's octets.
    from += RANGE_HEAD_SIZE + size;
    // The range must end within the increment and within its memory. An unknown memory has no end,
    // and always fails.
    if (from > digestAt || at + size > (memoryEnds[memory] ?? -1)) return false;
    memories[memory]!.set(octets.subarray(from - size, from), at);
  }
  return true;
}

function readWords(octets: Uint8Array, at: number, length: number): number[] {
  const view = new DataView(octets.buffer, octets.byteOffset + at);
  return Array.from({ length }, (_, i) => view.getUint32(4 * i, true));
}
