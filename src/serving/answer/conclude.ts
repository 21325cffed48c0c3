// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the result of the last lookup of an alias chain: static or steered data, a negative answer
 * or a referral, with the DNSSEC proofs. An answer that does not fit is truncated. An RRset is
 * "tailored" if it may depend on the client: it is steered, or it has address hints (hints.ts).
 * Each form of it, a "variant", is signed in advance. An "expansion" is an answer from a wildcard
 * (`found.synthesized`). It needs a proof that the name itself does not exist.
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

/**
 * Writes data, NODATA, NXDOMAIN or a referral. `result` comes from `lookup`, and `depth` is the
 * number of aliases followed.
 */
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
    // The proofs must be written before the first record of the additional section.
    if (proveExpansions(k) && !authorityReferral(k)) truncate(k);
    return;
  }

  if (result === NXDOMAIN) out.rcode = RCODE_NXDOMAIN;
  // A REFLECT record is consulted only if the name has no data of the queried type.
  if (result === NODATA && findReflect(k)) concludeReflected(k, slab, slot, depth);
  else concludeNegative(k, result);
}

/**
 * Answers with the addresses of the query itself (reflect.ts), or NODATA if they are of the other
 * family.
 */
function concludeReflected(k: Kernel, slab: TableViews, slot: number, depth: number): void {
  const { out } = k;
  const from = out.at;
  // As in concludeHit: with a client subnet, the resolver must query a tailored target separately.
  const isOmitted = depth > 0 && k.question.ecsFamily !== 0;
  if (!isOmitted && !answerReflected(k, slab, slot)) truncate(k);
  // If nothing was written, no address is of the queried family, and the answer is NODATA. The next
  // query may come in the other family, so that denial lasts no longer than an answer.
  if (!isOmitted && out.truncated === 0 && out.at === from)
    negativeCapped(k, readReflectTtlSecs(k));
  else countHit(k);
}

/**
 * Writes the RRset that was found. A DNAME that the chain has already written is not repeated
 * (RFC 2181 §5).
 */
function concludeHit(k: Kernel, slab: TableViews, slot: number, depth: number): void {
  const { out, found, question: q } = k;
  // ANY: a synthesized record cannot be signed, so a signed RRset is returned (RFC 8482 §4.1).
  if (found.rrset === 0 && q.dnssecOk !== 0) found.rrset = findSigned(k.table, found.node, 0);
  // The cases, in order: ANY without an RRset gets a synthesized HINFO. A tailored RRset after an
  // alias is left out if the query has a client subnet. A steered RRset is written by
  // `concludeSteered`; if that moves on to an RRset that is not steered, the later cases apply. A
  // tailored RRset that is left has hints. Any other is static, and is copied unless it is a DNAME
  // that the chain has already written.
  if (found.rrset === 0) {
    if (!answerAny(k)) truncate(k);
  } else if (isTailored(k, found.rrset) && depth > 0 && q.ecsFamily !== 0) {
    // Write nothing. One ECS scope cannot hold for a whole chain, so the resolver must query a
    // tailored target separately (RFC 7871 §7.2.1).
  } else if (isSteered(k, found.rrset) && concludeSteered(k, slab, slot)) {
    return;
  } else if (isTailored(k, found.rrset)) {
    if (!concludeHinted(k, slab, slot)) return;
  } else if (q.type !== TYPE_DNAME || found.synthesized !== 0 || findEarlierVisit(k, depth) < 0) {
    const from = out.at;
    if (!answerStatic(k)) truncate(k);
    else {
      noteExpansion(k);
      if (proveExpansions(k)) additionalOf(k, from);
    }
  }

  countHit(k);
}

/** Writes an SVCB or HTTPS RRset with its hints. Returns false if the answer is SERVFAIL. */
function concludeHinted(k: Kernel, slab: TableViews, slot: number): boolean {
  const from = k.out.at;
  if (answerHinted(k, slab, slot)) return concludeTailored(k, from, SERVICE_TARGET_AT);
  truncate(k);
  return true;
}

/**
 * Picks endpoints for a steered RRset and writes the answer. Queries for ANY and RRSIG accept any
 * signed RRset, so they skip steered types that have no endpoint for this client. Returns false if
 * that leads to an RRset that is not steered, which is then in `found.rrset`.
 */
