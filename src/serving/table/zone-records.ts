// SPDX-License-Identifier: Apache-2.0
/**
 * Reads all records of a zone from the table: for transfers, dumps and differences.
 *
 * The table always has the data that is served, whatever its source, so no second copy is kept for
 * these purposes. A zone is stored in "shards", hash tables of its names ("nodes"), and its NSEC3
 * records in "denial segments". One shard at a time is unpacked: a zone of a million records needs
 * a few hundred kilobytes. "Steered" types, which a policy answers for, have no records there.
 */

import { mixHash, nameHash } from "../../base/common/hash.ts";
import { SEGMENT_LENGTH } from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { readPolicyIdsIfAlias, restoreAliasNode } from "./alias-nodes.ts";
import { findNsec3ByOwner, readDenial } from "./denial-entries.ts";
import { findZoneHeader } from "./find-zone.ts";
import { readOverflow } from "./overflow.ts";
import { type TableViews, viewsOf } from "./reader.ts";
import { readShard, readShardNode, type ShardNode } from "./shard-nodes.ts";
import { shardOf } from "./slots.ts";
import { readZoneHeader, sourceOf, type ZoneHeader } from "./table-image.ts";

/** The fields of a zone header that locate its records. */
export type ZonePlace = Pick<ZoneHeader, "apex" | "shardRefs" | "shardBits" | "denialRefs"> & {
  /**
   * An ALIAS is stored as a steered type whose policy id encodes its target. With the ids of the
   * zone's policies here, it is read back as an ALIAS record.
   */
  readonly aliases?: readonly string[] | undefined;
};

/**
 * The static RRsets of a zone in the order of the table. Steered ones are not among them. Of the
 * RRSIGs of an owner there is an RRset for each type that they cover, since each has its own TTL.
 */
export function* readZoneRRsets(views: TableViews, zone: ZonePlace): Generator<RRset> {
  for (const ref of zone.shardRefs) yield* shardRRsets(views, ref, zone);
  for (const ref of zone.denialRefs) yield* readDenial(views, ref, zone.apex);
}

/**
 * Like `readZoneRRsets`, for a slow reader. The segments are copied right away, which is far
 * quicker than decoding them. The RRsets are then decoded from the copies, so the table may change
 * meanwhile.
 */
export function copiedRRsets(views: TableViews, zone: ZonePlace): Iterable<RRset> {
  const copyOf = (ref: number): TableViews =>
    viewsOf(views.u8.slice(ref, ref + views.u32[(ref + SEGMENT_LENGTH) >> 2]!));
  const apex = zone.apex.slice();
  const shards = Array.from(zone.shardRefs, copyOf);
  const denials = Array.from(zone.denialRefs, copyOf);
  return (function* () {
    for (const copy of shards) yield* shardRRsets(copy, 0, { apex, aliases: zone.aliases });
    for (const copy of denials) yield* readDenial(copy, 0, apex);
  })();
}

function* shardRRsets(
  views: TableViews,
  ref: number,
  { apex, aliases }: Pick<ZonePlace, "apex" | "aliases">,
): Generator<RRset> {
  for (const node of readShard(views, ref, apex).values()) {
    yield* restoreAliasNode(node, aliases).rrsets.values();
    yield* node.signatures;
  }
}

/** The node of an owner, given in lower case; null if the zone has none. */
export function zoneNode(views: TableViews, zone: ZonePlace, owner: Uint8Array): ShardNode | null {
  const node = readShardNode(views, zone.shardRefs[ownerShard(zone, owner)]!, zone.apex, owner);
  return node && restoreAliasNode(node, zone.aliases);
}

/**
 * Like `zoneNode`, including the "overflow": the records of an RRset that no answer has room for,
 * and that are stored apart.
 */
export function wholeNode(views: TableViews, zone: ZonePlace, owner: Uint8Array): ShardNode | null {
  const ref = zone.shardRefs[ownerShard(zone, owner)]!;
  const node = readShardNode(views, ref, zone.apex, owner);
  if (node === null) return null;

  const rrsets = new Map(node.rrsets);
  for (const overflow of readOverflow(views, ref, zone.apex)) {
    // The part of the same RRset that fits into an answer, and is stored at the node.
    const atNode = equalName(overflow.owner, owner) ? rrsets.get(overflow.type) : undefined;
    if (atNode)
      rrsets.set(overflow.type, {
        ...atNode,
        rdatas: [...atNode.rdatas, ...overflow.rdatas],
      });
  }
  return restoreAliasNode({ ...node, rrsets }, zone.aliases);
}

/** All static RRsets of one owner, with its signatures and its NSEC3. */
export function ownerRRsets(views: TableViews, zone: ZonePlace, owner: Uint8Array): RRset[] {
  const node = wholeNode(views, zone, owner);
  const ofNode = node === null ? [] : [...node.rrsets.values(), ...node.signatures];
  return [...ofNode, ...findNsec3ByOwner(views, zone, owner)];
}

/** The number of the shard that has the apex, and so the SOA. */
export function apexShard(zone: Pick<ZonePlace, "apex" | "shardBits">): number {
  return ownerShard(zone, zone.apex);
}

export function ownerShard({ shardBits }: Pick<ZonePlace, "shardBits">, owner: Uint8Array): number {
  return shardOf(mixHash(nameHash(owner, 0, owner.length)), shardBits);
}

/** The header of a zone in the table of `root`; null if it is not there, or has no data. */
export function servedZone(views: TableViews, root: number, apex: Uint8Array): ZoneHeader | null {
  const ref = findZoneHeader(views, root, apex);
  const header = ref === 0 ? null : readZoneHeader(views, ref);
  return header === null || header.negativeSoa.length === 0 ? null : header;
}

/**
 * Like `servedZone`, without what Azimuth has added by signing: the zone that operators read and
 * change.
 */
export function sourceZone(
  views: TableViews,
  root: number,
  apex: Uint8Array,
): (ZoneHeader & ZonePlace) | null {
  const header = servedZone(views, root, apex);
  // The ids of the zone's policies if any of them is that of an ALIAS. Readers need them to restore
  // those records.
  const aliases = header && readPolicyIdsIfAlias(views, root, header.policies);
  return aliases ? { ...sourceOf(header), aliases } : header && sourceOf(header);
}

/** The SOA of a zone with data. */
export function zoneSoa(views: TableViews, zone: ZonePlace): RRset {
  return zoneNode(views, zone, zone.apex)!.rrsets.get(Type.SOA)!;
}
