// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the wire format of an answer over its request, after the question: records copied from the
 * table, then OPT, then the header. A "pos" is an offset from the start of the message.
 *
 * Why copy and patch instead of composing: the table stores an RRset as whole RRs in wire form.
 * Only its compression pointers depend on the answer: the owner, if it is not the question's name,
 * and the ends of names in RDATA. Those point to the apex or the owner, which are always in the
 * message already, or to other names of the RRset.
 *
 * Invariants
 *   W1  Nothing is written at or beyond `limit`. If something does not fit, nothing changes.
 *   W2  Records are whole: an RRset is copied entirely or not at all (RFC 2181 §9).
 *   W3  Compression pointers lead backwards, to offsets below 2^14 (RFC 1035 §4.1.4).
 *
 * Twin: native/src/kernel/writer.cc.
 */

import {
  RRSET_COUNT,
  RRSET_FIXUP_COUNT,
  RRSET_LENGTH,
  RRSET_SIZE,
} from "../../base/layout/gen/table.ts";
import { HEADER_SIZE, PLACE_APEX, PLACE_MAX, PLACE_OWNER } from "../../base/layout/limits.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "../table/reader.ts";
import { hashName, LOWER } from "./parse.ts";
import type { Found, NameScratch, Question, Writer } from "./scratch.ts";

const POINTER = 0xc000;
const POINTER_MAX = 0x3fff;
/**
 * Octets of an RR in front of its RDATA when the owner is a pointer. The type is at octet 2, the
 * class at 4, the TTL at 6 and RDLENGTH at 10.
 */
export const RR_HEAD_SIZE = 12;
const OPT_SIZE = 11;
/** Octets of the client subnet option in front of its address. */
const ECS_SIZE = 8;

/** Begins an answer to the message at `start` of `packet`, whose question ends at `end`. */
export function begin(out: Writer, packet: Uint8Array, start: number, end: number): void {
  out.packet = packet;
  out.start = start;
  out.at = end;
  out.answers = 0;
  out.authorities = 0;
  out.additionals = 0;
  out.truncated = 0;
  out.rcode = 0;
  out.aa = 0;
}

/** Removes all records, and keeps only the question. */
export function clear(out: Writer, end: number): void {
  out.at = end;
  out.answers = 0;
  out.authorities = 0;
  out.additionals = 0;
}

/** Octets of OPT with nothing but the client subnet; 0 without EDNS. */
export function optSize(q: Question): number {
  if (q.edns === 0) return 0;
  return q.ecsFamily === 0 ? OPT_SIZE : OPT_SIZE + ECS_SIZE + ((q.ecsSource + 7) >> 3);
}

export function fits(out: Writer, size: number): boolean {
  return out.at + size + out.reserve <= out.limit;
}

/**
 * Copies the RRset at absolute ref `rrset` and patches its compression pointers. `ownerPos` and
 * `apexPos` are the message offsets of its owner and of the zone's apex. Returns the number of RRs,
 * or 0 if they do not fit.
 */
export function copyRRset(
  out: Writer,
  table: TableViews,
  rrset: number,
  ownerPos: number,
  apexPos: number,
): number {
  const size = table.u16[(rrset + RRSET_LENGTH) >> 1]!;
  if (!fits(out, size)) return 0;

  const packet = out.packet;
  const from = rrset + RRSET_SIZE;
  const to = out.start + out.at;
  for (let i = 0; i < size; i += 1) packet[to + i] = table.u8[from + i]!;

  // A fixup is the offset of a pointer whose target is the apex, the owner, or a place in the
  // RRset. The list of fixups follows the RRs, at an even offset. The stored pointer holds
  // PLACE_APEX, PLACE_OWNER, or an offset from the start of the RRs.
  const fixups = table.u16[(rrset + RRSET_FIXUP_COUNT) >> 1]!;
  if (fixups !== 0) {
    const list = (from + size + (size & 1)) >> 1;
    for (let i = 0; i < fixups; i += 1) {
      const at = to + table.u16[list + i]!;
      const place = ((packet[at]! & 0x3f) << 8) | packet[at + 1]!;
      const pos =
        place === PLACE_APEX ? apexPos : place === PLACE_OWNER ? ownerPos : out.at + place;
      if (!pointable(pos)) return 0;
      writePointer(packet, at, pos);
    }
  }

  // The stored owners point at the question's name, which begins right after the header.
  if (ownerPos !== HEADER_SIZE) patchOwners(packet, to, to + size, ownerPos);
  out.at += size;
  return table.u16[(rrset + RRSET_COUNT) >> 1]!;
}

/**
 * Compresses the server names of the NS RRset that was just copied to `from` against the question.
 * The stored RRset points only to apex and owner, but the question may have more labels in common
 * with a server's name. For the question www.a.sub.example and the cut sub.example, `ns.a` and a
 * pointer to the cut become `ns` and a pointer to a.sub.example. The saved octets can decide
 * whether glue fits.
 */
