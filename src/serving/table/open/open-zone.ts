// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the parts of a zone: its header, its shards (hash tables of its names), their nodes (one
 * name each), and the RRsets. An RRset is stored as a "template": its RRs in wire form, ready to be
 * copied into an answer.
 *
 * Everything that the kernel, which answers queries, uses without a check is verified here: every
 * offset leads to a complete object, every search ends within `probeMax` slots, every name ends,
 * every pointer that will be patched is inside its RRset. The data is not trusted even though our
 * own builder wrote it, because the saved table comes from a disk. A `Part` is one segment.
 * `octet`, `half` and `word` read 8, 16 and 32 bits of it, `field` reads a word of its own struct,
 * and `holds(part, at, count, width)` checks that a list lies inside it.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { hashLabel, mixHash, nameHash } from "../../../base/common/hash.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  ACCESS_ROWS_MAX,
  NAME_SIZE_MAX,
  NSEC3_HASH_SIZE,
  NSEC3_ITERATIONS_MAX,
  NSEC3_SALT_SIZE_MAX,
  PLACE_APEX,
  PLACE_OWNER,
  PROBE_MAX,
  RRSET_SIZE_MAX,
  SHARD_OWNERS_MAX,
  ZONE_TALLIES_MAX,
} from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { labelCount } from "../../../dns/protocol/names.ts";
import { bitsFor } from "../build/writer.ts";
import { SIGNING_AT } from "../find-zone.ts";
import { signaturesAt, variantsAt } from "../reader.ts";
import { RR_FIXED_SIZE } from "../rrset.ts";
import { shardOf } from "../slots.ts";
import { checkHints } from "./open-hints.ts";
import { checkVariants } from "./open-variants.ts";
import {
  field,
  half,
  holds,
  holdsName,
  makeSegmentFault,
  octet,
  type Part,
  walkLabels,
  word,
} from "./part.ts";

const NODE_FLAGS_ALL =
  enums.NODE_FLAG_APEX |
  enums.NODE_FLAG_CUT |
  enums.NODE_FLAG_WILDCARD_CHILD |
  enums.NODE_FLAG_OCCLUDED |
  enums.NODE_FLAG_ALIAS |
  enums.NODE_FLAG_DNAME;

/** What the zone's header provides. Without it, only what the shard alone shows is verified. */
export interface ZoneContext {
  readonly apexHash: number;
  readonly apexSize: number;
  readonly policyCount: number;
  /** The index of the shard, and log2 of the number of shards. */
  readonly shard: number;
  readonly shardBits: number;
}

/**
 * Verifies the slots of a ZoneShard or IndexShard at `slots`: each entry is found within probeMax,
 * and a search for an absent name may stop at the first empty slot (robin-hood order).
 */
export function checkSlots(
  part: Part,
  slots: number,
  slotCount: number,
  probeMax: number,
): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_SLOTS", part, slots, detail);
  if (slotCount === 0 || (slotCount & (slotCount - 1)) !== 0) return bad("no power of two");
  if (!holds(part, slots, slotCount, layout.SLOT_SIZE)) return bad("the slots are cut off");
  if (probeMax > PROBE_MAX) return bad("a search is longer than PROBE_MAX");

  const mask = slotCount - 1;
  let longest = 0;
  // The slots form a ring, so the last one, number `mask`, comes before the first.
  let previousDistance = distanceAt(part, slots, mask, mask);
  for (let slot = 0; slot < slotCount; slot += 1) {
    const distance = distanceAt(part, slots, mask, slot);
    if (distance < 0 && word(part, slots + slot * layout.SLOT_SIZE) !== 0) {
      return bad(`the empty slot ${slot} has a hash`);
    }
    // An entry's "home" is the slot that its hash selects. It can be at most one step further from
    // its home than the entry before it. Otherwise a search would stop too early.
    if (distance > previousDistance + 1) return bad(`the entry in slot ${slot} is not found`);
    longest = Math.max(longest, distance + 1);
    previousDistance = distance;
  }
  return longest === probeMax ? null : bad(`the longest search is ${longest}, not ${probeMax}`);
}

