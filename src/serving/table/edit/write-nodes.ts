// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a zone shard from decoded nodes, for edits and for signing. It is the inverse of
 * shard-nodes.ts.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { mixHash, nameHash } from "../../../base/common/hash.ts";
import { indexZone } from "../../../dns/zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../../dns/zone/records.ts";
import { buildShard } from "../build/build-shard.ts";
import type { BuiltSegment } from "../build/writer.ts";
import type { SteeredType, ZoneNodes } from "../build/zone-nodes.ts";
import type { Digest } from "../digest.ts";
import type { TableViews } from "../reader.ts";
import { readShard, type ShardNode } from "../shard-nodes.ts";
import { apexKey } from "../table-image.ts";
import { spliceShard } from "./splice-shard.ts";

/** The zone that a shard is written for. */
export interface ShardTarget {
  readonly apex: Uint8Array;
  readonly policies: readonly string[];
  readonly digest: Digest;
}

/** The new node of a name; null if it is removed. */
export interface NodeEdit {
  readonly name: Uint8Array;
  readonly node: ShardNode | null;
}

/**
 * Applies edits, at most one for each name, to the shard at `ref`. It splices if it can, and else
 * rebuilds the shard.
 */
export function editShard(
  target: ShardTarget,
  views: TableViews,
  ref: number,
  edits: readonly NodeEdit[],
): BuiltSegment | Fault {
  const { apex, digest } = target;
  const nodes = edits.flatMap(({ node }) => node ?? []);
  const added = writeShard(target, nodes);
  if ("key" in added) return added;

  const dropped = edits.map(({ name }) => name);
  const spliced = spliceShard({ views, ref, apex, dropped, added: added.octets, digest });
  if (spliced !== null) return spliced;

  const others = readShard(views, ref, apex);
  for (const name of dropped) others.delete(apexKey(name));
  return writeShard(target, [...others.values(), ...nodes]);
}

export function writeShard(
  { apex, policies, digest }: ShardTarget,
  list: readonly ShardNode[],
): BuiltSegment | Fault {
  const rrsets: RRset[] = [];
  for (const node of list) {
    for (const rrset of node.rrsets.values()) rrsets.push(rrset);
    for (const rrset of node.signatures) rrsets.push(rrset);
  }

  const zone = zoneOfRRsets(apex, rrsets);
  const index = indexZone(zone);
  const owners = index.ownerCount;

  const steeredKinds: (readonly SteeredType[])[] = [[]];
  const nodes: ZoneNodes = {
    count: list.length,
    owners,
    apex: -1,
    at: new Uint32Array(list.length),
    size: new Uint8Array(list.length),
    hash: new Int32Array(list.length),
    mixed: new Uint32Array(list.length),
    parent: new Int32Array(0),
    flags: new Uint8Array(list.length),
    pools: [zone.octets],
    poolNumber: new Uint32Array(list.length),
    steered: new Uint32Array(list.length),
    steeredKinds,
    policies,
  };

  for (const { name, flags, steered, hinted } of list) {
    const hash = nameHash(name, 0, name.length);
    const owner = index.findHashed(hash, name, 0, name.length);
    // A node without records is numbered after the owners, and its name is a pool of its own.
    const node = owner >= 0 ? owner : owners + nodes.pools.push(name) - 2;
    if (owner < 0) nodes.poolNumber[node - owners] = node - owners + 1;
    nodes.at[node] = owner >= 0 ? index.ownerAt[owner]! : 0;
    nodes.size[node] = name.length;
    nodes.hash[node] = hash;
    nodes.mixed[node] = mixHash(hash);
    nodes.flags[node] = flags;
    const types = hinted === undefined ? steered : [...steered, ...hinted];
    if (types.length > 0) nodes.steered[node] = steeredKinds.push(types) - 1;
  }
  return buildShard({ zone, index, digest }, nodes);
}
