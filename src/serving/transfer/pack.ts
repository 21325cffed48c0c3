// SPDX-License-Identifier: Apache-2.0
/**
 * Packs the messages of an outgoing transfer: as many records into each as fit, with compressed
 * names.
 *
 * Every message repeats the question (RFC 5936 §2.2.1 allows it). So the apex is at octet 12 of
 * each, and a pointer to it shortens nearly every name for the price of a comparison. A general
 * search for common suffixes would save little more, and cost several times as much as all other
 * work here. Records of one RRset point at the owner of the first of them.
 *
 * Invariants
 *   K1  No message exceeds its size limit, and none is without a record.
 *   K2  Names are compressed only in types that allow it (RFC 3597 §4).
 *
 * RFC 5936 §2.2 messages, §3.4 compression.
 */

import { assert } from "../../base/common/assert.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { PACK_PLACE_SIZE } from "../../base/layout/gen/transfer.ts";
import { Class } from "../../dns/protocol/iana.ts";
import { HEADER_SIZE } from "../../dns/protocol/message.ts";
import { lowerName } from "../../dns/protocol/names.ts";
import { rdataNames } from "../../dns/protocol/rdata.ts";
import { AT, LIMIT, MESSAGE_SLACK, OWNER_AT, POINTER_MAX, RECORDS } from "./pack-shard.ts";

export interface Packer {
  /**
   * Adds a record; `owner` is in lower case. If it does not fit, the full message is returned and
   * the record begins the next. Otherwise null.
   */
  add(owner: Uint8Array, type: number, ttl: number, rdata: Uint8Array): Uint8Array | null;
  /**
   * The current message and its cursor, for a caller that writes records itself, as pack-shard.ts
   * does.
   */
  open(): { readonly message: Uint8Array; readonly place: Uint32Array };
  /** Finishes the current message and returns it, and begins another. */
  next(): Uint8Array;
  /** Records so far. */
  records(): number;
  /** The last message; null if there is none under way. */
  end(): Uint8Array | null;
}

export interface PackerOptions {
  readonly id: number;
  /** RD as in the request (RFC 5936 §2.2.1). */
  readonly rd: boolean;
  /** As in the request; its case is kept. */
  readonly apex: Uint8Array;
  readonly type: number;
  /** The size limit of a message, in octets. */
  readonly room: number;
  /** An OPT record for the first message (RFC 5936 §2.2.5); empty for none. */
  readonly opt?: Uint8Array;
}

/** A compression pointer to the apex in the question. */
const APEX_POINTER = 0xc000 | HEADER_SIZE;