/** How far the entry of a slot is from the slot that its hash selects; −1 for an empty slot. */
function distanceAt(part: Part, slots: number, mask: number, slot: number): number {
  const at = slots + slot * layout.SLOT_SIZE;
  if (word(part, at + layout.SLOT_TARGET) === 0) return -1;
  return (slot - mixHash(word(part, at + layout.SLOT_HASH))) & mask;
}

/** Verifies a ZoneShard. */
export function checkShard(part: Part, zone: ZoneContext | null): Fault | null {
  const slotCount = field(part, layout.ZONE_SHARD_SLOT_COUNT);
  const slots = layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  const slotFault = checkSlots(part, slots, slotCount, field(part, layout.ZONE_SHARD_PROBE_MAX));
  if (slotFault !== null) return slotFault;

  let nodeCount = 0;
  for (let slot = 0; slot < slotCount; slot += 1) {
    const slotAt = slots + slot * layout.SLOT_SIZE;
    const node = word(part, slotAt + layout.SLOT_TARGET);
    if (node === 0) continue;
    nodeCount += 1;
    const fault = checkNode(part, node, word(part, slotAt + layout.SLOT_HASH) | 0, zone);
    if (fault !== null) return fault;
  }

  if (nodeCount === field(part, layout.ZONE_SHARD_NODE_COUNT)) return null;
  return makeSegmentFault("TABLE_SLOTS", part, slots, `${nodeCount} nodes stand in the slots`);
}

/**
 * Verifies the node at `at`, whose slot has `hash`. A node is a header, an entry (RRsetRef) for
 * each type, and its labels in front of the apex.
 */
function checkNode(part: Part, at: number, hash: number, zone: ZoneContext | null): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_NODE", part, at, detail);
  if (!holds(part, at, 1, layout.NODE_SIZE)) return bad("the node is cut off");

  const flags = half(part, at + layout.NODE_FLAGS);
  const count = octet(part, at + layout.NODE_RRSET_COUNT);
  const ownerSize = octet(part, at + layout.NODE_OWNER_SIZE);
  const entries = at + layout.NODE_SIZE;
  const owner = entries + count * layout.RRSET_REF_SIZE;
  if (!holds(part, entries, owner + ownerSize - entries, 1)) return bad("the node is cut off");

  if ((flags & ~NODE_FLAGS_ALL) !== 0) return bad(`unknown flags ${flags}`);
  if (((flags & enums.NODE_FLAG_APEX) !== 0) !== (ownerSize === 0)) {
    return bad("the apex is the node without labels of its own");
  }
  if (!holdsWholeLabels(part, owner, ownerSize)) {
    return makeSegmentFault("TABLE_NAME", part, owner, "an owner has malformed labels");
  }
  if (zone !== null) {
    if (hashOwner(part, owner, ownerSize, zone.apexHash) !== hash) return bad("another hash");
    if (shardOf(mixHash(hash), zone.shardBits) !== zone.shard) return bad("another shard");
    if (ownerSize + zone.apexSize > NAME_SIZE_MAX) return bad("the owner is too long");
  }

  // The RRsets of a wildcard are answered for owners of any length. 0x012a is the label `*`.
  const isWildcard = ownerSize > 1 && readWire16(part, owner) === 0x012a;
  // The flags that the types imply, to be compared with the stored ones.
  let typeFlags = 0;
  for (let i = 0, lastType = 0; i < count; i += 1) {
    const entry = entries + i * layout.RRSET_REF_SIZE;
    const type = half(part, entry + layout.RRSET_REF_TYPE);
    if (type <= lastType) return bad("the types of a node ascend");
    if (type === Type.RRSIG) return bad("signatures stand behind what they cover");
    lastType = type;
    if (type === Type.CNAME) typeFlags |= enums.NODE_FLAG_ALIAS;
    if (type === Type.DNAME) typeFlags |= enums.NODE_FLAG_DNAME;
    if (type === Type.NS && ownerSize > 0) typeFlags |= enums.NODE_FLAG_CUT;

    const entryFault = checkTypeEntry(
      part,
      entry,
      type,
      zone,
      isWildcard ? NAME_SIZE_MAX : ownerSize,
    );
    if (entryFault !== null) return entryFault;
    // A type whose answer depends on the client may have a "block of variants": the signatures of
    // all its possible answers.
    if ((half(part, entry + layout.RRSET_REF_FLAGS) & enums.RRSET_FLAG_VARIANTS) === 0) continue;
    const blockFault = checkVariants(part, at, entry) ?? checkNodata(part, at, entry);
    if (blockFault !== null) return blockFault;
  }

  const storedTypeFlags =
    flags & (enums.NODE_FLAG_ALIAS | enums.NODE_FLAG_DNAME | enums.NODE_FLAG_CUT);
  return storedTypeFlags === typeFlags ? null : bad("flags and types disagree");
}

