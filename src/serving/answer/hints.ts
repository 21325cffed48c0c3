// SPDX-License-Identifier: Apache-2.0
/**
 * Fills in the address hints of SVCB and HTTPS records: `ipv4hint=auto`, `ipv6hint=auto`.
 *
 * A hint has the addresses that a query for A or AAAA of the record's target would return to the
 * same client at the same moment. They come from the same source: the target's RRset, or the pick
 * of its policy. If there are none, the parameter is left out, because it cannot be empty (RFC 9460
 * §7.3).
 *
 * Invariants
 *   H1  The rest of the record does not depend on steering: no rule for "all down" removes the
 *       record or makes the answer SERVFAIL.
 *   H2  The TTL is the lowest of the record's own and those of all addresses that were used or
 *       looked for by a pick. The scope is the longest of all picks.
 *   H3  `wrr` advances by one step for each plan row and answer. So the hints of both families, and
 *       of several records, name the same endpoint.
 *   H4  If each possible form (variant) of the RRset is signed in advance, there must be few. So
 *       only its first steered target gets steered hints, and these are addresses of one endpoint:
 *       the first that is picked. The other family is left out unless its own pick has that
 *       endpoint too.
 *
 * RFC 9460 §2.2, §2.5.2, §7.3. Twin: native/src/kernel/hints.cc.
 */

import { COUNTER_STEERED, COUNTER_STEERED_ALL_DOWN } from "../../base/layout/gen/counters.ts";
import { NODE_FLAG_CUT, NODE_FLAG_OCCLUDED } from "../../base/layout/gen/enums.ts";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_RANDOM,
} from "../../base/layout/gen/slab.ts";
import {
  ENDPOINT_V4,
  ENDPOINT_V6,
  NODE_FLAGS,
  RRSET_COUNT,
  RRSET_SIZE,
} from "../../base/layout/gen/table.ts";
import { HINTS_MAX } from "../../base/layout/limits.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "../table/reader.ts";
import { KEY_IPV4HINT, KEY_IPV6HINT, TYPE_A, TYPE_AAAA } from "./codes.ts";
import { findNode, findRRset } from "./lookup.ts";
import { PICK_OK, pick } from "./pick.ts";
import { dataOf, endsInApex, isSteered, repeatsAddress } from "./respond.ts";
import type { Kernel } from "./scratch.ts";
import { hasVariants } from "./variants.ts";
import { fits, loadName, lowerTtls, put16, RR_HEAD_SIZE, writePointer } from "./writer.ts";

/** Octets of a parameter in front of its value. */
const PARAM_HEAD_SIZE = 4;
/** Octets of the priority in front of the target. */
export const SERVICE_TARGET_AT = 2;
/** Value of `Hints.node` until the target has been looked up. */
const NODE_UNKNOWN = -1;

/** Writes the RRset found with its hints into the answer section; false if it does not fit. */
export function answerHinted(k: Kernel, slab: TableViews, slot: number): boolean {
  const { out, found, table, hints, counters: c } = k;
  const rrset = found.shard + dataOf(k, found.rrset);
  const count = table.u16[(rrset + RRSET_COUNT) >> 1]!;
  const before = out.at;
  let rr = rrset + RRSET_SIZE;

  hints.active = 1;
  // `home` keeps the shard of this RRset, because looking up a target overwrites `found.shard`.
  hints.home = found.shard;
  hints.looked = 0;
  hints.picks = 0;
  hints.rowCount = 0;
  hints.allDown = 0;
  hints.scope = 0;
  hints.steeredNode = 0;
  hints.endpoint = 0;
  hints.asked = 0;
  hints.given = 0;
  // In an RR of the table, the TTL is at octet 6 and RDLENGTH at octet 10.
  hints.ttl = get32(table.u8, rr + 6);

  let hasFitted = true;
  for (let i = 0; i < count && hasFitted; i += 1) {
    const end = rr + RR_HEAD_SIZE + get16(table.u8, rr + 10);
    hasFitted = putRecord(k, slab, slot, rr, end);
    rr = end;
  }

  hints.active = 0;
  k.picked.scope = hints.scope;
  if (hints.picks !== 0) c[COUNTER_STEERED] = c[COUNTER_STEERED]! + 1;
  if (hints.allDown !== 0) c[COUNTER_STEERED_ALL_DOWN] = c[COUNTER_STEERED_ALL_DOWN]! + 1;

  if (!hasFitted) {
    out.at = before;
    return false;
  }
  lowerTtls(out, before, hints.ttl);
  out.answers += count;
  return true;
}

/**
 * Writes the RR that the table has in [rr, end), and fills in its hints. The table stores `auto` as
 * a hint with an empty value. Returns false if the RR does not fit.
 */
