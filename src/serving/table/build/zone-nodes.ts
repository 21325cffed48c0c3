// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the nodes of a zone for the table builder: every owner, every empty non-terminal above one,
 * and every steered owner, with the flags that a lookup needs on its way down. An owner is
 * "steered" if a policy answers for some of its types. It need not have records.
 *
 * Nodes are numbers and not objects: a node is an index into flat arrays, since making a million
 * objects would take longer than building the whole table. Owners of records keep the numbers of
 * the ZoneIndex, and the nodes without records follow. No name is copied: that of an empty
 * non-terminal is a suffix of a name below it.
 *
 * Invariants
 *   N1  The parent of every node but the apex is a node (layout/table.ts T3, RFC 8020).
 *   N2  Flags depend on the set of nodes and types alone, not on their order.
 *
 * RFC 4592 §2.2.2 empty non-terminals; RFC 1034 §4.2.1 cuts; RFC 6672 §2.3 below a DNAME.
 */

import { assert } from "../../../base/common/assert.ts";
import { mixHash, nameHash } from "../../../base/common/hash.ts";
import { scratchWords } from "../../../base/common/slab.ts";
import {
  NODE_FLAG_ALIAS,
  NODE_FLAG_APEX,
  NODE_FLAG_CUT,
  NODE_FLAG_DNAME,
  NODE_FLAG_OCCLUDED,
  NODE_FLAG_WILDCARD_CHILD,
} from "../../../base/layout/gen/enums.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import type { ZoneIndex } from "../../../dns/zone/owner-index.ts";
import { recordType } from "../../../dns/zone/records.ts";
import {
  indexSteered,
  type Steered,
  type SteeredIndex,
  type SteeredKind,
} from "../../../dns/zone/steered.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";

/** A type of an owner that takes its answer from a policy. */
export interface SteeredType {
  readonly type: number;
  /** An index into `ZoneNodes.policies`, or NO_POLICY. */
  readonly policy: number;
  /**
   * In a zone that Azimuth has signed: the signatures of all "variants", the RRsets that this type
   * can give (variants.ts).
   */
  readonly signed?: Uint8Array;
}

/**
 * The `policy` of an entry that is not steered. It only carries the signed variants of a static
 * SVCB or HTTPS RRset whose address hints are filled in for each answer.
 */
export const NO_POLICY = -1;

/** All nodes of one zone; arrays are longer than `count`. */
export interface ZoneNodes {
  count: number;
  /** The number of owners of records. They are the first nodes. */
  readonly owners: number;
  /** The number of the apex's node. */
  readonly apex: number;
  /** Offset and size of a node's name in namePoolOf(node). */
  at: Uint32Array;
  size: Uint8Array;
  /** Name hash, and the same spread by mixHash. */
  hash: Int32Array;
  mixed: Uint32Array;
  /** Number of the parent; −1 for the apex. */
  parent: Int32Array;
  /** NODE_FLAG_ bits. */
  flags: Uint8Array;
  /**
   * The buffers that hold the names. Pool 0 is that of the zone, with the names of the owners of
   * records. Pool 1, if there is one, has the names of the steered owners.
   */
  readonly pools: Uint8Array[];
  /** The index in `pools` of the name of node `owners + i`. */
  poolNumber: Uint32Array;
  /** For each node an index into `steeredKinds`. Nodes beyond its end are not steered. */
  readonly steered: Uint32Array;
  /** Lists of steered types, each sorted by type. The first one is empty. */
  readonly steeredKinds: readonly (readonly SteeredType[])[];
  /** Ids of the policies that the zone uses, sorted. */
  readonly policies: readonly string[];
}

/** The buffer that holds the name of `node`. */
export function namePoolOf(
  nodes: { owners: number; pools: readonly Uint8Array[]; poolNumber: Uint32Array },
  node: number,
): Uint8Array {
  return nodes.pools[node < nodes.owners ? 0 : nodes.poolNumber[node - nodes.owners]!]!;
}

/**
 * Gathers the nodes of a zone. The apex must own records, and steered owners must be at or below
 * it.
 */
export function gatherNodes(
  zone: ZoneValue,
  index: ZoneIndex,
  steeredOwners: Steered,
  makeWords: (length: number) => Uint32Array = scratchWords,
): ZoneNodes {
  const apex = index.find(zone.apex, 0, zone.apex.length);
  assert(apex >= 0, "the apex of a checked zone owns records");
  const steered = indexSteered(steeredOwners);
  const nodes = createNodes(zone, index, apex, steered, makeWords);
  const extras = createExtras(steered.count);

  const { starts, kindOf } = steered;
  // First the steered owners get their nodes. A "kind" is a list of steered types that owners
  // share.
  for (let owner = 0; owner < steered.count; owner += 1) {
    // `steeredKinds` has an empty list in front, for "not steered", so its indices are one higher.
    const kind = kindOf[owner]! + 1;
    if (nodes.steeredKinds[kind]!.length === 0) continue;
    const nameAt = starts[owner]!;
    // Pool 1 has the names of the steered owners.
    nodes.steered[ensureNode(nodes, index, extras, 1, nameAt, starts[owner + 1]! - nameAt)] = kind;
  }

  linkParents(nodes, index, extras, zone.apex.length);
  markTypes(nodes, zone, index);
  markOccluded(nodes);
  return nodes;
}

