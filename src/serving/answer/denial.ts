// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the DNSSEC proofs of non-existence for clients that set DO: it selects the NSEC or NSEC3
 * records that an answer needs, and copies them into the authority section.
 *
 * Names are given as suffixes of the queried name: `label` is the index of the first label, so 0 is
 * the whole name and `label - 1` is one label longer. The closest encloser is the longest suffix
 * that exists, and the next closer name is one label longer. The lookup has left the closest
 * encloser in `k.found.label`. `p` is `k.proof`, whose own `found` holds the zone of the proof. An
 * NSEC3 answer takes three hashes, unless opt-out has left names without a record (RFC 5155
 * §7.2.1).
 *
 * Invariants
 *   DE1  Missing records are left out: answers from a broken zone contain only the records that
 *        exist.
 *   DE2  No record is written twice into one answer.
 *   DE3  The TTL of a proof is at most that of the negative SOA (RFC 9077 §3).
 *   DE4  A zone's chain lists every type that a steered name is configured for. But the name may
 *        have no record of such a type for this client. Then `p.nodata` refers to a second version
 *        of its NSEC or NSEC3, without that type. It replaces the first everywhere in the answer,
 *        because validators refuse an answer that has both.
 *
 * RFC 4035 §3.1.3, RFC 5155 §7.2. Twin: native/src/kernel/denial.cc.
 */
import { hashLabel } from "../../base/common/hash.ts";
import { compareOctets } from "../../base/common/octets.ts";
import { sha1 } from "../../base/common/sha1.ts";
import {
  RRSET_FLAG_SIGNED,
  ZONE_FLAG_NSEC,
  ZONE_FLAG_NSEC3,
  ZONE_FLAG_SIGNED,
} from "../../base/layout/gen/enums.ts";
import {
  DENIAL_ENTRY_DATA,
  DENIAL_ENTRY_FLAGS,
  DENIAL_ENTRY_KEY,
  DENIAL_ENTRY_KEY_SIZE,
  NODE_OWNER_SIZE,
  NODE_RRSET_COUNT,
  NODE_SIZE,
  RRSET_LENGTH,
  RRSET_REF_DATA,
  RRSET_REF_FLAGS,
  RRSET_REF_SIZE,
  RRSET_SIZE,
  SEGMENT_SIZE,
  ZONE_APEX_LABELS,
  ZONE_APEX_SIZE,
  ZONE_FLAGS,
  ZONE_NEGATIVE_SOA,
  ZONE_NSEC3_ITERATIONS,
  ZONE_NSEC3_SALT,
  ZONE_NSEC3_SALT_SIZE,
} from "../../base/layout/gen/table.ts";
import {
  DENIAL_PROOFS_MAX,
  LABEL_SIZE_MAX,
  NAME_SIZE_MAX,
  NSEC3_HASH_SIZE,
} from "../../base/layout/limits.ts";
import { HASH_LABEL_SIZE, putHashLabel } from "../../dns/protocol/hash-label.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { putNameKey } from "../table/denial-key.ts";
import { signaturesAt } from "../table/reader.ts";
import { TYPE_NSEC } from "./codes.ts";
import { searchDenial } from "./denial-search.ts";
import { findNode, findRRset, NXDOMAIN } from "./lookup.ts";
import type { Kernel, NameScratch } from "./scratch.ts";
import {
  apexPosOf,
  copyRRset,
  fits,
  loadName,
  lowerTtls,
  pointable,
  writePointer,
} from "./writer.ts";

const STAR = 0x2a;

/**
 * Outcomes of a step of a proof: the record is in the answer, is not in the zone, or does not fit.
 */
const WRITTEN = 1;
const MISSING = 0;
const FULL = -1;

/** Remembers that the answer has a wildcard expansion, which `proveWildcards` proves later. */
export function noteWildcard(k: Kernel): void {
  const { proof: p, found } = k;
  if (p.wildcards === p.wildcardPos.length) return;
  p.wildcardPos[p.wildcards] = k.name.labelPos[0]!;
  p.wildcardLabel[p.wildcards] = found.label;
  p.wildcardZone[p.wildcards] = found.zone;
  p.wildcards += 1;
}