/** True if [at, at + size) is a run of whole labels. */
function holdsWholeLabels(part: Part, at: number, size: number): boolean {
  return size === 0 || walkLabels(part, at, at + size) === at + size;
}

const labelOffsets = new Uint32Array(128);

/** The hash of the labels [at, at + size) in front of a name of hash `parent`. */
export function hashOwner(part: Part, at: number, size: number, parent: number): number {
  let count = 0;
  for (let label = at; label < at + size; label += 1 + octet(part, label)) {
    labelOffsets[count] = label;
    count += 1;
  }
  let hash = parent;
  for (let i = count - 1; i >= 0; i -= 1) {
    const label = labelOffsets[i]!;
    hash = hashLabel(hash, part.views.u8, part.ref + label + 1, octet(part, label));
  }
  return hash;
}

const RRSET_FLAGS_ALL =
  enums.RRSET_FLAG_STEERED |
  enums.RRSET_FLAG_ADDITIONAL |
  enums.RRSET_FLAG_SIGNED |
  enums.RRSET_FLAG_HINTS;

/**
 * Verifies a node's entry for one type. The entry either points to a static RRset, which may have
 * signatures or SVCB address hints, or it is "steered", and has the number of the policy that
 * answers. `labelsSize`: octets of the owner in front of the apex.
 */
function checkTypeEntry(
  part: Part,
  entry: number,
  type: number,
  zone: ZoneContext | null,
  labelsSize: number,
): Fault | null {
  const flags = half(part, entry + layout.RRSET_REF_FLAGS) & ~enums.RRSET_FLAG_VARIANTS;
  const data = word(part, entry + layout.RRSET_REF_DATA);
  if ((flags & ~RRSET_FLAGS_ALL) !== 0)
    return makeSegmentFault("TABLE_NODE", part, entry, `unknown RRset flags ${flags}`);

  if ((flags & enums.RRSET_FLAG_STEERED) === 0) {
    const hasTarget = (flags & enums.RRSET_FLAG_ADDITIONAL) !== 0;
    // Without the zone, the shortest apex is assumed: the root.
    const apexSize = zone?.apexSize ?? 1;
    const rrsetFault = checkRRset(part, data, type, hasTarget, apexSize, labelsSize + apexSize);
    if (rrsetFault !== null) return rrsetFault;
    if ((flags & enums.RRSET_FLAG_HINTS) !== 0) {
      const hasOnlyHintFlags = flags === (enums.RRSET_FLAG_HINTS | enums.RRSET_FLAG_ADDITIONAL);
      if (!hasOnlyHintFlags)
        return makeSegmentFault("TABLE_NODE", part, entry, "hints have a target and no signatures");
      return checkHints(part, data, type);
    }
    return (flags & enums.RRSET_FLAG_SIGNED) === 0 ? null : checkSignatures(part, data, apexSize);
  }

  // The type is steered. It has no other flag, and `data` is an index into the zone's policies.
  if (flags !== enums.RRSET_FLAG_STEERED || (zone !== null && data >= zone.policyCount)) {
    return makeSegmentFault(
      "TABLE_REF",
      part,
      entry,
      `a steered RRset names the policy ${data} of its zone`,
    );
  }
  // Kernels copy RRsets of these types without looking at the flags.
  const isStructure =
    type === Type.NS || type === Type.DS || type === Type.DNAME || type === Type.NSEC;
  return isStructure
    ? makeSegmentFault("TABLE_NODE", part, entry, "this type cannot be steered")
    : null;
}

