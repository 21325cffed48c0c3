// SPDX-License-Identifier: Apache-2.0
/**
 * Checks and creates DNS server cookies. A valid cookie proves that the client has received an
 * answer at its address before.
 *
 *   server cookie := version (1 octet) | reserved (3) | time (4) | hash (8)
 *   hash          := SipHash-2-4 of client cookie (8) | version, reserved, time | client address
 *
 * The server keeps no state per client, and accepts the cookies of every server with the same
 * secret. An anycast service needs that.
 *
 * Invariants
 *   C1  A cookie is accepted if it was made with one of the secrets in use, at most
 *       COOKIE_AGE_MAX_SECS ago or COOKIE_AHEAD_MAX_SECS ahead.
 *   C2  An accepted cookie is returned unchanged while it is young and made with the first secret.
 *       Otherwise the client gets a new one.
 *   C3  The time of a comparison does not depend on where two hashes differ.
 *
 * RFC 7873 §5.2; RFC 9018 §4, §5. Twin: native/src/kernel/cookie.cc.
 */

import {
  COUNTER_COOKIE_INVALID,
  COUNTER_COOKIE_NONE,
  COUNTER_COOKIE_VALID,
} from "../../base/layout/gen/counters.ts";
import { SLOT_FLAG_VALID_COOKIE } from "../../base/layout/gen/enums.ts";
import {
  SETTINGS_COOKIE_SECRET_COUNT,
  SETTINGS_COOKIE_SECRETS,
} from "../../base/layout/gen/settings.ts";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_FLAGS,
  PACKET_SLOT_UNIX_SECS,
} from "../../base/layout/gen/slab.ts";
import {
  COOKIE_AGE_MAX_SECS,
  COOKIE_AHEAD_MAX_SECS,
  COOKIE_RENEW_SECS,
  COOKIE_SECRET_SIZE,
} from "../../base/layout/limits.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "../table/reader.ts";
import { CLIENT_COOKIE_SIZE } from "./options.ts";
import type { Kernel } from "./scratch.ts";

/** Client cookie and server cookie of version 1. */
export const COOKIE_SIZE = 24;
/** Offsets in the whole cookie, which begins with the 8 octets of the client cookie. */
const VERSION_AT = 8;
const TIME_AT = 12;
const HASH_AT = 16;
const VERSION = 1;

/**
 * Checks the cookie of the request and prepares the cookie of the answer in `k.opt`. If the server
 * cookie is valid, it flags the slot and returns true.
 */
export function checkCookie(k: Kernel, slab: TableViews, slot: number): boolean {
  const { question: q, opt, counters: c } = k;
  const now = slab.i32[(slot + PACKET_SLOT_UNIX_SECS) >> 2]!;
  const hashedSize = loadAddress(k, slab, slot);
  for (let i = 0; i < CLIENT_COOKIE_SIZE; i += 1) opt.cookieOut[i] = q.cookie[i]!;
  opt.cookie = 1;

  const secret = q.cookieSize === COOKIE_SIZE ? findCookieSecret(k, now, hashedSize) : -1;
  if (secret < 0) {
    // A client cookie alone is a first contact. Any other cookie that gets here is invalid.
    const counter =
      q.cookieSize === CLIENT_COOKIE_SIZE ? COUNTER_COOKIE_NONE : COUNTER_COOKIE_INVALID;
    c[counter] = c[counter]! + 1;
    makeCookie(k, now, hashedSize);
    return false;
  }

  c[COUNTER_COOKIE_VALID] = c[COUNTER_COOKIE_VALID]! + 1;
  slab.u8[slot + PACKET_SLOT_FLAGS] = SLOT_FLAG_VALID_COOKIE;
  // Secret 0 is the one that makes new cookies (C2).
  if (secret === 0 && ageOf(q.cookie, now) <= COOKIE_RENEW_SECS) {
    for (let i = CLIENT_COOKIE_SIZE; i < COOKIE_SIZE; i += 1) opt.cookieOut[i] = q.cookie[i]!;
  } else {
    makeCookie(k, now, hashedSize);
  }
  return true;
}

/** Appends the client's address to the hash input. Returns the size of the whole input. */
function loadAddress(k: Kernel, slab: TableViews, slot: number): number {
  const octets = slab.u8[slot + PACKET_SLOT_FAMILY] === 4 ? 4 : 16;
  const from = slot + PACKET_SLOT_CLIENT;
  // The input is the cookie up to its hash, with the address in place of the hash.
  for (let i = 0; i < octets; i += 1) k.opt.hashed[HASH_AT + i] = slab.u8[from + i]!;
  return HASH_AT + octets;
}

/**
 * Returns the index of the secret that made the request's cookie, or -1 if the cookie is invalid or
 * expired.
 */
function findCookieSecret(k: Kernel, now: number, size: number): number {
  const { question: q, opt, settings } = k;
  const age = ageOf(q.cookie, now);
  if (q.cookie[VERSION_AT] !== VERSION) return -1;
  if (age > COOKIE_AGE_MAX_SECS || age < -COOKIE_AHEAD_MAX_SECS) return -1;

  // The reserved octets are hashed as received (RFC 9018 §4.4).
  for (let i = 0; i < HASH_AT; i += 1) opt.hashed[i] = q.cookie[i]!;
  const low = readLittleEndian32(q.cookie, HASH_AT);
  const high = readLittleEndian32(q.cookie, HASH_AT + 4);
  for (let i = 0; i < settings.u8[SETTINGS_COOKIE_SECRET_COUNT]!; i += 1) {
    sipHash(k, i, size);
    // One test for both halves, so that the time does not show where they differ (C3).
    if (((opt.sip[0]! ^ low) | (opt.sip[1]! ^ high)) === 0) return i;
  }
  return -1;
}