/**
 * Proves for each wildcard expansion that no closer name exists (RFC 4035 §3.1.3.3). Returns false
 * if a proof does not fit.
 */
export function proveWildcards(k: Kernel): boolean {
  const { proof: p, target } = k;
  const count = p.wildcards;
  p.wildcards = 0;
  for (let i = 0; i < count; i += 1) {
    if (!beginProof(k, p.wildcardZone[i]!)) continue;
    loadName(k.out, p.wildcardPos[i]!, target);
    // The next closer name. The last argument of `writeCovering`, `star`, is 0 for a name itself
    // and 1 for the wildcard below it.
    const label = p.wildcardLabel[i]! - 1;
    if (label < 0) continue;
    if (writeCovering(k, target, label, 0) === FULL) return false;
  }
  return true;
}

/** Proves the NODATA or NXDOMAIN that was found. Returns false if the proof does not fit. */
export function proveNegative(k: Kernel, result: number): boolean {
  const { found, name, proof: p } = k;
  if (!beginProof(k, found.zone)) return true;

  // The zone uses NSEC3. NODATA at an existing name needs one record. NXDOMAIN and NODATA from a
  // wildcard need the closest encloser, the next closer name and the wildcard.
  if (p.hashed !== 0) {
    if (result !== NXDOMAIN && found.synthesized === 0) return proveNodataHashed(k);
    const closest = proveClosest(k, found.label);
    if (closest === FULL) return false;
    if (closest === MISSING) return true;
    // Add the NSEC3 that covers the wildcard, or, for NODATA from a wildcard, the one that matches
    // it, unless opt-out has left that out.
    return writeCovering(k, name, p.closest, 1) !== FULL;
  }

  if (result === NXDOMAIN) {
    // NSEC: cover the whole name (label 0, star 0), and the wildcard below its closest encloser
    // (star 1).
    return writeCovering(k, name, 0, 0) !== FULL && writeCovering(k, name, found.label, 1) !== FULL;
  }

  // NODATA with NSEC. First write the NSEC of the node, which is the name itself or the wildcard
  // that matched it. The owner of a wildcard is not in the message yet, hence −1.
  const pos = found.synthesized === 0 ? name.labelPos[0]! : -1;
  const outcome = writeNsec(k, name, found.node, found.shard, pos);
  if (outcome === FULL) return false;
  // An empty non-terminal has no NSEC, so the covering NSEC is its proof (RFC 4035 §3.1.3.1).
  if (found.synthesized === 0) return outcome === WRITTEN || writeCovering(k, name, 0, 0) !== FULL;
  // From a wildcard: cover the wildcard if it has no NSEC of its own, and then show that the name
  // itself does not exist.
  if (outcome === MISSING && writeCovering(k, name, found.label, 1) === FULL) return false;
  return writeCovering(k, name, 0, 0) !== FULL;
}

/**
 * Proves that a delegation has no DS (RFC 4035 §3.1.4, RFC 5155 §7.2.7). Returns false if the proof
 * does not fit.
 */
export function proveInsecure(k: Kernel): boolean {
  const { found, name } = k;
  if (!beginProof(k, found.zone)) return true;
  if (k.proof.hashed !== 0) {
    // A cut without an NSEC3 is in an opt-out span. Then the proof begins at its parent.
    const outcome = writeMatching(k, name, found.label);
    return outcome === MISSING ? proveClosest(k, found.label + 1) !== FULL : outcome !== FULL;
  }
  return writeNsec(k, name, found.node, found.shard, name.labelPos[found.label]!) !== FULL;
}

/**
 * Proves NODATA with the NSEC3 of the name, or by showing that it is in an opt-out span (RFC 5155
 * §7.2.3, §7.2.4).
 */
function proveNodataHashed(k: Kernel): boolean {
  const outcome = writeMatching(k, k.name, 0);
  return outcome === MISSING ? proveClosest(k, 1) !== FULL : outcome !== FULL;
}