/**
 * Verifies the NODATA record in a block of variants that `checkVariants` has passed. It is the NSEC
 * or NSEC3 that denies a steered type: room for a hash, the RRset, and its signatures.
 */
function checkNodata(part: Part, node: number, ref: number): Fault | null {
  const block = variantsAt(part.views, part.ref + node, part.ref + ref) - part.ref;
  const nodata = word(part, block + layout.VARIANTS_NODATA);
  if (nodata === 0) return null;
  // The record must end within the block, not only within the shard.
  const blockPart = { ...part, length: block + word(part, block + layout.VARIANTS_LENGTH) };
  const at = block + nodata + NSEC3_HASH_SIZE;
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_RRSET", part, at, detail);
  if (!holds(blockPart, at, 1, layout.RRSET_SIZE + RR_FIXED_SIZE))
    return bad("the RRset is cut off");

  // The type of the first RR follows its owner pointer of 2 octets. If it is neither of the two,
  // `checkRRset` refuses it.
  const type = readWire16(part, at + layout.RRSET_SIZE + 2) === Type.NSEC ? Type.NSEC : Type.NSEC3;
  // The record has no target name, and is checked with the root (size 1) as its apex.
  const fault = checkRRset(blockPart, at, type, false, 1) ?? checkSignatures(blockPart, at, 1);
  if (fault !== null) return fault;

  const signatures = signaturesAt(part.views, part.ref + at) - part.ref;
  const countFixups = (rrset: number): number => half(part, rrset + layout.RRSET_FIXUP_COUNT);
  return countFixups(at) + countFixups(signatures) === 0 ? null : bad("a name is compressed");
}

/**
 * Verifies the RRset of signatures behind the already verified RRset at `at` (layout/table.ts T5).
 */
export function checkSignatures(part: Part, at: number, apexSize: number): Fault | null {
  const signatures = signaturesAt(part.views, part.ref + at) - part.ref;
  return checkRRset(part, signatures, Type.RRSIG, false, apexSize);
}

/**
 * Verifies an RRset template of `type`. `hasTarget`: a kernel reads the names in it for the
 * additional section. `ownerSize` is the size of the longest owner that it has in an answer. A
 * "fix-up" is the offset of a compression pointer that the kernel patches.
 */
