// SPDX-License-Identifier: Apache-2.0
/**
 * Copies the static records of one shard of a zone from the templates of the table into the
 * messages of a transfer.
 *
 * A template is an RRset in wire form. The owner of each record is a compression pointer to octet
 * 12, and every message of a transfer has the apex there (pack.ts). So a record of the transfer is
 * the owner's labels in front of the apex, and then the record of the template. Pointers within
 * RDATA are listed as "fix-ups", and are expanded.
 *
 * There may be a million records, so one call fills a message, and native/src/kernel/transfer.cc
 * does the same in a tenth of the time. `place` is the cursor that both use: the position in the
 * message and in the shard. It counts each RRset as two "halves", its records and its signatures.
 *
 * Invariants
 *   S1  Both implementations write the same octets.
 *   S2  The record at which packing stops is not packed, and `place` records where to continue.
 *   S3  A record that proves too long is written beyond the limit and ignored: the memory of the
 *       message has room for it (MESSAGE_SLACK).
 *
 * RFC 5936 §2.2.
 */

import * as enums from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import {
  PACK_PLACE_AT,
  PACK_PLACE_FIXUP,
  PACK_PLACE_HALF,
  PACK_PLACE_LIMIT,
  PACK_PLACE_OWNER_AT,
  PACK_PLACE_RECORDS,
  PACK_PLACE_RR,
  PACK_PLACE_SHARD,
  PACK_PLACE_SLOT,
} from "../../base/layout/gen/transfer.ts";
import { HEADER_SIZE, NAME_SIZE_MAX, TCP_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { expandNameEnd } from "../table/build/name-ends.ts";
import { signaturesAt, type TableViews } from "../table/reader.ts";
import { RR_FIXED_SIZE } from "../table/rrset.ts";

/**
 * Indices of the words of `place`. AT is the next free octet of the message, RECORDS its number of
 * records, and LIMIT its largest size. OWNER_AT is where the message has the current owner, or 0.
 * SHARD is the offset of the shard.
 */
export const AT = PACK_PLACE_AT >> 2;
export const RECORDS = PACK_PLACE_RECORDS >> 2;
export const LIMIT = PACK_PLACE_LIMIT >> 2;
export const OWNER_AT = PACK_PLACE_OWNER_AT >> 2;
export const SHARD = PACK_PLACE_SHARD >> 2;
/**
 * The position in the shard: the slot of the node; the half (twice the number of the RRset, plus 1
 * for its signatures); the offset of the next record in the template; and the number of its next
 * "fix-up", a compression pointer that must be rewritten.
 */
const SLOT = PACK_PLACE_SLOT >> 2;
const HALF = PACK_PLACE_HALF >> 2;
const RR = PACK_PLACE_RR >> 2;
const FIXUP = PACK_PLACE_FIXUP >> 2;

/** The most octets that a record with its owner can take, and so exceed the limit by (S3). */
export const MESSAGE_SLACK = NAME_SIZE_MAX + RR_FIXED_SIZE + TCP_SIZE_MAX;
/** A pointer has 14 bits. */
export const POINTER_MAX = 0x3fff;
/** A pointer to the apex, which is in the question of every message. */
const APEX_POINTER = new Uint8Array([0xc0, HEADER_SIZE]);

/**
 * Packs as much of the shard at `place` as fits. Returns why it stopped: PACK_STOP_DONE at the end
 * of the shard, PACK_STOP_FULL if the message is full, or PACK_STOP_HINTS at an SVCB or HTTPS RRset
 * with `auto` hints, which the caller must pack.
 */
export type PackShard = (views: TableViews, message: Uint8Array, place: Uint32Array) => number;

export const packShard: PackShard = (views, message, place) => {
  const { u8, u32 } = views;
  const shard = place[SHARD]!;
  const slotCount = u32[(shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const slots = shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  for (; place[SLOT]! < slotCount; place[SLOT]! += 1) {
    const target = u32[(slots + place[SLOT]! * layout.SLOT_SIZE + layout.SLOT_TARGET) >> 2]!;
    // A shard is a hash table of nodes, and 0 marks a free slot.
    if (target === 0) continue;
    const halves = 2 * u8[shard + target + layout.NODE_RRSET_COUNT]!;
    for (; place[HALF]! < halves; place[HALF]! += 1) {
      const stop = packHalf(views, shard + target, message, place);
      if (stop !== enums.PACK_STOP_DONE) return stop;
    }
    place[HALF] = 0;
    place[OWNER_AT] = 0;
  }
  return enums.PACK_STOP_DONE;
};

/** Moves the cursor to the start of the shard at `ref`. */
export function beginShard(place: Uint32Array, ref: number): void {
  // Zeroes all words from OWNER_AT on. Those in front of it describe the message, and stay.
  place.fill(0, OWNER_AT);
  place[SHARD] = ref;
}

/** The offset of the RRset with hints that stopped the packing, and the labels of its owner. */
export function locateStoppingRRset({ u8, u32 }: TableViews, place: Uint32Array) {
  const shard = place[SHARD]!;
  const slots = shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  const slot = slots + place[SLOT]! * layout.SLOT_SIZE;
  const node = shard + u32[(slot + layout.SLOT_TARGET) >> 2]!;
  const labels = labelsAt(u8, node);
  return {
    rrset: shard + u32[(refAt(node, place) + layout.RRSET_REF_DATA) >> 2]!,
    labels: u8.subarray(labels, labels + u8[node + layout.NODE_OWNER_SIZE]!),
  };
}

/** Skips the RRset with hints that stopped the packing. */
export function skipHintedRRset(place: Uint32Array): void {
  place[HALF]! += 2;
  place[OWNER_AT] = 0;
}

/** The offset of the node's entry for the RRset that the cursor is at. */
function refAt(node: number, place: Uint32Array): number {
  return node + layout.NODE_SIZE + (place[HALF]! >> 1) * layout.RRSET_REF_SIZE;
}

function labelsAt(u8: Uint8Array, node: number): number {
  return node + layout.NODE_SIZE + u8[node + layout.NODE_RRSET_COUNT]! * layout.RRSET_REF_SIZE;
}

/**
 * Packs the half at the cursor: an RRset of a node, or its signatures if the number is odd. Steered
 * RRsets are skipped. PACK_STOP_DONE here means that this half is finished.
 */
function packHalf(
  views: TableViews,
  node: number,
  message: Uint8Array,
  place: Uint32Array,
): number {
  const { u16, u32 } = views;
  const ref = refAt(node, place);
  const flags = u16[(ref + layout.RRSET_REF_FLAGS) >> 1]!;
  if ((flags & enums.RRSET_FLAG_STEERED) !== 0) return enums.PACK_STOP_DONE;
  const rrset = place[SHARD]! + u32[(ref + layout.RRSET_REF_DATA) >> 2]!;
  if ((place[HALF]! & 1) === 1) {
    if ((flags & enums.RRSET_FLAG_SIGNED) === 0) return enums.PACK_STOP_DONE;
    return packRRset(views, node, signaturesAt(views, rrset), message, place);
  }
  if ((flags & enums.RRSET_FLAG_HINTS) !== 0) return enums.PACK_STOP_HINTS;
  // The SOA is sent separately, at the start and the end of the transfer.
  if (u16[(ref + layout.RRSET_REF_TYPE) >> 1] === Type.SOA) return enums.PACK_STOP_DONE;
  return packRRset(views, node, rrset, message, place);
}

/** Packs the records of an RRset that are not packed yet. */
function packRRset(
  views: TableViews,
  node: number,
  rrset: number,
  message: Uint8Array,
  place: Uint32Array,
): number {
  const { u8, u16 } = views;
  const length = u16[(rrset + layout.RRSET_LENGTH) >> 1]!;
  const fixupCount = u16[(rrset + layout.RRSET_FIXUP_COUNT) >> 1]!;
  const first = rrset + layout.RRSET_SIZE;
  // The list of fix-ups follows the records, at an even offset. This is its index in `u16`.
  const fixupList = (first + length + (length & 1)) >> 1;

  while (place[RR]! < length) {
    const rr = first + place[RR]!;
    // RDLENGTH is at offset 10 of a record.
    const end = rr + RR_FIXED_SIZE + ((u8[rr + 10]! << 8) | u8[rr + 11]!);
    const recordAt = place[AT]!;
    const ownerAt = place[OWNER_AT]!;
    // The first record of an owner spells it out, and later ones point to that.
    let to =
      ownerAt === 0
        ? putOwner(u8, node, message, recordAt)
        : putPointer(message, recordAt, ownerAt);
    const typeAt = to;

    // Copies the record without its owner pointer, and writes out the name at each fix-up.
    let from = rr + 2;
    let fixup = place[FIXUP]!;
    for (; fixup < fixupCount && first + u16[fixupList + fixup]! < end; fixup += 1) {
      const pointer = first + u16[fixupList + fixup]!;
      to = copy(u8, from, pointer, message, to);
      to = putEnd(u8, first, pointer, node, message, to);
      from = pointer + 2;
    }
    to = copy(u8, from, end, message, to);
    if (to > place[LIMIT]!) return enums.PACK_STOP_FULL;

    // The names have grown, so RDLENGTH is set anew. It is 8 octets behind the type.
    const size = to - typeAt - (RR_FIXED_SIZE - 2);
    message[typeAt + 8] = size >> 8;
    message[typeAt + 9] = size;
    place[RR] = end - first;
    place[FIXUP] = fixup;
    place[RECORDS]! += 1;
    place[AT] = to;
    // Later records of this owner point here, if a pointer can reach it.
    if (ownerAt === 0 && recordAt <= POINTER_MAX) place[OWNER_AT] = recordAt;
  }
  place[RR] = 0;
  place[FIXUP] = 0;
  return enums.PACK_STOP_DONE;
}

/**
 * Writes the node's labels and a pointer to the apex. Like the other writers here, it returns the
 * offset behind them.
 */
function putOwner(u8: Uint8Array, node: number, message: Uint8Array, at: number): number {
  const labels = labelsAt(u8, node);
  const end = labels + u8[node + layout.NODE_OWNER_SIZE]!;
  return putPointer(message, copy(u8, labels, end, message, at), HEADER_SIZE);
}

function putPointer(message: Uint8Array, at: number, target: number): number {
  message[at] = 0xc0 | (target >> 8);
  message[at + 1] = target;
  return at + 2;
}

/**
 * Writes the end of a name, for which the template has the compression pointer at `pointer`. It is
 * spelled out up to the apex, because the record that the pointer refers to may be in another
 * message. `first` is the start of the template's records.
 */
function putEnd(
  u8: Uint8Array,
  first: number,
  pointer: number,
  node: number,
  message: Uint8Array,
  to: number,
): number {
  const labels = labelsAt(u8, node);
  const owner = u8.subarray(labels, labels + u8[node + layout.NODE_OWNER_SIZE]!);
  return expandNameEnd(u8, first, pointer, owner, APEX_POINTER, message, to);
}

/** Copies octets [from, end). For short runs a loop is faster than `set`. */
function copy(u8: Uint8Array, from: number, end: number, message: Uint8Array, to: number): number {
  if (end - from > 48) message.set(u8.subarray(from, end), to);
  else for (let i = from; i < end; i += 1) message[to + i - from] = u8[i]!;
  return to + end - from;
}
