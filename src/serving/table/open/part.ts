// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers for reading a segment during verification. A `Part` is one segment whose bounds are
 * known, and offsets count from its start.
 *
 * The verifiers get untrusted octets. All of their reads go through a Part, whose bounds are known
 * to be within the memory. The size of a list is checked before the list is walked.
 *
 * Invariants
 *   E1  [ref, ref + length) is within the memory. `ref` is a multiple of SEGMENT_ALIGN, and
 *       `length` a multiple of 4.
 *   E2  A list is walked only after `holds` returned true.
 */
import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { LABEL_SIZE_MAX, NAME_SIZE_MAX } from "../../../base/layout/limits.ts";
import type { TableViews } from "../reader.ts";

export interface Part {
  readonly views: TableViews;
  /** Absolute offset of the segment. */
  readonly ref: number;
  /** Its size in octets. */
  readonly length: number;
}

/**
 * Whether `count` items of `width` octets at `at` are inside the part, behind its head, and aligned
 * to 4.
 */
export function holds(part: Part, at: number, count: number, width: number): boolean {
  return at >= layout.SEGMENT_SIZE && at % 4 === 0 && at + count * width <= part.length;
}

/** The u32 at an offset inside the part. */
export function word(part: Part, at: number): number {
  return part.views.u32[(part.ref + at) >> 2]!;
}

/** The u16 at an even offset inside the part. */
export function half(part: Part, at: number): number {
  return part.views.u16[(part.ref + at) >> 1]!;
}

/** The octet at an offset inside the part. */
export function octet(part: Part, at: number): number {
  return part.views.u8[part.ref + at]!;
}

/** A field of the struct that follows the segment's head. */
export function field(part: Part, offset: number): number {
  return word(part, layout.SEGMENT_SIZE + offset);
}

/** Whether a complete Text is at `at`: a length, and that many octets. */
export function holdsText(part: Part, at: number): boolean {
  return (
    holds(part, at, 1, layout.TEXT_SIZE) &&
    holds(part, at, 1, layout.TEXT_SIZE + word(part, at + layout.TEXT_LENGTH))
  );
}

/**
 * Walks labels from `at` to at most `end`. Each must have 1 to 63 octets, in lower case unless
 * `anyCase`. Returns the offset where they stop: at the root's zero octet, at a pointer, or at
 * `end`. Returns −1 if they are malformed.
 */
export function walkLabels(part: Part, at: number, end: number, anyCase = false): number {
  let label = at;
  while (label < end) {
    const size = octet(part, label);
    // A first octet of 0xc0 or more begins a compression pointer.
    if (size === 0 || size >= 0xc0) return label;
    if (size > LABEL_SIZE_MAX || label + 1 + size > end) return -1;
    if (label + 1 + size - at >= NAME_SIZE_MAX) return -1;
    if (!anyCase && hasUpperCase(part, label + 1, size)) return -1;
    label += 1 + size;
  }
  return label;
}

function hasUpperCase(part: Part, at: number, size: number): boolean {
  for (let i = 0; i < size; i += 1) {
    const code = octet(part, at + i);
    // The letters A to Z.
    if (code >= 0x41 && code <= 0x5a) return true;
  }
  return false;
}

/** Whether a complete uncompressed name of `size` octets is at `at`. */
export function holdsName(part: Part, at: number, size: number): boolean {
  if (size < 1 || size > NAME_SIZE_MAX || !holds(part, at, size, 1)) return false;
  return walkLabels(part, at, at + size) === at + size - 1 && octet(part, at + size - 1) === 0;
}

/** A fault that names the segment and the offset in it. */
export function makeSegmentFault(key: FaultKey, part: Part, at: number, detail: string): Fault {
  const where = `${detail} (segment ${part.ref}, offset ${at})`;
  return fault(key, { file: "", line: 0, column: 0 }, where);
}
