// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a request in place: header, the one question, OPT. Its options are read by options.ts.
 *
 * Only the lower-cased name, the client subnet and the cookie are copied, because the answer will
 * overwrite everything behind the question.
 *
 * Invariants
 *   Q1  Never throws, never allocates, reads only packet[start, start + size).
 *   Q2  A request that repeats or misplaces OPT, or has octets behind its last record, is FORMERR:
 *       its sender interprets the protocol differently.
 *   Q3  After FORMERR, `question.end` still shows how much of the question can be repeated.
 *   Q4  The verdict SLOW leaves the request to the transfer thread, which reads the rest: NOTIFY,
 *       UPDATE, and requests signed with TSIG.
 *
 * RFC 1035 §4.1; RFC 6891 §6.1; RFC 7873 §5.4; RFC 8490 §5.4; RFC 8945 §5.1; RFC 9619.
 * Twin: native/src/kernel/parse.cc.
 */
import { hashLabel, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import {
  VERDICT_BADVERS,
  VERDICT_DROP,
  VERDICT_FORMERR,
  VERDICT_NOTIMP,
  VERDICT_OK,
  VERDICT_PROBE,
  VERDICT_SLOW,
} from "../../base/layout/gen/enums.ts";
import {
  HEADER_SIZE,
  LABEL_SIZE_MAX,
  NAME_SIZE_MAX,
  UDP_PLAIN_SIZE_MAX,
} from "../../base/layout/limits.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import { TYPE_OPT, TYPE_TSIG } from "./codes.ts";
import { HAS_COOKIE, parseOptions } from "./options.ts";
import type { NameScratch, Question } from "./scratch.ts";

const FLAG_QR = 0x80;
const MASK_OPCODE = 0x78;
const OPCODE_QUERY = 0;
const OPCODE_NOTIFY = 4;
const OPCODE_UPDATE = 5;
const OPCODE_DSO = 6;

/** Lower case for each octet: ASCII letters only (RFC 4343). */
export const LOWER = new Uint8Array(256);
for (let i = 0; i < 256; i += 1) LOWER[i] = i >= 65 && i <= 90 ? i + 32 : i;

/**
 * Parses the request in `packet[start, start + size)` into `name` and `q`. Returns a VERDICT_
 * constant.
 */
export function parse(
  packet: Uint8Array,
  start: number,
  size: number,
  name: NameScratch,
  q: Question,
): number {
  q.end = HEADER_SIZE;
  q.type = 0;
  q.edns = 0;
  q.dnssecOk = 0;
  q.ecsFamily = 0;
  q.options = 0;
  q.cookieSize = 0;

  if (size < HEADER_SIZE) return VERDICT_DROP;
  const flags = packet[start + 2]!;
  // Answering a response could make two servers exchange packets forever.
  if ((flags & FLAG_QR) !== 0) return VERDICT_DROP;

  const opcode = (flags & MASK_OPCODE) >> 3;
  if (opcode === OPCODE_NOTIFY || opcode === OPCODE_UPDATE) return VERDICT_SLOW;
  const end = start + size;
  if (opcode !== OPCODE_QUERY) {
    // DSO messages have a different format (RFC 8490 §5.4).
    if (opcode !== OPCODE_DSO) parseForeign(packet, start, end, q);
    return VERDICT_NOTIMP;
  }

  // The header has four counts of 2 octets: questions at 4, answers at 6, authorities at 8 and
  // additionals at 10. More than one question is an error.
  if (packet[start + 4] !== 0 || packet[start + 5]! > 1) return VERDICT_FORMERR;
  if (packet[start + 5] === 0) return parseProbe(packet, start, end, q);

  const typeAt = parseName(packet, start, end, name);
  if (typeAt === 0 || typeAt + 4 > end) return VERDICT_FORMERR;
  q.type = get16(packet, typeAt);
  q.class = get16(packet, typeAt + 2);
  q.end = typeAt + 4 - start;

  if ((get16(packet, start + 6) | get16(packet, start + 8) | get16(packet, start + 10)) !== 0) {
    const verdict = parseRecords(packet, start, typeAt + 4, end, q);
    if (verdict !== VERDICT_OK) return verdict;
  } else if (typeAt + 4 !== end) {
    return VERDICT_FORMERR;
  }

  // OPT and TSIG are not valid query types (RFC 6891 §6.1.1, RFC 8945 §4.2).
  return q.type === TYPE_OPT || q.type === TYPE_TSIG ? VERDICT_FORMERR : VERDICT_OK;
}

/**
 * Parses a request without a question. It is valid only with a cookie (RFC 7873 §5.4, RFC 9619 §4).
 */
function parseProbe(packet: Uint8Array, start: number, end: number, q: Question): number {
  const verdict = parseRecords(packet, start, start + HEADER_SIZE, end, q);
  // A request without a question must not have TSIG, which is what SLOW means here.
  if (verdict === VERDICT_SLOW) return VERDICT_FORMERR;
  if (verdict !== VERDICT_OK) return verdict;
  return (q.options & HAS_COOKIE) !== 0 ? VERDICT_PROBE : VERDICT_FORMERR;
}

/** Looks for OPT in a request whose opcode is not QUERY, so that the answer can have one too. */
export function parseForeign(packet: Uint8Array, start: number, end: number, q: Question): void {
  let offset = start + HEADER_SIZE;
  // Skip the questions, which are counted at octet 4. Each is a name, and 4 octets of type and
  // class.
  for (let i = get16(packet, start + 4); i > 0 && offset < end; i -= 1) {
    offset = skipName(packet, offset, end) + 4;
    // 4 means that `skipName` has returned 0, for a malformed name.
    if (offset === 4 || offset > end) return;
  }

  if (parseRecords(packet, start, offset, end, q) !== VERDICT_FORMERR) return;
  // The records are malformed, so forget any OPT that was read.
  q.edns = 0;
  q.ecsFamily = 0;
  q.options = 0;
}

/** Reads the question's name. Returns the offset after it, or 0 if it is malformed. */
function parseName(packet: Uint8Array, start: number, end: number, name: NameScratch): number {
  let offset = start + HEADER_SIZE;
  let size = 0;
  let labels = 0;
  for (;;) {
    if (offset >= end) return 0;
    const length = packet[offset]!;
    // Above 63 is a compression pointer, and the first name has nothing before it to point at.
    if (length > LABEL_SIZE_MAX || size + length + 1 > NAME_SIZE_MAX) return 0;
    name.labelAt[labels] = size;
    name.labelPos[labels] = offset - start;
    if (length === 0) break;
    if (offset + length >= end) return 0;
    size += length + 1;
    offset += length + 1;
    labels += 1;
  }

  // Label lengths are less than any ASCII letter, so the whole name can be lower-cased in one pass.
  const from = start + HEADER_SIZE;
  for (let i = 0; i <= size; i += 1) name.octets[i] = LOWER[packet[from + i]!]!;
  name.size = size + 1;
  name.labelCount = labels;
  hashName(name);
  return offset + 1;
}

/** Fills the hashes of all suffixes, from the root inwards. */
export function hashName(name: NameScratch): void {
  let hash = NAME_HASH_ROOT;
  name.hash[name.labelCount] = hash;
  for (let i = name.labelCount - 1; i >= 0; i -= 1) {
    const at = name.labelAt[i]!;
    hash = hashLabel(hash, name.octets, at + 1, name.octets[at]!);
    name.hash[i] = hash;
  }
}

/**
 * Walks the records after the question, which begin at `from`. Only OPT and TSIG are examined.
 * Returns a verdict.
 */
function parseRecords(
  packet: Uint8Array,
  start: number,
  from: number,
  end: number,
  q: Question,
): number {
  // The records of the answer and authority sections.
  const records = get16(packet, start + 6) + get16(packet, start + 8);
  const additionals = get16(packet, start + 10);
  let offset = from;
  let hasTsig = false;
  for (let i = 0; i < records + additionals; i += 1) {
    const ownerAt = offset;
    offset = skipName(packet, offset, end);
    // After the owner: type (2 octets), class (2), TTL (4), RDLENGTH (2).
    if (offset === 0 || offset + 10 > end) return VERDICT_FORMERR;
    const type = get16(packet, offset);
    const dataSize = get16(packet, offset + 8);
    const dataAt = offset + 10;
    if (dataAt + dataSize > end) return VERDICT_FORMERR;

    if (type === TYPE_TSIG) {
      // TSIG must be the last record of the additional section (RFC 8945 §5.1).
      if (i !== records + additionals - 1 || additionals === 0) return VERDICT_FORMERR;
      hasTsig = true;
    } else if (type === TYPE_OPT) {
      // At most one, in the additional section, owned by the root (RFC 6891 §6.1.1).
      if (q.edns !== 0 || i < records || packet[ownerAt] !== 0) return VERDICT_FORMERR;
      q.edns = 1;
      // The class of OPT is the payload size. Its TTL is the extended RCODE, the version, and the
      // flags, of which DO is the top bit.
      q.payloadSize = Math.max(get16(packet, offset + 2), UDP_PLAIN_SIZE_MAX);
      q.version = packet[offset + 5]!;
      q.dnssecOk = (packet[offset + 6]! & 0x80) << 8;
      // The options of an unknown EDNS version may have a different format.
      if (q.version === 0) {
        const verdict = parseOptions(packet, dataAt, dataAt + dataSize, q);
        if (verdict !== VERDICT_OK) return verdict;
      }
    }
    offset = dataAt + dataSize;
  }

  if (offset !== end) return VERDICT_FORMERR;
  if (hasTsig) return VERDICT_SLOW;
  return q.edns !== 0 && q.version !== 0 ? VERDICT_BADVERS : VERDICT_OK;
}

/**
 * Returns the offset after a name that may be compressed, or 0 if it is malformed or runs past
 * `end`.
 */
export function skipName(packet: Uint8Array, from: number, end: number): number {
  let offset = from;
  while (offset < end) {
    const length = packet[offset]!;
    // A compression pointer has two octets and ends the name.
    if (length >= 0xc0) return offset + 2 <= end ? offset + 2 : 0;
    if (length > LABEL_SIZE_MAX || offset - from + length + 1 > NAME_SIZE_MAX) return 0;
    offset += length + 1;
    if (length === 0) return offset;
  }
  return 0;
}