function putRecord(k: Kernel, slab: TableViews, slot: number, rr: number, end: number): boolean {
  const { out, table, hints } = k;
  const octets = table.u8;
  const recordAt = out.at;
  // Copy everything up to the first parameter: the head, the priority and the uncompressed target.
  let from = rr + RR_HEAD_SIZE + SERVICE_TARGET_AT;
  while (octets[from] !== 0) from += 1 + octets[from]!;
  from += 1;
  if (!copy(k, rr, from)) return false;

  hints.node = NODE_UNKNOWN;
  while (from < end) {
    const key = get16(octets, from);
    const size = get16(octets, from + 2);
    if (size === 0 && (key === KEY_IPV4HINT || key === KEY_IPV6HINT)) {
      if (!putHint(k, slab, slot, recordAt, key)) return false;
    } else if (!copy(k, from, from + PARAM_HEAD_SIZE + size)) return false;
    from += PARAM_HEAD_SIZE + size;
  }

  // Set the owner, and the RDLENGTH, which the hints have changed.
  const written = out.start + recordAt;
  writePointer(out.packet, written, k.name.labelPos[0]!);
  put16(out.packet, written + 10, out.at - recordAt - RR_HEAD_SIZE);
  return true;
}

/**
 * Writes the hint `key` of the record at message offset `recordAt`, if the target has addresses.
 * Returns false if it does not fit.
 */
function putHint(
  k: Kernel,
  slab: TableViews,
  slot: number,
  recordAt: number,
  key: number,
): boolean {
  const { out, hints, table } = k;
  if (hints.looked === HINTS_MAX) return true;
  hints.looked += 1;

  if (hints.node === NODE_UNKNOWN) findTarget(k, recordAt + RR_HEAD_SIZE + SERVICE_TARGET_AT);
  // No hint if the zone lacks the target, or in AliasMode (priority 0), which has no parameters
  // (RFC 9460 §2.4.2).
  if (hints.node === 0 || get16(out.packet, out.start + recordAt + RR_HEAD_SIZE) === 0) return true;

  const type = key === KEY_IPV4HINT ? TYPE_A : TYPE_AAAA;
  const ref = findRRset(table, hints.node, type);
  if (ref === 0) return true;
  if (!isSteered(k, ref)) return putStatic(k, ref, key);
  // `hasVariants`: the SVCB or HTTPS RRset is signed in advance (H4).
  return hasVariants(k) ? putSingle(k, slab, slot, ref, key) : putPicked(k, slab, slot, ref, key);
}

/**
 * Sets `hints.node` to the node of the target name at message offset `pos`. The target `.` means
 * the owner (RFC 9460 §2.5.2).
 */
function findTarget(k: Kernel, pos: number): void {
  const { out, found, hints, table } = k;
  hints.node = found.node;
  hints.shard = hints.home;
  hints.name = k.name.hash[0]!;
  if (out.packet[out.start + pos] === 0) return;

  loadName(out, pos, k.target);
  hints.name = k.target.hash[0]!;
  hints.node = endsInApex(k) ? findNode(table, found, k.target, 0) : 0;
  // `findNode` has overwritten `found.shard`. Keep the target's, and restore that of the RRset.
  hints.shard = found.shard;
  found.shard = hints.home;

  if (hints.node === 0) return;
  const flags = table.u16[(hints.node + NODE_FLAGS) >> 1]!;
  // Data at or below a zone cut is glue or occluded, so no query would return it.
  if ((flags & (NODE_FLAG_CUT | NODE_FLAG_OCCLUDED)) !== 0) hints.node = 0;
}

/** Writes a hint with all addresses of the static RRsetRef at `ref`; false if it does not fit. */
function putStatic(k: Kernel, ref: number, key: number): boolean {
  const { hints, table } = k;
  const rrset = hints.shard + dataOf(k, ref);
  const count = table.u16[(rrset + RRSET_COUNT) >> 1]!;
  const width = widthOf(key);
  const first = rrset + RRSET_SIZE;
  // The TTL is at octet 6 of an RR.
  lowerTtl(k, get32(table.u8, first + 6));

  if (!putHead(k, key, count * width)) return false;
  for (let i = 0; i < count; i += 1) {
    putAddress(k, first + i * (RR_HEAD_SIZE + width) + RR_HEAD_SIZE, width);
  }
  return true;
}

/** Writes a hint with the distinct addresses of a pick, if it has any; false if it does not fit. */
function putPicked(k: Kernel, slab: TableViews, slot: number, ref: number, key: number): boolean {
  const { picked } = k;
  const type = key === KEY_IPV4HINT ? TYPE_A : TYPE_AAAA;
  const outcome = pickFor(k, slab, slot, ref, type);
  if (k.trace !== null) k.trace(type, outcome);
  if (outcome !== PICK_OK) return true;

  let count = 0;
  for (let i = 0; i < picked.count; i += 1) if (!repeatsAddress(k, i, type)) count += 1;
  if (!putHead(k, key, count * widthOf(key))) return false;
  for (let i = 0; i < picked.count; i += 1) {
    if (!repeatsAddress(k, i, type)) putEndpoint(k, picked.endpoints[i]!, key);
  }
  return true;
}

