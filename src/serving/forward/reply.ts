// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the answer of an upstream resolver into the answers for our clients.
 *
 * An answer is packed once, when it arrives. For each client only its id, its question and the TTLs
 * are written into a copy, and OPT is appended.
 *
 * RFC 1035 §7.3 which answers belong to a question; RFC 2308 §5 negative answers; RFC 8767 §4 stale
 * ones.
 */
import { composeMessage, composeOpt } from "../../dns/protocol/compose.ts";
import { EdnsOption, Rcode, Type } from "../../dns/protocol/iana.ts";
import {
  type Edns,
  HEADER_SIZE,
  isMessage,
  type Message,
  type Question,
  readMessage,
} from "../../dns/protocol/message.ts";
import { equalName, nameSize } from "../../dns/protocol/names.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";

const TTL_SECS_MAX = 86_400;
/** RFC 2308 §5: longer values were found to cause trouble. */
const NEGATIVE_TTL_SECS_MAX = 10_800;
/** RFC 9520 §3.2: at least one second, so that a broken name is not asked for again and again. */
const FAILURE_TTL_SECS = 5;
/** RFC 8767 §4. */
const STALE_TTL_SECS = 30;
/** The Extended DNS Error "Stale Answer" (RFC 8914 §4.4). */
const EDE_STALE = 3;
/**
 * Errors that may come without the question, since the server need not have read it. None of them
 * is a statement about a name; all other replies must match (RFC 5452 §9.1).
 */
const BARE_RCODES: ReadonlySet<number> = new Set([
  Rcode.FORMERR,
  Rcode.SERVFAIL,
  Rcode.NOTIMP,
  Rcode.REFUSED,
  Rcode.BADVERS,
  Rcode.BADCOOKIE,
]);

/** An answer without OPT, as it is kept. */
export interface CachedAnswer {
  readonly octets: Uint8Array;
  /** The offsets of the TTLs in `octets`. */
  readonly ttlsAt: Uint16Array;
  /** The extended RCODE, with the upper bits from OPT. */
  readonly rcode: number;
  /** How long it may be used; 0: only for the clients that are already waiting. */
  readonly ttlSecs: number;
}

/** Why a message is no answer to a query; null if it is one. */
export function findReplyMismatch(message: Message, id: number, asked: Question): string | null {
  if (!message.qr || message.id !== id) return "the answer has another id";
  const [question] = message.questions;
  if (question === undefined && BARE_RCODES.has(message.rcode)) return null;

  const isSame =
    question !== undefined &&
    message.questions.length === 1 &&
    question.type === asked.type &&
    question.class === asked.class &&
    equalName(question.name, asked.name);
  return isSame ? null : "the answer is for another question";
}

/**
 * Header and question of a reply with TC; null for any other. It may be cut anywhere, also within a
 * record or before its OPT, and RFC 2181 §9 has the client ignore the rest.
 */
export function readTruncatedHead(reply: Uint8Array): Message | null {
  // 0x02 in octet 2 is the TC bit.
  if (reply.length < HEADER_SIZE || (reply[2]! & 0x02) === 0) return null;

  // QDCOUNT is at offset 4. A question is a name and 4 octets of type and class.
  const questionSize = get16(reply, 4) === 0 ? 0 : nameSize(reply, HEADER_SIZE, reply.length) + 4;
  const head = Uint8Array.from(reply.subarray(0, HEADER_SIZE + questionSize));
  // Zeroes the three record counts, because the records are cut off.
  const message = readMessage(head.fill(0, 6, HEADER_SIZE));
  return isMessage(message) ? message : null;
}

export function packAnswerForCache(message: Message, question: Question): CachedAnswer {
  const octets = composeMessage({
    id: 0,
    opcode: 0,
    qr: true,
    aa: false,
    tc: false,
    rd: false,
    ad: false,
    cd: false,
    ra: true,
    rcode: message.rcode,
    questions: [question],
    answers: message.answers,
    authorities: capTtlsAtSoaMinimum(message.authorities),
    additionals: message.additionals,
    edns: null,
  });
  return cachedAnswerFromOctets(octets, message.rcode, computeCacheTtl(message));
}

/** `octets` must come from `packAnswerForCache`. */
export function cachedAnswerFromOctets(
  octets: Uint8Array,
  rcode: number,
  ttlSecs: number,
): CachedAnswer {
  return { octets, ttlsAt: findTtlOffsets(octets), rcode, ttlSecs };
}

/**
 * Caps the TTLs of a negative answer at the MINIMUM of its SOA. Clients cache the denial for the
 * TTL of the SOA, which counts down (RFC 2308 §3).
 */
function capTtlsAtSoaMinimum(authorities: Message["authorities"]): Message["authorities"] {
  // A valid SOA has at least 22 octets: two root names and five 32-bit fields. MINIMUM is the last
  // field.
  const soa = authorities.find(({ type, rdata }) => type === Type.SOA && rdata.length >= 22);
  if (soa === undefined) return authorities;
  const minimum = get32(soa.rdata, soa.rdata.length - 4);
  return authorities.map((record) => ({ ...record, ttl: Math.min(record.ttl, minimum) }));
}

