// SPDX-License-Identifier: Apache-2.0
/**
 * Edits any owner of a zone in the table: adds and removes nodes, and the empty non-terminals above
 * them.
 *
 * A node is a name of the zone, stored in the shard that its hash chooses. So a shard does not show
 * which names are below its nodes. But the number of a node's children decides whether the node may
 * be removed, or may become a zone cut or a DNAME. Children are counted once per zone, from names
 * alone, and the counts are updated with each edit. So the work of an edit does not grow with the
 * zone.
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

/**
 * The number of nodes directly below each node, by `apexKey`, which turns any name into a string.
 * Nodes without children are left out, except the apex.
 */
export type ChildCounts = Map<string, number>;

/** The child counts of a zone; null until an edit first needs them. */
export interface Children {
  counts: ChildCounts | null;
}

/** The nodes of a zone while it is edited. */
export interface NodeTree {
  readonly apex: Uint8Array;
  get(owner: Uint8Array): ShardNode | undefined;
  /** A null `node` removes it. */
  set(owner: Uint8Array, node: ShardNode | null): void;
  /** The number of nodes directly below `owner`. */
  children(owner: Uint8Array): number;
}

/** A zone cut or a DNAME hides the names below it. Those have NODE_FLAG_OCCLUDED. */
const OCCLUDING_FLAGS = NODE_FLAG_CUT | NODE_FLAG_DNAME;
/**
 * The flags that follow from a node's own types. NODE_FLAG_ALIAS means a CNAME, not an ALIAS
 * record.
 */
const FLAGS_FROM_TYPES = OCCLUDING_FLAGS | NODE_FLAG_ALIAS;

/** Counts the children of all nodes of a zone. */
export function countChildren(views: TableViews, { shardRefs, apex }: ZoneHeader): ChildCounts {
  const counts: ChildCounts = new Map();
  const apexSuffix = apexKey(apex);
  let belowApex = 0;
  for (const ref of shardRefs) {
    for (const labels of readNames(views, ref)) {
      // The labels are relative to the apex, so the apex itself has none.
      if (labels.length === 0) continue;
      const parent = labels.subarray(1 + labels[0]!);
      if (parent.length === 0) {
        belowApex += 1;
        continue;
      }
      const key = apexKey(parent) + apexSuffix;
      counts.set(key, (counts.get(key) ?? 0) + 1);
    }
  }
  return counts.set(apexSuffix, belowApex);
}

/** The static records of one owner. */
export type OwnerRecords = Pick<ShardNode, "rrsets" | "signatures">;

const NO_RECORDS: OwnerRecords = { rrsets: new Map(), signatures: [] };

/**
 * Replaces the records of an owner. Returns false if the whole zone must be rebuilt instead: for
 * `auto` hints, for a changed cut or DNAME above other nodes, and for an owner with a steered
 * CNAME.
 */
export function putOwner(tree: NodeTree, owner: Uint8Array, records: OwnerRecords): boolean {
  const { rrsets } = records;
  for (const rrset of rrsets.values()) if (hasHints(rrset)) return false;

  const node = tree.get(owner);
  const flags = flagsFromTypes(rrsets, owner.length === tree.apex.length);
  if (node === undefined) {
    if (rrsets.size > 0) addNode(tree, owner, flags, records);
    return true;
  }

  // Adding or removing a cut or a DNAME would change the flags of the nodes below (W2).
  if (((flags ^ node.flags) & OCCLUDING_FLAGS) !== 0 && tree.children(owner) > 0) return false;
  // A steered CNAME sets NODE_FLAG_ALIAS, which the static records cannot reproduce.
  if (node.steered.some(({ type }) => type === Type.CNAME)) return false;

  tree.set(owner, { ...node, ...records, flags: (node.flags & ~FLAGS_FROM_TYPES) | flags });
  pruneEmptyNodes(tree, owner);
  return true;
}

/**
 * Replaces the steered types of an owner: those that a policy answers for. Returns false if they
 * may conflict with the zone's other data.
 */
