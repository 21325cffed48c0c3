// SPDX-License-Identifier: Apache-2.0
/**
 * The draft of a zone while edit-zone.ts edits it, and the edit of one owner in that draft. The
 * draft holds only the changed nodes; all others are read from the table. edit-zone.ts explains
 * "checked" edits (X3).
 */
import { mixHash, nameHash } from "../../../base/common/hash.ts";
import {
  NODE_FLAG_ALIAS,
  NODE_FLAG_CUT,
  NODE_FLAG_DNAME,
  NODE_FLAG_OCCLUDED,
} from "../../../base/layout/gen/enums.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { coveredBy, type RRset } from "../../../dns/zone/records.ts";
import type { SteeredType } from "../build/zone-nodes.ts";
import type { Digest } from "../digest.ts";
import type { TableViews } from "../reader.ts";
import type { ShardNode } from "../shard-nodes.ts";
import { shardOf } from "../slots.ts";
import { apexKey, type ZoneHeader } from "../table-image.ts";
import { wholeNode } from "../zone-records.ts";
import { editRecords, type OwnerEdit } from "./edit-records.ts";
import { type Children, countChildren, type NodeTree, putOwner } from "./edit-tree.ts";
import type { NodeEdit } from "./write-nodes.ts";

export interface ZoneEditInput {
  readonly views: TableViews;
  /** The header of the published zone, which `removed` and `added` refer to. */
  readonly header: ZoneHeader;
  /** Ids of the zone's policies, in its own order. */
  readonly policies: readonly string[];
  /**
   * The records to remove and to add, by owner and type. An unchecked edit has only the PLAIN_TYPES
   * of zone/edit.ts.
   */
  readonly removed: readonly RRset[];
  readonly added: readonly RRset[];
  /**
   * Owners that an edit must not touch: the name servers of the zone. They are given by `apexKey`,
   * which turns any name into a string.
   */
  readonly fixed: ReadonlySet<string>;
  /**
   * The number of children of each node. It is given only for an edit that was already checked,
   * which may then change anything (X3). It is updated if the edit succeeds.
   */
  readonly children?: Children;
  /**
   * Changes of steered types, which are applied after those of the records. They need the numbers
   * of children too, but these `children` do not make the edit a checked one.
   */
  readonly steering?: { readonly edits: readonly SteeringEdit[]; readonly children: Children };
  readonly digest: Digest;
}

export interface SteeringEdit {
  readonly owner: Uint8Array;
  /**
   * All steered types that the owner has from now on. They do not conflict with each other. Empty
   * if it is no longer steered.
   */
  readonly types: readonly SteeredType[];
}

/** A zone while it is edited. */
export interface Draft extends ZoneEditInput {
  /** The new or removed nodes, by the number of their shard and then by `apexKey` of their name. */
  readonly edits: Map<number, Map<string, NodeEdit>>;
  /** The change in the number of each node's children, by apexKey. */
  readonly moved: Map<string, number>;
  ownerCount: number;
  /** The new SOA with its signatures; null if the apex was not edited. */
  soa: readonly RRset[] | null;
}

/** The flags of a zone cut, of a DNAME, and of a node below one of them. */
const OCCLUSION_FLAGS = NODE_FLAG_CUT | NODE_FLAG_DNAME | NODE_FLAG_OCCLUDED;

