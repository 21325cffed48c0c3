// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the shards of a zone (hash tables of its names) and their nodes (one name each). Every
 * offset must lead to a complete object, and every search must end within `probeMax` slots, because
 * the kernel, which answers queries, checks neither. part.ts has the functions that read a segment.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { hashLabel, mixHash } from "../../../base/common/hash.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { NAME_SIZE_MAX, NSEC3_HASH_SIZE, PROBE_MAX } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { signaturesAt, variantsAt } from "../reader.ts";
import { RR_FIXED_SIZE } from "../rrset.ts";
import { shardOf } from "../slots.ts";
import { checkHints } from "./open-hints.ts";
import { checkRRset, checkSignatures, readWire16 } from "./open-rrset.ts";
import { checkVariants } from "./open-variants.ts";
import {
  field,
  half,
  holds,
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
