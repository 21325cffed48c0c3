// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the records that lookup.ts has found or pick.ts has picked. Functions are named after the
 * section that they write: `answer…`, `authority…`, `additional…`.
 *
 * Answers are as small as the rules allow (RFC 9715, BCP 145): positive answers have no authority
 * section, and additional addresses are added only if they fit. Glue is always included, or TC is
 * set (RFC 9471).
 *
 * Invariants
 *   A1  A function that returns false has run out of space. It may leave some records behind, which
 *       the caller removes when it sets TC.
 *   A2  Records of a negative answer come from `negativeSoa`, whose TTL is already the lesser of
 *       the SOA's TTL and MINIMUM (RFC 2308 §3); for steered names it is capped by the policy.
 *
 * Twin: native/src/kernel/respond.cc.
 */
import {
  RRSET_FLAG_ADDITIONAL,
  RRSET_FLAG_HINTS,
  RRSET_FLAG_SIGNED,
  RRSET_FLAG_STEERED,
  ZONE_FLAG_SIGNED,
} from "../../base/layout/gen/enums.ts";
import {
  DIRECTORY_STEERING,
  ENDPOINT_TARGET,
  ENDPOINT_TARGET_SIZE,
  ENDPOINT_V4,
  ENDPOINT_V6,
  POLICY_NEGATIVE_TTL_SECS,
  POLICY_SIZE,
  RRSET_LENGTH,
  RRSET_REF_DATA,
  RRSET_REF_FLAGS,
  RRSET_TARGET_AT,
  SEGMENT_SIZE,
  STEERING_POLICIES,
  ZONE_APEX,
  ZONE_FLAGS,
  ZONE_NEGATIVE_SOA,
} from "../../base/layout/gen/table.ts";
import { ADDITIONAL_NAMES_MAX, NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { signaturesAt, type TableViews } from "../table/reader.ts";
import {
  TYPE_A,
  TYPE_AAAA,
  TYPE_CNAME,
  TYPE_DS,
  TYPE_HINFO,
  TYPE_NS,
  TYPE_RRSIG,
  TYPE_SVCB,
} from "./codes.ts";
import { proveInsecure } from "./denial.ts";
import { findNode, findRRset } from "./lookup.ts";
import type { Kernel } from "./scratch.ts";
import {
  apexPosOf,
  beginRR,
  copyRRset,
  loadName,
  pointable,
  RR_HEAD_SIZE,
  shortenServers,
  ttlAt,
  writePointer,
} from "./writer.ts";

/** RFC 8482 §4.2: CPU "RFC8482", OS empty. */
const HINFO_RFC8482 = new Uint8Array([7, 0x52, 0x46, 0x43, 0x38, 0x34, 0x38, 0x32, 0]);
/** 3600 seconds in wire order, read as a little-endian word. */
const HINFO_TTL = 0x100e0000;

/** Whether the RRsetRef at `ref` refers to a steering policy. */
export function isSteered(k: Kernel, ref: number): boolean {
  return (k.table.u16[(ref + RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_STEERED) !== 0;
}

/** Whether the RRset at `ref` may depend on the client: it is steered, or it has address hints. */
export function isTailored(k: Kernel, ref: number): boolean {
  return (
    (k.table.u16[(ref + RRSET_REF_FLAGS) >> 1]! & (RRSET_FLAG_STEERED | RRSET_FLAG_HINTS)) !== 0
  );
}

/** `data` of the RRsetRef at `ref`: an RRset's ref in its shard, or a policy number. */
export function dataOf(k: Kernel, ref: number): number {
  return k.table.u32[(ref + RRSET_REF_DATA) >> 2]!;
}

/** Copies the static RRset found into the answer section; false if it does not fit. */
export function answerStatic(k: Kernel): boolean {
  const { out, found, name } = k;
  const owner = name.labelPos[0]!;
  const apex = apexPosOf(name, found);
  let count = 0;
  // A query for RRSIG gets only the signatures of the RRset.
  if (k.question.type !== TYPE_RRSIG) count = copySigned(k, found.rrset, found.shard, owner, apex);
  else {
    const rrset = signaturesAt(k.table, found.shard + dataOf(k, found.rrset));
    count = copyRRset(out, k.table, rrset, owner, apex);
  }
  out.answers += count;
  return count !== 0;
}

/**
 * Whether the zone's SOA is signed. If it is not, any signatures and NSEC records are leftovers,
 * and are sent only to a query for their type.
 */
export function isSignedZone(table: TableViews, zone: number): boolean {
  return (table.u16[(zone + SEGMENT_SIZE + ZONE_FLAGS) >> 1]! & ZONE_FLAG_SIGNED) !== 0;
}

/**
 * Copies the static RRset of an RRsetRef, with its signatures if the client set DO. Returns the
 * number of RRs. If they do not all fit, it writes nothing and returns 0 (RFC 4035 §3.1.1).
 */
function copySigned(
  k: Kernel,
  ref: number,
  shard: number,
  ownerPos: number,
  apexPos: number,
): number {
  const { out, table } = k;
  const rrset = shard + dataOf(k, ref);
  const before = out.at;
  const count = copyRRset(out, table, rrset, ownerPos, apexPos);

  if (k.question.dnssecOk === 0 || count === 0) return count;
  if ((table.u16[(ref + RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_SIGNED) === 0) return count;
  if (!isSignedZone(table, k.found.zone)) return count;

  const signatures = copyRRset(out, table, signaturesAt(table, rrset), ownerPos, apexPos);
  if (signatures !== 0) return count + signatures;
  out.at = before;
  return 0;
}

/** Writes the picked endpoints into the answer section; false if they do not fit. */
export function answerSteered(k: Kernel, type: number): boolean {
  const { out, picked, table } = k;
  const owner = k.name.labelPos[0]!;
  const before = out.at;
  // A name has one CNAME (RFC 2181 §10.1), however many a policy would pick.
  const wanted = type === TYPE_CNAME ? 1 : picked.count;
  let count = 0;
  // Two endpoints may have the same address. `writtenBits` is a quick filter: each address sets one
  // of its 32 bits, chosen by the last octet. Only a repeated bit needs the full comparison.
  let writtenBits = 0;

  for (let i = 0; i < wanted; i += 1) {
    const endpoint = picked.endpoints[i]!;
    let from = endpoint + (type === TYPE_A ? ENDPOINT_V4 : ENDPOINT_V6);
    let size = type === TYPE_A ? 4 : 16;
    if (type === TYPE_CNAME) {
      const steering = table.u32[(k.root + SEGMENT_SIZE + DIRECTORY_STEERING) >> 2]!;
      from = steering + table.u32[(endpoint + ENDPOINT_TARGET) >> 2]!;
      size = table.u16[(endpoint + ENDPOINT_TARGET_SIZE) >> 1]!;
    }

    const bit = 1 << (table.u8[from + size - 1]! & 31);
    if ((writtenBits & bit) !== 0 && repeatsAddress(k, i, type)) continue;
    writtenBits |= bit;

    const data = beginRR(out, owner, type, picked.ttl, size);
    if (data < 0) {
      out.at = before;
      return false;
    }
    for (let j = 0; j < size; j += 1) out.packet[data + j] = table.u8[from + j]!;
    count += 1;
  }

  out.answers += count;
  return true;
}

/** Whether picked endpoint `i` has the A or AAAA of one before it: an RRset is a set (RFC 2181 §5). */
export function repeatsAddress({ picked, table }: Kernel, i: number, type: number): boolean {
  const field = type === TYPE_A ? ENDPOINT_V4 : ENDPOINT_V6;
  const address = (picked.endpoints[i]! + field) >> 2;
  for (let earlier = 0; earlier < i; earlier += 1) {
    const other = (picked.endpoints[earlier]! + field) >> 2;
    // Compare the last word first, because addresses of one network differ there.
    let word = type === TYPE_A ? 0 : 3;
    while (word >= 0 && table.i32[address + word] === table.i32[other + word]) word -= 1;
    if (word < 0) return true;
  }
  return false;
}

/** Answers an ANY query with a synthesized HINFO record (RFC 8482 §4.2). */
export function answerAny(k: Kernel): boolean {
  const { out } = k;
  const size = HINFO_RFC8482.length;
  const data = beginRR(out, k.name.labelPos[0]!, TYPE_HINFO, HINFO_TTL, size);
  if (data < 0) return false;
  for (let i = 0; i < size; i += 1) out.packet[data + i] = HINFO_RFC8482[i]!;
  out.answers += 1;
  return true;
}

/**
 * Writes the SOA of a negative answer, with its signatures if the client set DO. Returns false if
 * they do not fit.
 */
export function authoritySoa(k: Kernel): boolean {
  const { out, found, table } = k;
  const zone = found.zone;
  const soa = zone + table.u32[(zone + SEGMENT_SIZE + ZONE_NEGATIVE_SOA) >> 2]!;
  const apex = apexPosOf(k.name, found);
  const count = copyRRset(out, table, soa, apex, apex);
  if (count === 0) return false;
  out.authorities += count;

  if (k.question.dnssecOk === 0) return true;
  if (!isSignedZone(table, zone)) return true;
  const signatures = copyRRset(out, table, signaturesAt(table, soa), apex, apex);
  out.authorities += signatures;
  return signatures !== 0;
}

/** negativeTtlSecs of the policy that was picked from. */
export function negativeTtlOf({ table, root, picked }: Kernel): number {
  const steering = table.u32[(root + SEGMENT_SIZE + DIRECTORY_STEERING) >> 2]!;
  const policies = steering + table.u32[(steering + SEGMENT_SIZE + STEERING_POLICIES) >> 2]!;
  return table.u16[(policies + picked.policy * POLICY_SIZE + POLICY_NEGATIVE_TTL_SECS) >> 1]!;
}

/**
 * Writes the NS RRset of a zone cut with its glue. Returns false if the NS or required glue does
 * not fit.
 */
export function authorityReferral(k: Kernel): boolean {
  const { out, found, name, table } = k;
  const ns = findRRset(table, found.node, TYPE_NS);
  if (ns === 0) return true;

  const owner = name.labelPos[found.label]!;
  const rrset = found.shard + dataOf(k, ns);
  const from = out.at;
  const count = copyRRset(out, table, rrset, owner, apexPosOf(name, found));
  if (count === 0) return false;
  out.authorities += count;
  // Compress the names of the servers against the question, to leave more room for glue.
  shortenServers(out, from, name);
  const to = out.at;

  if (k.question.dnssecOk !== 0 && !authorityDsOrProof(k, owner)) return false;

  // Required glue goes first, so that optional sibling glue cannot take its space. `targetAt` is 0,
  // because the RDATA of an NS record begins with the name.
  if (!addAddresses(k, from, to, 0, found.label, GLUE)) return false;
  addAddresses(k, from, to, 0, found.label, SIBLINGS);
  return true;
}

/**
 * Writes the signed DS of a cut, or the proof that it has none (RFC 4035 §3.1.4). Returns false if
 * it does not fit.
 */
function authorityDsOrProof(k: Kernel, owner: number): boolean {
  const { found, table, out } = k;
  const ds = findRRset(table, found.node, TYPE_DS);
  if (ds === 0) return proveInsecure(k);
  if ((table.u16[(ds + RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_SIGNED) === 0) return true;
  const count = copySigned(k, ds, found.shard, owner, apexPosOf(k.name, found));
  out.authorities += count;
  return count !== 0;
}

/**
 * Adds the addresses of the target names in the static RRset that was copied to `from`, if its type
 * calls for them.
 */
export function additionalOf(k: Kernel, from: number): void {
  const { found, table } = k;
  if ((table.u16[(found.rrset + RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_ADDITIONAL) === 0) return;
  if (k.question.type === TYPE_RRSIG) return;
  const rrset = found.shard + dataOf(k, found.rrset);
  // The length excludes the signatures that follow the RRset.
  const to = from + table.u16[(rrset + RRSET_LENGTH) >> 1]!;
  addAddresses(k, from, to, table.u16[(rrset + RRSET_TARGET_AT) >> 1]!, 0, ALL_TARGETS);
}

/**
 * Like `additionalOf`, for RRs that were composed for this client, in message [from, to). Each
 * target begins at `targetAt` of its RDATA.
 */
export function additionalIn(k: Kernel, from: number, to: number, targetAt: number): void {
  addAddresses(k, from, to, targetAt, 0, ALL_TARGETS);
}

/** The targets that `addAddresses` handles: all, those at or below the cut, or the others. */
const ALL_TARGETS = 0;
const GLUE = 1;
const SIBLINGS = 2;

/**
 * Looks up the targets of the RRs in message [from, to) inside the zone, and adds their A and AAAA
 * records. For a referral, `cut` is the label of the queried name at which the delegated zone
 * begins. Glue at or below it is required (RFC 9471 §3.1), so the result is false if such glue does
 * not fit.
 */
function addAddresses(
  k: Kernel,
  from: number,
  to: number,
  targetAt: number,
  cut: number,
  selection: number,
): boolean {
  const { out, found, target, table } = k;
  // A target of `.` stands for the owner, whose shard is kept here because `findNode` overwrites
  // `found.shard`.
  const ownerShard = found.shard;
  let addedCount = 0;
  let recordAt = from;

  while (recordAt < to && addedCount < ADDITIONAL_NAMES_MAX) {
    const rr = out.start + recordAt;
    const pos = recordAt + RR_HEAD_SIZE + targetAt;
    // Advance to the next RR. RDLENGTH is at octet 10.
    recordAt += RR_HEAD_SIZE + ((out.packet[rr + 10]! << 8) | out.packet[rr + 11]!);
    // The added records will point at the target for their owner, so a pointer must reach it.
    if (!pointable(pos)) break;

    loadName(out, pos, target);
    const isOwner = target.labelCount === 0 && targetsOwner(out.packet, rr);
    if (!isOwner && !endsInApex(k)) continue;
    // GLUE takes only the targets at or below the cut, and SIBLINGS only the others.
    if (selection !== ALL_TARGETS && belowCut(k, cut) !== (selection === GLUE)) continue;

    const node = isOwner ? found.node : findNode(table, found, target, 0);
    if (node === 0 || seenBefore(k, node, addedCount)) continue;
    if (isOwner) found.shard = ownerShard;
    const owner = isOwner ? k.name.labelPos[0]! : pos;
    // Note the node, so that it is not added twice. Required glue is not noted: its targets all
    // differ, and it must not be cut off at ADDITIONAL_NAMES_MAX.
    if (selection !== GLUE) {
      k.additional[addedCount] = node;
      addedCount += 1;
    }

    const fitted = addFamily(k, node, TYPE_A, owner) && addFamily(k, node, TYPE_AAAA, owner);
    if (!fitted && selection === GLUE) return false;
  }
  return true;
}

/**
 * Whether the RR is SVCB or HTTPS in ServiceMode, where the target `.` means the owner (RFC 9460
 * §2.5.2).
 */
function targetsOwner(packet: Uint8Array, rr: number): boolean {
  // The type is at octet 2. SVCB is 64 and HTTPS 65, so the mask matches both. ServiceMode is any
  // priority but 0.
  if (packet[rr + 2] !== 0 || (packet[rr + 3]! & 0xfe) !== TYPE_SVCB) return false;
  return (packet[rr + RR_HEAD_SIZE]! | packet[rr + RR_HEAD_SIZE + 1]!) !== 0;
}

function seenBefore(k: Kernel, node: number, addedCount: number): boolean {
  for (let i = 0; i < addedCount; i += 1) if (k.additional[i] === node) return true;
  return false;
}

/**
 * Adds the node's static A or AAAA RRset. Steered addresses never go into the additional section.
 * Returns false if it does not fit.
 */
function addFamily(k: Kernel, node: number, type: number, pos: number): boolean {
  const ref = findRRset(k.table, node, type);
  if (ref === 0 || isSteered(k, ref)) return true;
  // The position of the apex is 0, since the data of an address record has no name to compress.
  const count = copySigned(k, ref, k.found.shard, pos, 0);
  k.out.additionals += count;
  return count !== 0;
}

/** Whether `k.target` is at or below the apex of the zone that was found. */
export function endsInApex(k: Kernel): boolean {
  const { target, found, table } = k;
  const label = target.labelCount - found.apexLabels;
  if (label < 0) return false;
  const at = target.labelAt[label]!;
  if (target.size - at !== found.apexSize) return false;

  const apex = found.zone + table.u32[(found.zone + SEGMENT_SIZE + ZONE_APEX) >> 2]!;
  for (let i = 0; i < found.apexSize; i += 1) {
    if (table.u8[apex + i] !== target.octets[at + i]) return false;
  }
  return true;
}

/** Whether `k.target` ends in the suffix of `k.name` that begins with label `cut`. */
function belowCut(k: Kernel, cut: number): boolean {
  const { name, target } = k;
  const size = name.size - name.labelAt[cut]!;
  const at = target.size - size;
  if (at < 0) return false;
  for (let i = 0; i < size; i += 1) {
    if (target.octets[at + i] !== name.octets[name.labelAt[cut]! + i]) return false;
  }
  return true;
}

const SYNTHESIS_OK = 0;
export const SYNTHESIS_FULL = 1;
/** The new name would exceed 255 octets: YXDOMAIN (RFC 6672 §2.2). */
export const SYNTHESIS_LONG = 2;

/**
 * Writes a DNAME and the CNAME synthesized from it (RFC 6672 §3.1). The CNAME's target is the
 * labels in front of the DNAME's owner, followed by a pointer to the DNAME's target. `dnamePos` is
 * the message offset of the DNAME. If it is before the write position, the DNAME is already there
 * and is not repeated (RFC 2181 §5).
 */
export function answerSubtree(k: Kernel, dnamePos: number): number {
  const { out, found, name } = k;
  if (dnamePos === out.at) {
    const owner = name.labelPos[found.label]!;
    const count = copySigned(k, found.rrset, found.shard, owner, apexPosOf(name, found));
    if (count === 0) return SYNTHESIS_FULL;
    out.answers += count;
  }

  const targetPos = dnamePos + RR_HEAD_SIZE;
  loadName(out, targetPos, k.target);
  // The octets of the labels in front of the DNAME's owner.
  const prefix = name.labelAt[found.label]!;
  if (prefix + k.target.size > NAME_SIZE_MAX) return SYNTHESIS_LONG;

  const ttl = ttlAt(out, dnamePos);
  const data = beginRR(out, name.labelPos[0]!, TYPE_CNAME, ttl, prefix + 2);
  if (data < 0) return SYNTHESIS_FULL;

  // Copy the labels from the message, so that the letter case of the query is kept.
  for (let label = 0; label < found.label; label += 1) {
    const from = out.start + name.labelPos[label]!;
    const to = data + name.labelAt[label]!;
    const size = name.octets[name.labelAt[label]!]!;
    for (let i = 0; i <= size; i += 1) out.packet[to + i] = out.packet[from + i]!;
  }

  writePointer(out.packet, data + prefix, targetPos);
  out.answers += 1;
  return SYNTHESIS_OK;
}
