// SPDX-License-Identifier: Apache-2.0
/**
 * Answers a query for a forwarded zone from the cache (src/serving/table/cache-entries.ts), as
 * `writeAnswer` of src/serving/forward/reply.ts would. Only fresh answers for allowed clients are
 * sent from here. The transfer thread handles everything else. Like its answers, these are counted
 * only as forwarded, and of the rate limits for answers only that of large ones applies.
 *
 * The records are first copied to the space after the request, because the entry may be overwritten
 * during the copy. In that case the request must still be intact for the slow path.
 *
 * Twin: native/src/kernel/cached.cc.
 */

import { elapsedMs, readMs } from "../../base/common/wrapping.ts";
import { COUNTER_FORWARD_CACHED } from "../../base/layout/gen/counters.ts";
import {
  FORWARD_FLAG_CHECKING_DISABLED,
  FORWARD_FLAG_DNSSEC_OK,
  FORWARD_FLAG_RULES,
  TRANSPORT_TLS,
  VERDICT_OK,
} from "../../base/layout/gen/enums.ts";
import {
  FORWARD_ENTRY_STORED_MS,
  FORWARD_ENTRY_TTL_SECS,
  FORWARD_RULE_ADDRESS,
  FORWARD_RULE_BITS,
  FORWARD_RULE_FAMILY,
  FORWARD_RULE_SIZE,
  FORWARD_RULE_TLS,
} from "../../base/layout/gen/forward.ts";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_NOW_MS,
  PACKET_SLOT_ROOM,
  PACKET_SLOT_SIZE_IN,
  PACKET_SLOT_SIZE_OUT,
  PACKET_SLOT_TRANSPORT,
  PACKET_SLOT_VERDICT,
} from "../../base/layout/gen/slab.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import { dataAt, dataSizeOf, entryAt, findEntry, isIntact } from "../table/cache-entries.ts";
import type { TableViews } from "../table/reader.ts";
import { appendOptions, reserveOpt } from "./edns.ts";
import { HAS_EXPIRE, HAS_ZONEVERSION } from "./options.ts";
import { skipName } from "./parse.ts";
import type { Kernel, Writer } from "./scratch.ts";
import { throttleLarge } from "./throttle.ts";
import { clear, finish, fits, put16, writeOpt } from "./writer.ts";

/** Header flags in the fourth octet of a message. */
const FLAG_RA = 0x80;
const FLAG_CD = 0x10;

/**
 * Tries the cache for a name whose zone has no data. If it returns false, the request is unchanged.
 */
export function answerCached(k: Kernel, slab: TableViews, slot: number): boolean {
  const { forwarded: cache, question: q, out } = k;
  if (cache === null || !isAllowed(k, cache, slab, slot)) return false;

  const cd = out.packet[out.start + 3]! & FLAG_CD;
  // A place is a handle of a cache entry, or 0 for none. `entryAt` gives the entry's offset, and
  // `isIntact` checks that it has not been overwritten since it was found.
  const place = findAnswer(k, cache, cd);
  if (place === 0 || !copyAnswer(k, cache, place, slab, slot)) return false;

  throttleLarge(k, slab, slot);
  if (q.edns !== 0) {
    k.opt.error = 0;
    // Neither an extended RCODE nor an ECS scope, hence the two zeros.
    writeOpt(out, q, 0, k.udpSizeMax, 0);
    appendOptions(k);
  }

  slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2] = finish(out, q);
  // `finish` writes the header of an authoritative server. A forwarded answer has RA and CD.
  out.packet[out.start + 3] = FLAG_RA | cd | out.rcode;
  slab.u8[slot + PACKET_SLOT_VERDICT] = VERDICT_OK;
  k.counters[COUNTER_FORWARD_CACHED] = k.counters[COUNTER_FORWARD_CACHED]! + 1;
  return true;
}

/**
 * Whether the client matches an access rule of the forwarded zone. The rules are a cache entry too.
 */
function isAllowed(k: Kernel, cache: TableViews, slab: TableViews, slot: number): boolean {
  const { name, cacheKey: key } = k;
  // The key of the rules is the zone's apex: octets [from, to) of the name, without type and class
  // (`question`). `variant` holds flags that tell entries of one name and question apart.
  key.from = name.labelAt[name.labelCount - k.found.apexLabels]!;
  key.to = name.size;
  key.question = 0;
  key.variant = FORWARD_FLAG_RULES;
  const place = findEntry(cache, key);
  if (place === 0) return false;

  const first = dataAt(cache, entryAt(place));
  const last = first + dataSizeOf(cache, entryAt(place)) - FORWARD_RULE_SIZE;
  for (let rule = first; rule <= last; rule += FORWARD_RULE_SIZE) {
    if (matchesRule(cache.u8, rule, slab.u8, slot)) return isIntact(cache, place);
  }
  return false;
}

