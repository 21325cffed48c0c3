// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the end of a chain: static or steered data, a negative answer or a referral, with their
 * proofs. An answer that does not fit is truncated.
 *
 * RFC 1034 §4.3.2, step 3. Twin: part of native/src/answer.cc.
 */

import {
  COUNTER_NODATA,
  COUNTER_NXDOMAIN,
  COUNTER_REFERRAL,
  COUNTER_STEERED,
  COUNTER_STEERED_ALL_DOWN,
  COUNTER_SYNTHESIZED,
} from "../layout/gen/counters.ts";
import { PACKET_SLOT_CLIENT, PACKET_SLOT_FAMILY, PACKET_SLOT_RANDOM } from "../layout/gen/slab.ts";
import type { TableViews } from "../table/reader.ts";
import {
  RCODE_NXDOMAIN,
  RCODE_SERVFAIL,
  TYPE_A,
  TYPE_AAAA,
  TYPE_ANY,
  TYPE_CNAME,
  TYPE_DNAME,
} from "./codes.ts";
import { countHit } from "./count.ts";
import { noteWildcard, proveNegative, proveWildcards } from "./denial.ts";
import { answerHinted, SERVICE_TARGET_AT } from "./hints.ts";
import { findSigned, HIT, NODATA, NXDOMAIN, REFERRAL } from "./lookup.ts";
import { countPop, PICK_NONE, PICK_OK, PICK_SERVFAIL, pick } from "./pick.ts";
import { answerRecords, NO_TARGET, RECORDS_FULL } from "./records.ts";
import {
  additionalIn,
  additionalOf,
  answerAny,
  answerStatic,
  answerSteered,
  authorityReferral,
  authoritySoa,
  dataOf,
  isSteered,
  isTailored,
} from "./respond.ts";
import { type Kernel, STAGE_PICKED } from "./scratch.ts";
import { clear } from "./writer.ts";

/** The end of the chain: data, NODATA, NXDOMAIN or a referral. */
export function conclude(
  k: Kernel,
  slab: TableViews,
  slot: number,
  result: number,
  depth: number,
): void {
  const { out, found, counters: c } = k;
  if (found.synthesized !== 0) c[COUNTER_SYNTHESIZED] = c[COUNTER_SYNTHESIZED]! + 1;
  if (result === HIT) {
    concludeHit(k, slab, slot, depth);
    return;
  }
  if (result === REFERRAL) {
    c[COUNTER_REFERRAL] = c[COUNTER_REFERRAL]! + 1;
    // Before the first record of the additional section.
    if (proveExpansions(k) && !authorityReferral(k)) truncate(k);
    return;
  }
  if (result === NXDOMAIN) out.rcode = RCODE_NXDOMAIN;
  negative(k, result, -1);
}

/** What was asked for, unless it is a DNAME that led here: an RRset stands once (RFC 2181 §5). */
function concludeHit(k: Kernel, slab: TableViews, slot: number, depth: number): void {
  const { out, found, question: q } = k;
  // ANY: a synthesized record cannot be signed, so a signed RRset is returned (RFC 8482 §4.1).
  if (found.rrset === 0 && q.dnssecOk !== 0) found.rrset = findSigned(k.table, found.node);
  if (found.rrset === 0) {
    if (!answerAny(k)) truncate(k);
  } else if (isTailored(k, found.rrset)) {
    // One scope cannot hold for a chain, so a tailored end is left to a query of its own
    // (RFC 7871 §7.2.1).
    if (depth === 0 || q.ecsFamily === 0) {
      if (isSteered(k, found.rrset)) {
        concludeSteered(k, slab, slot);
        return;
      }
      concludeHinted(k, slab, slot);
    }
  } else if (q.type !== TYPE_DNAME || found.synthesized !== 0 || passedAt(k, depth) < 0) {
    const from = out.at;
    if (!answerStatic(k)) truncate(k);
    else {
      noteExpansion(k);
      if (proveExpansions(k)) additionalOf(k, from);
    }
  }
  countHit(k);
}

