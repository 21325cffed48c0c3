// SPDX-License-Identifier: Apache-2.0
/**
 * The output buffer of the builders: it grows as needed, and writes integers in the table's byte
 * order.
 *
 * A builder writes a segment (one part of the table, with a common header) from its first octet to
 * its last. It keeps offsets, never pointers, so the memory may move while it grows. One writer may
 * contain several segments, one behind the other; the offsets stored in each are then relative to
 * its start. `put8`, `put16` and `put32` fill room that was skipped before, in little-endian order.
 * The other `put` functions append.
 *
 * Invariants
 *   W1  Skipped octets are zero: padding is the same on every machine, so digests are equal.
 */
import { assert } from "../../../base/common/assert.ts";
import * as at from "../../../base/layout/gen/table.ts";
import { TABLE_SIZE_MAX } from "../../../base/layout/limits.ts";
import { type Digest, leafDigest } from "../digest.ts";

export interface Writer {
  octets: Uint8Array;
  view: DataView;
  /** Where the next octet goes. */
  at: number;
}

/** A writer with room for `room` octets, more if needed. */
export function createWriter(room = 4096): Writer {
  const octets = new Uint8Array(Math.max(64, room));
  return { octets, view: new DataView(octets.buffer), at: 0 };
}

/**
 * A writer that begins in `octets`, which must be zeros. When they are full, it moves to memory of
 * its own.
 */
export function writerOver(octets: Uint8Array): Writer {
  return { octets, view: new DataView(octets.buffer, octets.byteOffset, octets.length), at: 0 };
}

/** Makes sure that `size` more octets can be written. */
export function reserve(w: Writer, size: number): void {
  const needed = w.at + size;
  if (needed <= w.octets.length) return;
  assert(needed <= TABLE_SIZE_MAX, "what is built fits into table memory");
  const grown = new Uint8Array(Math.min(TABLE_SIZE_MAX, Math.max(needed, w.octets.length * 2)));
  grown.set(w.octets.subarray(0, w.at));
  w.octets = grown;
  w.view = new DataView(grown.buffer);
}

/** Leaves `size` octets as zeros and returns the offset of the first. */
export function skip(w: Writer, size: number): number {
  reserve(w, size);
  const offset = w.at;
  w.at += size;
  return offset;
}

/** Pads with zeros up to a multiple of `width`. */
export function align(w: Writer, width: number): void {
  skip(w, (width - (w.at % width)) % width);
}

export function put8(w: Writer, offset: number, value: number): void {
  w.view.setUint8(offset, value);
}

export function put16(w: Writer, offset: number, value: number): void {
  w.view.setUint16(offset, value, true);
}

export function put32(w: Writer, offset: number, value: number): void {
  w.view.setUint32(offset, value, true);
}

/** Appends octets as they are and gives the offset of the first. */
export function putOctets(w: Writer, octets: Uint8Array): number {
  const offset = skip(w, octets.length);
  w.octets.set(octets, offset);
  return offset;
}

/** Appends a list of u32 and gives the offset of the first. */
export function putWords(w: Writer, words: ArrayLike<number>): number {
  const offset = skip(w, words.length * 4);
  for (let i = 0; i < words.length; i += 1) w.view.setUint32(offset + i * 4, words[i]!, true);
  return offset;
}

/**
 * Appends a text as the table stores it (its length, its UTF-8 octets, padding), and gives its
 * offset.
 */
export function putText(w: Writer, text: string): number {
  const offset = skip(w, at.TEXT_SIZE);
  // Nearly all texts are ids, which are ASCII. The encoder takes a microsecond for each.
  if (/^[ -~]*$/.test(text)) {
    const first = skip(w, text.length);
    for (let i = 0; i < text.length; i += 1) w.octets[first + i] = text.charCodeAt(i);
  } else putOctets(w, new TextEncoder().encode(text));

  put32(w, offset + at.TEXT_LENGTH, w.at - offset - at.TEXT_SIZE);
  align(w, 4);
  return offset;
}

/**
 * Begins a segment of `kind`, and reserves the common header and `size` octets for the header of
 * this kind. Returns the segment's offset.
 */
export function beginSegment(w: Writer, kind: number, size: number): number {
  const offset = skip(w, at.SEGMENT_SIZE + size);
  put32(w, offset + at.SEGMENT_KIND, kind);
  return offset;
}

/** Ends the segment that began at `from`, and stores its length. */
export function endSegment(w: Writer, from: number): void {
  align(w, 4);
  put32(w, from + at.SEGMENT_LENGTH, w.at - from);
}

/** A finished segment that is not yet placed in the arena. Its octets include its digest. */
export interface BuiltSegment {
  readonly octets: Uint8Array;
  readonly digest: Uint8Array;
}

/**
 * Takes a finished leaf segment, one that refers to no other, out of its writer, and stores its
 * digest in it.
 */
export function sealLeaf(w: Writer, digest: Digest): BuiltSegment {
  // The octets are copied to free the unused room, unless there is hardly any. A copy of a geo map
  // would take many megabytes for a moment, to save a few kilobytes.
  const isNearlyFull = w.at > 0.99 * w.octets.length;
  const octets = isNearlyFull ? w.octets.subarray(0, w.at) : w.octets.slice(0, w.at);
  const value = leafDigest(octets, digest);
  octets.set(value, at.SEGMENT_DIGEST);
  return { octets, digest: value };
}

/**
 * How many bits of a hash must choose among shards, so that `count` entries make at most `meanMax`
 * in a shard on average. For 1000 entries and a mean of 256 it is 2.
 */
export function bitsFor(count: number, meanMax: number): number {
  let bits = 0;
  while (count > meanMax * 2 ** bits) bits += 1;
  return bits;
}