export function steerOwner(
  tree: NodeTree,
  owner: Uint8Array,
  steered: readonly SteeredType[],
): boolean {
  // The closest existing node at or above the owner. It must be neither a cut or a DNAME, nor below
  // one.
  let nearest = owner;
  while (tree.get(nearest) === undefined) nearest = nearest.subarray(1 + nearest[0]!);
  if ((tree.get(nearest)!.flags & (OCCLUDING_FLAGS | NODE_FLAG_OCCLUDED)) !== 0) return false;

  // The owner has no node yet. It gets one without flags.
  if (nearest !== owner) addNode(tree, owner, 0, NO_RECORDS);
  const node = tree.get(owner)!;
  const types = [...node.rrsets.keys(), ...steered.map(({ type }) => type)];
  const hasCname = types.includes(Type.CNAME);
  // A type must not be both static and steered. A CNAME must be alone, and any other node has at
  // most NODE_TYPES_MAX types.
  if (new Set(types).size < types.length || types.length > (hasCname ? 1 : NODE_TYPES_MAX)) {
    return false;
  }

  const flags = (node.flags & ~NODE_FLAG_ALIAS) | (hasCname ? NODE_FLAG_ALIAS : 0);
  tree.set(owner, { ...node, flags, steered });
  pruneEmptyNodes(tree, owner);
  return true;
}

/**
 * Whether an SVCB or HTTPS RRset has `auto` address hints. They are taken from the target, and so
 * make one owner depend on another.
 */
function hasHints({ type, rdatas }: RRset): boolean {
  return (type === Type.SVCB || type === Type.HTTPS) && rdatas.some(hasAutoHint);
}

/** The flags that follow from a node's types, as zone-nodes.ts sets them. */
function flagsFromTypes(rrsets: ReadonlyMap<number, RRset>, isApex: boolean): number {
  return (
    (rrsets.has(Type.CNAME) ? NODE_FLAG_ALIAS : 0) |
    (rrsets.has(Type.DNAME) ? NODE_FLAG_DNAME : 0) |
    (rrsets.has(Type.NS) && !isApex ? NODE_FLAG_CUT : 0)
  );
}

/** Adds a node, and any missing empty non-terminals above it. */
function addNode(tree: NodeTree, owner: Uint8Array, flags: number, records: OwnerRecords): void {
  const parent = owner.subarray(1 + owner[0]!);
  if (tree.get(parent) === undefined) addNode(tree, parent, 0, NO_RECORDS);
  const parentNode = tree.get(parent)!;
  const occluded =
    (parentNode.flags & (OCCLUDING_FLAGS | NODE_FLAG_OCCLUDED)) !== 0 ? NODE_FLAG_OCCLUDED : 0;
  tree.set(owner, { name: owner, flags: flags | occluded, ...records, steered: [] });
  if (isWildcard(owner)) {
    tree.set(parent, { ...parentNode, flags: parentNode.flags | NODE_FLAG_WILDCARD_CHILD });
  }
}

/** Removes a node that has no data and no children, and then tries its parent (W1). */
function pruneEmptyNodes(tree: NodeTree, owner: Uint8Array): void {
  const node = tree.get(owner)!;
  const isEmpty = node.rrsets.size + node.steered.length + node.signatures.length === 0;
  if (!isEmpty || tree.children(owner) > 0) return;

  tree.set(owner, null);
  const parent = owner.subarray(1 + owner[0]!);
  if (isWildcard(owner)) {
    const parentNode = tree.get(parent)!;
    tree.set(parent, { ...parentNode, flags: parentNode.flags & ~NODE_FLAG_WILDCARD_CHILD });
  }
  pruneEmptyNodes(tree, parent);
}

/** Applies an edit's changes to the child counts. */
export function updateChildCounts({ counts }: Children, deltas: ReadonlyMap<string, number>): void {
  if (counts === null) return;
  for (const [key, delta] of deltas) {
    const count = (counts.get(key) ?? 0) + delta;
    if (count === 0) counts.delete(key);
    else counts.set(key, count);
  }
}

/** Whether the first label is `*` (0x2a). */
function isWildcard(owner: Uint8Array): boolean {
  return owner[0] === 1 && owner[1] === 0x2a;
}