/** Seconds since the cookie was made, in serial number arithmetic (RFC 1982). */
function ageOf(cookie: Uint8Array, now: number): number {
  return (now - get32(cookie, TIME_AT)) | 0;
}

function readLittleEndian32(octets: Uint8Array, at: number): number {
  return octets[at]! | (octets[at + 1]! << 8) | (octets[at + 2]! << 16) | (octets[at + 3]! << 24);
}

/**
 * Writes a new server cookie, made with secret 0, behind the client cookie in `opt.cookieOut`.
 * `size` is that of the hash input, which already has the client's address.
 */
function makeCookie(k: Kernel, now: number, size: number): void {
  const { cookieOut, hashed, sip } = k.opt;
  for (let i = 0; i < CLIENT_COOKIE_SIZE; i += 1) hashed[i] = cookieOut[i]!;
  hashed[VERSION_AT] = VERSION;
  for (let i = VERSION_AT + 1; i < TIME_AT; i += 1) hashed[i] = 0;
  for (let i = 0; i < 4; i += 1) hashed[TIME_AT + i] = now >>> (24 - 8 * i);

  sipHash(k, 0, size);
  for (let i = VERSION_AT; i < HASH_AT; i += 1) cookieOut[i] = hashed[i]!;
  for (let i = 0; i < 4; i += 1) {
    cookieOut[HASH_AT + i] = sip[0]! >>> (8 * i);
    cookieOut[HASH_AT + 4 + i] = sip[1]! >>> (8 * i);
  }
}

/**
 * Computes SipHash-2-4 of `hashed[0, size)` into `sip[0]` and `sip[1]`. `size` is 20 or 32, and
 * `secret` is the index of the key.
 *
 * Each 64-bit word is held in two 32-bit variables, so that nothing is allocated. The loop runs
 * once for each whole word, once for the last word with the length, and once for the finalization.
 */
function sipHash(k: Kernel, secret: number, size: number): void {
  const { hashedWords: words, sip } = k.opt;
  const key = k.settings.i32;
  const at = (SETTINGS_COOKIE_SECRETS + secret * COOKIE_SECRET_SIZE) >> 2;
  // The state v0 to v3 of SipHash is a, b, c and d; `a` is the low half and `aHigh` the high half.
  // The constants are SipHash's own. In an addition, the comparison gives the carry into the high
  // half.
  let a = key[at]! ^ 0x70736575;
  let aHigh = key[at + 1]! ^ 0x736f6d65;
  let b = key[at + 2]! ^ 0x6e646f6d;
  let bHigh = key[at + 3]! ^ 0x646f7261;
  let c = key[at]! ^ 0x6e657261;
  let cHigh = key[at + 1]! ^ 0x6c796765;
  let d = key[at + 2]! ^ 0x79746573;
  let dHigh = key[at + 3]! ^ 0x74656462;

  const wholeWords = size >> 3;
  for (let i = 0; i <= wholeWords + 1; i += 1) {
    const isEnd = i > wholeWords;
    // The message word of this pass: a whole word; or the last one, with the 0 or 4 octets that are
    // left and the length in its top octet; or zero for the finalization.
    const low = isEnd || (i === wholeWords && (size & 4) === 0) ? 0 : words[2 * i]!;
    let high = isEnd ? 0 : size << 24;
    if (i < wholeWords) high = words[2 * i + 1]!;
    if (isEnd) c ^= 0xff;
    d ^= low;
    dHigh ^= high;
    for (let round = isEnd ? 4 : 2; round > 0; round -= 1) {
      // a += b; b = rotate(b, 13) ^ a; a = rotate(a, 32)
      let sum = (a + b) | 0;
      aHigh = (aHigh + bHigh + (sum >>> 0 < b >>> 0 ? 1 : 0)) | 0;
      let rotated = (b << 13) | (bHigh >>> 19);
      bHigh = ((bHigh << 13) | (b >>> 19)) ^ aHigh;
      b = rotated ^ sum;
      a = aHigh;
      aHigh = sum;
      // c += d; d = rotate(d, 16) ^ c
      c = (c + d) | 0;
      cHigh = (cHigh + dHigh + (c >>> 0 < d >>> 0 ? 1 : 0)) | 0;
      rotated = (d << 16) | (dHigh >>> 16);
      dHigh = ((dHigh << 16) | (d >>> 16)) ^ cHigh;
      d = rotated ^ c;
      // a += d; d = rotate(d, 21) ^ a
      a = (a + d) | 0;
      aHigh = (aHigh + dHigh + (a >>> 0 < d >>> 0 ? 1 : 0)) | 0;
      rotated = (d << 21) | (dHigh >>> 11);
      dHigh = ((dHigh << 21) | (d >>> 11)) ^ aHigh;
      d = rotated ^ a;
      // c += b; b = rotate(b, 17) ^ c; c = rotate(c, 32)
      sum = (c + b) | 0;
      cHigh = (cHigh + bHigh + (sum >>> 0 < b >>> 0 ? 1 : 0)) | 0;
      rotated = (b << 17) | (bHigh >>> 15);
      bHigh = ((bHigh << 17) | (b >>> 15)) ^ cHigh;
      b = rotated ^ sum;
      c = cHigh;
      cHigh = sum;
    }
    a ^= low;
    aHigh ^= high;
  }

  sip[0] = a ^ b ^ c ^ d;
  sip[1] = aHigh ^ bHigh ^ cHigh ^ dHigh;
}
