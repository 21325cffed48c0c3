// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the rate limits of limit.ts to a request and to its answer, and decides what a client
 * over a limit gets: a truncated answer, an error, or nothing.
 *
 * By default the answer is truncated: a flood gains nothing from it, and a real client asks again
 * over TCP, which proves its address. A client that uses cookies gets BADCOOKIE with a valid
 * cookie, and has no limit from then on (RFC 7873 §5.2.3).
 *
 * The limit of large answers is the only one that is on by default. It always truncates.
 *
 * Only datagrams without a valid cookie are limited, because a valid cookie proves the address.
 * Answers are counted by their kind, a CLASS_ constant of limit.ts; CLASS_IN alone is a DNS class.
 *
 * Twin: native/src/kernel/throttle.cc.
 */

import { readMs } from "../../base/common/wrapping.ts";
import {
  COUNTER_DROPPED_LIMITED,
  COUNTER_LIMITED_SLIPPED,
} from "../../base/layout/gen/counters.ts";
import {
  LIMIT_MODE_OFF,
  REQUEST_ACTION_REFUSE,
  REQUEST_ACTION_SERVFAIL,
  SLOT_FLAG_VALID_COOKIE,
  TRANSPORT_UDP,
  VERDICT_BADCOOKIE,
} from "../../base/layout/gen/enums.ts";
import {
  SETTINGS_ANSWER_MODE,
  SETTINGS_REQUEST_ACTION,
  SETTINGS_REQUEST_MODE,
  SETTINGS_SLIP,
} from "../../base/layout/gen/settings.ts";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_FLAGS,
  PACKET_SLOT_NOW_MS,
  PACKET_SLOT_RANDOM,
  PACKET_SLOT_SIZE_IN,
  PACKET_SLOT_TRANSPORT,
} from "../../base/layout/gen/slab.ts";
import { LARGE_ANSWER_FACTOR, UDP_HEADERS_SIZE } from "../../base/layout/limits.ts";
import type { TableViews } from "../table/reader.ts";
import {
  CLASS_IN,
  RCODE_BADCOOKIE,
  RCODE_NOERROR,
  RCODE_NXDOMAIN,
  RCODE_REFUSED,
  RCODE_SERVFAIL,
} from "./codes.ts";
import {
  CLASS_DENIAL,
  CLASS_ERROR,
  CLASS_POSITIVE,
  CLASS_REFERRAL,
  CLASS_WILDCARD,
  limitAnswer,
  limitLarge,
  limitRequest,
  PASS,
} from "./limit.ts";
import { REFERRAL, SUBTREE_ALIAS } from "./lookup.ts";
import type { Kernel } from "./scratch.ts";
import { clear } from "./writer.ts";

/** The verdict of an answer that is not sent. */
export const DROPPED = -1;

/** Whether requests or identical answers are limited. On most servers they are not. */
export function isLimited({ settings }: Kernel): boolean {
  return (
    (settings.u8[SETTINGS_ANSWER_MODE]! | settings.u8[SETTINGS_REQUEST_MODE]!) !== LIMIT_MODE_OFF
  );
}

/**
 * Notes the subject of the answer, the name that the limiter counts it for, while `k.name` is still
 * the queried name, which aliases overwrite. An answer synthesized from a wildcard or a DNAME is
 * counted for that wildcard or DNAME, however the chain ends.
 */
export function noteSubject(k: Kernel, result: number): void {
  const { about, name, found } = k;
  const isSynthesized = found.synthesized !== 0 || result === SUBTREE_ALIAS;
  about.kind = isSynthesized
    ? CLASS_WILDCARD
    : result === REFERRAL
      ? CLASS_REFERRAL
      : CLASS_POSITIVE;
  // The name itself, its closest encloser, the owner of the DNAME, or the cut.
  about.name = name.hash[found.label]!;
  about.apex = name.hash[name.labelCount - found.apexLabels]!;
}

/**
 * Returns true if the request is over the limit of its address or network. Then the RCODE or TC is
 * already set, and no lookup follows.
 */
export function throttleRequest(k: Kernel, slab: TableViews, slot: number): boolean {
  const { out, settings, about } = k;
  // A default subject, in case no lookup follows and `noteSubject` is not called.
  about.kind = CLASS_POSITIVE;
  about.name = k.name.hash[0]!;
  if (settings.u8[SETTINGS_REQUEST_MODE] === LIMIT_MODE_OFF || hasValidCookie(slab, slot))
    return false;

  const outcome = limitRequest(
    k.limiter,
    settings,
    k.counters,
    slab.u8,
    slot + PACKET_SLOT_CLIENT,
    slab.u8[slot + PACKET_SLOT_FAMILY]!,
    readMs(slab.i32, slot + PACKET_SLOT_NOW_MS),
  );
  if (outcome === PASS) return false;

  // "Slipped" counts the answers that are sent without their records.
  k.counters[COUNTER_LIMITED_SLIPPED] = k.counters[COUNTER_LIMITED_SLIPPED]! + 1;
  const action = settings.u8[SETTINGS_REQUEST_ACTION]!;
  if (action === REQUEST_ACTION_REFUSE) out.rcode = RCODE_REFUSED;
  else if (action === REQUEST_ACTION_SERVFAIL) out.rcode = RCODE_SERVFAIL;
  else out.truncated = 1;
  return true;
}

