// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the unsigned zone that is to be signed, the "source". Each of its shards is either freshly
 * built, or unchanged and read from the published table.
 *
 * A walk over all nodes reads their octets in place. Only nodes that are signed are decoded into
 * objects.
 */
import { mixHash, nameHash } from "../../base/common/hash.ts";
import * as enums from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { concat } from "../../dns/protocol/message.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { type BuiltZone, shardOctets } from "../table/build/build-zone.ts";
import { DIGEST_SIZE, equalDigests } from "../table/digest.ts";
import { listNodesNotIn } from "../table/edit/splice-shard.ts";
import { builtZoneFromTable, type ZoneInTable } from "../table/kept-zone.ts";
import { readOverflow } from "../table/overflow.ts";
import { segmentLength, type TableViews, viewsOf } from "../table/reader.ts";
import { labelsAt, readNames, readNode, type ShardNode } from "../table/shard-nodes.ts";
import { shardOf } from "../table/slots.ts";
import { sourceOf } from "../table/table-image.ts";
import { wholeNode } from "../table/zone-records.ts";
import { refuseSigning } from "./refusal.ts";

export type { ZoneInTable };

export interface Source {
  /** The zone that is to be signed, as the builder has made it. */
  readonly built: BuiltZone;
  /**
   * The published version of the source. It supplies the shards for which `built` has no octets.
   */
  readonly kept: ZoneInTable | null;
}

/** The location of a segment: a memory and the offset in it. */
export interface Place {
  readonly views: TableViews;
  readonly ref: number;
}

/** With a null `built`, the published source is signed again. */
export function openSource(built: BuiltZone | null, published: ZoneInTable | null): Source {
  // The header of a zone that Azimuth has signed refers to a second header, that of its source.
  const kept = published && { ...published, header: sourceOf(published.header) };
  if (built !== null) return { built, kept };
  if (kept === null) refuseSigning("TABLE_REFERENCE", "there is no zone to sign");
  return { built: builtZoneFromTable(kept), kept };
}

export const shardCount = ({ built }: Source): number => 1 << built.shardBits;

/** Whether the shard is unchanged: the published source has one with the same digest. */
export function isShardKept({ built, kept }: Source, shard: number): boolean {
  if (kept?.header.shardBits !== built.shardBits) return false;
  const offset = shard * DIGEST_SIZE;
  return equalDigests(built.shards.digests, offset, kept.header.shardDigests, offset);
}

export function locateSourceShard(source: Source, shard: number): Place {
  const { built, kept } = source;
  if (isShardKept(source, shard))
    return { views: kept!.views, ref: kept!.header.shardRefs[shard]! };

  const octets = shardOctets(built.shards, shard);
  // A shard without octets must be in the published source. If it is not, the zone was built
  // against another table.
  if (octets.length > 0) return { views: viewsOf(octets), ref: 0 };
  const apex = nameToText(built.apex);
  refuseSigning("TABLE_REFERENCE", `shard ${shard} of ${apex} was built upon another table`);
}

export function octetsAt({ views, ref }: Place): Uint8Array {
  return views.u8.subarray(ref, ref + segmentLength(views, ref));
}

export function shardOfName({ built }: Source, name: Uint8Array): number {
  return shardOf(mixHash(nameHash(name, 0, name.length)), built.shardBits);
}

const NO_REFS = new Uint32Array(0);

/** `name` is in lower case, and at or below the apex. */
export function findSourceNode(source: Source, name: Uint8Array): ShardNode | null {
  const { views, ref } = locateSourceShard(source, shardOfName(source, name));
  const { apex } = source.built;
  // The shard is searched as if it were a zone with only this shard.
  const shardRefs = Uint32Array.of(ref);
  return wholeNode(views, { apex, shardRefs, shardBits: 0, denialRefs: NO_REFS }, name);
}

/** `findPublished` is called only if the shard of the apex is unchanged. */
export function hasZonemd(built: BuiltZone, findPublished: () => ZoneInTable | null): boolean {
  const shard = shardOfName({ built, kept: null }, built.apex);
  const isKept = shardOctets(built.shards, shard).length === 0;
  const source = openSource(built, isKept ? findPublished() : null);
  if (isKept && !isShardKept(source, shard)) return false;
  return findSourceNode(source, built.apex)?.rrsets.has(Type.ZONEMD) === true;
}

