// SPDX-License-Identifier: Apache-2.0
/**
 * Updates the statistics of a request: transport, type, zone, RCODE and sizes. Every request is
 * counted with exactly one outcome. A COUNTER_ constant is an index into `k.counters`.
 *
 * Twin: part of native/src/kernel/answer.cc.
 */

import {
  COUNTER_BADCOOKIE,
  COUNTER_BADVERS,
  COUNTER_BLOCK_WORDS,
  COUNTER_DROPPED_RESPONSE,
  COUNTER_DROPPED_SHORT,
  COUNTER_ECS,
  COUNTER_ECS_USED,
  COUNTER_EDNS,
  COUNTER_FORMERR,
  COUNTER_HIT,
  COUNTER_NAME_ERROR,
  COUNTER_NOERROR,
  COUNTER_NOTIMP,
  COUNTER_OCTETS_IN,
  COUNTER_OCTETS_OUT,
  COUNTER_QUERIES_UDP,
  COUNTER_REFUSED,
  COUNTER_SERVFAIL,
  COUNTER_SLOW,
  COUNTER_TRUNCATED,
  COUNTER_YXDOMAIN,
  TYPE_WORDS,
} from "../../base/layout/gen/counters.ts";
import { VERDICT_BADCOOKIE, VERDICT_BADVERS, VERDICT_SLOW } from "../../base/layout/gen/enums.ts";
import { SEGMENT_SIZE, ZONE_TALLY } from "../../base/layout/gen/table.ts";
import { HEADER_SIZE } from "../../base/layout/limits.ts";
import type { Kernel } from "./scratch.ts";

/** The counter of each RCODE, from 0 to 6. */
const RCODE_COUNTERS = new Int32Array([
  COUNTER_NOERROR,
  COUNTER_FORMERR,
  COUNTER_SERVFAIL,
  COUNTER_NAME_ERROR,
  COUNTER_NOTIMP,
  COUNTER_REFUSED,
  COUNTER_YXDOMAIN,
]);

export function countRequest({ counters: c }: Kernel, transport: number, size: number): void {
  // One counter for each transport, in the order of transports.
  const counter = COUNTER_QUERIES_UDP + (transport & 3);
  c[counter] = c[counter]! + 1;
  c[COUNTER_OCTETS_IN] = c[COUNTER_OCTETS_IN]! + size;
}

/** Counts the query type. `parse` leaves type 0 if the request is no query or has no question. */
export function countType({ question: { type }, counters: c }: Kernel): void {
  // TYPE_WORDS maps an RR type to its counter. Entry 0 is that of all other types.
  const counter = TYPE_WORDS[type < TYPE_WORDS.length ? type : 0]!;
  c[counter] = c[counter]! + 1;
}

/**
 * Counts a request of `size` octets that is left to the transfer thread (SLOW) or dropped. A
 * dropped one is either shorter than a header, or a response.
 */
export function countUnanswered({ counters: c }: Kernel, verdict: number, size: number): void {
  const dropped = size < HEADER_SIZE ? COUNTER_DROPPED_SHORT : COUNTER_DROPPED_RESPONSE;
  const counter = verdict === VERDICT_SLOW ? COUNTER_SLOW : dropped;
  c[counter] = c[counter]! + 1;
}

export function countAnswer(k: Kernel, verdict: number, sizeOut: number): void {
  const { out, question: q, counters: c } = k;
  let rcodeCounter = RCODE_COUNTERS[out.rcode]!;
  if (verdict === VERDICT_BADVERS) rcodeCounter = COUNTER_BADVERS;
  if (verdict === VERDICT_BADCOOKIE) rcodeCounter = COUNTER_BADCOOKIE;
  c[rcodeCounter] = c[rcodeCounter]! + 1;

  c[COUNTER_OCTETS_OUT] = c[COUNTER_OCTETS_OUT]! + sizeOut;
  if (q.edns !== 0) c[COUNTER_EDNS] = c[COUNTER_EDNS]! + 1;
  if (q.ecsFamily !== 0) {
    c[COUNTER_ECS] = c[COUNTER_ECS]! + 1;
    if (k.picked.scope !== 0) c[COUNTER_ECS_USED] = c[COUNTER_ECS_USED]! + 1;
  }
  if (out.truncated !== 0) c[COUNTER_TRUNCATED] = c[COUNTER_TRUNCATED]! + 1;
}

/** Counts the answer for the zone of the question. */
export function countZone({ table, found, counters: c }: Kernel): void {
  // The counters of zones follow the fixed ones. A zone's tally is its index among them.
  const counter = COUNTER_BLOCK_WORDS + table.u16[(found.zone + SEGMENT_SIZE + ZONE_TALLY) >> 1]!;
  if (counter < c.length) c[counter] = c[counter]! + 1;
}

/** Counts a positive answer, or a chain that stops after an alias. */
export function countHit(k: Kernel): void {
  k.counters[COUNTER_HIT] = k.counters[COUNTER_HIT]! + 1;
}