export function shortenServers(out: Writer, from: number, name: NameScratch): void {
  // After an alias, the name is not contiguous in the message. PLACE_MAX bounds the work.
  if (name.labelPos[0] !== HEADER_SIZE || out.at - from > PLACE_MAX) return;

  const { packet, start } = out;
  const root = HEADER_SIZE + name.size - 1;
  for (let rr = from; rr < out.at; rr = nextRR(out, rr)) {
    let at = rr + RR_HEAD_SIZE;
    const end = endOfLabels(out, rr);
    if (end === 0) continue;
    // The server's name is the labels in [at, end), and then the suffix at `suffixPos`. That suffix
    // must be part of the question.
    const suffixPos = packet[start + end] === 0 ? root : get16(packet, start + end) & POINTER_MAX;
    if (suffixPos > root) continue;

    // Find the longest suffix that the remaining labels of server and question have in common. Each
    // round drops the first label of the longer one, or of both if they are equally long and
    // differ. `surplus` is by how many octets the server's labels are longer.
    for (let pos = HEADER_SIZE; at < end && pos < suffixPos; ) {
      const surplus = end - at - (suffixPos - pos);
      if (surplus === 0 && sameLabels(out, at, pos, end - at)) {
        replaceEnd(out, rr, at, pos);
        break;
      }
      if (surplus >= 0) at += 1 + packet[start + at]!;
      if (surplus <= 0) pos += 1 + packet[start + pos]!;
    }
  }
}

function nextRR({ packet, start }: Writer, rr: number): number {
  return rr + RR_HEAD_SIZE + get16(packet, start + rr + 10);
}

/**
 * For the RR at `rr`, whose RDATA is one name: returns the offset of the pointer or root label that
 * ends the name, or 0 if the RDATA does not end with it.
 */
function endOfLabels(out: Writer, rr: number): number {
  const next = nextRR(out, rr);
  for (let at = rr + RR_HEAD_SIZE; at < next; ) {
    const length = out.packet[out.start + at]!;
    if (length === 0) return at + 1 === next ? at : 0;
    if (length >= 0xc0) return at + 2 === next ? at : 0;
    at += 1 + length;
  }
  return 0;
}

function sameLabels({ packet, start }: Writer, a: number, b: number, size: number): boolean {
  for (let i = 0; i < size; i += 1) {
    if (LOWER[packet[start + a + i]!] !== LOWER[packet[start + b + i]!]) return false;
  }
  return true;
}

/**
 * Replaces the name's suffix at offset `at`, in the RR at `rr`, by a pointer to `pos`. Later RRs
 * move up, and their pointers are corrected.
 */
function replaceEnd(out: Writer, rr: number, at: number, pos: number): void {
  const { packet, start } = out;
  const next = nextRR(out, rr);
  const saved = next - (at + 2);

  for (let later = next; later < out.at; later = nextRR(out, later)) {
    const end = endOfLabels(out, later);
    if (end === 0 || packet[start + end] === 0) continue;
    const to = get16(packet, start + end) & POINTER_MAX;
    // A pointer into the replaced labels now leads to the same labels at `pos`. One to a later RR
    // moves with that RR.
    if (to >= at) writePointer(packet, start + end, to < next ? pos + to - at : to - saved);
  }

  writePointer(packet, start + at, pos);
  put16(packet, start + rr + 10, at + 2 - (rr + RR_HEAD_SIZE));
  packet.copyWithin(start + at + 2, start + next, start + out.at);
  out.at -= saved;
}

/** Makes the owner of each RR in packet[from, end) a pointer to `ownerPos`. */
function patchOwners(packet: Uint8Array, from: number, end: number, ownerPos: number): void {
  let at = from;
  while (at < end) {
    writePointer(packet, at, ownerPos);
    at += RR_HEAD_SIZE + ((packet[at + 10]! << 8) | packet[at + 11]!);
  }
}

/** The low 16 bits of `value`, most significant octet first. */
export function put16(packet: Uint8Array, at: number, value: number): void {
  packet[at] = value >> 8;
  packet[at + 1] = value;
}

export function writePointer(packet: Uint8Array, at: number, pos: number): void {
  put16(packet, at, POINTER | pos);
}

export function pointable(pos: number): boolean {
  return pos <= POINTER_MAX;
}

/**
 * Writes the header of an RR of class IN with `dataSize` octets of RDATA. `ttl` is the four wire
 * octets, read as a little-endian word. Returns the packet offset of the RDATA, or -1 if the RR
 * does not fit.
 */
export function beginRR(
  out: Writer,
  ownerPos: number,
  type: number,
  ttl: number,
  dataSize: number,
): number {
  if (!fits(out, RR_HEAD_SIZE + dataSize)) return -1;

  const packet = out.packet;
  const at = out.start + out.at;
  writePointer(packet, at, ownerPos);
  packet[at + 2] = type >> 8;
  packet[at + 3] = type & 0xff;
  packet[at + 4] = 0;
  packet[at + 5] = 1;
  packet[at + 6] = ttl & 0xff;
  packet[at + 7] = (ttl >> 8) & 0xff;
  packet[at + 8] = (ttl >> 16) & 0xff;
  packet[at + 9] = ttl >>> 24;
  packet[at + 10] = dataSize >> 8;
  packet[at + 11] = dataSize & 0xff;

  out.at += RR_HEAD_SIZE + dataSize;
  return at + RR_HEAD_SIZE;
}

