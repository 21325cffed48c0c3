// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes a zone shard of the table into objects: its nodes with all their records.
 *
 * This is the inverse of build-zone.ts, for edits of a part of a shard. It trusts the segment,
 * which was verified before it was published (open-shard.ts). A shard is a hash table whose slots
 * lead to nodes. A node is one name: a header, an entry for each type, and its labels in front of
 * the apex. An RRset is stored as a "template", in wire form with compressed names (rrset.ts). A
 * type is "steered" if a policy chooses its answer. A "block of variants" has the signatures of all
 * answers that steering can give for one type.
 *
 * Invariants
 *   Y1  Names are complete: the suffixes that a template compresses are restored, apex and owner in
 *       lower case.
 *   Y2  Reading a shard and writing it again gives the same octets.
 */

import { mixHash, nameHash } from "../../base/common/hash.ts";
import { compareOctets } from "../../base/common/octets.ts";
import * as enums from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { NAME_SIZE_MAX } from "../../base/layout/limits.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { expandNameEnd } from "./build/name-ends.ts";
import { NO_POLICY, type SteeredType } from "./build/zone-nodes.ts";
import { readOverflow } from "./overflow.ts";
import { signaturesAt, type TableViews, variantsAt } from "./reader.ts";
import { RR_FIXED_SIZE } from "./rrset.ts";
import { apexKey } from "./table-image.ts";

/** A node with its records; without any and without steered types it is an empty non-terminal. */
export interface ShardNode {
  /** Absolute, lower case. */
  readonly name: Uint8Array;
  /** NODE_FLAG_ bits. */
  readonly flags: number;
  /** Static RRsets by type. */
  readonly rrsets: ReadonlyMap<number, RRset>;
  /** RRSIGs, a set for each type that they cover, in the order of `rrsets`. */
  readonly signatures: readonly RRset[];
  /** The steered types. Their blocks of variants are views into the table, not copies. */
  readonly steered: readonly SteeredType[];
  /**
   * The blocks of static SVCB and HTTPS RRsets whose address hints follow steering, if there are
   * any. They are views too.
   */
  readonly hinted?: readonly SteeredType[];
}

/**
 * The nodes of the ZoneShard at `ref`, by their names as strings (`apexKey`). The records are
 * copies.
 */