/**
 * Lists the types of a kind of steered owner, sorted. `policyOf` gives a policy's index in the
 * zone's list.
 */
export function listSteeredTypes(
  kind: SteeredKind,
  policyOf: (id: string) => number,
): SteeredType[] {
  return kind
    .flatMap(({ types, policy }) => types.map((type) => ({ type, policy: policyOf(policy) })))
    .sort((a, b) => a.type - b.type);
}

function createNodes(
  zone: ZoneValue,
  index: ZoneIndex,
  apex: number,
  steered: SteeredIndex,
  makeWords: (length: number) => Uint32Array,
): ZoneNodes {
  const owners = index.ownerCount;
  // 64 is spare room for empty non-terminals. `growNodes` adds more.
  const capacity = owners + steered.count + 64;
  const policies = [...new Set(steered.kinds.flat().map(({ policy }) => policy))].sort();
  const numbers = new Map(policies.map((id, i) => [id, i]));
  const makeOctets = (length: number): Uint8Array => {
    const { buffer, byteOffset } = makeWords(Math.ceil(length / 4));
    return new Uint8Array(buffer, byteOffset, length);
  };

  const hashes = makeWords(capacity);
  const nodes: ZoneNodes = {
    count: owners,
    owners,
    apex,
    at: makeWords(capacity),
    size: makeOctets(capacity),
    hash: new Int32Array(hashes.buffer, hashes.byteOffset, capacity),
    mixed: makeWords(capacity),
    parent: new Int32Array(capacity),
    flags: makeOctets(capacity),
    pools: steered.count === 0 ? [zone.octets] : [zone.octets, steered.octets],
    poolNumber: makeWords(capacity - owners),
    steered: makeWords(steered.count === 0 ? 0 : owners + steered.count),
    steeredKinds: [
      [],
      ...steered.kinds.map((kind) => listSteeredTypes(kind, (id) => numbers.get(id)!)),
    ],
    policies,
  };

  for (let i = 0; i < owners; i += 1) {
    nodes.at[i] = index.ownerAt[i]!;
    nodes.size[i] = index.ownerSize[i]!;
    nodes.hash[i] = index.ownerHash[i]!;
    nodes.mixed[i] = mixHash(index.ownerHash[i]!);
  }
  return nodes;
}

/**
 * A hash table of the nodes that the ZoneIndex lacks: empty non-terminals and owners that are only
 * steered.
 */
interface Extras {
  /** The number of a node, or −1 for a free slot. Linear probing; at most half full. */
  slots: Int32Array;
}

function createExtras(expected: number): Extras {
  return { slots: new Int32Array(2 ** Math.ceil(Math.log2(2 * expected + 16))).fill(-1) };
}

/**
 * Returns the node of a name, and creates it if it is missing. The name is the `size` octets at
 * `at` in `nodes.pools[pool]`.
 */
function ensureNode(
  nodes: ZoneNodes,
  index: ZoneIndex,
  extras: Extras,
  pool: number,
  at: number,
  size: number,
): number {
  const octets = nodes.pools[pool]!;
  const hash = nameHash(octets, at, size);
  const owner = index.findHashed(hash, octets, at, size);
  if (owner >= 0) return owner;

  const mask = extras.slots.length - 1;
  let slot = mixHash(hash) & mask;
  // Search the extra nodes. If the name is not among them, `slot` ends at the free slot for it.
  for (; extras.slots[slot]! >= 0; slot = (slot + 1) & mask) {
    const node = extras.slots[slot]!;
    if (nodes.hash[node] === hash && hasName(nodes, node, octets, at, size)) return node;
  }

  const node = nodes.count;
  if (node === nodes.at.length) growNodes(nodes);
  nodes.at[node] = at;
  nodes.size[node] = size;
  nodes.hash[node] = hash;
  nodes.mixed[node] = mixHash(hash);
  nodes.poolNumber[node - nodes.owners] = pool;
  nodes.count = node + 1;
  extras.slots[slot] = node;
  if ((node - nodes.owners + 1) * 2 > extras.slots.length) growExtras(nodes, extras);
  return node;
}

function hasName(
  nodes: ZoneNodes,
  node: number,
  octets: Uint8Array,
  at: number,
  size: number,
): boolean {
  if (nodes.size[node] !== size) return false;
  const pool = namePoolOf(nodes, node);
  const from = nodes.at[node]!;
  if (pool === octets && from === at) return true;
  for (let i = 0; i < size; i += 1) if (pool[from + i] !== octets[at + i]) return false;
  return true;
}