/**
 * Writes the closest encloser proof (RFC 5155 §7.2.1): the first NSEC3 that matches a suffix from
 * label `from` upwards, and the NSEC3 that covers the next closer name. Sets `proof.closest` to the
 * label of the match.
 */
function proveClosest(k: Kernel, from: number): number {
  const { name, proof: p } = k;
  const apex = name.labelCount - p.found.apexLabels;
  for (let label = from; label <= apex; label += 1) {
    const outcome = writeMatching(k, name, label);
    if (outcome === MISSING) continue;
    if (outcome === FULL) return FULL;
    p.closest = label;
    return writeCovering(k, name, label - 1, 0) === FULL ? FULL : WRITTEN;
  }
  return MISSING;
}

/**
 * Begins a proof in `zone`. Returns false if the zone is not signed or has no NSEC or NSEC3 chain.
 */
function beginProof(k: Kernel, zone: number): boolean {
  const { proof: p, table } = k;
  const flags = table.u16[(zone + SEGMENT_SIZE + ZONE_FLAGS) >> 1]!;
  if ((flags & (ZONE_FLAG_NSEC | ZONE_FLAG_NSEC3)) === 0) return false;
  if ((flags & ZONE_FLAG_SIGNED) === 0) return false;
  p.hashed = flags & ZONE_FLAG_NSEC3;
  p.found.zone = zone;
  p.found.apexSize = table.u8[zone + SEGMENT_SIZE + ZONE_APEX_SIZE]!;
  p.found.apexLabels = table.u8[zone + SEGMENT_SIZE + ZONE_APEX_LABELS]!;
  return true;
}

/**
 * Writes the record that matches or covers the suffix of `name` at `label`. If `star` is 1, it does
 * so for the wildcard below that suffix.
 */
function writeCovering(k: Kernel, name: NameScratch, label: number, star: number): number {
  const { proof: p } = k;
  if (p.hashed !== 0) {
    hashSuffix(k, name, label, star);
    searchDenial(k, p.hash, NSEC3_HASH_SIZE);
    return writeNsec3(k, name);
  }

  const apex = name.labelCount - p.found.apexLabels;
  let size = putNameKey(p.key, name.octets, name.labelAt, label, apex);
  if (star !== 0) {
    // Append `*` and the 0 that ends a label. The queried name is at least as long as the wildcard,
    // so the key has room.
    p.key[size] = STAR;
    p.key[size + 1] = 0;
    size += 2;
  }

  searchDenial(k, p.key, size);
  const node = findOwnerNode(k, name);
  return node === 0 ? MISSING : writeNsec(k, name, node, p.found.shard, -1);
}

/** Writes the NSEC3 that matches the suffix of `name` at `label`, if there is one. */
function writeMatching(k: Kernel, name: NameScratch, label: number): number {
  hashSuffix(k, name, label, 0);
  searchDenial(k, k.proof.hash, NSEC3_HASH_SIZE);
  return k.proof.exact === 0 ? MISSING : writeNsec3(k, name);
}

/**
 * Computes the NSEC3 hash of a suffix, or with `star` 1 of the wildcard below it, into
 * `proof.hash`: H(H(… H(name || salt) … || salt) || salt) (RFC 5155 §5).
 */
function hashSuffix(k: Kernel, name: NameScratch, label: number, star: number): void {
  const { proof: p, table } = k;
  const { input, hash } = p;
  const zone = p.found.zone;
  const saltSize = table.u16[(zone + SEGMENT_SIZE + ZONE_NSEC3_SALT_SIZE) >> 1]!;
  const salt = zone + table.u32[(zone + SEGMENT_SIZE + ZONE_NSEC3_SALT) >> 2]!;
  const iterations = table.u16[(zone + SEGMENT_SIZE + ZONE_NSEC3_ITERATIONS) >> 1]!;

  let size = 0;
  if (star !== 0) {
    input[0] = 1;
    input[1] = STAR;
    size = 2;
  }
  for (let i = name.labelAt[label]!; i < name.size; i += 1) {
    input[size] = name.octets[i]!;
    size += 1;
  }

  for (let i = 0; i < saltSize; i += 1) input[size + i] = table.u8[salt + i]!;
  sha1(input, 0, size + saltSize, hash, 0);
  for (let round = 0; round < iterations; round += 1) {
    for (let i = 0; i < NSEC3_HASH_SIZE; i += 1) input[i] = hash[i]!;
    for (let i = 0; i < saltSize; i += 1) input[NSEC3_HASH_SIZE + i] = table.u8[salt + i]!;
    sha1(input, 0, NSEC3_HASH_SIZE + saltSize, hash, 0);
  }
}

