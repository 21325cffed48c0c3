// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the EDNS options of the answer, except the client subnet (writer.ts). `reserveOpt` first
 * reserves their space, and `appendOptions` adds them when the rest of the answer is complete.
 *
 * Invariants
 *   E1  The space for requested options is reserved before anything is written, so records are left
 *       out rather than options. Options that were not requested (extended error, report channel)
 *       only use the remaining space.
 *   E2  No option is written unless the request had OPT, nor one whose content follows from another
 *       option.
 *   E3  Padding is last, because it depends on the length of everything before it.
 *
 * RFC 5001, RFC 7314, RFC 7828, RFC 7830 and 8467, RFC 7873, RFC 8914, RFC 9567, RFC 9660. Twin:
 * native/src/kernel/edns.cc.
 */
import { COUNTER_EXTENDED_ERRORS } from "../../base/layout/gen/counters.ts";
import { SETTINGS_FLAG_EXTENDED_ERRORS } from "../../base/layout/gen/enums.ts";
import {
  SETTINGS_AGENT,
  SETTINGS_AGENT_SIZE,
  SETTINGS_FLAGS,
  SETTINGS_KEEPALIVE_UNITS,
  SETTINGS_NSID,
  SETTINGS_NSID_SIZE,
  SETTINGS_STALE_SINCE_SECS,
} from "../../base/layout/gen/settings.ts";
import {
  RRSET_LENGTH,
  RRSET_SIZE,
  SEGMENT_DIGEST,
  SEGMENT_SIZE,
  ZONE_NEGATIVE_SOA,
  ZONE_SERIAL,
} from "../../base/layout/gen/table.ts";
import { PADDING_BLOCK_SIZE } from "../../base/layout/limits.ts";
import { RCODE_NOERROR, RCODE_NXDOMAIN, TYPE_SOA } from "./codes.ts";
import { COOKIE_SIZE } from "./cookie.ts";
import { identitySize, putIdentity } from "./identity.ts";
import {
  HAS_EXPIRE,
  HAS_KEEPALIVE,
  HAS_NSID,
  HAS_PADDING,
  HAS_ZONEVERSION,
  OPTION_COOKIE,
  OPTION_ERROR,
  OPTION_EXPIRE,
  OPTION_KEEPALIVE,
  OPTION_NSID,
  OPTION_PADDING,
  OPTION_REPORT,
  OPTION_ZONEVERSION,
} from "./options.ts";
import type { Kernel, Writer } from "./scratch.ts";
import { optSize, put16 } from "./writer.ts";

/** Octets of an option's code and length. */
const HEAD_SIZE = 4;
/** Octets of OPT in front of its options. */
const OPT_HEAD_SIZE = 11;
/** Size of ZONEVERSION data: label count, type, and the SOA serial (RFC 9660 §2.2). */
const ZONEVERSION_SIZE = 6;
const ZONEVERSION_SOA_SERIAL = 0;
/**
 * Size of a second ZONEVERSION, of a private type (RFC 9660 §7.2). It holds the start of the digest
 * of the whole table, so that one can check that two servers have the same data.
 */
const ZONEVERSION_TABLE_SIZE = 10;
const ZONEVERSION_TABLE = 246;

/** Info codes (RFC 8914 §4). */
const ERROR_STALE_ANSWER = 3;
export const ERROR_RRSIGS_MISSING = 10;
export const ERROR_NOT_READY = 14;
export const ERROR_PROHIBITED = 18;
const ERROR_STALE_NXDOMAIN = 19;
export const ERROR_NOT_AUTHORITATIVE = 20;
export const ERROR_NOT_SUPPORTED = 21;
export const ERROR_INVALID_DATA = 24;