export function checkRRset(
  part: Part,
  at: number,
  type: number,
  hasTarget: boolean,
  apexSize: number,
  ownerSize = apexSize,
): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_RRSET", part, at, detail);
  if (!holds(part, at, 1, layout.RRSET_SIZE)) return bad("the RRset is cut off");
  const count = half(part, at + layout.RRSET_COUNT);
  const length = half(part, at + layout.RRSET_LENGTH);
  const fixupCount = half(part, at + layout.RRSET_FIXUP_COUNT);
  const firstRr = at + layout.RRSET_SIZE;
  // The list of fix-ups follows the records, at an even offset.
  const fixupList = firstRr + length + (length & 1);
  if (length > RRSET_SIZE_MAX || count === 0) return bad("no RRs, or too many octets of them");
  if (!holds(part, firstRr, fixupList - firstRr + fixupCount * 2, 1))
    return bad("the RRset is cut off");

  const isAlias = type === Type.CNAME || type === Type.DNAME;
  if (isAlias && count !== 1) return bad("an alias has one target");
  // The offset of the target name in each RDATA.
  const targetAt = half(part, at + layout.RRSET_TARGET_AT);
  // Kernels read the names of these types at the start of the RDATA, regardless of the flags.
  const startsWithName = isAlias || type === Type.NS;
  if (startsWithName && targetAt !== 0) return bad("the name of an alias or NS stands first");

  const end = firstRr + length;
  const names = { first: firstRr, apexSize, ownerSize };
  // An RR is an owner pointer (0xc00c), the type at offset 2, the class at 4, the TTL at 6,
  // RDLENGTH at 10, and the RDATA.
  const ttl = ttlAt(part, firstRr + 6);
  let rr = firstRr;
  let fixup = 0;
  for (let i = 0; i < count; i += 1) {
    const rdata = rr + RR_FIXED_SIZE;
    if (rdata > end) return bad("an RR is cut off");
    if (readWire16(part, rr) !== 0xc00c || readWire16(part, rr + 2) !== type)
      return bad("another RR");
    // The class must be IN (1), and all RRs have one TTL.
    if (readWire16(part, rr + 4) !== 1 || ttlAt(part, rr + 6) !== ttl) return bad("class or TTL");
    rr = rdata + readWire16(part, rr + 10);
    if (rr > end) return bad("an RDATA is cut off");
    if (type === Type.A && rr - rdata !== 4) return bad("an A has four octets");
    if (type === Type.AAAA && rr - rdata !== 16) return bad("an AAAA has sixteen octets");

    // The fix-ups that lie in this RR. The list ascends, so the first one beyond it belongs to a
    // later RR.
    for (; fixup < fixupCount; fixup += 1) {
      const pointer = firstRr + half(part, fixupList + fixup * 2);
      if (pointer + 2 > rr) break;
      // A fix-up must point into the RDATA, at a compression pointer (first octet at least 0xc0).
      if (pointer < rdata || octet(part, pointer) < 0xc0) return bad("a stray fix-up");
      if (sizeBehindPointer(part, pointer, names) < 0) return bad("a pointer leads nowhere");
      // Each begins at least 2 octets, the size of a pointer, behind the previous one.
      if (fixup > 0 && pointer - firstRr < half(part, fixupList + fixup * 2 - 2) + 2) {
        return bad("the fix-ups ascend");
      }
    }
    if ((hasTarget || startsWithName) && !holdsTargetName(part, rdata + targetAt, rr, names)) {
      return makeSegmentFault("TABLE_NAME", part, rdata, "a target is malformed");
    }
  }

  // The RRs must fill their length, all fix-ups must be used, and the TTL has 31 bits (RFC 2181
  // §8).
  if (rr !== end || fixup !== fixupCount || ttl > 0x7fffffff) return bad("the RRset does not end");
  return null;
}

/** What is needed to resolve the compression pointers of an RRset. */
interface Names {
  /** The first RR. */
  readonly first: number;
  readonly apexSize: number;
  readonly ownerSize: number;
}

/**
 * Whether `at` holds a valid name, which ends with the root or with a pointer that will be patched.
 */
function holdsTargetName(part: Part, at: number, end: number, names: Names): boolean {
  if (at >= end) return false;
  // `true` allows upper case. The result is where the labels stop: at the root label, at a pointer,
  // or −1.
  const stop = walkLabels(part, at, end, true);
  if (stop < 0 || stop >= end) return false;
  if (octet(part, stop) === 0) return true;
  // The labels stop at a pointer. It must be complete, lead to a valid end, and be listed as a
  // fix-up.
  const restSize =
    stop > names.first && stop + 2 <= end ? sizeBehindPointer(part, stop, names) : -1;
  return restSize >= 0 && stop - at + restSize <= NAME_SIZE_MAX && isFixup(part, names.first, stop);
}

/** The size of the rest of a name, behind a pointer; −1 if it does not end, or points forward. */
function sizeBehindPointer(
  part: Part,
  pointer: number,
  { first, apexSize, ownerSize }: Names,
): number {
  let size = 0;
  // Each round follows one pointer. Its low 14 bits are a "place": PLACE_APEX, PLACE_OWNER, or an
  // offset from the first RR, where more labels follow.
  for (let at = pointer; size < NAME_SIZE_MAX; ) {
    const place = readWire16(part, at) & 0x3fff;
    if (place === PLACE_APEX) return size + apexSize;
    if (place === PLACE_OWNER) return size + ownerSize;
    const next = first + place;
    // Those labels must lie behind the fixed fields of the first RR, and end before the pointer. So
    // each round moves backwards, and the loop ends.
    if (place < RR_FIXED_SIZE || next >= at || octet(part, next) >= 0xc0) return -1;
    const stop = walkLabels(part, next, at, true);
    if (stop < 0 || stop >= at) return -1;
    size += stop - next;
    if (octet(part, stop) === 0) return size + 1;
    if (stop + 2 > at || !isFixup(part, first, stop)) return -1;
    at = stop;
  }
  return -1;
}

