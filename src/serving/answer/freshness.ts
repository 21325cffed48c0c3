// SPDX-License-Identifier: Apache-2.0
/**
 * How long caches between the server and the client may keep an answer (RFC 8484 §5.1): the
 * smallest TTL of its answer section. If that is empty, it is the smallest TTL of the authority
 * section. A SOA there makes it a denial, also behind a CNAME: its TTL and its MINIMUM are limits too
 * (RFC 2308 §5).
 *
 * If the octets are not a valid message, the result is 0. Nothing is read beyond them.
 */
import { HEADER_SIZE } from "../../base/layout/limits.ts";
import { RCODE_NXDOMAIN, TYPE_SOA } from "./codes.ts";
import { skipName } from "./parse.ts";

/** RFC 2181 §8: a TTL has 31 bits. */
const TTL_MAX = 0x7fff_ffff;

/** Seconds for which the message may be kept; 0 if it may not. */
export function freshness(message: Uint8Array): number {
  if (message.length < HEADER_SIZE) return 0;
  const rcode = message[3]! & 15;
  if (rcode !== 0 && rcode !== RCODE_NXDOMAIN) return 0;
  let at: number = HEADER_SIZE;
  for (let i = read16(message, 4); i > 0; i -= 1) {
    at = skipName(message, at, message.length);
    if (at === 0) return 0;
    at += 4;
  }
  const answers = read16(message, 6);
  const count = answers + read16(message, 8);
  return count === 0 ? 0 : smallest(message, at, answers, count);
}

function smallest(message: Uint8Array, from: number, answers: number, count: number): number {
  let least = TTL_MAX;
  let at = from;
  for (let i = 0; i < count; i += 1) {
    at = skipName(message, at, message.length);
    if (at === 0 || at + 10 > message.length) return 0;
    const isDenial = i >= answers && read16(message, at) === TYPE_SOA;
    const ttl = read32(message, at + 4);
    if (i < answers || answers === 0 || isDenial) least = Math.min(least, ttl > TTL_MAX ? 0 : ttl);
    at += 10 + read16(message, at + 8);
    if (isDenial) least = Math.min(least, read32(message, at - 4));
  }
  return at <= message.length ? least : 0;
}

function read32(octets: Uint8Array, at: number): number {
  return read16(octets, at) * 0x1_0000 + read16(octets, at + 2);
}

function read16(octets: Uint8Array, at: number): number {
  return at + 1 < octets.length ? (octets[at]! << 8) | octets[at + 1]! : 0;
}