/** Returns the octets to keep free for OPT and the requested options (E1), or 0 without EDNS. */
export function reserveOpt(k: Kernel): number {
  const { question: q, opt, settings } = k;
  let size = optSize(q);
  if (opt.cookie !== 0) size += HEAD_SIZE + COOKIE_SIZE;
  if (q.options === 0) return size;

  if ((q.options & HAS_NSID) !== 0 && settings.u8[SETTINGS_NSID_SIZE] !== 0) {
    size += HEAD_SIZE + identitySize(k, SETTINGS_NSID_SIZE, SETTINGS_NSID);
  }
  if (sendsKeepalive(k)) size += HEAD_SIZE + 2;
  if ((q.options & HAS_ZONEVERSION) !== 0) {
    size += 2 * HEAD_SIZE + ZONEVERSION_SIZE + ZONEVERSION_TABLE_SIZE;
  }
  if ((q.options & HAS_EXPIRE) !== 0 && q.type === TYPE_SOA) size += HEAD_SIZE + 4;
  if (isPadded(k)) size += HEAD_SIZE;
  return size;
}

function sendsKeepalive({ question: q, opt, settings }: Kernel): boolean {
  if ((q.options & HAS_KEEPALIVE) === 0 || opt.stream === 0) return false;
  return settings.u16[SETTINGS_KEEPALIVE_UNITS >> 1] !== 0;
}

function isPadded({ question: q, opt }: Kernel): boolean {
  return (q.options & HAS_PADDING) !== 0 && opt.encrypted !== 0;
}

/**
 * Notes whether the queried name is at or below the agent domain, to which resolvers send error
 * reports as queries (RFC 9567 §6.2). `size` is the length of that domain.
 */
export function noteAgent(k: Kernel, size: number): void {
  const { name, opt, settings } = k;
  opt.belowAgent = 0;
  const from = name.size - size;
  if (from < 0) return;

  for (let i = 0; i < size; i += 1) {
    if (name.octets[from + i] !== settings.u8[SETTINGS_AGENT + i]) return;
  }
  // The octets are equal. The match must also begin at a label boundary.
  let label = 0;
  while (name.labelAt[label]! < from) label += 1;
  if (name.labelAt[label] === from) opt.belowAgent = 1;
}

/**
 * Appends the options to the OPT record that `writeOpt` has just written, and updates its RDLENGTH.
 */
export function appendOptions(k: Kernel): void {
  const { out, question: q, opt, settings } = k;
  const optAt = out.at - optSize(q);
  const from = out.at;

  if (opt.cookie !== 0) appendCookie(k);
  if (q.options !== 0) appendRequested(k);

  const padding = isPadded(k) ? HEAD_SIZE : 0;
  // Options that were not requested must leave room for the header of the padding option.
  out.limit -= padding;
  const error = errorOf(k);
  if (error !== 0 && fits(out, HEAD_SIZE + 2)) {
    put16(out.packet, beginOption(out, OPTION_ERROR, 2), error);
    k.counters[COUNTER_EXTENDED_ERRORS] = k.counters[COUNTER_EXTENDED_ERRORS]! + 1;
  }

  // Announce the agent domain in answers from our zones, but not in the answer to a report. Without
  // an agent domain, `belowAgent` is 1.
  if (opt.belowAgent === 0 && opt.zone !== 0) {
    appendSetting(k, OPTION_REPORT, SETTINGS_AGENT, settings.u8[SETTINGS_AGENT_SIZE]!);
  }

  out.limit += padding;
  if (padding !== 0) appendPadding(out);

  if (out.at === from) return;
  // RDLENGTH is the last field of the head of OPT, at octet 9.
  put16(out.packet, out.start + optAt + 9, out.at - optAt - OPT_HEAD_SIZE);
}

/** Appends the options that the request asked for. */
function appendRequested(k: Kernel): void {
  const { out, question: q, opt, settings } = k;
  if ((q.options & HAS_NSID) !== 0 && settings.u8[SETTINGS_NSID_SIZE] !== 0) {
    const size = identitySize(k, SETTINGS_NSID_SIZE, SETTINGS_NSID);
    putIdentity(k, SETTINGS_NSID, beginOption(out, OPTION_NSID, size), size);
  }
  if (sendsKeepalive(k)) {
    const at = beginOption(out, OPTION_KEEPALIVE, 2);
    put16(out.packet, at, settings.u16[SETTINGS_KEEPALIVE_UNITS >> 1]!);
  }

  // `opt.zone` is 0 if the name is in none of our zones.
  if (opt.zone === 0) return;
  if ((q.options & HAS_ZONEVERSION) !== 0) appendVersions(k);
  if ((q.options & HAS_EXPIRE) !== 0 && q.type === TYPE_SOA && out.answers !== 0) appendExpire(k);
}