/**
 * Decodes the key of `proof.entry` into an owner name and returns its node, or 0. Leaves the node's
 * shard in `proof.found`.
 */
function findOwnerNode(k: Kernel, name: NameScratch): number {
  const { proof: p, table } = k;
  const { owner } = p;
  let offset = p.segment + table.u32[(p.entry + DENIAL_ENTRY_KEY) >> 2]!;
  const end = offset + table.u16[(p.entry + DENIAL_ENTRY_KEY_SIZE) >> 1]!;

  // The key lists the labels from the apex outwards, so the name is built back to front.
  let start = NAME_SIZE_MAX - p.found.apexSize;
  let hash = name.hash[name.labelCount - p.found.apexLabels]!;
  while (offset < end) {
    let size = 0;
    for (; offset < end && table.u8[offset] !== 0; offset += 1) {
      let octet = table.u8[offset]!;
      // In a key, 0 ends a label and 1 escapes the next octet.
      if (octet === 1 && offset + 1 < end) {
        offset += 1;
        octet = table.u8[offset]! - 1;
      }
      if (size === LABEL_SIZE_MAX) return 0;
      p.label[size] = octet;
      size += 1;
    }

    offset += 1;
    if (size === 0 || size + 1 > start) return 0;
    start -= size + 1;
    owner.octets[start] = size;
    for (let i = 0; i < size; i += 1) owner.octets[start + 1 + i] = p.label[i]!;
    hash = hashLabel(hash, p.label, 0, size);
  }

  // findNode compares only the octets in front of the apex, so the apex need not be copied.
  owner.size = NAME_SIZE_MAX;
  owner.labelAt[0] = start;
  owner.hash[0] = hash;
  return findNode(table, p.found, owner, 0);
}

/**
 * Writes the NSEC of a node. `pos` is the message offset of its owner name, or −1 if that name is
 * not in the message yet.
 */
function writeNsec(k: Kernel, name: NameScratch, node: number, shard: number, pos: number): number {
  const { table } = k;
  const ref = findRRset(table, node, TYPE_NSEC);
  if (ref === 0) return MISSING;

  let rrset = shard + table.u32[(ref + RRSET_REF_DATA) >> 2]!;
  let flags = table.u16[(ref + RRSET_REF_FLAGS) >> 1]!;
  // Use the version without the steered type (DE4). At `proof.nodata` stands the hash of an NSEC3
  // owner, or as many zeros for NSEC, and the RRset follows it.
  if (k.proof.nodata !== 0 && node === k.found.node) {
    rrset = k.proof.nodata + NSEC3_HASH_SIZE;
    flags = RRSET_FLAG_SIGNED;
  }

  // A node stores its owner, without the apex, behind its RRsetRefs.
  const size = pos < 0 ? table.u8[node + NODE_OWNER_SIZE]! : 0;
  const owner = node + NODE_SIZE + table.u8[node + NODE_RRSET_COUNT]! * RRSET_REF_SIZE;
  return writeDenialRecord(k, name, rrset, flags, table.u8, owner, size, pos);
}