/** An RRset whose hints are filled in; it is not signed, but a chain in front of it may be. */
function concludeHinted(k: Kernel, slab: TableViews, slot: number): void {
  const from = k.out.at;
  if (!answerHinted(k, slab, slot)) {
    truncate(k);
    return;
  }
  const to = k.out.at;
  if (proveExpansions(k)) additionalIn(k, from, to, SERVICE_TARGET_AT);
}

function concludeSteered(k: Kernel, slab: TableViews, slot: number): void {
  const type = k.question.type === TYPE_ANY ? TYPE_CNAME : k.question.type;
  const outcome = steer(k, slab, slot, type);
  if (outcome === PICK_NONE) negative(k, NODATA, k.picked.policy);
  if (outcome !== PICK_OK) return;
  countHit(k);
  if (type === TYPE_A || type === TYPE_AAAA || type === TYPE_CNAME) {
    if (!answerSteered(k, type)) truncate(k);
    return;
  }
  const from = k.out.at;
  const targetAt = answerRecords(k, type);
  const to = k.out.at;
  if (targetAt === RECORDS_FULL) truncate(k);
  else if (proveExpansions(k) && targetAt !== NO_TARGET) additionalIn(k, from, to, targetAt);
}

/** Picks for the steered RRset found; whatever is not an answer has scope 0 (RFC 7871 §7.4). */
export function steer(k: Kernel, slab: TableViews, slot: number, type: number): number {
  const c = k.counters;
  c[COUNTER_STEERED] = c[COUNTER_STEERED]! + 1;
  const family = slab.u8[slot + PACKET_SLOT_FAMILY]!;
  const random = slab.i32[(slot + PACKET_SLOT_RANDOM) >> 2]!;
  const local = dataOf(k, k.found.rrset);
  const outcome = pick(k, local, type, slab.u8, slot + PACKET_SLOT_CLIENT, family, random);
  if (k.mark !== null) k.mark(STAGE_PICKED);
  if (k.picked.allDown !== 0) {
    c[COUNTER_STEERED_ALL_DOWN] = c[COUNTER_STEERED_ALL_DOWN]! + 1;
  }
  if (outcome === PICK_OK) {
    countPop(k);
    return outcome;
  }
  k.picked.scope = 0;
  if (outcome === PICK_SERVFAIL) {
    clear(k.out, k.question.end);
    k.out.aa = 0;
    k.out.rcode = RCODE_SERVFAIL;
    k.proof.wildcards = 0;
  }
  return outcome;
}

export function negative(k: Kernel, result: number, policy: number): void {
  const c = k.counters;
  const counter = result === NXDOMAIN ? COUNTER_NXDOMAIN : COUNTER_NODATA;
  c[counter] = c[counter]! + 1;
  if (!authoritySoa(k, policy) || !proved(k, result)) truncate(k);
}

/** The proof of a negative answer, if the client wants one; false if it does not fit. */
function proved(k: Kernel, result: number): boolean {
  return k.question.dnssecOk === 0 || proveNegative(k, result);
}

/** The depth at which the DNAME of the node found was followed before; −1 for the first time. */
export function passedAt(k: Kernel, depth: number): number {
  for (let i = 0; i < depth; i += 1) if (k.visitedNodes[i] === k.found.node) return i;
  return -1;
}

/** Records the expansion of a wildcard, if the client wants DNSSEC proofs. */
export function noteExpansion(k: Kernel): void {
  if (k.found.synthesized !== 0 && k.question.dnssecOk !== 0) noteWildcard(k);
}

/** Writes the proofs for expanded wildcards; false if they do not fit, and TC is set. */
export function proveExpansions(k: Kernel): boolean {
  return k.proof.wildcards === 0 || proveOrTruncate(k);
}

function proveOrTruncate(k: Kernel): boolean {
  if (proveWildcards(k)) return true;
  truncate(k);
  return false;
}

/** TC, and nothing but the question: the client retries over TCP (RFC 2181 §9). */
export function truncate(k: Kernel): void {
  clear(k.out, k.question.end);
  k.out.truncated = 1;
  k.proof.wildcards = 0;
}