/**
 * Whether the pointer at `stop` is in the list of fix-ups, so that an answer gets a real pointer
 * there.
 */
function isFixup(part: Part, first: number, stop: number): boolean {
  const at = first - layout.RRSET_SIZE;
  const length = half(part, at + layout.RRSET_LENGTH);
  const list = first + length + (length & 1);
  // A binary search: the list ascends.
  let low = 0;
  let high = half(part, at + layout.RRSET_FIXUP_COUNT);
  while (low < high) {
    const middle = (low + high) >> 1;
    if (half(part, list + middle * 2) < stop - first) low = middle + 1;
    else high = middle;
  }
  return (
    low < half(part, at + layout.RRSET_FIXUP_COUNT) && half(part, list + low * 2) === stop - first
  );
}

/** A 16-bit number in wire order. */
function readWire16(part: Part, at: number): number {
  return (octet(part, at) << 8) | octet(part, at + 1);
}

function ttlAt(part: Part, at: number): number {
  return readWire16(part, at) * 0x10000 + readWire16(part, at + 2);
}

/** Verifies a Zone but not its shards. */
export function checkZone(part: Part): Fault | null {
  const bad = (detail: string): Fault =>
    makeSegmentFault("TABLE_ZONE", part, layout.SEGMENT_SIZE, detail);
  const head = layout.SEGMENT_SIZE;
  const bits = half(part, head + layout.ZONE_SHARD_BITS);
  if (bits !== bitsFor(field(part, layout.ZONE_OWNER_COUNT), SHARD_OWNERS_MAX)) {
    return bad(`2^${bits} shards do not fit the number of owners`);
  }
  if (!holds(part, field(part, layout.ZONE_SHARDS), 2 ** bits, 4)) {
    return bad("the list of shards is cut off");
  }
  // The "tally" is the number of the zone's statistics counter.
  if (half(part, head + layout.ZONE_TALLY) >= ZONE_TALLIES_MAX) return bad("no such counter");

  const policyCount = field(part, layout.ZONE_POLICY_COUNT);
  const policies = field(part, layout.ZONE_POLICIES);
  // An empty list must have the offset 0.
  if (policyCount === 0 ? policies !== 0 : !holds(part, policies, policyCount, 4)) {
    return bad("the list of policies is cut off");
  }

  const apex = field(part, layout.ZONE_APEX);
  const apexSize = octet(part, head + layout.ZONE_APEX_SIZE);
  if (!holdsName(part, apex, apexSize)) {
    return makeSegmentFault("TABLE_NAME", part, apex, "the apex is malformed");
  }
  if (labelCount(part.views.u8, part.ref + apex) !== octet(part, head + layout.ZONE_APEX_LABELS)) {
    return bad("the apex has another number of labels");
  }

  const soa = field(part, layout.ZONE_NEGATIVE_SOA);
  const flags = half(part, head + layout.ZONE_FLAGS);
  if ((flags & ~ZONE_FLAGS_ALL) !== 0) return bad("unknown flags");
  if (!areDenialFieldsValid(part, flags)) return bad("the fields on denial contradict each other");
  if (hasSource(part) && !areFactsComplete(part)) return bad("the facts of signing are cut off");
  if ((flags & enums.ZONE_FLAG_PRIVATE) !== 0 && !isAccessListComplete(part, apex + apexSize))
    return bad("the list of clients is cut off");

  // A zone without data is only a placeholder. It has no SOA, names or policies, and can only be
  // private.
  if (isExpired(part)) {
    const isEmpty = soa === 0 && field(part, layout.ZONE_OWNER_COUNT) === 0 && policyCount === 0;
    const hasNoOtherFlags = (flags & ~enums.ZONE_FLAG_PRIVATE) === enums.ZONE_FLAG_EXPIRED;
    return isEmpty && hasNoOtherFlags ? null : bad("a zone without data has some");
  }

  const soaFault = checkRRset(part, soa, Type.SOA, false, apexSize);
  if (soaFault !== null) return soaFault;
  if (half(part, soa + layout.RRSET_COUNT) !== 1) return bad("a zone has one SOA");
  return (flags & enums.ZONE_FLAG_SIGNED) === 0 ? null : checkSignatures(part, soa, apexSize);
}

