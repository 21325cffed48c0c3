// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the end of a chain: static or steered data, a negative answer or a referral, with their
 * proofs. An answer that does not fit is truncated.
 *
 * RFC 1034 §4.3.2, step 3. Twin: part of native/src/kernel/answer.cc.
 */

import {
  COUNTER_NODATA,
  COUNTER_NXDOMAIN,
  COUNTER_REFERRAL,
  COUNTER_STEERED,
  COUNTER_STEERED_ALL_DOWN,
  COUNTER_SYNTHESIZED,
  COUNTER_VARIANTS_MISSING,
} from "../../base/layout/gen/counters.ts";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_RANDOM,
} from "../../base/layout/gen/slab.ts";
import { RRSET_REF_TYPE } from "../../base/layout/gen/table.ts";
import type { TableViews } from "../table/reader.ts";
import {
  RCODE_NXDOMAIN,
  RCODE_SERVFAIL,
  TYPE_A,
  TYPE_AAAA,
  TYPE_ANY,
  TYPE_CNAME,
  TYPE_DNAME,
  TYPE_RRSIG,
} from "./codes.ts";
import { countHit } from "./count.ts";
import { noteWildcard, proveNegative, proveWildcards } from "./denial.ts";
import { ERROR_RRSIGS_MISSING } from "./edns.ts";
import { answerHinted, SERVICE_TARGET_AT } from "./hints.ts";
import { findSigned, HIT, NODATA, NXDOMAIN, REFERRAL } from "./lookup.ts";
import { countPop, PICK_NONE, PICK_OK, PICK_SERVFAIL, pick } from "./pick.ts";
import { answerRecords, NO_TARGET, RECORDS_FULL } from "./records.ts";
import { answerReflected, findReflect, readReflectTtlSecs } from "./reflect.ts";
import {
  additionalIn,
  additionalOf,
  answerAny,
  answerStatic,
  answerSteered,
  authorityReferral,
  authoritySoa,
  dataOf,
  isSignedZone,
  isSteered,
  isTailored,
  negativeTtlOf,
} from "./respond.ts";
import { type Kernel, STAGE_PICKED } from "./scratch.ts";
import {
  findNodata,
  signVariant,
  VARIANT_FULL,
  VARIANT_WRITTEN,
  wantsVariant,
} from "./variants.ts";
import { clear, lowerTtls } from "./writer.ts";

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
  if (result === NODATA && findReflect(k)) concludeReflected(k, slab, slot, depth);
  else negative(k, result);
}

/** The addresses of the query, or NODATA if they are of the other family. */
function concludeReflected(k: Kernel, slab: TableViews, slot: number, depth: number): void {
  const { out } = k;
  const from = out.at;
  // As in concludeHit: a tailored end of a chain is left to a query of its own.
  const isLeft = depth > 0 && k.question.ecsFamily !== 0;
  if (!isLeft && !answerReflected(k, slab, slot)) truncate(k);
  // The next query may come in the other family, so a denial lasts no longer than an answer.
  if (!isLeft && out.truncated === 0 && out.at === from) negativeCapped(k, readReflectTtlSecs(k));
  else countHit(k);
}