function growNodes(nodes: ZoneNodes): void {
  const room = nodes.at.length * 2;
  const grown = <T extends Uint8Array | Uint32Array | Int32Array>(to: T, from: T): T => {
    to.set(from);
    return to;
  };
  nodes.at = grown(new Uint32Array(room), nodes.at);
  nodes.size = grown(new Uint8Array(room), nodes.size);
  nodes.hash = grown(new Int32Array(room), nodes.hash);
  nodes.mixed = grown(new Uint32Array(room), nodes.mixed);
  nodes.parent = grown(new Int32Array(room), nodes.parent);
  nodes.flags = grown(new Uint8Array(room), nodes.flags);
  nodes.poolNumber = grown(new Uint32Array(room - nodes.owners), nodes.poolNumber);
}

function growExtras(nodes: ZoneNodes, extras: Extras): void {
  const slots = new Int32Array(extras.slots.length * 2).fill(-1);
  const mask = slots.length - 1;
  for (let node = nodes.owners; node < nodes.count; node += 1) {
    let slot = nodes.mixed[node]! & mask;
    while (slots[slot]! >= 0) slot = (slot + 1) & mask;
    slots[slot] = node;
  }
  extras.slots = slots;
}

/**
 * Finds or creates the parent of every node. New nodes are appended and reached by the same loop,
 * so it ends when all paths reach the apex. Neighbours in a file mostly share a parent, so the last
 * one is tried first.
 */
function linkParents(nodes: ZoneNodes, index: ZoneIndex, extras: Extras, apexSize: number): void {
  let lastParent = nodes.apex;
  for (let node = 0; node < nodes.count; node += 1) {
    if (node === nodes.apex) {
      nodes.parent[node] = -1;
      continue;
    }

    const poolIndex = node < nodes.owners ? 0 : nodes.poolNumber[node - nodes.owners]!;
    const pool = nodes.pools[poolIndex]!;
    const at = nodes.at[node]!;
    const labelSize = pool[at]!;
    const parentSize = nodes.size[node]! - labelSize - 1;
    assert(parentSize >= apexSize, "owners lie at or below the apex");

    if (parentSize === apexSize) lastParent = nodes.apex;
    else if (!hasName(nodes, lastParent, pool, at + labelSize + 1, parentSize)) {
      lastParent = ensureNode(nodes, index, extras, poolIndex, at + labelSize + 1, parentSize);
    }
    nodes.parent[node] = lastParent;
    // A lone `*` (0x2a) as the leftmost label is a wildcard (RFC 4592 §2.1.1). Its parent is
    // flagged, so that a lookup knows when to try it.
    if (labelSize === 1 && pool[at + 1] === 0x2a)
      nodes.flags[lastParent]! |= NODE_FLAG_WILDCARD_CHILD;
  }
}

/**
 * Sets the flags that follow from a node's types. NODE_FLAG_ALIAS means a CNAME, static or steered,
 * and not an ALIAS record.
 */
function markTypes(nodes: ZoneNodes, zone: ZoneValue, index: ZoneIndex): void {
  nodes.flags[nodes.apex]! |= NODE_FLAG_APEX;
  for (let owner = 0; owner < nodes.owners; owner += 1) {
    let flags = 0;
    for (let i = index.start[owner]!, end = index.start[owner + 1]!; i < end; i += 1) {
      const type = recordType(zone, index.order[i]!);
      if (type === Type.CNAME) flags |= NODE_FLAG_ALIAS;
      else if (type === Type.DNAME) flags |= NODE_FLAG_DNAME;
      else if (type === Type.NS && owner !== nodes.apex) flags |= NODE_FLAG_CUT;
    }
    nodes.flags[owner]! |= flags;
  }

  const kindHasCname = nodes.steeredKinds.map((types) =>
    types.some(({ type }) => type === Type.CNAME),
  );
  for (let node = 0; node < nodes.steered.length; node += 1) {
    if (kindHasCname[nodes.steered[node]!]) nodes.flags[node]! |= NODE_FLAG_ALIAS;
  }
}

/**
 * Flags the nodes below a cut or a DNAME, which are never an answer. From each node it walks up to
 * one that is already decided.
 */
function markOccluded(nodes: ZoneNodes): void {
  let allFlags = 0;
  for (let node = 0; node < nodes.count; node += 1) allFlags |= nodes.flags[node]!;
  if ((allFlags & (NODE_FLAG_CUT | NODE_FLAG_DNAME)) === 0) return;

  const isDecided = new Uint8Array(nodes.count);
  isDecided[nodes.apex] = 1;
  const undecided: number[] = [];
  for (let node = 0; node < nodes.count; node += 1) {
    let ancestor = node;
    while (isDecided[ancestor] === 0) {
      undecided.push(ancestor);
      ancestor = nodes.parent[ancestor]!;
    }
    // Then it goes down again, so each parent is decided before its child.
    while (undecided.length > 0) {
      const child = undecided.pop()!;
      const parentFlags = nodes.flags[nodes.parent[child]!]!;
      if ((parentFlags & (NODE_FLAG_CUT | NODE_FLAG_DNAME | NODE_FLAG_OCCLUDED)) !== 0) {
        nodes.flags[child]! |= NODE_FLAG_OCCLUDED;
      }
      isDecided[child] = 1;
    }
  }
}
