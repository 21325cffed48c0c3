// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the options of a request's OPT: which are present, and whether their format is valid.
 *
 * Some formats are invalid only with a certain transport or setting, which the parser does not
 * know. They are noted here and checked later (judge.ts). Unknown options are ignored (RFC 6891
 * §6.1.2).
 *
 * Invariants
 *   O1  Of a repeated cookie the first one counts (RFC 7873 §5.2). A repeated client subnet is
 *       malformed, because the location of the client would be ambiguous.
 *
 * RFC 5001 §2.1; RFC 7314 §2; RFC 7828 §3.2.1; RFC 7830 §3; RFC 7871 §7.1.2; RFC 7873 §5.2;
 * RFC 9660 §3.1. Twin: native/src/kernel/options.cc.
 */
import { VERDICT_FORMERR, VERDICT_OK } from "../../base/layout/gen/enums.ts";
import { ECS_V4_BITS_MAX, ECS_V6_BITS_MAX } from "../../base/layout/limits.ts";
import type { Question } from "./scratch.ts";

export const OPTION_NSID = 3;
const OPTION_ECS = 8;
export const OPTION_EXPIRE = 9;
export const OPTION_COOKIE = 10;
export const OPTION_KEEPALIVE = 11;
export const OPTION_PADDING = 12;
export const OPTION_ERROR = 15;
export const OPTION_REPORT = 18;
export const OPTION_ZONEVERSION = 19;

/** Bits of Question.options. */
export const HAS_NSID = 1;
export const HAS_COOKIE = 2;
/** The cookie has an invalid length. */
export const BAD_COOKIE = 4;
export const HAS_KEEPALIVE = 8;
/** The keepalive option has a timeout, which a client must not send. */
export const BAD_KEEPALIVE = 16;
export const HAS_PADDING = 32;
export const HAS_ZONEVERSION = 64;
export const HAS_EXPIRE = 128;

export const CLIENT_COOKIE_SIZE = 8;
const COOKIE_SIZE_MIN = 16;
export const COOKIE_SIZE_MAX = 40;

/** Reads the options in packet[from, end). */
export function parseOptions(packet: Uint8Array, from: number, end: number, q: Question): number {
  let offset = from;
  while (offset < end) {
    if (offset + 4 > end) return VERDICT_FORMERR;
    const code = (packet[offset]! << 8) | packet[offset + 1]!;
    const size = (packet[offset + 2]! << 8) | packet[offset + 3]!;
    offset += 4;
    if (offset + size > end || !parseOption(packet, offset, code, size, q)) return VERDICT_FORMERR;
    offset += size;
  }
  return VERDICT_OK;
}

/** Reads one option. Returns false if it is malformed for every transport and setting. */
function parseOption(
  packet: Uint8Array,
  at: number,
  code: number,
  size: number,
  q: Question,
): boolean {
  if (code === OPTION_ECS) return parseEcs(packet, at, size, q);
  if (code === OPTION_COOKIE) parseCookie(packet, at, size, q);
  else if (code === OPTION_PADDING) q.options |= HAS_PADDING;
  else if (code === OPTION_KEEPALIVE) q.options |= size === 0 ? HAS_KEEPALIVE : BAD_KEEPALIVE;
  else if (code === OPTION_NSID) return parseEmpty(size, HAS_NSID, q);
  else if (code === OPTION_ZONEVERSION) return parseEmpty(size, HAS_ZONEVERSION, q);
  else if (code === OPTION_EXPIRE) return parseEmpty(size, HAS_EXPIRE, q);
  return true;
}

/** Notes an option that must have no data in a request. Returns false if it has some. */
function parseEmpty(size: number, bit: number, q: Question): boolean {
  if (size !== 0) return false;
  q.options |= bit;
  return true;
}

function parseCookie(packet: Uint8Array, at: number, size: number, q: Question): void {
  if ((q.options & (HAS_COOKIE | BAD_COOKIE)) !== 0) return;
  const hasValidSize =
    size === CLIENT_COOKIE_SIZE || (size >= COOKIE_SIZE_MIN && size <= COOKIE_SIZE_MAX);
  q.options |= hasValidSize ? HAS_COOKIE : BAD_COOKIE;
  if (!hasValidSize) return;
  q.cookieSize = size;
  for (let i = 0; i < size; i += 1) q.cookie[i] = packet[at + i]!;
}

/**
 * Reads the client subnet option. Returns false for every form that RFC 7871 §7.1.2 calls
 * malformed: too short, an unknown family, a prefix too long for the family, a scope in a query, an
 * address size that does not match the prefix, or bits set after the prefix. A second such option
 * is malformed too (O1).
 */
function parseEcs(packet: Uint8Array, at: number, size: number, q: Question): boolean {
  const repeated = q.ecsFamily !== 0;
  q.ecsFamily = 0;
  if (repeated || size < 4) return false;

  // The option is: family (2 octets; 1 is IPv4, 2 IPv6), source prefix length, scope, address.
  const family = (packet[at]! << 8) | packet[at + 1]!;
  const source = packet[at + 2]!;
  if (family !== 1 && family !== 2) return false;
  if (source > (family === 1 ? ECS_V4_BITS_MAX : ECS_V6_BITS_MAX)) return false;
  const octets = (source + 7) >> 3;
  if (packet[at + 3] !== 0 || size !== 4 + octets) return false;

  const address = q.ecsAddress;
  for (let i = 0; i < 16; i += 1) address[i] = i < octets ? packet[at + 4 + i]! : 0;
  if ((source & 7) !== 0 && (address[octets - 1]! & (0xff >> (source & 7))) !== 0) return false;

  q.ecsFamily = family;
  q.ecsSource = source;
  return true;
}