/** Writes the NSEC3 of `proof.entry`. */
function writeNsec3(k: Kernel, name: NameScratch): number {
  const { proof: p, table } = k;
  const key = p.segment + table.u32[(p.entry + DENIAL_ENTRY_KEY) >> 2]!;
  putHashLabel(p.label, 0, table.u8, key);

  let rrset = p.segment + table.u32[(p.entry + DENIAL_ENTRY_DATA) >> 2]!;
  let flags = table.u16[(p.entry + DENIAL_ENTRY_FLAGS) >> 1]!;
  const size = NSEC3_HASH_SIZE;
  // `p.nodata` begins with the hash of its owner. If that is this entry's, use the RRset behind the
  // hash: the version without the steered type (DE4).
  if (p.nodata !== 0 && compareOctets(table.u8, key, size, table.u8, p.nodata, size) === 0) {
    rrset = p.nodata + size;
    flags = RRSET_FLAG_SIGNED;
  }
  // The owner is the hash label in `p.label`, from offset 0. It is not in the message yet, hence
  // −1.
  return writeDenialRecord(k, name, rrset, flags, p.label, 0, HASH_LABEL_SIZE, -1);
}

/**
 * Writes a record with its signatures into the authority section, unless it is already there. `pos`
 * is the message offset of its owner name. If `pos` is −1, the owner's labels in front of the apex
 * are `owner[at, at + size)`.
 */
function writeDenialRecord(
  k: Kernel,
  name: NameScratch,
  rrset: number,
  flags: number,
  owner: Uint8Array,
  at: number,
  size: number,
  pos: number,
): number {
  const { out, proof: p, table } = k;
  for (let i = 0; i < p.count; i += 1) if (p.written[i] === rrset) return WRITTEN;

  const apex = apexPosOf(name, p.found);
  const from = out.at;
  // The owner is one of three: a name that is already in the message (`pos`); the apex (no `pos`,
  // and `size` 0); or `size` octets of labels that are written here, in front of the apex.
  let ownerPos = pos < 0 ? apex : pos;
  let count = 0;
  if (size === 0) count = copyRRset(out, table, rrset, ownerPos, apex);
  else {
    ownerPos = from;
    count = copyOwned(k, rrset, owner, at, size, apex);
  }
  if (count === 0) return FULL;

  if ((flags & RRSET_FLAG_SIGNED) !== 0) {
    const signatures = copyRRset(out, table, signaturesAt(table, rrset), ownerPos, apex);
    if (signatures === 0) return FULL;
    count += signatures;
  }

  capTtls(k, from + size);
  out.authorities += count;
  if (p.count < DENIAL_PROOFS_MAX) {
    p.written[p.count] = rrset;
    p.count += 1;
  }
  return WRITTEN;
}

/**
 * Copies an RRset and spells out its owner in the first RR. The other RRs point to that name.
 * Returns the number of RRs, or 0 if they do not fit.
 */
function copyOwned(
  k: Kernel,
  rrset: number,
  owner: Uint8Array,
  at: number,
  size: number,
  apex: number,
): number {
  const { out, table } = k;
  const ownerPos = out.at;
  // A compression pointer cannot reach an offset beyond 2^14 (writer.ts W3).
  if (!pointable(ownerPos) || !fits(out, size + table.u16[(rrset + RRSET_LENGTH) >> 1]!)) return 0;

  for (let i = 0; i < size; i += 1) out.packet[out.start + ownerPos + i] = owner[at + i]!;
  out.at += size;
  const first = out.start + out.at;
  const count = copyRRset(out, table, rrset, ownerPos, apex);
  // The first RR follows the labels directly, so its owner pointer ends the name with the apex.
  if (count !== 0) writePointer(out.packet, first, apex);
  return count;
}

/**
 * Caps the TTLs of a proof at that of the negative SOA (DE3). `from` is the message offset of the
 * first RR, after the labels of its owner.
 */
function capTtls(k: Kernel, from: number): void {
  const { out, proof: p, table } = k;
  const zone = p.found.zone;
  const soa = zone + table.u32[(zone + SEGMENT_SIZE + ZONE_NEGATIVE_SOA) >> 2]! + RRSET_SIZE;
  // The TTL follows the owner pointer, type and class, of 2 octets each.
  const cap = get32(table.u8, soa + 6);
  lowerTtls(out, from, p.nodata !== 0 && p.nodataTtl < cap ? p.nodataTtl : cap);
}