/**
 * Checks the finished answer against the rate limit. Returns the verdict to continue with, or
 * DROPPED. Over the limit, one answer in `slip` is sent without its records, and the rest are
 * dropped.
 */
export function throttleAnswer(k: Kernel, slab: TableViews, slot: number, verdict: number): number {
  const { out, settings, question: q, counters: c } = k;
  if (settings.u8[SETTINGS_ANSWER_MODE] === LIMIT_MODE_OFF || hasValidCookie(slab, slot))
    return verdict;

  const kind = classOf(k);
  const outcome = limitAnswer(
    k.limiter,
    settings,
    c,
    slab.u8,
    slot + PACKET_SLOT_CLIENT,
    slab.u8[slot + PACKET_SLOT_FAMILY]!,
    readMs(slab.i32, slot + PACKET_SLOT_NOW_MS),
    kind,
    subjectOf(k, kind),
  );
  if (outcome === PASS) return verdict;

  const slip = settings.u8[SETTINGS_SLIP]!;
  if (slip === 0 || slab.u32[(slot + PACKET_SLOT_RANDOM) >> 2]! % slip !== 0) {
    c[COUNTER_DROPPED_LIMITED] = c[COUNTER_DROPPED_LIMITED]! + 1;
    return DROPPED;
  }

  c[COUNTER_LIMITED_SLIPPED] = c[COUNTER_LIMITED_SLIPPED]! + 1;
  emptyAnswer(k);

  // A client that sent a cookie can retry over UDP with the new one. Any other must use TCP.
  if (q.edns !== 0 && k.opt.cookie !== 0) {
    out.rcode = RCODE_BADCOOKIE;
    return VERDICT_BADCOOKIE;
  }
  out.truncated = 1;
  return verdict;
}

/** Truncates the finished answer, which still lacks OPT, if it is over the limit of large answers. */
export function throttleLarge(k: Kernel, slab: TableViews, slot: number): void {
  const { out } = k;
  const sizeIn = slab.u32[(slot + PACKET_SLOT_SIZE_IN) >> 2]!;
  if (!isLarge(out.at + out.reserve, sizeIn) || !isOverLargeLimit(k, slab, slot)) return;

  emptyAnswer(k);
  out.truncated = 1;
}

/** Example: a request of 44 octets is 72 with its headers, so answers above 260 are large. */
export function isLarge(answerSize: number, requestSize: number): boolean {
  return answerSize + UDP_HEADERS_SIZE > LARGE_ANSWER_FACTOR * (requestSize + UDP_HEADERS_SIZE);
}

/** Charges the client for a large answer. Returns true if it must be truncated instead. */
export function isOverLargeLimit(k: Kernel, slab: TableViews, slot: number): boolean {
  if (slab.u8[slot + PACKET_SLOT_TRANSPORT] !== TRANSPORT_UDP || hasValidCookie(slab, slot))
    return false;

  const outcome = limitLarge(
    k.limiter,
    k.settings,
    k.counters,
    slab.u8,
    slot + PACKET_SLOT_CLIENT,
    slab.u8[slot + PACKET_SLOT_FAMILY]!,
    readMs(slab.i32, slot + PACKET_SLOT_NOW_MS),
  );
  if (outcome === PASS) return false;

  k.counters[COUNTER_LIMITED_SLIPPED] = k.counters[COUNTER_LIMITED_SLIPPED]! + 1;
  return true;
}

function emptyAnswer({ out, question, picked, opt }: Kernel): void {
  clear(out, question.end);
  out.aa = 0;
  out.truncated = 0;
  out.rcode = RCODE_NOERROR;
  picked.scope = 0;
  opt.error = 0;
}

/** Whether the client has proved its address with a valid server cookie. */
function hasValidCookie(slab: TableViews, slot: number): boolean {
  return (slab.u8[slot + PACKET_SLOT_FLAGS]! & SLOT_FLAG_VALID_COOKIE) !== 0;
}

/** The CLASS_ constant that the answer is counted under. */
function classOf({ out, question: q, about }: Kernel): number {
  if (q.class !== CLASS_IN) return CLASS_ERROR;
  if (out.rcode === RCODE_NXDOMAIN) return CLASS_DENIAL;
  if (out.rcode !== RCODE_NOERROR) return CLASS_ERROR;
  // With records, or truncated: the class that the lookup has noted. Of the rest, one without an
  // authority section is an error, one without AA a referral, and one with AA is NODATA.
  if (out.answers !== 0 || out.truncated !== 0) return about.kind;
  if (out.authorities === 0) return CLASS_ERROR;
  return out.aa === 0 ? CLASS_REFERRAL : CLASS_DENIAL;
}

/** The hash of the name that an answer of this class is about. */
function subjectOf({ about }: Kernel, kind: number): number {
  if (kind === CLASS_ERROR) return 0;
  return kind === CLASS_DENIAL ? about.apex : about.name;
}