function concludeSteered(k: Kernel, slab: TableViews, slot: number): boolean {
  const { found, table, question: q } = k;
  do {
    const type = table.u16[(found.rrset + RRSET_REF_TYPE) >> 1]!;
    const outcome = steer(k, slab, slot, type);
    // PICK_OK and PICK_SERVFAIL end the answer. Only PICK_NONE (no endpoint) goes on.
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

/** Writes the records of the picked endpoints. Returns false if the answer is SERVFAIL. */
function concludePicked(k: Kernel, type: number): boolean {
  const from = k.out.at;
  // `targetAt` is the offset in the RDATA of a name whose addresses go into the additional section.
  // It is NO_TARGET if there is none, and RECORDS_FULL if the records do not fit.
  let targetAt = NO_TARGET;
  if (type !== TYPE_A && type !== TYPE_AAAA && type !== TYPE_CNAME) {
    targetAt = answerRecords(k, type);
  } else if (!answerSteered(k, type)) targetAt = RECORDS_FULL;
  if (targetAt !== RECORDS_FULL) return concludeTailored(k, from, targetAt);
  truncate(k);
  return true;
}

/**
 * Adds signatures, proofs and additional addresses for the RRset written at message offset `from`.
 * Returns false if the answer is SERVFAIL; a truncated answer gives true.
 */
function concludeTailored(k: Kernel, from: number, targetAt: number): boolean {
  const to = k.out.at;
  const outcome = signTailored(k, from);
  // VARIANT_FULL has truncated the answer. The other failure, a missing signature, is SERVFAIL.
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

/** Makes the answer SERVFAIL and removes all its records. */
function fail(k: Kernel): void {
  clear(k.out, k.question.end);
  k.out.aa = 0;
  k.out.rcode = RCODE_SERVFAIL;
  k.proof.wildcards = 0;
  k.picked.scope = 0;
}

/**
 * Picks endpoints for the steered RRset that was found, and returns a PICK_ outcome. PICK_NONE
 * means NODATA. Such a denial has ECS scope 0, unless other clients may get records (`isWithheld`).
 */
export function steer(k: Kernel, slab: TableViews, slot: number, type: number): number {
  const c = k.counters;
  c[COUNTER_STEERED] = c[COUNTER_STEERED]! + 1;

  const family = slab.u8[slot + PACKET_SLOT_FAMILY]!;
  const random = slab.i32[(slot + PACKET_SLOT_RANDOM) >> 2]!;
  const localPolicy = dataOf(k, k.found.rrset);
  // The last argument is `isSingle`: this answer may use several endpoints.
  const outcome = pick(
    k,
    localPolicy,
    type,
    slab.u8,
    slot + PACKET_SLOT_CLIENT,
    family,
    random,
    false,
  );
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

function concludeNegative(k: Kernel, result: number): void {
  const c = k.counters;
  const counter = result === NXDOMAIN ? COUNTER_NXDOMAIN : COUNTER_NODATA;
  c[counter] = c[counter]! + 1;
  if (!authoritySoa(k) || !proveIfWanted(k, result)) truncate(k);
}

/**
 * NODATA for a steered name that has nothing for this client. The policy caps its TTL, so that caches
 * see a recovered endpoint soon.
 */
export function negativeSteered(k: Kernel): void {
  const { proof } = k;
  const ttl = negativeTtlOf(k);
  if (k.question.dnssecOk !== 0 && isSignedZone(k.table, k.found.zone)) {
    // The name's usual NSEC or NSEC3 lists the type, so the proof needs a second version without
    // it, which was signed in advance.
    proof.nodata = findNodata(k);
    proof.nodataTtl = ttl;
    if (proof.nodata === 0) {
      failUnsigned(k);
      return;
    }
  }

  negativeCapped(k, ttl);
}

/** Writes NODATA with a TTL of at most `ttlSecsMax`. */
function negativeCapped(k: Kernel, ttlSecsMax: number): void {
  const { out, counters: c } = k;
  c[COUNTER_NODATA] = c[COUNTER_NODATA]! + 1;
  const from = out.at;
  const fitted = authoritySoa(k);
  lowerTtls(out, from, ttlSecsMax);
  if (!fitted || !proveIfWanted(k, NODATA)) truncate(k);
}

/**
 * Writes the proof of a negative answer, if the client set DO. Returns false if it does not fit.
 */
function proveIfWanted(k: Kernel, result: number): boolean {
  return k.question.dnssecOk === 0 || proveNegative(k, result);
}

/** Returns the depth at which the chain has already followed the DNAME of `found.node`, or −1. */
export function findEarlierVisit(k: Kernel, depth: number): number {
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

/** Sets TC and removes all records, so that the client retries over TCP (RFC 2181 §9). */
export function truncate(k: Kernel): void {
  clear(k.out, k.question.end);
  k.out.truncated = 1;
  k.proof.wildcards = 0;
}
