// SPDX-License-Identifier: Apache-2.0
/**
 * Edits any owner of a zone in the table: adds and removes nodes, and the empty non-terminals above
 * them.
 *
 * A shard has its own owners, but not the names below them. The number of a node's children decides
 * whether the node may be removed, or may hide the names below it. Children are counted once per
 * zone, from names alone, and the counts are updated with each edit. So the work of an edit does
 * not grow with the zone.
 *
 * Invariants
 *   W1  A node exists only if it owns something or has children, and always then (layout/table.ts
 *       T3, RFC 4592 §2.2.2).
 *   W2  Edits that change the flags of nodes further down are refused: a cut or a DNAME above other
 *       nodes.
 */

import {
  NODE_FLAG_ALIAS,
  NODE_FLAG_CUT,
  NODE_FLAG_DNAME,
  NODE_FLAG_OCCLUDED,
  NODE_FLAG_WILDCARD_CHILD,
} from "../../../base/layout/gen/enums.ts";
import { NODE_TYPES_MAX } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { hasAutoHint } from "../../../dns/protocol/svcb.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import type { SteeredType } from "../build/zone-nodes.ts";
import type { TableViews } from "../reader.ts";
import { readNames, type ShardNode } from "../shard-nodes.ts";
import { apexKey, type ZoneHeader } from "../table-image.ts";

/** How many nodes lie directly below each, by apexKey; those without any are left out. */
export type ChildCounts = Map<string, number>;

/** What is known of the children in a zone; null until an edit has asked for it. */
export interface Children {
  counts: ChildCounts | null;
}

/** The nodes of a zone while it is edited. */
export interface NodeTree {
  readonly apex: Uint8Array;
  get(owner: Uint8Array): ShardNode | undefined;
  /** Null takes the node out. */
  set(owner: Uint8Array, node: ShardNode | null): void;
  /** Nodes directly below `owner`. */
  children(owner: Uint8Array): number;
}

const CLOSED = NODE_FLAG_CUT | NODE_FLAG_DNAME;
const BY_TYPE = CLOSED | NODE_FLAG_ALIAS;

/** Counts the children of all nodes of a zone. */
export function countChildren(views: TableViews, { shardRefs, apex }: ZoneHeader): ChildCounts {
  const counts: ChildCounts = new Map();
  const top = apexKey(apex);
  let belowApex = 0;
  for (const ref of shardRefs) {
    for (const labels of readNames(views, ref)) {
      if (labels.length === 0) continue;
      const parent = labels.subarray(1 + labels[0]!);
      if (parent.length === 0) {
        belowApex += 1;
        continue;
      }
      const key = apexKey(parent) + top;
      counts.set(key, (counts.get(key) ?? 0) + 1);
    }
  }
  return counts.set(top, belowApex);
}

/** The static records of one owner. */
export type OwnerRecords = Pick<ShardNode, "rrsets" | "signatures">;

const NO_RECORDS: OwnerRecords = { rrsets: new Map(), signatures: [] };

/** Gives an owner these records instead of those it had; false if that needs the whole zone. */
export function putOwner(tree: NodeTree, owner: Uint8Array, records: OwnerRecords): boolean {
  const { rrsets } = records;
  for (const rrset of rrsets.values()) if (hasHints(rrset)) return false;
  const node = tree.get(owner);
  const flags = flagsOf(rrsets, owner.length === tree.apex.length);
  if (node === undefined) {
    if (rrsets.size > 0) addNode(tree, owner, flags, records);
    return true;
  }
  // W2
  if (((flags ^ node.flags) & CLOSED) !== 0 && tree.children(owner) > 0) return false;
  // A steered CNAME sets a flag that no record here stands for.
  if (node.steered.some(({ type }) => type === Type.CNAME)) return false;
  tree.set(owner, { ...node, ...records, flags: (node.flags & ~BY_TYPE) | flags });
  prune(tree, owner);
  return true;
}

/** Gives an owner these steered types instead of those it had; false if they may not fit the zone. */
export function steerOwner(
  tree: NodeTree,
  owner: Uint8Array,
  steered: readonly SteeredType[],
): boolean {
  let nearest = owner;
  while (tree.get(nearest) === undefined) nearest = nearest.subarray(1 + nearest[0]!);
  if ((tree.get(nearest)!.flags & (CLOSED | NODE_FLAG_OCCLUDED)) !== 0) return false;
  if (nearest !== owner) addNode(tree, owner, 0, NO_RECORDS);
  const node = tree.get(owner)!;
  const types = [...node.rrsets.keys(), ...steered.map(({ type }) => type)];
  const isAlias = types.includes(Type.CNAME);
  if (new Set(types).size < types.length || types.length > (isAlias ? 1 : NODE_TYPES_MAX)) {
    return false;
  }
  const flags = (node.flags & ~NODE_FLAG_ALIAS) | (isAlias ? NODE_FLAG_ALIAS : 0);
  tree.set(owner, { ...node, flags, steered });
  prune(tree, owner);
  return true;
}

/** Hints make one owner depend on another. */
function hasHints({ type, rdatas }: RRset): boolean {
  return (type === Type.SVCB || type === Type.HTTPS) && rdatas.some(hasAutoHint);
}

/** As zone-nodes.ts marks them. */
function flagsOf(rrsets: ReadonlyMap<number, RRset>, isApex: boolean): number {
  return (
    (rrsets.has(Type.CNAME) ? NODE_FLAG_ALIAS : 0) |
    (rrsets.has(Type.DNAME) ? NODE_FLAG_DNAME : 0) |
    (rrsets.has(Type.NS) && !isApex ? NODE_FLAG_CUT : 0)
  );
}

/** A new node, with those above it that are not there yet. */
function addNode(tree: NodeTree, owner: Uint8Array, flags: number, records: OwnerRecords): void {
  const parent = owner.subarray(1 + owner[0]!);
  if (tree.get(parent) === undefined) addNode(tree, parent, 0, NO_RECORDS);
  const above = tree.get(parent)!;
  const hidden = (above.flags & (CLOSED | NODE_FLAG_OCCLUDED)) !== 0 ? NODE_FLAG_OCCLUDED : 0;
  tree.set(owner, { name: owner, flags: flags | hidden, ...records, steered: [] });
  if (isWildcard(owner)) {
    tree.set(parent, { ...above, flags: above.flags | NODE_FLAG_WILDCARD_CHILD });
  }
}

/** W1: takes a node out that has nothing any more, and then perhaps the one above it. */
function prune(tree: NodeTree, owner: Uint8Array): void {
  const node = tree.get(owner)!;
  const isEmpty = node.rrsets.size + node.steered.length + node.signatures.length === 0;
  if (!isEmpty || tree.children(owner) > 0) return;
  tree.set(owner, null);
  const parent = owner.subarray(1 + owner[0]!);
  if (isWildcard(owner)) {
    const above = tree.get(parent)!;
    tree.set(parent, { ...above, flags: above.flags & ~NODE_FLAG_WILDCARD_CHILD });
  }
  prune(tree, parent);
}

/** Brings what is known of the children up to an edit. */
export function moveChildren({ counts }: Children, moved: ReadonlyMap<string, number>): void {
  if (counts === null) return;
  for (const [key, by] of moved) {
    const count = (counts.get(key) ?? 0) + by;
    if (count === 0) counts.delete(key);
    else counts.set(key, count);
  }
}

function isWildcard(owner: Uint8Array): boolean {
  return owner[0] === 1 && owner[1] === 0x2a;
}
