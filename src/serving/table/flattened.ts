// SPDX-License-Identifier: Apache-2.0
/**
 * Stores and reads "flattened" RRsets: the static RRset, with its signatures, that a transfer sends
 * in the place of a steered or hinted one in a zone that Azimuth signs. A steered RRset is chosen
 * by a policy for each query. A hinted RRset is an SVCB or HTTPS whose address hints follow
 * steering. The flattened RRset is appended to the type's "block of variants", which has the
 * signatures of all its possible answers. It is never read to answer a query. The file also finds
 * the nodes (names) of a zone shard by flag or type.
 *
 *   u32 TTL │ for each record: u16 type, u16 size, RDATA │ zeros up to a multiple of 4
 *
 * So a transfer needs nothing but the table. Its records, their signatures, the chain and the
 * serial belong to one publication, and the difference between two versions can be computed.
 */

import { RRSET_FLAG_VARIANTS } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { TableViews } from "./reader.ts";
import { readNode, type ShardNode } from "./shard-nodes.ts";
import type { ZoneHeader } from "./table-image.ts";

export interface FlattenedRRset extends Pick<RRset, "ttl" | "rdatas"> {
  /** RDATA of its RRSIGs. */
  readonly signatures: readonly Uint8Array[];
}

const TTL_SIZE = 4;
/** The type and the size in front of each RDATA. */
const HEAD_SIZE = 4;

const viewOf = (octets: Uint8Array) =>
  new DataView(octets.buffer, octets.byteOffset, octets.length);

/** Returns a copy of a block from `buildVariants`, with the flattened RRset of `type` appended. */
export function appendFlattened(block: Uint8Array, type: number, flat: FlattenedRRset): Uint8Array {
  const records = [
    ...flat.rdatas.map((rdata) => ({ type, rdata })),
    ...flat.signatures.map((rdata) => ({ type: Type.RRSIG, rdata })),
  ];
  const size = records.reduce((sum, { rdata }) => sum + HEAD_SIZE + rdata.length, TTL_SIZE);

  const octets = new Uint8Array((block.length + size + 3) & ~3);
  const view = viewOf(octets);
  octets.set(block);
  // The header of the block gets the new length, and the offset of the flattened RRset.
  view.setUint32(layout.VARIANTS_LENGTH, octets.length, true);
  view.setUint32(layout.VARIANTS_FLATTENED, block.length, true);
  view.setUint32(block.length, flat.ttl, true);

  let offset = block.length + TTL_SIZE;
  for (const { type, rdata } of records) {
    view.setUint16(offset, type, true);
    view.setUint16(offset + 2, rdata.length, true);
    octets.set(rdata, offset + HEAD_SIZE);
    offset += HEAD_SIZE + rdata.length;
  }
  return octets;
}

/** Null if the block has none. The octets are copies, and are never taken from beyond the block. */
export function readFlattened(block: Uint8Array): FlattenedRRset | null {
  const view = viewOf(block);
  const start = view.getUint32(layout.VARIANTS_FLATTENED, true);
  if (start === 0) return null;

  const rdatas: Uint8Array[] = [];
  const signatures: Uint8Array[] = [];
  // The padding at the end is shorter than HEAD_SIZE, so it is not taken for a record.
  for (let offset = start + TTL_SIZE; offset + HEAD_SIZE <= block.length; ) {
    const end = offset + HEAD_SIZE + view.getUint16(offset + 2, true);
    const list = view.getUint16(offset, true) === Type.RRSIG ? signatures : rdatas;
    list.push(block.slice(offset + HEAD_SIZE, end));
    offset = end;
  }
  return { ttl: view.getUint32(start, true), rdatas, signatures };
}

type Header = Pick<ZoneHeader, "signing" | "policies" | "hinted">;

/** Azimuth has signed it, and `dnssec: off` has not removed the signatures. */
export function hasOwnSignatures({ signing }: Header): boolean {
  // A window is the validity period of signatures. A zone without keys has none.
  return (signing?.facts.windows.length ?? 0) > 0;
}

/**
 * Whether the table has all records of a transfer, so that two versions can be compared for an
 * IXFR.
 */
export function isWholeInTable(header: Header): boolean {
  const isSteered = header.policies.length > 0;
  // Unless Azimuth has signed the zone, no flattened RRsets are stored. If it has, hinted RRsets
  // always have one, and steered ones only if the zone was signed for transfers
  // (`facts.flattened`).
  if (!hasOwnSignatures(header)) return !isSteered && !header.hinted;
  return !isSteered || header.signing!.facts.flattened !== undefined;
}

/** All RRsets that a transfer has of a node, with their signatures. */
export function listTransferredRRsets(node: ShardNode): RRset[] {
  const { rrsets, signatures, steered, hinted } = node;
  if (steered.length === 0 && hinted === undefined) return [...rrsets.values(), ...signatures];
  // A hinted RRset is replaced by its flattened form.
  const plain = rrsets.values().filter(({ type }) => !hinted?.some((entry) => entry.type === type));
  return [...plain, ...signatures, ...listFlattenedRRsets(node)];
}

/** The flattened RRsets of a node, each followed by its signatures. */
export function listFlattenedRRsets({ name: owner, steered, hinted = [] }: ShardNode): RRset[] {
  return [...steered, ...hinted].flatMap(({ type, signed }) => {
    // `signed` is the type's block of variants.
    const flat = signed === undefined ? null : readFlattened(signed);
    if (flat === null) return [];
    const { ttl, rdatas, signatures } = flat;
    return [
      { owner, type, ttl, rdatas },
      { owner, type: Type.RRSIG, ttl, rdatas: signatures },
    ];
  });
}

/** The nodes of the ZoneShard at `ref` that have blocks of variants. */
export function nodesWithVariants(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
): Generator<ShardNode> {
  return nodesWithFlag(views, ref, apex, RRSET_FLAG_VARIANTS);
}

/** The nodes that have an RRset with this flag (`rrsetFlags`). Other nodes are not decoded. */
export function nodesWithFlag(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
  flag: number,
): Generator<ShardNode> {
  const hasFlag = (rrsetRef: number) =>
    (views.u16[(rrsetRef + layout.RRSET_REF_FLAGS) >> 1]! & flag) !== 0;
  return findNodes(views, ref, apex, hasFlag);
}

/** The nodes that have an RRset of this type. Other nodes are not decoded. */
export function nodesWithType(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
  type: number,
): Generator<ShardNode> {
  return findNodes(
    views,
    ref,
    apex,
    (rrsetRef) => views.u16[(rrsetRef + layout.RRSET_REF_TYPE) >> 1] === type,
  );
}

/**
 * Decodes the nodes of the shard at `ref` that have a wanted type. `isWanted` gets the offset of a
 * node's entry (RRsetRef) for each of its types.
 */
function* findNodes(
  views: TableViews,
  ref: number,
  apex: Uint8Array,
  isWanted: (at: number) => boolean,
): Generator<ShardNode> {
  const { u8, u32 } = views;
  const slotCount = u32[(ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const slots = ref + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  for (let i = 0; i < slotCount; i += 1) {
    const target = u32[(slots + i * layout.SLOT_SIZE + layout.SLOT_TARGET) >> 2]!;
    if (target === 0) continue;
    const node = ref + target;
    let isFound = false;
    for (let n = 0; n < u8[node + layout.NODE_RRSET_COUNT]!; n += 1)
      isFound ||= isWanted(node + layout.NODE_SIZE + n * layout.RRSET_REF_SIZE);
    if (isFound) yield readNode(views, ref, node, apex);
  }
}
