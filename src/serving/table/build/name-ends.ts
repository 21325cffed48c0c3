// SPDX-License-Identifier: Apache-2.0
/**
 * Name compression for the RRsets of the table, which are stored in wire form as "templates" of an
 * answer. A name in a template is either complete, or ends with a pointer to octets that every
 * answer contains anyway.
 *
 * Such a pointer holds a "place" instead of a message offset. A place is PLACE_APEX for the apex,
 * PLACE_OWNER for the RRset's owner, or the offset of a suffix in an earlier RDATA, counted from
 * the template's first RR. The kernels, which answer queries, convert it to a position in the
 * message.
 *
 * Names of several records are compared here, once, when the table is built. So answers are as
 * short as if the server had searched for common endings, without a search per answer.
 */
import { PLACE_APEX, PLACE_MAX, PLACE_OWNER } from "../../../base/layout/limits.ts";

/**
 * The most name suffixes remembered for one RRset. Sets with more names than that have few to
 * share.
 */
const ENDS_MAX = 256;

/** The suffixes ("ends") of the names that were written so far in an RRset. */
export interface NameEnds {
  count: number;
  /**
   * For each suffix: its offset and size in the octets of the zone, and its place in the template.
   */
  readonly at: Uint32Array;
  readonly sizes: Uint8Array;
  readonly places: Uint16Array;
  /** The "tail" of each suffix: how many of its last octets are the apex or the owner. */
  readonly tails: Uint8Array;
}

export function createNameEnds(): NameEnds {
  return {
    count: 0,
    at: new Uint32Array(ENDS_MAX),
    sizes: new Uint8Array(ENDS_MAX),
    places: new Uint16Array(ENDS_MAX),
    tails: new Uint8Array(ENDS_MAX),
  };
}

/**
 * Remembers that the suffix at `at` in the zone's octets, of `size` octets, was written at `place`
 * of the template. It is dropped if the list is full, or if no pointer can hold the place.
 */
export function rememberNameEnd(
  ends: NameEnds,
  at: number,
  size: number,
  tail: number,
  place: number,
): void {
  const { count } = ends;
  if (count === ENDS_MAX || place > PLACE_MAX) return;
  ends.at[count] = at;
  ends.sizes[count] = size;
  ends.tails[count] = tail;
  ends.places[count] = place;
  ends.count += 1;
}

/**
 * The place of an equal suffix, or −1. The comparison is case-sensitive, so that an answer keeps
 * the case that the zone has. It skips the `tail`, whose case comes from the question anyway.
 */
export function findNameEnd(
  ends: NameEnds,
  octets: Uint8Array,
  at: number,
  size: number,
  tail: number,
): number {
  for (let i = 0; i < ends.count; i += 1) {
    if (ends.sizes[i] !== size || ends.tails[i] !== tail) continue;
    const from = ends.at[i]!;
    let same = 0;
    while (same < size - tail && octets[from + same] === octets[at + same]) same += 1;
    if (same === size - tail) return ends.places[i]!;
  }
  return -1;
}

/** The place that the pointer at `at` of a template holds: its low 14 bits (RFC 1035 §4.1.4). */
export function placeAt(octets: Uint8Array, at: number): number {
  return ((octets[at]! & 0x3f) << 8) | octets[at + 1]!;
}

/**
 * Expands the pointer at `at` into `into`, from `to` on, and returns the end of the name there.
 * `first` is the offset of the template's first RR. `labels` are those of its owner in front of the
 * apex, and `apex` is written for the apex.
 */
export function expandNameEnd(
  octets: Uint8Array,
  first: number,
  at: number,
  labels: Uint8Array,
  apex: Uint8Array,
  into: Uint8Array,
  to: number,
): number {
  let pointer = at;
  let writeAt = to;
  // Each round follows one pointer. The name ends at the owner, at the apex or at the root label.
  for (;;) {
    const place = placeAt(octets, pointer);
    if (place === PLACE_OWNER) {
      into.set(labels, writeAt);
      writeAt += labels.length;
    }
    if (place === PLACE_OWNER || place === PLACE_APEX) {
      into.set(apex, writeAt);
      return writeAt + apex.length;
    }

    pointer = first + place;
    // Copies labels up to the next pointer, whose first octet is at least 0xc0.
    while (octets[pointer]! < 0xc0) {
      const size = octets[pointer]!;
      for (let i = 0; i <= size; i += 1) into[writeAt + i] = octets[pointer + i]!;
      writeAt += size + 1;
      if (size === 0) return writeAt;
      pointer += size + 1;
    }
  }
}