/** TTL word of the RR that begins at message offset `pos`, as beginRR takes it. */
export function ttlAt(out: Writer, pos: number): number {
  const at = out.start + pos + 6;
  const packet = out.packet;
  return packet[at]! | (packet[at + 1]! << 8) | (packet[at + 2]! << 16) | (packet[at + 3]! << 24);
}

/** Lowers the TTL of the RRs from message offset `from` on to `secs`. Their owners are pointers. */
export function lowerTtls(out: Writer, from: number, secs: number): void {
  for (let at = from; at < out.at; at = nextRR(out, at)) {
    const ttl = out.start + at + 6;
    if (get32(out.packet, ttl) <= secs) continue;
    put16(out.packet, ttl, secs >>> 16);
    put16(out.packet, ttl + 2, secs & 0xffff);
  }
}

/**
 * Loads the name at message offset `pos` of our own answer into `name`, following compression
 * pointers.
 */
export function loadName(out: Writer, pos: number, name: NameScratch): void {
  const packet = out.packet;
  let offset = pos;
  let size = 0;
  let labels = 0;
  for (;;) {
    const length = packet[out.start + offset]!;
    // Follow a compression pointer. Our own pointers lead backwards (W3), so the loop ends.
    if (length >= 0xc0) {
      offset = ((length & 0x3f) << 8) | packet[out.start + offset + 1]!;
      continue;
    }

    name.labelAt[labels] = size;
    name.labelPos[labels] = offset;
    name.octets[size] = length;
    if (length === 0) break;
    for (let i = 1; i <= length; i += 1) {
      name.octets[size + i] = LOWER[packet[out.start + offset + i]!]!;
    }
    size += length + 1;
    offset += length + 1;
    labels += 1;
  }

  name.size = size + 1;
  name.labelCount = labels;
  hashName(name);
}

/** Message offset of the apex of the zone that `name` was found in. */
export function apexPosOf(name: NameScratch, found: Found): number {
  return name.labelPos[name.labelCount - found.apexLabels]!;
}

/** Writes the header. Returns the size of the message. */
export function finish(out: Writer, q: Question): number {
  const { packet, start } = out;
  // Set QR (0x80), keep the opcode and RD of the request (0x79), and add AA and TC.
  packet[start + 2] = 0x80 | (packet[start + 2]! & 0x79) | (out.aa << 2) | (out.truncated << 1);
  packet[start + 3] = out.rcode;
  // The question is left in place. QDCOUNT is 0 if it could not be parsed.
  packet[start + 4] = 0;
  packet[start + 5] = q.end > HEADER_SIZE ? 1 : 0;
  packet[start + 6] = out.answers >> 8;
  packet[start + 7] = out.answers & 0xff;
  packet[start + 8] = out.authorities >> 8;
  packet[start + 9] = out.authorities & 0xff;
  packet[start + 10] = out.additionals >> 8;
  packet[start + 11] = out.additionals & 0xff;
  return out.at;
}

/** Writes OPT with the client subnet; edns.ts adds the rest. RFC 6891 §6.1, RFC 7871 §7.2.2. */
export function writeOpt(
  out: Writer,
  q: Question,
  extendedRcode: number,
  udpSize: number,
  scope: number,
): void {
  const packet = out.packet;
  const at = out.start + out.at;
  const octets = (q.ecsSource + 7) >> 3;
  const dataSize = q.ecsFamily === 0 ? 0 : ECS_SIZE + octets;

  // The root as owner, type 41, our UDP size as class, extended RCODE, version 0, flags, RDLENGTH.
  packet[at] = 0;
  packet[at + 1] = 0;
  packet[at + 2] = 41;
  packet[at + 3] = udpSize >> 8;
  packet[at + 4] = udpSize & 0xff;
  packet[at + 5] = extendedRcode;
  packet[at + 6] = 0;
  packet[at + 7] = q.dnssecOk >> 8;
  packet[at + 8] = 0;
  packet[at + 9] = 0;
  packet[at + 10] = dataSize;
  if (dataSize !== 0) {
    // Option 8: code, length, family, source prefix length, scope, address.
    packet[at + 11] = 0;
    packet[at + 12] = 8;
    packet[at + 13] = 0;
    packet[at + 14] = 4 + octets;
    packet[at + 15] = 0;
    packet[at + 16] = q.ecsFamily;
    packet[at + 17] = q.ecsSource;
    packet[at + 18] = scope;
    for (let i = 0; i < octets; i += 1) packet[at + 19 + i] = q.ecsAddress[i]!;
  }

  out.at += OPT_SIZE + dataSize;
  out.additionals += 1;
}