function matchesRule(cache: Uint8Array, rule: number, slab: Uint8Array, slot: number): boolean {
  // Family 0 matches both IPv4 and IPv6.
  const family = cache[rule + FORWARD_RULE_FAMILY]!;
  if (family !== 0 && family !== slab[slot + PACKET_SLOT_FAMILY]) return false;
  const isTls = slab[slot + PACKET_SLOT_TRANSPORT] === TRANSPORT_TLS;
  if (cache[rule + FORWARD_RULE_TLS] !== 0 && !isTls) return false;
  const bits = Math.min(cache[rule + FORWARD_RULE_BITS]!, 128);
  for (let i = 0; i * 8 < bits; i += 1) {
    const difference =
      cache[rule + FORWARD_RULE_ADDRESS + i]! ^ slab[slot + PACKET_SLOT_CLIENT + i]!;
    // In the last octet of the prefix, the shift drops the host bits.
    if (difference >> Math.max(i * 8 + 8 - bits, 0) !== 0) return false;
  }
  return true;
}

/** Returns the place of the cached answer, or 0. `cd` is the CD flag of the query. */
function findAnswer(k: Kernel, cache: TableViews, cd: number): number {
  const { question: q, cacheKey: key } = k;
  // The key is the whole name; `isAllowed` has set `key.to`. Answers are cached separately for each
  // zone and for each combination of DO and CD.
  key.from = 0;
  key.question = (q.type << 16) | q.class;
  key.variant =
    (k.found.apexLabels << 8) |
    (q.dnssecOk === 0 ? 0 : FORWARD_FLAG_DNSSEC_OK) |
    (cd === 0 ? 0 : FORWARD_FLAG_CHECKING_DISABLED);
  return findEntry(cache, key);
}

/**
 * Writes the records of a fresh entry after the question, or sets TC if they do not fit. Returns
 * false if the entry cannot be used.
 */
function copyAnswer(
  k: Kernel,
  cache: TableViews,
  place: number,
  slab: TableViews,
  slot: number,
): boolean {
  const { question: q, out } = k;
  const { packet, start } = out;
  const entry = entryAt(place);
  const storedMs = readMs(cache.i32, entry + FORWARD_ENTRY_STORED_MS);
  const ageMs = elapsedMs(storedMs, readMs(slab.i32, slot + PACKET_SLOT_NOW_MS));
  const ageSecs = Math.floor(ageMs / 1000);
  // The entry is a whole message with the same question, so its records begin at `q.end` too.
  const size = dataSizeOf(cache, entry) - q.end;
  if (size < 0 || ageSecs >= cache.u32[(entry + FORWARD_ENTRY_TTL_SECS) >> 2]!) return false;

  const message = dataAt(cache, entry);
  // The RCODE is the low four bits of octet 3. The header's record counts are at 6, 8 and 10.
  out.rcode = cache.u8[message + 3]! & 15;
  if (q.edns !== 0) {
    // Only our own zones have these options, so no space is reserved for them.
    q.options &= ~(HAS_ZONEVERSION | HAS_EXPIRE);
    out.reserve = reserveOpt(k);
  }

  if (!fits(out, size)) {
    clear(out, q.end);
    out.truncated = 1;
    return isIntact(cache, place);
  }

  const sizeIn = slab.u32[(slot + PACKET_SLOT_SIZE_IN) >> 2]!;
  if (sizeIn + size > slab.u32[(slot + PACKET_SLOT_ROOM) >> 2]!) return false;
  // The draft is the copy behind the request. It is moved into place once it is known to be intact.
  const draft = start + sizeIn;
  for (let i = 0; i < size; i += 1) packet[draft + i] = cache.u8[message + q.end + i]!;
  out.answers = get16(cache.u8, message + 6);
  out.authorities = get16(cache.u8, message + 8);
  out.additionals = get16(cache.u8, message + 10);

  if (!isIntact(cache, place) || !lowerTtls(out, draft, draft + size, ageSecs)) return false;
  packet.copyWithin(start + q.end, draft, draft + size);
  out.at = q.end + size;
  return true;
}

/**
 * Subtracts `ageSecs` from the TTLs of the records in `packet[from, end)`. Returns false if their
 * number differs from the counts in `out`.
 */
function lowerTtls(out: Writer, from: number, end: number, ageSecs: number): boolean {
  const { packet } = out;
  let offset = from;
  for (let left = out.answers + out.authorities + out.additionals; left > 0; left -= 1) {
    offset = skipName(packet, offset, end);
    // After the owner: type (2 octets), class (2), TTL (4), RDLENGTH (2).
    if (offset === 0 || offset + 10 > end) return false;
    const ttl = Math.max(get32(packet, offset + 4) - ageSecs, 0);
    put16(packet, offset + 4, ttl >>> 16);
    put16(packet, offset + 6, ttl & 0xffff);
    offset += 10 + get16(packet, offset + 8);
  }
  return offset === end;
}