function computeCacheTtl({ rcode, answers, authorities, additionals }: Message): number {
  if (rcode !== Rcode.NOERROR && rcode !== Rcode.NXDOMAIN) return FAILURE_TTL_SECS;

  const soa = authorities.find(({ type }) => type === Type.SOA);
  const isNegative = rcode === Rcode.NXDOMAIN || soa !== undefined || answers.length === 0;
  // RFC 2308 §5: a negative answer without a SOA has no lifetime, so it is not cached.
  if (isNegative && (soa === undefined || soa.rdata.length < 22)) return 0;

  const minimum = soa === undefined ? TTL_SECS_MAX : get32(soa.rdata, soa.rdata.length - 4);
  let ttlSecs = Math.min(minimum, isNegative ? NEGATIVE_TTL_SECS_MAX : TTL_SECS_MAX);
  for (const section of [answers, authorities, additionals]) {
    // RFC 2181 §8: a TTL with the highest bit set counts as 0.
    for (const { ttl } of section) ttlSecs = Math.min(ttlSecs, ttl > 2 ** 31 - 1 ? 0 : ttl);
  }
  return ttlSecs;
}

/** The offsets of all TTLs in a message from `composeMessage` that has one question. */
function findTtlOffsets(octets: Uint8Array): Uint16Array {
  // ANCOUNT, NSCOUNT and ARCOUNT.
  const count = get16(octets, 6) + get16(octets, 8) + get16(octets, 10);
  const offsets = new Uint16Array(count);
  let offset = skipName(octets, HEADER_SIZE) + 4;
  for (let i = 0; i < count; i += 1) {
    // After the owner come type and class (4 octets), the TTL (4), RDLENGTH (2) and the RDATA.
    offset = skipName(octets, offset) + 4;
    offsets[i] = offset;
    offset += 6 + get16(octets, offset + 4);
  }
  return offsets;
}

function skipName(octets: Uint8Array, from: number): number {
  let offset = from;
  while (octets[offset] !== 0) {
    // A compression pointer has two octets, and ends the name.
    if (octets[offset]! >= 0xc0) return offset + 2;
    offset += 1 + octets[offset]!;
  }
  return offset + 1;
}

/** The answer for a client, with its `edns`; truncated if it has more than `room` octets. */
export function writeAnswer(
  { octets, ttlsAt, rcode, ttlSecs }: CachedAnswer,
  request: Pick<Message, "id" | "rd" | "cd" | "questions">,
  ageSecs: number,
  edns: Edns | null,
  room: number,
): Uint8Array {
  // An answer with a TTL of 0 is not stale for the clients that waited for it, whose age is 0.
  const isStale = ageSecs > 0 && ageSecs >= ttlSecs;
  const opt =
    edns === null ? [] : composeOpt(isStale ? addExtendedError(edns, EDE_STALE) : edns, rcode);
  const { name } = request.questions[0]!;
  const isTruncated = octets.length + opt.length > room;
  const end = isTruncated ? HEADER_SIZE + name.length + 4 : octets.length;

  const out = new Uint8Array(end + opt.length);
  out.set(isTruncated ? octets.subarray(0, end) : octets);
  if (edns !== null) out.set(opt, end);
  // The name keeps the case that the client used (RFC 4343 §4.1); other names may point to it.
  out.set(name, HEADER_SIZE);

  set16(out, 0, request.id);
  // Octet 2 has QR, TC and RD. Octet 3 has RA, CD and the low four bits of the RCODE.
  out[2] = 0x80 | (isTruncated ? 0x02 : 0) | (request.rd ? 0x01 : 0);
  out[3] = 0x80 | (request.cd ? 0x10 : 0) | (rcode & 15);

  // A truncated answer has no records, so its three counts are zeroed. Otherwise the TTLs count
  // down.
  if (isTruncated) out.fill(0, 6, HEADER_SIZE);
  else {
    for (const ttlOffset of ttlsAt) {
      const ttl = isStale ? STALE_TTL_SECS : Math.max(get32(out, ttlOffset) - ageSecs, 0);
      set16(out, ttlOffset, ttl >>> 16);
      set16(out, ttlOffset + 2, ttl);
    }
  }
  // ARCOUNT counts the OPT.
  if (edns !== null) set16(out, 10, get16(out, 10) + 1);
  return out;
}

/** A DataView would make V8 move a small array out of its heap. */
function set16(octets: Uint8Array, at: number, value: number): void {
  octets[at] = value >>> 8;
  octets[at + 1] = value;
}

function addExtendedError(edns: Edns, code: number): Edns {
  const reason = { code: EdnsOption.EDE, data: Uint8Array.of(0, code) };
  return { ...edns, options: [...edns.options, reason] };
}