/**
 * Writes a hint with a single endpoint, for an RRset that is signed in advance (H4). Each family is
 * picked only once, so that a concurrent change of the plan cannot mix two variants.
 */
function putSingle(k: Kernel, slab: TableViews, slot: number, ref: number, key: number): boolean {
  const { hints, picked } = k;
  if (hints.steeredNode === 0) hints.steeredNode = hints.node;
  if (hints.node !== hints.steeredNode) return true;

  // The family's bit in `hints.asked` (a pick was made) and in `hints.given` (that pick included
  // `hints.endpoint`, the first endpoint picked for this answer).
  const family = key === KEY_IPV4HINT ? 1 : 2;
  if ((hints.asked & family) === 0) {
    hints.asked |= family;
    const type = key === KEY_IPV4HINT ? TYPE_A : TYPE_AAAA;
    const outcome = pickFor(k, slab, slot, ref, type);
    for (let i = 0; outcome === PICK_OK && i < picked.count; i += 1) {
      if (hints.endpoint === 0) hints.endpoint = picked.endpoints[i]!;
      if (hints.endpoint === picked.endpoints[i]) hints.given |= family;
    }
    // For an explanation, reduce the pick to what the hint shows.
    if (k.trace !== null) {
      picked.endpoints[0] = hints.endpoint;
      picked.count = (hints.given & family) === 0 ? 0 : 1;
      k.trace(type, outcome);
    }
  }

  if ((hints.given & family) === 0) return true;
  if (!putHead(k, key, widthOf(key))) return false;
  putEndpoint(k, hints.endpoint, key);
  return true;
}

/**
 * Picks for the steered RRsetRef at `ref`, and updates the TTL and the scope of the answer (H2).
 */
function pickFor(k: Kernel, slab: TableViews, slot: number, ref: number, type: number): number {
  const { hints, picked } = k;
  const family = slab.u8[slot + PACKET_SLOT_FAMILY]!;
  const random = slab.i32[(slot + PACKET_SLOT_RANDOM) >> 2]!;
  const localPolicy = dataOf(k, ref);
  const client = slot + PACKET_SLOT_CLIENT;
  // The last argument is `isSingle`: a signed hint uses only one endpoint (H4).
  const outcome = pick(k, localPolicy, type, slab.u8, client, family, random, hasVariants(k));

  hints.picks += 1;
  if (picked.scope > hints.scope) hints.scope = picked.scope;
  if (picked.allDown !== 0) hints.allDown = 1;
  // `picked.ttl` has its octets in wire order. Swap them to get the number.
  const wireTtl = picked.ttl;
  lowerTtl(
    k,
    (wireTtl << 24) | ((wireTtl & 0xff00) << 8) | ((wireTtl >>> 8) & 0xff00) | (wireTtl >>> 24),
  );
  return outcome;
}

/** Writes the address of an endpoint for the hint `key`. The caller has checked the space. */
function putEndpoint(k: Kernel, endpoint: number, key: number): void {
  putAddress(k, endpoint + (key === KEY_IPV4HINT ? ENDPOINT_V4 : ENDPOINT_V6), widthOf(key));
}

/** Octets of an address in the hint `key`. */
function widthOf(key: number): number {
  return key === KEY_IPV4HINT ? 4 : 16;
}

/**
 * Writes the key and length of a parameter. Returns false if it does not fit with `size` octets of
 * value.
 */
function putHead(k: Kernel, key: number, size: number): boolean {
  const { out } = k;
  if (!fits(out, PARAM_HEAD_SIZE + size)) return false;
  put16(out.packet, out.start + out.at, key);
  put16(out.packet, out.start + out.at + 2, size);
  out.at += PARAM_HEAD_SIZE;
  return true;
}

/** Copies the address at table offset `from`. The caller has checked the space. */
function putAddress(k: Kernel, from: number, width: number): void {
  const { out, table } = k;
  const to = out.start + out.at;
  for (let i = 0; i < width; i += 1) out.packet[to + i] = table.u8[from + i]!;
  out.at += width;
}

/** Copies octets [from, to) of the table; false if they do not fit. */
function copy(k: Kernel, from: number, to: number): boolean {
  const { out } = k;
  if (!fits(out, to - from)) return false;
  putAddress(k, from, to - from);
  return true;
}

/** Lowers `hints.ttl` to `ttl`. Both are signed 32-bit words that are compared as unsigned. */
function lowerTtl(k: Kernel, ttl: number): void {
  if ((ttl ^ SIGN) < (k.hints.ttl ^ SIGN)) k.hints.ttl = ttl;
}
/** Flipping this bit in both words makes a signed comparison unsigned. */
const SIGN = 1 << 31;

/** Reads a big-endian word. It is signed, so that no value is boxed. */
function get32(octets: Uint8Array, at: number): number {
  return (get16(octets, at) << 16) | get16(octets, at + 2);
}