export function readShard(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
): Map<string, ShardNode> {
  const slotCount = views.u32[(ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const slots = ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  const nodes = new Map<string, ShardNode>();
  for (let i = 0; i < slotCount; i += 1) {
    const target = views.u32[(slots + i * layout.SLOT_SIZE + layout.SLOT_TARGET) >> 2]!;
    if (target === 0) continue;
    const node = readNode(views, ref, ref + target, apex);
    nodes.set(apexKey(node.name), node);
  }

  // The records of an RRset that do not fit into an answer are stored apart, in the shard's
  // overflow.
  for (const { owner, type, rdatas } of readOverflow(views, ref, apex)) {
    const node = nodes.get(apexKey(owner));
    const inTemplate = node?.rrsets.get(type);
    if (node === undefined || inTemplate === undefined) continue;
    const whole = { ...inTemplate, rdatas: [...inTemplate.rdatas, ...rdatas] };
    nodes.set(apexKey(owner), { ...node, rrsets: new Map(node.rrsets).set(type, whole) });
  }
  return nodes;
}

/**
 * The names of the nodes of the ZoneShard at `ref`, without the apex. They are views into the
 * table, so do not keep them.
 */
export function* readNames(views: TableViews, ref: number): Generator<Uint8Array> {
  const slotCount = views.u32[(ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const slots = ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  for (let i = 0; i < slotCount; i += 1) {
    const target = views.u32[(slots + i * layout.SLOT_SIZE + layout.SLOT_TARGET) >> 2]!;
    if (target === 0) continue;
    const node = ref + target;
    const labels = labelsAt(views, node);
    yield views.u8.subarray(labels, labels + views.u8[node + layout.NODE_OWNER_SIZE]!);
  }
}

/**
 * One node of the ZoneShard at `ref` by its name in lower case; null if it is not there. The
 * "overflow" is not included: the records of an RRset that do not fit into an answer.
 */
export function readShardNode(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
  owner: Uint8Array,
): ShardNode | null {
  const node = findNode(views, ref, apex, owner);
  return node === 0 ? null : readNode(views, ref, node, apex);
}

/** The offset in the table of the node of `owner`; 0 if the shard has none. */
export function findNode(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
  owner: Uint8Array,
): number {
  const { u8, u32, i32 } = views;
  const head = ref + layout.SEGMENT_SIZE;
  const mask = u32[(head + layout.ZONE_SHARD_SLOT_COUNT) >> 2]! - 1;
  const probeMax = u32[(head + layout.ZONE_SHARD_PROBE_MAX) >> 2]!;
  const hash = nameHash(owner, 0, owner.length);

  // No node is more than `probeMax` slots from its first one. An empty slot ends the search.
  for (let i = 0; i < probeMax; i += 1) {
    const slot = head + layout.ZONE_SHARD_SIZE + ((mixHash(hash) + i) & mask) * layout.SLOT_SIZE;
    const target = u32[(slot + layout.SLOT_TARGET) >> 2]!;
    if (target === 0) return 0;
    if (i32[(slot + layout.SLOT_HASH) >> 2] !== hash) continue;
    const node = ref + target;
    const size = u8[node + layout.NODE_OWNER_SIZE]!;
    const labels = labelsAt(views, node);
    if (size + apex.length !== owner.length) continue;
    if (compareOctets(u8, labels, size, owner, 0, size) === 0) return node;
  }
  return 0;
}

/** Where the labels of a node's owner begin. */
export function labelsAt(views: TableViews, node: number): number {
  return (
    node + layout.NODE_SIZE + views.u8[node + layout.NODE_RRSET_COUNT]! * layout.RRSET_REF_SIZE
  );
}

/** Decodes the node at `at` of the ZoneShard at `shard`, without overflow records. */
export function readNode(
  views: TableViews,
  shard: number,
  at: number,
  apex: Uint8Array,
): ShardNode {
  const count = views.u8[at + layout.NODE_RRSET_COUNT]!;
  const entries = at + layout.NODE_SIZE;
  const name = readOwnerName(views, at, apex);

  const rrsets = new Map<number, RRset>();
  const signatures: RRset[] = [];
  const steered: SteeredType[] = [];
  const hinted: SteeredType[] = [];
  for (let i = 0; i < count; i += 1) {
    const entry = entries + i * layout.RRSET_REF_SIZE;
    const type = views.u16[(entry + layout.RRSET_REF_TYPE) >> 1]!;
    const flags = views.u16[(entry + layout.RRSET_REF_FLAGS) >> 1]!;
    // The number of a policy for a steered type, and otherwise the offset of the template in the
    // shard.
    const data = views.u32[(entry + layout.RRSET_REF_DATA) >> 2]!;

    // The type's block of variants, if it has one.
    const signed =
      (flags & enums.RRSET_FLAG_VARIANTS) === 0 ? null : viewVariantBlock(views, at, entry);
    if ((flags & enums.RRSET_FLAG_STEERED) !== 0) {
      steered.push(signed === null ? { type, policy: data } : { type, policy: data, signed });
      continue;
    }
    if (signed !== null) hinted.push({ type, policy: NO_POLICY, signed });
    rrsets.set(type, readRRset(views, shard + data, name, apex));
    if ((flags & enums.RRSET_FLAG_SIGNED) === 0) continue;
    signatures.push(readRRset(views, signaturesAt(views, shard + data), name, apex));
  }

  const flags = views.u16[(at + layout.NODE_FLAGS) >> 1]!;
  const node = { name, flags, rrsets, signatures, steered };
  return hinted.length === 0 ? node : { ...node, hinted };
}

/** Joins the labels of a node's owner with the apex. */
function readOwnerName(views: TableViews, node: number, apex: Uint8Array): Uint8Array {
  const ownerSize = views.u8[node + layout.NODE_OWNER_SIZE]!;
  const labels = labelsAt(views, node);
  const name = new Uint8Array(ownerSize + apex.length);
  name.set(views.u8.subarray(labels, labels + ownerSize));
  name.set(apex, ownerSize);
  return name;
}

function viewVariantBlock(views: TableViews, node: number, entry: number): Uint8Array {
  const block = variantsAt(views, node, entry);
  return views.u8.subarray(block, block + views.u32[(block + layout.VARIANTS_LENGTH) >> 2]!);
}

/** Decodes the RRset whose template is at `at`. */
export function readRRset(
  views: TableViews,
  at: number,
  owner: Uint8Array,
  apex: Uint8Array,
): RRset {
  const { u8, u16 } = views;
  const count = u16[(at + layout.RRSET_COUNT) >> 1]!;
  const length = u16[(at + layout.RRSET_LENGTH) >> 1]!;
  const fixupCount = u16[(at + layout.RRSET_FIXUP_COUNT) >> 1]!;
  const first = at + layout.RRSET_SIZE;
  // The list of fix-ups, as an index into `u16`. It follows the records, and has the offsets of
  // their compression pointers.
  const list = (first + length + (length & 1)) >> 1;

  const rdatas: Uint8Array[] = [];
  let fixup = 0;
  let rr = first;
  for (let i = 0; i < count; i += 1) {
    const rdata = rr + RR_FIXED_SIZE;
    // An RR has its type at offset 2, its TTL at 6, and RDLENGTH at 10.
    const end = rdata + ((u8[rr + 10]! << 8) | u8[rr + 11]!);
    // The compression pointers in this RDATA. The fix-ups ascend, so `fixup` goes on from the
    // previous RR.
    const pointers: number[] = [];
    for (; fixup < fixupCount && first + u16[list + fixup]! < end; fixup += 1) {
      pointers.push(first + u16[list + fixup]!);
    }
    rdatas.push(decompressRdata(u8, first, rdata, end, pointers, owner, apex));
    rr = end;
  }

  const type = (u8[first + 2]! << 8) | u8[first + 3]!;
  const ttl =
    ((u8[first + 6]! << 24) | (u8[first + 7]! << 16) | (u8[first + 8]! << 8) | u8[first + 9]!) >>>
    0;
  // A real ALIAS is stored as a steered type. A static RRset of this type number is plain data,
  // which `isOpaque` marks.
  return { owner, type, ttl, rdatas, ...(type === Type.ALIAS && { isOpaque: true }) };
}

/**
 * The RDATA octets[at, end) of the template at `first`, with the compression pointers at `pointers`
 * expanded.
 */
function decompressRdata(
  octets: Uint8Array,
  first: number,
  at: number,
  end: number,
  pointers: readonly number[],
  owner: Uint8Array,
  apex: Uint8Array,
): Uint8Array {
  if (pointers.length === 0) return octets.slice(at, end);
  const out = new Uint8Array(end - at + pointers.length * NAME_SIZE_MAX);
  const labels = owner.subarray(0, owner.length - apex.length);
  let from = at;
  let to = 0;
  for (const pointer of pointers) {
    out.set(octets.subarray(from, pointer), to);
    to += pointer - from;
    to = expandNameEnd(octets, first, pointer, labels, apex, out, to);
    from = pointer + 2;
  }
  out.set(octets.subarray(from, end), to);
  return out.slice(0, to + end - from);
}