/** Applies the edit of one owner. Returns false if the whole zone must be rebuilt instead. */
export function editOwner(draft: Draft, edit: OwnerEdit): boolean {
  const { owner } = edit;
  if (draft.fixed.has(apexKey(owner))) return false;

  const isChecked = draft.children !== undefined;
  // A checked edit may find no node: `putOwner` creates it below. An unchecked edit can only create
  // a leaf (`createLeafNode`), and only change a node that passes `isPlainNode`.
  const node = findDraftNode(draft, owner) ?? (isChecked ? null : createLeafNode(draft, owner));
  if (!isChecked && (node === null || !isPlainNode(node))) return false;

  const records = editRecords(node ? [...node.rrsets.values(), ...node.signatures] : [], edit);
  if (records === null) return false;
  const { rrsets, signatures } = records;

  const isApex = owner.length === draft.header.apex.length;
  const soa = rrsets.get(Type.SOA);
  // The apex must have exactly one SOA, and other owners none.
  if (isApex !== (soa !== undefined) || (soa !== undefined && soa.rdatas.length !== 1)) {
    return false;
  }
  if (isApex) draft.soa = [soa!, ...signatures.filter((rrsigs) => coveredBy(rrsigs) === Type.SOA)];

  if (isChecked) return putOwner(createNodeTree(draft), owner, records);
  // An unchecked edit must leave some records. Without them the node is removed or becomes an empty
  // non-terminal. That depends on its children, which are not known here.
  if (rrsets.size === 0) return false;
  setNode(draft, owner, { ...node!, rrsets });
  return true;
}

/** Whether a node is not steered, has no CNAME, and is neither a cut or a DNAME nor below one. */
function isPlainNode({ flags, steered }: ShardNode): boolean {
  return (flags & (OCCLUSION_FLAGS | NODE_FLAG_ALIAS)) === 0 && steered.length === 0;
}

/**
 * The node as the edit has left it so far, or else the published one. Undefined if there is none,
 * or the edit has removed it.
 */
function findDraftNode(draft: Draft, owner: Uint8Array): ShardNode | undefined {
  const edit = draft.edits.get(shardOfOwner(draft, owner))?.get(apexKey(owner));
  return (
    (edit === undefined ? wholeNode(draft.views, draft.header, owner) : edit.node) ?? undefined
  );
}

function setNode(draft: Draft, name: Uint8Array, node: ShardNode | null): void {
  const shard = shardOfOwner(draft, name);
  const edits = draft.edits.get(shard) ?? new Map<string, NodeEdit>();
  draft.edits.set(shard, edits.set(apexKey(name), { name, node }));
}

function shardOfOwner(draft: Draft, owner: Uint8Array): number {
  return shardOf(mixHash(nameHash(owner, 0, owner.length)), draft.header.shardBits);
}

/** A view of the draft as a tree of nodes, across all shards. */
export function createNodeTree(draft: Draft): NodeTree {
  const countChildrenOf = (key: string): number => {
    const { views, header } = draft;
    const children = draft.children ?? draft.steering!.children;
    children.counts ??= countChildren(views, header);
    // The published count, plus the change that this edit has made so far.
    return (children.counts.get(key) ?? 0) + (draft.moved.get(key) ?? 0);
  };
  return {
    apex: draft.header.apex,
    get: (owner) => findDraftNode(draft, owner),
    children: (owner) => countChildrenOf(apexKey(owner)),
    set(owner, node) {
      // 1 if the node is new, −1 if it is removed, and 0 if it is replaced.
      const delta = (node === null ? 0 : 1) - (findDraftNode(draft, owner) === undefined ? 0 : 1);
      setNode(draft, owner, node);
      if (delta !== 0) countNode(draft, owner, delta);
    },
  };
}

/** Counts a node that was added (+1) or removed (−1). */
function countNode(draft: Draft, owner: Uint8Array, delta: number): void {
  draft.ownerCount += delta;
  const parent = apexKey(owner.subarray(1 + owner[0]!));
  draft.moved.set(parent, (draft.moved.get(parent) ?? 0) + delta);
}

/**
 * Creates the node of a new owner, and counts it. Null if the owner is a wildcard, or if its parent
 * is missing, is a cut or a DNAME, or is below one.
 */
function createLeafNode(draft: Draft, owner: Uint8Array): ShardNode | null {
  // A wildcard (the label `*`, 0x2a) would change the flags of its parent.
  if (owner[0] === 1 && owner[1] === 0x2a) return null;
  const parent = owner.subarray(1 + owner[0]!);
  const parentNode = findDraftNode(draft, parent);
  if (parentNode === undefined || (parentNode.flags & OCCLUSION_FLAGS) !== 0) return null;
  countNode(draft, owner, 1);
  return { name: owner, flags: 0, rrsets: new Map(), signatures: [], steered: [] };
}
