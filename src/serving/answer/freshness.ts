// SPDX-License-Identifier: Apache-2.0
/**
 * Computes how long HTTP caches may keep an answer sent over DNS over HTTPS (RFC 8484 §5.1). That
 * is the smallest TTL of the answer section or, if that is empty, of the authority section. An SOA
 * in the authority section marks a denial, also after a CNAME. Then its TTL and its MINIMUM are
 * limits too (RFC 2308 §5).
 *
 * If the octets are not a valid message, the result is 0. Nothing is read beyond them.
 */
import { HEADER_SIZE } from "../../base/layout/limits.ts";
import { RCODE_NXDOMAIN, TYPE_SOA } from "./codes.ts";
import { skipName } from "./parse.ts";

/** RFC 2181 §8: a TTL has 31 bits. */
const TTL_MAX = 0x7fff_ffff;

/** Seconds for which the message may be kept; 0 if it may not. */
export function computeFreshnessSecs(message: Uint8Array): number {
  if (message.length < HEADER_SIZE) return 0;
  const rcode = message[3]! & 15;
  if (rcode !== 0 && rcode !== RCODE_NXDOMAIN) return 0;

  let offset: number = HEADER_SIZE;
  for (let i = read16(message, 4); i > 0; i -= 1) {
    offset = skipName(message, offset, message.length);
    if (offset === 0) return 0;
    offset += 4;
  }

  const answers = read16(message, 6);
  const count = answers + read16(message, 8);
  return count === 0 ? 0 : findSmallestTtl(message, offset, answers, count);
}

/** Scans `count` records from offset `from`. The first `answers` of them are the answer section. */
function findSmallestTtl(
  message: Uint8Array,
  from: number,
  answers: number,
  count: number,
): number {
  let least = TTL_MAX;
  let offset = from;
  for (let i = 0; i < count; i += 1) {
    offset = skipName(message, offset, message.length);
    if (offset === 0 || offset + 10 > message.length) return 0;

    const isDenial = i >= answers && read16(message, offset) === TYPE_SOA;
    const ttl = read32(message, offset + 4);
    if (i < answers || answers === 0 || isDenial) least = Math.min(least, ttl > TTL_MAX ? 0 : ttl);
    offset += 10 + read16(message, offset + 8);
    if (isDenial) least = Math.min(least, read32(message, offset - 4));
  }
  return offset <= message.length ? least : 0;
}

function read32(octets: Uint8Array, at: number): number {
  return read16(octets, at) * 0x1_0000 + read16(octets, at + 2);
}

function read16(octets: Uint8Array, at: number): number {
  return at + 1 < octets.length ? (octets[at]! << 8) | octets[at + 1]! : 0;
}
