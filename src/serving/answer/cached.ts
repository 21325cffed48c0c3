// SPDX-License-Identifier: Apache-2.0
/**
 * Answers a query for a forwarded zone from the cache (src/serving/table/cache-entries.ts), as `writeAnswer`
 * of src/serving/forward/reply.ts would. Only fresh answers for allowed clients are given here. The transfer
 * thread decides everything else. Like its answers, these are counted only as forwarded, and the rate
 * limit of answers does not apply.
 *
 * The records are first copied behind the request, because the entry may turn out to be overwritten.
 * Then the request must still be whole for the slow path.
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
import { clear, finish, fits, put16, writeOpt } from "./writer.ts";

/** In the fourth octet of a message. */
const FLAG_RA = 0x80;
const FLAG_CD = 0x10;

/** For a name whose zone has no data. False leaves the request as it came. */
export function answerCached(k: Kernel, slab: TableViews, slot: number): boolean {
  const { forwarded: cache, question: q, out } = k;
  if (cache === null || !isAllowed(k, cache, slab, slot)) return false;
  const cd = out.packet[out.start + 3]! & FLAG_CD;
  const place = findAnswer(k, cache, cd);
  if (place === 0 || !copyAnswer(k, cache, place, slab, slot)) return false;
  if (q.edns !== 0) {
    k.opt.error = 0;
    writeOpt(out, q, 0, k.udpSizeMax, 0);
    appendOptions(k);
  }
  slab.u32[(slot + PACKET_SLOT_SIZE_OUT) >> 2] = finish(out, q);
  out.packet[out.start + 3] = FLAG_RA | cd | out.rcode;
  slab.u8[slot + PACKET_SLOT_VERDICT] = VERDICT_OK;
  k.counters[COUNTER_FORWARD_CACHED] = k.counters[COUNTER_FORWARD_CACHED]! + 1;
  return true;
}

function isAllowed(k: Kernel, cache: TableViews, slab: TableViews, slot: number): boolean {
  const { name, cacheKey: key } = k;
  key.from = name.labelAt[name.labelCount - k.found.apexLabels]!;
  key.to = name.size;
  key.question = 0;
  key.variant = FORWARD_FLAG_RULES;
  const place = findEntry(cache, key);
  if (place === 0) return false;
  const first = dataAt(cache, entryAt(place));
  const last = first + dataSizeOf(cache, entryAt(place)) - FORWARD_RULE_SIZE;
  for (let rule = first; rule <= last; rule += FORWARD_RULE_SIZE) {
    if (matches(cache.u8, rule, slab.u8, slot)) return isIntact(cache, place);
  }
  return false;
}

function matches(cache: Uint8Array, rule: number, slab: Uint8Array, slot: number): boolean {
  const family = cache[rule + FORWARD_RULE_FAMILY]!;
  if (family !== 0 && family !== slab[slot + PACKET_SLOT_FAMILY]) return false;
  const isTls = slab[slot + PACKET_SLOT_TRANSPORT] === TRANSPORT_TLS;
  if (cache[rule + FORWARD_RULE_TLS] !== 0 && !isTls) return false;
  const bits = Math.min(cache[rule + FORWARD_RULE_BITS]!, 128);
  for (let i = 0; i * 8 < bits; i += 1) {
    const other = cache[rule + FORWARD_RULE_ADDRESS + i]! ^ slab[slot + PACKET_SLOT_CLIENT + i]!;
    if (other >> Math.max(i * 8 + 8 - bits, 0) !== 0) return false;
  }
  return true;
}

function findAnswer(k: Kernel, cache: TableViews, cd: number): number {
  const { question: q, cacheKey: key } = k;
  key.from = 0;
  key.question = (q.type << 16) | q.class;
  key.variant =
    (k.found.apexLabels << 8) |
    (q.dnssecOk === 0 ? 0 : FORWARD_FLAG_DNSSEC_OK) |
    (cd === 0 ? 0 : FORWARD_FLAG_CHECKING_DISABLED);
  return findEntry(cache, key);
}

/** Writes the records of a fresh entry behind the question, or truncates. */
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
  const size = dataSizeOf(cache, entry) - q.end;
  if (size < 0 || ageSecs >= cache.u32[(entry + FORWARD_ENTRY_TTL_SECS) >> 2]!) return false;
  const message = dataAt(cache, entry);
  out.rcode = cache.u8[message + 3]! & 15;
  if (q.edns !== 0) {
    // Only our own zones have these options, so they need no room.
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

/** Of the records in `packet[from, end)`; false if they are not as many as `out` has counted. */
function lowerTtls(out: Writer, from: number, end: number, ageSecs: number): boolean {
  const { packet } = out;
  let at = from;
  for (let left = out.answers + out.authorities + out.additionals; left > 0; left -= 1) {
    at = skipName(packet, at, end);
    if (at === 0 || at + 10 > end) return false;
    const ttl = Math.max(get32(packet, at + 4) - ageSecs, 0);
    put16(packet, at + 4, ttl >>> 16);
    put16(packet, at + 6, ttl & 0xffff);
    at += 10 + get16(packet, at + 8);
  }
  return at === end;
}