const ZONE_FLAGS_ALL =
  enums.ZONE_FLAG_EXPIRED |
  enums.ZONE_FLAG_SIGNED |
  enums.ZONE_FLAG_NSEC |
  enums.ZONE_FLAG_NSEC3 |
  enums.ZONE_FLAG_HINTS |
  enums.ZONE_FLAG_SOURCE |
  enums.ZONE_FLAG_PRIVATE;

function isAccessListComplete(part: Part, apexEnd: number): boolean {
  // The list begins at the next multiple of 4 behind the apex.
  const access = (apexEnd + 3) & ~3;
  if (!holds(part, access, 1, layout.ACCESS_SIZE)) return false;

  const count = word(part, access + layout.ACCESS_COUNT);
  const size = layout.ACCESS_SIZE + count * layout.ACCESS_ROW_SIZE;
  return count <= ACCESS_ROWS_MAX && holds(part, access, 1, size);
}

/**
 * Whether Azimuth has signed the zone. Its header then refers to the unsigned zone, and has the
 * "facts" that it was signed with.
 */
export function hasSource(part: Part): boolean {
  return (half(part, layout.SEGMENT_SIZE + layout.ZONE_FLAGS) & enums.ZONE_FLAG_SOURCE) !== 0;
}

function areFactsComplete(part: Part): boolean {
  if (!holds(part, SIGNING_AT, 1, layout.SIGNING_SIZE)) return false;
  const size = word(part, SIGNING_AT + layout.SIGNING_FACTS_SIZE);
  return size <= part.length - SIGNING_AT - layout.SIGNING_SIZE;
}

/**
 * Whether the header's fields fit its form of denial. With neither NSEC nor NSEC3, all are 0. Both
 * need at least one denial segment. Only NSEC3 has iterations and a salt, within their bounds.
 */
function areDenialFieldsValid(part: Part, flags: number): boolean {
  const count = field(part, layout.ZONE_DENIAL_COUNT);
  const list = field(part, layout.ZONE_DENIALS);
  const iterations = half(part, layout.SEGMENT_SIZE + layout.ZONE_NSEC3_ITERATIONS);
  const saltSize = half(part, layout.SEGMENT_SIZE + layout.ZONE_NSEC3_SALT_SIZE);
  const salt = field(part, layout.ZONE_NSEC3_SALT);
  const form = flags & (enums.ZONE_FLAG_NSEC | enums.ZONE_FLAG_NSEC3);

  if (form === 0) return count === 0 && list === 0 && iterations + saltSize + salt === 0;
  if (count === 0 || !holds(part, list, count, 4)) return false;
  if (form === enums.ZONE_FLAG_NSEC) return iterations + saltSize + salt === 0;
  if (form !== enums.ZONE_FLAG_NSEC3 || iterations > NSEC3_ITERATIONS_MAX) return false;
  if (saltSize > NSEC3_SALT_SIZE_MAX) return false;
  return saltSize === 0 ? salt === 0 : holds(part, salt, saltSize, 1);
}

/** Whether this is the placeholder of a zone without data. Its shards only have to be empty. */
export function isExpired(part: Part): boolean {
  return (half(part, layout.SEGMENT_SIZE + layout.ZONE_FLAGS) & enums.ZONE_FLAG_EXPIRED) !== 0;
}

/** The hash of the apex of a zone that checkZone has passed. */
export function apexHashOf(part: Part): number {
  const at = part.ref + field(part, layout.ZONE_APEX);
  return nameHash(part.views.u8, at, octet(part, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE));
}
