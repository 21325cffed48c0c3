// SPDX-License-Identifier: Apache-2.0
/**
 * Read this first: how a DNS request becomes an answer. A slot is the buffer of one packet with its
 * metadata, and a slab is an array of slots. The answer overwrites the request in its slot. The
 * verdict is the outcome of a request. SLOW, the slow path, passes it on to the transfer thread.
 *
 * `answer` is the whole path. Its middle step is resolve.ts, which follows aliases (alias.ts) and
 * writes the end of that chain (conclude.ts). These four files hold the control flow. Parse,
 * lookup, pick and respond each do one job, and make no decisions for one another.
 *
 * Invariants
 *   E1  Every request ends in exactly one of: no answer, an answer, an error, or the slow path with
 *       its octets unchanged. Each is counted, and the slot's verdict shows which.
 *   E2  Nothing is allocated and nothing is thrown, whatever the input.
 *   E3  RCODE and the negative proof are about the last name of a chain, and AA is about the first
 *       (RFC 6604 §3, RFC 2308 §2).
 *
 * RFC 1034 §4.3.2. Twin: native/src/kernel/answer.cc, which also holds the twins of the other three files
 * and of count.ts.
 */

import {
  TRANSPORT_UDP,
  VERDICT_BADCOOKIE,
  VERDICT_BADVERS,
  VERDICT_DROP,
  VERDICT_NOTIMP,
  VERDICT_OK,
  VERDICT_PROBE,
  VERDICT_SLOW,
} from "../../base/layout/gen/enums.ts";
import {
  PACKET_SLOT_FLAGS,
  PACKET_SLOT_ROOM,
  PACKET_SLOT_SIZE,
  PACKET_SLOT_SIZE_IN,
  PACKET_SLOT_SIZE_OUT,
  PACKET_SLOT_TRANSPORT,
  PACKET_SLOT_VERDICT,
} from "../../base/layout/gen/slab.ts";
import { UDP_PLAIN_SIZE_MAX } from "../../base/layout/limits.ts";
import type { TableViews } from "../table/reader.ts";
import { answerCached } from "./cached.ts";
import { RCODE_BADCOOKIE, RCODE_FORMERR, RCODE_NOERROR, RCODE_NOTIMP } from "./codes.ts";
import { countAnswer, countRequest, countType, countUnanswered } from "./count.ts";
import { appendOptions, reserveOpt } from "./edns.ts";
import { beginOpt, judge } from "./judge.ts";
import { parse } from "./parse.ts";
import { resolve } from "./resolve.ts";
import type { Kernel } from "./scratch.ts";
import { DROPPED, isLimited, throttleAnswer, throttleLarge, throttleRequest } from "./throttle.ts";
import { begin, finish, writeOpt } from "./writer.ts";

/** Answers the request in the slot at `slot` of `slab`. Returns the size of the answer, 0 for none. */
export function answer(k: Kernel, slab: TableViews, slot: number): number {
  let verdict = accept(k, slab, slot);
  if (verdict === VERDICT_DROP || verdict === VERDICT_SLOW)
    return leaveUnanswered(k, slab, slot, verdict);

  const udp = slab.u8[slot + PACKET_SLOT_TRANSPORT] === TRANSPORT_UDP;
  verdict = beginAnswer(k, slab, slot, verdict, udp);
  // `throttleRequest` returns true if a rate limit is exceeded. It has then set RCODE or TC, so
  // that no lookup follows.
  const hasLimits = udp && isLimited(k);
  if (verdict !== VERDICT_OK) reject(k, slab, slot, verdict);
  else if (!(hasLimits && throttleRequest(k, slab, slot))) resolve(k, slab, slot);
  // EDNS options or a forwarded zone may also send the request to the slow path. `resolve` notes
  // that only in the slot, so `verdict` can still be OK.
  const outcome = slab.u8[slot + PACKET_SLOT_VERDICT];
  if (outcome === VERDICT_SLOW) return passOn(k, slab, slot, verdict);

  if (hasLimits) verdict = throttleAnswer(k, slab, slot, verdict);
  if (verdict === DROPPED) return drop(slab, slot);
  throttleLarge(k, slab, slot);
  return finishAnswer(k, slab, slot, verdict);
}

