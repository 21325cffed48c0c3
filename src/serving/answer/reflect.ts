// SPDX-License-Identifier: Apache-2.0
/**
 * Answers with the address of the resolver or of the client subnet, like a "whoami" service, at a
 * name that has a REFLECT record.
 *
 * The record is an ordinary RRset of the table, so it is stored, edited and transferred like any other. It is
 * read only after a lookup has found no data: no positive answer pays for it, and records and policies of the
 * name go first. The answer is made here and not on the slow path, where a flood would compete with transfers.
 *
 * Invariants
 *   signed-is-silent   A signed zone reflects nothing, since nothing is signed at query time. Its chain lists
 *                      no such type, so the denial is valid.
 *   scope-is-source    The scope is the whole client subnet, also in a denial, so no cache passes it on to
 *                      another network (RFC 7871 §7.3.1).
 *
 * The data is described in src/dns/protocol/fields-reflect.ts. Twin: native/src/kernel/reflect.cc.
 */

import { PACKET_SLOT_CLIENT, PACKET_SLOT_FAMILY } from "../../base/layout/gen/slab.ts";
import {
  NODE_RRSET_COUNT,
  NODE_SIZE,
  RRSET_LENGTH,
  RRSET_REF_SIZE,
  RRSET_REF_TYPE,
  RRSET_SIZE,
} from "../../base/layout/gen/table.ts";
import { get16, get32 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "../table/reader.ts";
import {
  REFLECT_A,
  REFLECT_AAAA,
  REFLECT_BOTH,
  REFLECT_CLIENT,
  REFLECT_RESOLVER,
  REFLECT_SUBNET,
  REFLECT_TXT,
  TYPE_A,
  TYPE_AAAA,
  TYPE_REFLECT,
  TYPE_TXT,
} from "./codes.ts";
import { findRRset } from "./lookup.ts";
import { dataOf, isSignedZone, isTailored } from "./respond.ts";
import type { Kernel } from "./scratch.ts";
import { beginRR, RR_HEAD_SIZE } from "./writer.ts";

/**
 * Octets of the record's data: the mode, which selects the address, and a bit for each query type
 * that it answers.
 */
const DATA_SIZE = 2;
/** Where an RR whose owner is a pointer has its TTL. */
const TTL_AT = 6;
const NO_SUBNET = new Uint8Array(4);
/** A length octet, and eight groups of four digits with their colons. */
const text = new Uint8Array(40);

/**
 * For a NODATA result: whether the node has a REFLECT record for the queried type. If so, it sets
 * `found.rrset` to that record.
 */
export function findReflect(k: Kernel): boolean {
  const { table, found, name } = k;
  // RRsets are sorted by type and few types are higher, so the last RRset rules out nearly all
  // nodes.
  const count = table.u8[found.node + NODE_RRSET_COUNT]!;
  if (count === 0) return false;
  const last = found.node + NODE_SIZE + (count - 1) * RRSET_REF_SIZE;
  if (table.u16[(last + RRSET_REF_TYPE) >> 1]! < TYPE_REFLECT) return false;

  const ref = findRRset(table, found.node, TYPE_REFLECT);
  if (ref === 0 || isTailored(k, ref) || isSignedZone(table, found.zone)) return false;
  // In a dry run the table is not signed, so a callback decides whether the zone would be.
  if (k.isToBeSigned?.(name.octets.subarray(0, name.size))) return false;

  // The type number of REFLECT is for private use, so the RRset may hold anything and is checked.
  const rrset = found.shard + dataOf(k, ref);
  if (table.u16[(rrset + RRSET_LENGTH) >> 1] !== RR_HEAD_SIZE + DATA_SIZE) return false;
  const mode = table.u8[rrset + RRSET_SIZE + RR_HEAD_SIZE]!;
  const types = table.u8[rrset + RRSET_SIZE + RR_HEAD_SIZE + 1]!;
  if (mode < REFLECT_CLIENT || mode > REFLECT_BOTH) return false;
  if (types > (REFLECT_A | REFLECT_AAAA | REFLECT_TXT)) return false;
  if ((types & findTypeBit(k.question.type)) === 0) return false;

  found.rrset = ref;
  return true;
}

function findTypeBit(type: number): number {
  if (type === TYPE_A) return REFLECT_A;
  if (type === TYPE_AAAA) return REFLECT_AAAA;
  return type === TYPE_TXT ? REFLECT_TXT : 0;
}

/** The table offset of the REFLECT record that was found. */
function locateRecord(k: Kernel): number {
  return k.found.shard + dataOf(k, k.found.rrset) + RRSET_SIZE;
}

/** The TTL of the REFLECT record that was found. */
export function readReflectTtlSecs(k: Kernel): number {
  return get32(k.table.u8, locateRecord(k) + TTL_AT);
}

/** Writes the addresses that suit the type of the question, which may be none; false if they do not fit. */
export function answerReflected(k: Kernel, slab: TableViews, slot: number): boolean {
  const { question: q } = k;
  const mode = k.table.u8[locateRecord(k) + RR_HEAD_SIZE]!;
  const resolverAt = slot + PACKET_SLOT_CLIENT;
  const resolverSize = slab.u8[slot + PACKET_SLOT_FAMILY] === 4 ? 4 : 16;
  const subnetSize = q.ecsFamily === 1 ? 4 : 16;
  // A source prefix of 0 is how a client withholds its subnet (RFC 7871 §7.1.2).
  const hasSubnet = q.ecsFamily !== 0 && q.ecsSource !== 0;
  if (hasSubnet) k.picked.scope = q.ecsSource;

  // SUBNET answers with the client subnet, or 0.0.0.0 without one. RESOLVER answers with the
  // resolver's address. CLIENT answers with the subnet, and BOTH with both; without a subnet, these
  // two give the resolver's address.
  if (!hasSubnet && mode === REFLECT_SUBNET) return writeAddress(k, NO_SUBNET, 0, 4);
  if (!hasSubnet || mode === REFLECT_RESOLVER)
    return writeAddress(k, slab.u8, resolverAt, resolverSize);
  if (mode === REFLECT_BOTH) {
    // An RRset has no record twice (RFC 2181 §5).
    let isSame = resolverSize === subnetSize;
    for (let i = 0; isSame && i < subnetSize; i += 1)
      isSame = slab.u8[resolverAt + i] === q.ecsAddress[i];
    if (!isSame && !writeAddress(k, slab.u8, resolverAt, resolverSize)) return false;
  }
  return writeAddress(k, q.ecsAddress, 0, subnetSize);
}

/**
 * Writes an address as A, AAAA or TXT. An address of the other family is left out. Returns false
 * only if the record does not fit.
 */
function writeAddress(k: Kernel, octets: Uint8Array, at: number, size: number): boolean {
  const { type } = k.question;
  if (type !== TYPE_TXT)
    return size !== (type === TYPE_A ? 4 : 16) || writeReflectedRecord(k, octets, at, size);

  const end = size === 4 ? formatV4(octets, at) : formatV6(octets, at);
  text[0] = end - 1;
  return writeReflectedRecord(k, text, 0, end);
}

function writeReflectedRecord(k: Kernel, octets: Uint8Array, at: number, size: number): boolean {
  const { out, table } = k;
  const ttlAt = locateRecord(k) + TTL_AT;
  // `beginRR` takes the TTL with its octets in wire order, so read it as a little-endian word.
  let ttl = 0;
  for (let i = 0; i < 4; i += 1) ttl |= table.u8[ttlAt + i]! << (i * 8);

  const data = beginRR(out, k.name.labelPos[0]!, k.question.type, ttl, size);
  if (data < 0) return false;
  for (let i = 0; i < size; i += 1) out.packet[data + i] = octets[at + i]!;
  out.answers += 1;
  return true;
}

const DOT = 0x2e;
const COLON = 0x3a;

/** Writes an IPv4 address into `text` after its length octet, and returns the end offset. */
function formatV4(octets: Uint8Array, at: number): number {
  let end = 1;
  for (let i = 0; i < 4; i += 1) {
    if (i > 0) text[end++] = DOT;
    end = formatNumber(octets[at + i]!, 10, end);
  }
  return end;
}

/**
 * Like `formatV4`, for IPv6. The first longest run of two or more zero groups becomes `::`
 * (RFC 5952 §4).
 */
function formatV6(octets: Uint8Array, at: number): number {
  // Find the run of zero groups to leave out. `gapAt` stays 8, past the end, if there is none.
  let gapAt = 8;
  let gapSize = 1;
  for (let i = 0, zeros = 0; i < 8; i += 1) {
    zeros = get16(octets, at + i * 2) === 0 ? zeros + 1 : 0;
    if (zeros <= gapSize) continue;
    gapAt = i + 1 - zeros;
    gapSize = zeros;
  }

  let end = 1;
  for (let i = 0; i < 8; i += 1) {
    if (i === gapAt) {
      text[end++] = COLON;
      text[end++] = COLON;
    }
    if (i >= gapAt && i < gapAt + gapSize) continue;
    if (i > 0 && i !== gapAt + gapSize) text[end++] = COLON;
    end = formatNumber(get16(octets, at + i * 2), 16, end);
  }
  return end;
}

/** Writes `value` into `text` at `from`, in lower-case digits of `base`. Returns the end offset. */
function formatNumber(value: number, base: number, from: number): number {
  let end = from + 1;
  for (let rest = value; rest >= base; rest = (rest / base) | 0) end += 1;
  for (let i = end - 1, rest = value; i >= from; i -= 1, rest = (rest / base) | 0) {
    const digit = rest % base;
    // 0x30 is `0` and 0x61 is `a` in ASCII.
    text[i] = digit < 10 ? 0x30 + digit : 0x61 + digit - 10;
  }
  return end;
}
