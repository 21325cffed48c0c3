// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a zone shard (a hash table of some of a zone's names) from decoded nodes, for edits and
 * for signing. A node is one name with its records. This file is the inverse of shard-nodes.ts.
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
  /** The ids of the zone's policies, in its own order. */
  readonly policies: readonly string[];
  readonly digest: Digest;
}

/** The new node of a name; null if it is removed. */
export interface NodeEdit {
  readonly name: Uint8Array;
  readonly node: ShardNode | null;
}

/**
 * Applies edits, at most one for each name, to the shard at `ref`. The new nodes are written as a
 * small shard of their own, and are spliced between copies of the others. If that fails, all nodes
 * are decoded and written again.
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
  // Only a fault has a `key`.
  if ("key" in added) return added;

  const dropped = edits.map(({ name }) => name);
  const spliced = spliceShard({ views, ref, apex, dropped, added: added.octets, digest });
  if (spliced !== null) return spliced;

  // The nodes are keyed by `apexKey`, which turns any name into a string.
  const others = readShard(views, ref, apex);
  for (const name of dropped) others.delete(apexKey(name));
  return writeShard(target, [...others.values(), ...nodes]);
}

/**
 * Writes a shard of exactly these nodes. It converts them to the flat arrays that `buildShard`
 * takes (ZoneNodes of zone-nodes.ts).
 */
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

  // The lists of steered types. `nodes.steered` has an index into it for each node; the empty list
  // 0 means "not steered".
  const steeredKinds: (readonly SteeredType[])[] = [[]];
  // The nodes have their flags already, so `apex` and `parent` are not needed. The "pools" are the
  // buffers that hold the names.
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
    // An owner of records keeps its number from the index. The nodes without records follow, and
    // the name of each is a pool of its own. For the first of them `push` returns 2, so it gets the
    // number `owners` and pool 1.
    const node = owner >= 0 ? owner : owners + nodes.pools.push(name) - 2;
    if (owner < 0) nodes.poolNumber[node - owners] = node - owners + 1;
    nodes.at[node] = owner >= 0 ? index.ownerAt[owner]! : 0;
    nodes.size[node] = name.length;
    nodes.hash[node] = hash;
    nodes.mixed[node] = mixHash(hash);
    nodes.flags[node] = flags;
    // `hinted` are the static SVCB or HTTPS RRsets that have signatures for each of their possible
    // hints. These signatures are stored like those of steered types.
    const types = hinted === undefined ? steered : [...steered, ...hinted];
    if (types.length > 0) nodes.steered[node] = steeredKinds.push(types) - 1;
  }
  return buildShard({ zone, index, digest }, nodes);
}