/** Calls `visit` with the offset of each node of a shard. */
export function forEachNode({ views: { u32 }, ref }: Place, visit: (node: number) => void): void {
  // A shard is a hash table. Each slot has the offset of a node within the shard, or 0 if it is
  // free.
  const head = ref + layout.SEGMENT_SIZE;
  const first = head + layout.ZONE_SHARD_SIZE;
  const end = first + u32[(head + layout.ZONE_SHARD_SLOT_COUNT) >> 2]! * layout.SLOT_SIZE;
  for (let slot = first; slot < end; slot += layout.SLOT_SIZE) {
    const target = u32[(slot + layout.SLOT_TARGET) >> 2]!;
    if (target !== 0) visit(ref + target);
  }
}

export const flagsAt = ({ u16 }: TableViews, node: number): number =>
  u16[(node + layout.NODE_FLAGS) >> 1]!;

/** The number of types at a node, steered ones included. */
export const typeCountAt = ({ u8 }: TableViews, node: number): number =>
  u8[node + layout.NODE_RRSET_COUNT]!;

/** The labels of a node in front of the apex, as a view into the table. */
export function readRelativeLabels(views: TableViews, node: number): Uint8Array {
  const offset = labelsAt(views, node);
  return views.u8.subarray(offset, offset + views.u8[node + layout.NODE_OWNER_SIZE]!);
}

/**
 * The offset of the node's entry `i`. Each type of a node has one entry, with the type, its flags,
 * and the offset of its RRset.
 */
const rrsetRefAt = (node: number, i: number): number =>
  node + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;

/** Whether the zone is the authority for this type at a node with these flags (RFC 4035 §2.2). */
export function isAuthoritative(flags: number, type: number): boolean {
  if ((flags & enums.NODE_FLAG_OCCLUDED) !== 0) return false;
  return (flags & enums.NODE_FLAG_CUT) === 0 || type === Type.DS;
}

/**
 * The nodes of a shard whose answers depend on the client: they are steered, or have SVCB or HTTPS
 * address hints that follow steering.
 */
export function listTailoredNodes(source: Source, shard: number): ShardNode[] {
  const place = locateSourceShard(source, shard);
  const { views } = place;
  const nodes: ShardNode[] = [];
  forEachNode(place, (node) => {
    let flags = 0;
    for (let i = typeCountAt(views, node) - 1; i >= 0; i -= 1) {
      flags |= views.u16[(rrsetRefAt(node, i) + layout.RRSET_REF_FLAGS) >> 1]!;
    }
    if ((flags & (enums.RRSET_FLAG_STEERED | enums.RRSET_FLAG_HINTS)) === 0) return;
    nodes.push(readNode(views, place.ref, node, source.built.apex));
  });
  return nodes;
}

/** The largest TTL among a shard's static RRsets that get signatures, except those of the apex. */
export function findLargestTtlInShard(place: Place): number {
  const { views } = place;
  const { u8, u16, u32 } = views;
  let largest = 0;
  forEachNode(place, (node) => {
    const flags = flagsAt(views, node);
    if ((flags & enums.NODE_FLAG_APEX) !== 0) return;
    for (let i = typeCountAt(views, node) - 1; i >= 0; i -= 1) {
      const ref = rrsetRefAt(node, i);
      if ((u16[(ref + layout.RRSET_REF_FLAGS) >> 1]! & enums.RRSET_FLAG_STEERED) !== 0) continue;
      if (!isAuthoritative(flags, u16[(ref + layout.RRSET_REF_TYPE) >> 1]!)) continue;
      // The first record of the RRset. Its TTL follows 6 octets: a pointer to the owner, the type
      // and the class.
      const first = place.ref + u32[(ref + layout.RRSET_REF_DATA) >> 2]! + layout.RRSET_SIZE;
      largest = Math.max(largest, get32(u8, first + 6));
    }
  });
  return largest;
}

/**
 * The names whose nodes differ between a shard and its published version. A name may appear twice.
 */
export function listChangedNames(source: Source, shard: number): Uint8Array[] {
  const { apex } = source.built;
  const { views: table, header } = source.kept!;
  const before = octetsAt({ views: table, ref: header.shardRefs[shard]! });
  // Both versions are put into one memory, the published one first, because `listNodesNotIn`
  // compares within one.
  const views = viewsOf(concat([before, octetsAt(locateSourceShard(source, shard))]));
  const refs = [0, before.length];

  // The records of an RRset that is larger than a message are stored outside their node, in the
  // shard's "overflow". Comparing nodes would miss them, so in a shard with overflow all names
  // count as changed.
  const hasOverflow = refs.some((ref) => readOverflow(views, ref, apex).length > 0);
  // Each version gives the names of the nodes that the other version lacks, or has with other
  // octets.
  const labels = refs.flatMap((ref, i) =>
    hasOverflow
      ? [...readNames(views, ref)]
      : listNodesNotIn(views, ref, refs[1 - i]!).map((node) => readRelativeLabels(views, node)),
  );
  return labels.map((relative) => concat([relative, apex]));
}
