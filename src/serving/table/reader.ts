// SPDX-License-Identifier: Apache-2.0
/**
 * Views of table memory: the same octets as numbers of 8, 16 and 32 bits.
 *
 * Why four typed arrays and not a DataView: an aligned element of a typed array is one load in the
 * hot path, and the layout guarantees alignment (layout/schema.ts S1). The views are made once per
 * memory. Readers use this record and do not depend on the kind of buffer behind it.
 *
 * Invariants
 *   V1  The memory's size is a multiple of 4 and its first octet is octet 0 of the table.
 *   V2  Integers are little-endian. The server refuses to start on a big-endian machine
 *       (server/usable.ts).
 */
import { assert } from "../../base/common/assert.ts";
import * as at from "../../base/layout/gen/table.ts";
import { DIGEST_SIZE } from "./digest.ts";

/** One memory, four ways to read it. `u16[offset >> 1]`, `u32[offset >> 2]`, `i32[offset >> 2]`. */
export interface TableViews {
  readonly u8: Uint8Array;
  readonly u16: Uint16Array;
  readonly u32: Uint32Array;
  readonly i32: Int32Array;
}

/** Views of a whole buffer, whose size must be a multiple of 4. */
export function tableViews(buffer: ArrayBufferLike): TableViews {
  assert(buffer.byteLength % 4 === 0, "the size of table memory is a multiple of 4");
  return {
    u8: new Uint8Array(buffer),
    u16: new Uint16Array(buffer),
    u32: new Uint32Array(buffer),
    i32: new Int32Array(buffer),
  };
}

/** Views of any octets. They are copied if they do not start on a multiple of 4. */
export function viewsOf(octets: Uint8Array): TableViews {
  const size = octets.length - (octets.length % 4);
  const aligned = octets.byteOffset % 4 === 0 ? octets : octets.slice();
  const { buffer, byteOffset } = aligned;
  return {
    u8: new Uint8Array(buffer, byteOffset, size),
    u16: new Uint16Array(buffer, byteOffset, size / 2),
    u32: new Uint32Array(buffer, byteOffset, size / 4),
    i32: new Int32Array(buffer, byteOffset, size / 4),
  };
}

/** Whether this machine has the byte order of the table. */
export function littleEndian(): boolean {
  return new Uint8Array(new Uint16Array([1]).buffer)[0] === 1;
}

/** The size of the segment at `ref`, in octets. */
export function segmentLength(views: TableViews, ref: number): number {
  return views.u32[(ref + at.SEGMENT_LENGTH) >> 2]!;
}

/** A copy of the digest of the segment at `ref`, DIGEST_SIZE octets. */
export function segmentDigestAt(views: TableViews, ref: number): Uint8Array {
  const from = ref + at.SEGMENT_DIGEST;
  return views.u8.slice(from, from + DIGEST_SIZE);
}

/**
 * The Text (a word with the length, then UTF-8) at the absolute offset `ref`, as a string. Not for
 * the hot path.
 */
export function readText(views: TableViews, ref: number): string {
  const from = ref + at.TEXT_SIZE;
  return new TextDecoder().decode(views.u8.slice(from, from + views.u32[ref >> 2]!));
}

/** Whether the Text at the absolute offset `a` sorts before the one at `b`, by their octets. */
export function textBefore(views: TableViews, a: number, b: number): boolean {
  const sizeA = views.u32[a >> 2]!;
  const sizeB = views.u32[b >> 2]!;
  for (let i = at.TEXT_SIZE; i < at.TEXT_SIZE + Math.min(sizeA, sizeB); i += 1) {
    const difference = views.u8[a + i]! - views.u8[b + i]!;
    if (difference !== 0) return difference < 0;
  }
  return sizeA < sizeB;
}

/** The offset of the signatures of the RRset at `rrset`, which are stored right behind it. */
export function signaturesAt(views: TableViews, rrset: number): number {
  const length = views.u16[(rrset + at.RRSET_LENGTH) >> 1]!;
  const fixups = views.u16[(rrset + at.RRSET_FIXUP_COUNT) >> 1]!;
  // Skips the header, the RRs padded to an even size, and 2 octets for each "fix-up" (the position
  // of a compression pointer). Then it rounds up to a multiple of 4.
  return (rrset + at.RRSET_SIZE + length + (length & 1) + fixups * 2 + 3) & ~3;
}

/**
 * Where a node lists the offsets of its "blocks of variants", each of which has the signatures of
 * all possible answers for one type. The list follows the node's entries and its owner, at a
 * multiple of 4.
 */
export function variantListAt({ u8 }: TableViews, node: number): number {
  const entriesSize = u8[node + at.NODE_RRSET_COUNT]! * at.RRSET_REF_SIZE;
  return (node + at.NODE_SIZE + entriesSize + u8[node + at.NODE_OWNER_SIZE]! + 3) & ~3;
}

/**
 * The block of variants of one type. `ref` is the node's entry for that type, which must have
 * RRSET_FLAG_VARIANTS.
 */
export function variantsAt(views: TableViews, node: number, ref: number): number {
  const entryIndex = ((ref - node - at.NODE_SIZE) / at.RRSET_REF_SIZE) | 0;
  return node + views.u32[(variantListAt(views, node) >> 2) + entryIndex]!;
}