/** What was asked for, unless it is a DNAME that led here: an RRset stands once (RFC 2181 §5). */
function concludeHit(k: Kernel, slab: TableViews, slot: number, depth: number): void {
  const { out, found, question: q } = k;
  // ANY: a synthesized record cannot be signed, so a signed RRset is returned (RFC 8482 §4.1).
  if (found.rrset === 0 && q.dnssecOk !== 0) found.rrset = findSigned(k.table, found.node, 0);
  if (found.rrset === 0) {
    if (!answerAny(k)) truncate(k);
  } else if (isTailored(k, found.rrset) && depth > 0 && q.ecsFamily !== 0) {
    // One scope cannot hold for a chain, so a tailored end is left to a query of its own
    // (RFC 7871 §7.2.1).
  } else if (isSteered(k, found.rrset) && concludeSteered(k, slab, slot)) {
    return;
  } else if (isTailored(k, found.rrset)) {
    if (!concludeHinted(k, slab, slot)) return;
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

/** An RRset whose hints are filled in; false if the answer is SERVFAIL. */
function concludeHinted(k: Kernel, slab: TableViews, slot: number): boolean {
  const from = k.out.at;
  if (answerHinted(k, slab, slot)) return concludeTailored(k, from, SERVICE_TARGET_AT);
  truncate(k);
  return true;
}

/**
 * ANY and RRSIG take any RRset that has signatures, so they pass over steered types that have nothing
 * for this client. False if that has led to a static RRset, which is then the one found.
 */
function concludeSteered(k: Kernel, slab: TableViews, slot: number): boolean {
  const { found, table, question: q } = k;
  do {
    const type = table.u16[(found.rrset + RRSET_REF_TYPE) >> 1]!;
    const outcome = steer(k, slab, slot, type);
    if (outcome === PICK_OK && concludePicked(k, type)) countHit(k);
    if (outcome !== PICK_NONE) return true;
    const takesAny = q.type === TYPE_RRSIG || (q.type === TYPE_ANY && q.dnssecOk !== 0);
    const next = takesAny ? findSigned(table, found.node, found.rrset) : 0;
    if (next === 0) {
      negativeSteered(k);
      return true;
    }
    found.rrset = next;
  } while (isSteered(k, found.rrset));
  return false;
}

/** The records of the picked endpoints; false if the answer is SERVFAIL. */
function concludePicked(k: Kernel, type: number): boolean {
  const from = k.out.at;
  let targetAt = NO_TARGET;
  if (type !== TYPE_A && type !== TYPE_AAAA && type !== TYPE_CNAME) {
    targetAt = answerRecords(k, type);
  } else if (!answerSteered(k, type)) targetAt = RECORDS_FULL;
  if (targetAt !== RECORDS_FULL) return concludeTailored(k, from, targetAt);
  truncate(k);
  return true;
}

/** All that follows the RRset written from message offset `from` on; false if the answer is SERVFAIL. */
function concludeTailored(k: Kernel, from: number, targetAt: number): boolean {
  const to = k.out.at;
  const outcome = signTailored(k, from);
  if (outcome !== VARIANT_WRITTEN) return outcome === VARIANT_FULL;
  if (targetAt === NO_TARGET || k.question.type === TYPE_RRSIG) return true;
  if (proveExpansions(k)) additionalIn(k, from, to, targetAt);
  return true;
}

/**
 * Adds the signatures of the tailored RRset written from message offset `from` on, if any are wanted.
 * Unless the result is VARIANT_WRITTEN, the answer is now truncated or SERVFAIL.
 */
export function signTailored(k: Kernel, from: number): number {
  if (!wantsVariant(k)) return VARIANT_WRITTEN;
  const outcome = signVariant(k, from);
  if (outcome === VARIANT_WRITTEN) noteExpansion(k);
  else if (outcome === VARIANT_FULL) truncate(k);
  else failUnsigned(k);
  return outcome;
}

/** An answer without signatures would be bogus. After SERVFAIL a resolver asks another server. */
function failUnsigned(k: Kernel): void {
  k.counters[COUNTER_VARIANTS_MISSING] = k.counters[COUNTER_VARIANTS_MISSING]! + 1;
  k.opt.error = ERROR_RRSIGS_MISSING;
  fail(k);
}

/** SERVFAIL, and nothing but the question. */
function fail(k: Kernel): void {
  clear(k.out, k.question.end);
  k.out.aa = 0;
  k.out.rcode = RCODE_SERVFAIL;
  k.proof.wildcards = 0;
  k.picked.scope = 0;
}

/** Picks for the steered RRset found. A denial has scope 0, unless it depends on the client (pick.ts D8). */
export function steer(k: Kernel, slab: TableViews, slot: number, type: number): number {
  const c = k.counters;
  c[COUNTER_STEERED] = c[COUNTER_STEERED]! + 1;
  const family = slab.u8[slot + PACKET_SLOT_FAMILY]!;
  const random = slab.i32[(slot + PACKET_SLOT_RANDOM) >> 2]!;
  const local = dataOf(k, k.found.rrset);
  const outcome = pick(k, local, type, slab.u8, slot + PACKET_SLOT_CLIENT, family, random, false);
  if (k.mark !== null) k.mark(STAGE_PICKED);
  if (k.picked.allDown !== 0) {
    c[COUNTER_STEERED_ALL_DOWN] = c[COUNTER_STEERED_ALL_DOWN]! + 1;
  }
  if (outcome === PICK_OK) {
    countPop(k);
    return outcome;
  }
  if (outcome === PICK_SERVFAIL) fail(k);
  else if (k.picked.isWithheld === 0) k.picked.scope = 0;
  return outcome;
}

function negative(k: Kernel, result: number): void {
  const c = k.counters;
  const counter = result === NXDOMAIN ? COUNTER_NXDOMAIN : COUNTER_NODATA;
  c[counter] = c[counter]! + 1;
  if (!authoritySoa(k) || !proved(k, result)) truncate(k);
}

/**
 * NODATA for a steered name that has nothing for this client. The policy caps its TTL, so that caches
 * see a recovered endpoint soon.
 */
export function negativeSteered(k: Kernel): void {
  const { proof } = k;
  const ttl = negativeTtlOf(k);
  if (k.question.dnssecOk !== 0 && isSignedZone(k.table, k.found.zone)) {
    proof.nodata = findNodata(k);
    proof.nodataTtl = ttl;
    if (proof.nodata === 0) {
      failUnsigned(k);
      return;
    }
  }
  negativeCapped(k, ttl);
}

function negativeCapped(k: Kernel, ttlSecsMax: number): void {
  const { out, counters: c } = k;
  c[COUNTER_NODATA] = c[COUNTER_NODATA]! + 1;
  const from = out.at;
  const fitted = authoritySoa(k);
  lowerTtls(out, from, ttlSecsMax);
  if (!fitted || !proved(k, NODATA)) truncate(k);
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