/** Appends two ZONEVERSION options: one with the zone's serial, and one with the table's digest. */
function appendVersions({ out, opt, table, root }: Kernel): void {
  const at = beginOption(out, OPTION_ZONEVERSION, ZONEVERSION_SIZE);
  out.packet[at] = opt.zoneLabels;
  out.packet[at + 1] = ZONEVERSION_SOA_SERIAL;
  const serial = table.u32[(opt.zone + SEGMENT_SIZE + ZONE_SERIAL) >> 2]!;
  put16(out.packet, at + 2, serial >>> 16);
  put16(out.packet, at + 4, serial & 0xffff);

  const next = beginOption(out, OPTION_ZONEVERSION, ZONEVERSION_TABLE_SIZE);
  out.packet[next] = opt.zoneLabels;
  out.packet[next + 1] = ZONEVERSION_TABLE;
  for (let i = 0; i < ZONEVERSION_TABLE_SIZE - 2; i += 1) {
    out.packet[next + 2 + i] = table.u8[root + SEGMENT_DIGEST + i]!;
  }
}

function appendCookie({ out, opt }: Kernel): void {
  const at = beginOption(out, OPTION_COOKIE, COOKIE_SIZE);
  for (let i = 0; i < COOKIE_SIZE; i += 1) out.packet[at + i] = opt.cookieOut[i]!;
}

/** Appends the EXPIRE field of the zone's SOA, which is its second to last field (RFC 7314 §2). */
function appendExpire({ out, opt, table }: Kernel): void {
  const soa = opt.zone + table.u32[(opt.zone + SEGMENT_SIZE + ZONE_NEGATIVE_SOA) >> 2]!;
  const from = soa + RRSET_SIZE + table.u16[(soa + RRSET_LENGTH) >> 1]! - 8;
  const at = beginOption(out, OPTION_EXPIRE, 4);
  for (let i = 0; i < 4; i += 1) out.packet[at + i] = table.u8[from + i]!;
}

/** Copies `size` octets of the settings into an option, if there is room. */
function appendSetting(k: Kernel, code: number, from: number, size: number): void {
  const { out, settings } = k;
  if (!fits(out, HEAD_SIZE + size)) return;
  const at = beginOption(out, code, size);
  for (let i = 0; i < size; i += 1) out.packet[at + i] = settings.u8[from + i]!;
}

/**
 * Pads the answer to a multiple of PADDING_BLOCK_SIZE, or to its size limit if that comes first.
 */
function appendPadding(out: Writer): void {
  const unpaddedEnd = out.at + HEAD_SIZE;
  const paddedEnd = Math.ceil(unpaddedEnd / PADDING_BLOCK_SIZE) * PADDING_BLOCK_SIZE;
  const size = Math.min(paddedEnd, out.limit) - unpaddedEnd;
  if (size < 0) return;
  const at = beginOption(out, OPTION_PADDING, size);
  out.packet.fill(0, at, at + size);
}

/**
 * The extended error of the answer, or 0. Answers from a table restored from disk are marked stale.
 */
function errorOf({ out, opt, settings }: Kernel): number {
  if ((settings.i32[SETTINGS_FLAGS >> 2]! & SETTINGS_FLAG_EXTENDED_ERRORS) === 0) return 0;
  if (opt.error !== 0) return opt.error;
  if (opt.zone === 0 || settings.i32[SETTINGS_STALE_SINCE_SECS >> 2] === 0) return 0;
  if (out.rcode === RCODE_NXDOMAIN) return ERROR_STALE_NXDOMAIN;
  return out.rcode === RCODE_NOERROR ? ERROR_STALE_ANSWER : 0;
}

/** Whether `size` octets fit. Unlike `fits` of writer.ts, it may use the space reserved for OPT. */
function fits(out: Writer, size: number): boolean {
  return out.at + size <= out.limit;
}

/**
 * Writes the header of an option with `size` octets of data. Returns the packet offset of the data.
 */
function beginOption(out: Writer, code: number, size: number): number {
  const at = out.start + out.at;
  put16(out.packet, at, code);
  put16(out.packet, at + 2, size);
  out.at += HEAD_SIZE + size;
  return at + HEAD_SIZE;
}