export function createPacker(options: PackerOptions): Packer {
  const { id, rd, apex, type, room } = options;
  let opt = options.opt ?? new Uint8Array(0);
  const octets = new Uint8Array(room + MESSAGE_SLACK);
  // The cursor of pack-shard.ts. AT is the next free octet, or 0 before a message is begun. RECORDS
  // counts the records of the message, LIMIT is its largest size, and OWNER_AT the offset of the
  // last owner that was written out.
  const place = new Uint32Array(PACK_PLACE_SIZE >> 2);
  const lowerApex = lowerName(apex);
  // By type: whether its RDATA has names that may be compressed (K2).
  const isCompressible = new Map<number, boolean>();
  // The records of the finished messages.
  let total = 0;
  /** The owner at place[OWNER_AT], if `add` has written it. */
  let lastOwner: Uint8Array | null = null;

  const put16 = (value: number): void => {
    const at = place[AT]!;
    octets[at] = value >>> 8;
    octets[at + 1] = value;
    place[AT] = at + 2;
  };
  const put = (data: Uint8Array): void => {
    octets.set(data, place[AT]!);
    place[AT]! += data.length;
  };

  // Writes the header and the question of a new message.
  const begin = (): void => {
    place[AT] = 0;
    put16(id);
    // The flags: QR and AA, and RD as in the request.
    put16(0x8400 | (rd ? 0x0100 : 0));
    // QDCOUNT. The other three counts are zeroed below.
    put16(1);
    place[AT] = HEADER_SIZE;
    put(apex);
    put16(type);
    put16(Class.IN);
    octets.fill(0, 6, HEADER_SIZE);
    total += place[RECORDS]!;
    place[RECORDS] = 0;
    place[OWNER_AT] = 0;
    place[LIMIT] = room - opt.length;
    lastOwner = null;
  };

  // Sets ANCOUNT (octets 6 and 7) and returns a copy of the message. Only the first message gets
  // the OPT, with an ARCOUNT of 1.
  const finish = (): Uint8Array => {
    const count = place[RECORDS]!;
    octets[6] = count >>> 8;
    octets[7] = count;
    if (opt.length > 0) {
      put(opt);
      octets[11] = 1;
      opt = opt.subarray(0, 0);
    }
    return octets.slice(0, place[AT]);
  };

  const next = (): Uint8Array => {
    assert(place[RECORDS]! > 0, "a record fits a message of its own");
    const full = finish();
    begin();
    return full;
  };

  /**
   * Makes sure that the current message has room for `size` octets. Returns the message that this
   * filled, or null.
   */
  const makeRoom = (size: number): Uint8Array | null => {
    if (place[AT] === 0) begin();
    if (place[AT]! + size <= place[LIMIT]!) return null;
    const full = next();
    assert(place[AT]! + size <= room, "a record fits a message of its own");
    return full;
  };

  const putName = (name: Uint8Array): void => {
    const labelsSize = name.length - lowerApex.length;
    const endsInApex = endsIn(name, labelsSize, lowerApex);
    put(endsInApex ? name.subarray(0, labelsSize) : name);
    if (endsInApex) put16(APEX_POINTER);
  };

  const putRdata = (ofType: number, rdata: Uint8Array): void => {
    let mayCompress = isCompressible.get(ofType);
    if (mayCompress === undefined) {
      // In the root zone, a pointer would be longer than the apex.
      mayCompress =
        lowerApex.length > 1 && rdataNames(ofType, rdata).some(({ compressible }) => compressible);
      isCompressible.set(ofType, mayCompress);
    }

    let from = 0;
    for (const name of mayCompress ? rdataNames(ofType, rdata) : []) {
      if (!name.compressible) continue;
      put(rdata.subarray(from, name.at));
      from = name.at + name.size;
      putName(rdata.subarray(name.at, from));
    }
    put(rdata.subarray(from));
  };

  return {
    add(owner, ofType, ttl, rdata) {
      // The uncompressed size, with 10 octets for type, class, TTL and RDLENGTH. The few octets
      // that compression saves are not worth a second pass.
      const full = makeRoom(owner.length + 10 + rdata.length);
      const ownerAt = place[OWNER_AT]!;
      // The same owner as in the last record becomes a compression pointer, if one can reach it.
      if (lastOwner !== null && ownerAt <= POINTER_MAX && sameOctets(owner, lastOwner)) {
        put16(0xc000 | ownerAt);
      } else {
        place[OWNER_AT] = place[AT]!;
        lastOwner = owner;
        putName(owner);
      }

      put16(ofType);
      put16(Class.IN);
      put16(ttl >>> 16);
      put16(ttl & 0xffff);

      const sizeAt = place[AT]!;
      place[AT]! += 2;
      putRdata(ofType, rdata);
      const size = place[AT]! - sizeAt - 2;
      octets[sizeAt] = size >>> 8;
      octets[sizeAt + 1] = size;
      place[RECORDS]! += 1;
      return full;
    },
    open() {
      if (place[AT] === 0) begin();
      lastOwner = null;
      return { message: octets, place };
    },
    next,
    records: () => total + place[RECORDS]!,
    end: () => {
      if (place[RECORDS] === 0) return null;
      const last = finish();
      total += place[RECORDS]!;
      place[RECORDS] = 0;
      place[AT] = 0;
      return last;
    },
  };
}

/**
 * Whether a name consists of `labels` octets of labels and then the apex, in the same case. False
 * for the root zone, where a pointer would save nothing.
 */
function endsIn(name: Uint8Array, labels: number, apex: Uint8Array): boolean {
  if (labels < 0 || apex.length === 1) return false;
  // The apex must begin at the start of a label.
  let label = 0;
  while (label < labels) label += 1 + name[label]!;
  if (label !== labels) return false;
  for (let i = 0; i < apex.length; i += 1) if (name[labels + i] !== apex[i]) return false;
  return true;
}
