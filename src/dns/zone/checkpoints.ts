// SPDX-License-Identifier: Apache-2.0
/**
 * The checkpoints of a zone file, and the search for them in an edited text. It compares octets
 * only; edit.ts scans the spans that differ.
 */

import type { ScanContext } from "./scan.ts";

/** A position between two entries of a text, and the scanner's state there. */
export interface Checkpoint {
  /** The offset in the text. */
  readonly at: number;
  readonly context: ScanContext;
}

/** A text that was scanned without faults and without $INCLUDE. */
export interface ZoneText {
  /** Lower-case wire form. */
  readonly apex: Uint8Array;
  readonly file: string;
  readonly octets: Uint8Array;
  /** Ascending; the first at 0. */
  readonly checkpoints: readonly Checkpoint[];
}

/** Whether `size` octets of two arrays are equal. The caller supplies a native implementation. */
export type EqualOctets = (
  a: Uint8Array,
  aAt: number,
  b: Uint8Array,
  bAt: number,
  size: number,
) => boolean;

/** How many octets after a span must be equal. Fewer could match by accident. */
const RESUME_SIZE = 512;
/** How many octets after a checkpoint are searched for, to find it in the new text. */
const NEEDLE_SIZE = 48;
/** How many octets a span may have grown for its end still to be found. */
const GROWTH_MAX = 64 * 1024;
/** Octets compared at once. */
const BLOCK_SIZE = 64 * 1024;

export interface Texts {
  readonly before: ZoneText;
  readonly after: Uint8Array;
  readonly equal: EqualOctets;
}

/**
 * Finds the offset in the new text that corresponds to the checkpoint at `to`; −1 if there is none.
 * The span begins at `from` in the old text, and at `from + delta` in the new. First try whether
 * the span has kept its size. Otherwise search the new text for the octets that follow the
 * checkpoint.
 */
export function locateCheckpoint(texts: Texts, from: number, to: number, delta: number): number {
  const { before, after } = texts;
  if (textsAgreeFrom(texts, from, to, to + delta, delta)) return to + delta;

  const needle = before.octets.subarray(to, to + NEEDLE_SIZE);
  const newFrom = from + delta;
  const window = after.subarray(newFrom, to + delta + GROWTH_MAX + NEEDLE_SIZE);
  for (let i = indexOfOctets(window, needle, 0); i >= 0; i = indexOfOctets(window, needle, i + 1)) {
    if (textsAgreeFrom(texts, from, to, newFrom + i, delta)) return newFrom + i;
  }
  return -1;
}

/** Whether the texts agree from `to` and `newTo` on, and an entry can begin there. */
function textsAgreeFrom(
  texts: Texts,
  from: number,
  to: number,
  newTo: number,
  delta: number,
): boolean {
  const { before, after, equal } = texts;
  const newFrom = from + delta;
  if (newTo < newFrom || newTo > after.length) return false;
  // An entry begins after a newline (0x0a), unless the new span is empty.
  if (newTo > newFrom && after[newTo - 1] !== 0x0a) return false;

  const left = before.octets.length - to;
  const newLeft = after.length - newTo;
  // Near the end, where fewer octets can be compared, both texts must have equally many left.
  if (Math.min(left, newLeft) < RESUME_SIZE && left !== newLeft) return false;
  return equal(before.octets, to, after, newTo, Math.min(left, RESUME_SIZE));
}

/** Finds the first occurrence of `needle` from `at` on; −1 if there is none. */
function indexOfOctets(octets: Uint8Array, needle: Uint8Array, at: number): number {
  const first = needle[0];
  if (first === undefined) return -1;
  for (let i = octets.indexOf(first, at); i >= 0; i = octets.indexOf(first, i + 1)) {
    let k = 1;
    while (k < needle.length && octets[i + k] === needle[k]) k += 1;
    if (k === needle.length) return i;
  }
  return -1;
}

/** How many octets agree from `at` and `newAt` on. */
export function commonSize(texts: Texts, at: number, newAt: number): number {
  const { before, after, equal } = texts;
  const size = Math.min(before.octets.length - at, after.length - newAt);
  let equalSize = 0;
  // Compare whole blocks until one differs, and then that block octet by octet.
  for (; equalSize < size; equalSize += BLOCK_SIZE) {
    const block = Math.min(BLOCK_SIZE, size - equalSize);
    if (!equal(before.octets, at + equalSize, after, newAt + equalSize, block)) break;
  }

  if (equalSize >= size) return size;
  while (equalSize < size && before.octets[at + equalSize] === after[newAt + equalSize])
    equalSize += 1;
  return equalSize;
}

/** Index of the first checkpoint at or after `at`. */
export function firstCheckpointFrom(checkpoints: readonly Checkpoint[], at: number): number {
  return lastCheckpointUpTo(checkpoints, at - 1) + 1;
}

/** Index of the last checkpoint at or before `at`; −1 if there is none. */
export function lastCheckpointUpTo(checkpoints: readonly Checkpoint[], at: number): number {
  let low = 0;
  let high = checkpoints.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (checkpoints[middle]!.at <= at) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