/** Counts, parses and checks the request. Returns its verdict. */
function accept(k: Kernel, slab: TableViews, slot: number): number {
  const packet = slab.u8;
  const size = slab.u32[(slot + PACKET_SLOT_SIZE_IN) >> 2]!;
  const transport = packet[slot + PACKET_SLOT_TRANSPORT]!;
  countRequest(k, transport, size);
  const parsed = parse(packet, slot + PACKET_SLOT_SIZE, size, k.name, k.question);
  countType(k);

  const verdict = judge(k, parsed, transport);
  packet[slot + PACKET_SLOT_VERDICT] = verdict;
  packet[slot + PACKET_SLOT_FLAGS] = 0;
  return verdict;
}

/** Places the writer after the question and sets the size limit. EDNS options may change the verdict. */
function beginAnswer(
  k: Kernel,
  slab: TableViews,
  slot: number,
  accepted: number,
  udp: boolean,
): number {
  const q = k.question;
  begin(k.out, slab.u8, slot + PACKET_SLOT_SIZE, q.end);
  k.picked.scope = 0;
  const verdict = q.edns === 0 ? accepted : beginOpt(k, slab, slot, accepted);
  setLimit(k, udp, slab.u32[(slot + PACKET_SLOT_ROOM) >> 2]!);
  return verdict;
}

/** Sets the RCODE from the verdict, for a request that gets no lookup. */
function reject(k: Kernel, slab: TableViews, slot: number, verdict: number): void {
  slab.u8[slot + PACKET_SLOT_VERDICT] = verdict;
  if (verdict !== VERDICT_SLOW) k.out.rcode = rcodeOf(verdict);
}

/** Writes the OPT record and the header, and counts the answer. */
function finishAnswer(k: Kernel, slab: TableViews, slot: number, verdict: number): number {
  const { question: q, out } = k;
  if (q.edns !== 0) {
    // Both RCODEs that need more than four bits are between 16 and 31.
    const extended = verdict === VERDICT_BADVERS || verdict === VERDICT_BADCOOKIE ? 1 : 0;
    writeOpt(out, q, extended, k.udpSizeMax, k.picked.scope);
    appendOptions(k);
  }

  const sizeOut = finish(out, q);
  countAnswer(k, verdict, sizeOut);
  slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2] = sizeOut;
  return sizeOut;
}

/**
 * Leaves the request to the slow path. If its verdict was OK, its zone may be a forwarded one, so
 * the forwarding cache is tried first.
 */
function passOn(k: Kernel, slab: TableViews, slot: number, verdict: number): number {
  const isCached = verdict === VERDICT_OK && answerCached(k, slab, slot);
  if (!isCached) return leaveUnanswered(k, slab, slot, VERDICT_SLOW);
  return slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2]!;
}

/** The kernel sends no answer, and the octets of the request stay unchanged. */
function leaveUnanswered(k: Kernel, slab: TableViews, slot: number, verdict: number): number {
  countUnanswered(k, verdict, slab.u32[(slot + PACKET_SLOT_SIZE_IN) >> 2]!);
  slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2] = 0;
  return 0;
}

/** A rate limit withholds the answer; throttle.ts has counted it. */
function drop(slab: TableViews, slot: number): number {
  slab.u8[slot + PACKET_SLOT_VERDICT] = VERDICT_DROP;
  slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2] = 0;
  return 0;
}

/**
 * The low four bits of the RCODE, for the header. Those of BADVERS (16) are 0. PROBE is a valid
 * request without a question, which only asks for a cookie.
 */
function rcodeOf(verdict: number): number {
  if (verdict === VERDICT_NOTIMP) return RCODE_NOTIMP;
  if (verdict === VERDICT_BADCOOKIE) return RCODE_BADCOOKIE;
  return verdict === VERDICT_BADVERS || verdict === VERDICT_PROBE ? RCODE_NOERROR : RCODE_FORMERR;
}

/**
 * Sets the size limit of the answer. For UDP it is the client's payload size, capped by ours, or
 * 512 without EDNS (RFC 6891 §6.2.3). It never exceeds `room`, the space in the slot.
 */
function setLimit(k: Kernel, udp: boolean, room: number): void {
  const { question: q, out } = k;
  let limit = room;
  if (udp) {
    limit = q.edns === 0 ? UDP_PLAIN_SIZE_MAX : q.payloadSize;
    if (limit > k.udpSizeMax && q.edns !== 0) limit = k.udpSizeMax;
    if (limit > room) limit = room;
  }

  out.limit = limit;
  out.reserve = q.edns === 0 ? 0 : reserveOpt(k);
}
