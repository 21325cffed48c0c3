// SPDX-License-Identifier: Apache-2.0
/**
 * Walks the search tree of a MaxMind database: all networks, each with the offset of its data.
 *
 *   node: left | right, of 24, 28 or 32 bits each
 *     < nodeCount   another node
 *     = nodeCount   nothing known
 *     > nodeCount   nodeCount + 16 + offset into the data section
 *
 * In an IPv6 tree, the IPv4 networks are at ::/96, and other prefixes point to the same node:
 * mapped, 6to4, Teredo. The IPv4 part is walked separately, and its node is skipped everywhere
 * else. Otherwise embedded addresses would be reported as a thousand IPv6 networks (the map looks
 * such clients up as IPv4).
 *
 * Invariants
 *   W1  There are at most VISITS_PER_NODE visits per node, and no path is longer than an address.
 *       So a loop or a web of shared nodes ends as Corruption.
 *   W2  Networks come in order of their addresses, disjoint.
 *   W3  An IPv6 network longer than /64 is widened to its /64, which gets the data of its lowest
 *       network.
 */
import { createList, push, toArray, toOctets, type U32List } from "../geo/list.ts";

/** Ends a walk; caught in mmdb.ts and reported as a fault. */
export class Corruption extends Error {
  override name = "Corruption";
}

export interface Tree {
  readonly octets: Uint8Array;
  readonly nodeCount: number;
  /** 24, 28 or 32 bits. */
  readonly recordSize: number;
  readonly ipVersion: number;
  /** Octets of the data section. */
  readonly dataSize: number;
}

/**
 * The networks of each family, in parallel arrays. `v6High` and `v6Low` are bits 0..31 and 32..63
 * of the first address. Values are offsets into the data section.
 */
export interface WalkedTree {
  readonly v4Starts: Uint32Array;
  readonly v4Lengths: Uint8Array;
  readonly v4Values: Uint32Array;
  readonly v6High: Uint32Array;
  readonly v6Low: Uint32Array;
  readonly v6Lengths: Uint8Array;
  readonly v6Values: Uint32Array;
  /** The number of node visits. It is below `nodeCount` if part of the tree is unreachable. */
  readonly visits: number;
}

/** Shared subtrees are legal, but no known database shares more than the IPv4 node. */
const VISITS_PER_NODE = 4;

/** Octets of zeros between the tree and the data section. */
const SEPARATOR_SIZE = 16;

/** The bits of an IPv6 address. */
const DEPTH_MAX = 128;

interface NetworkLists {
  readonly high: U32List;
  readonly low: U32List;
  readonly lengths: U32List;
  readonly values: U32List;
}

/** Throws Corruption. The caller must have checked that the tree fits in `octets`. */
export function walkTree(tree: Tree): WalkedTree {
  const v4 = createNetworkLists();
  const v6 = createNetworkLists();
  const budget = { visits: tree.nodeCount * VISITS_PER_NODE };
  // Node 0 is the root, an IPv4 address has 32 bits, and -1 skips no node. If `v4Root` is a leaf
  // and not a node, there is nothing to skip.
  if (tree.ipVersion === 4) {
    walkSubtree(tree, 0, 32, -1, v4, budget);
  } else {
    const v4Root = findV4Root(tree);
    walkSubtree(tree, v4Root, 32, -1, v4, budget);
    walkSubtree(tree, 0, DEPTH_MAX, v4Root < tree.nodeCount ? v4Root : -1, v6, budget);
  }

  return {
    v4Starts: toArray(v4.high),
    v4Lengths: toOctets(v4.lengths),
    v4Values: toArray(v4.values),
    v6High: toArray(v6.high),
    v6Low: toArray(v6.low),
    v6Lengths: toOctets(v6.lengths),
    v6Values: toArray(v6.values),
    visits: tree.nodeCount * VISITS_PER_NODE - budget.visits,
  };
}

/** Returns the node at ::/96, or the leaf that covers it. */
function findV4Root(tree: Tree): number {
  let node = 0;
  for (let depth = 0; depth < 96 && node < tree.nodeCount; depth += 1) {
    node = readBranch(tree, node, 0);
    if (node === 0) throw new Corruption("its tree has a loop");
  }
  return node;
}

/**
 * Walks the tree below `root` depth-first, left before right, with an explicit stack. It does not
 * enter `skippedNode`.
 */
function walkSubtree(
  tree: Tree,
  root: number,
  bits: number,
  skippedNode: number,
  out: NetworkLists,
  budget: { visits: number },
): void {
  // The stack, as parallel arrays: a node, its depth (the prefix length), and its address so far.
  const nodes = new Uint32Array(DEPTH_MAX + 2);
  const depths = new Uint8Array(DEPTH_MAX + 2);
  const highs = new Uint32Array(DEPTH_MAX + 2);
  const lows = new Uint32Array(DEPTH_MAX + 2);
  nodes[0] = root;
  let stackSize = 1;

  while (stackSize > 0) {
    stackSize -= 1;
    const node = nodes[stackSize]!;
    const depth = depths[stackSize]!;
    const high = highs[stackSize]!;
    const low = lows[stackSize]!;

    // `nodeCount` means no data, and a larger value is a leaf with data.
    if (node === skippedNode || node === tree.nodeCount) continue;
    if (node > tree.nodeCount) {
      emitNetwork(tree, out, high, low, depth, node);
      continue;
    }

    if (depth === bits) throw new Corruption("its tree is deeper than the length of an address");
    budget.visits -= 1;
    if (budget.visits < 0) throw new Corruption("its tree has more paths than nodes");

    // The right child is pushed first, so that networks come out in address order. It has bit
    // number `depth` of the address set; bits beyond the first 64 are not kept.
    nodes[stackSize] = readBranch(tree, node, 1);
    depths[stackSize] = depth + 1;
    highs[stackSize] = depth < 32 ? high | (1 << (31 - depth)) : high;
    lows[stackSize] = depth >= 32 && depth < 64 ? low | (1 << (63 - depth)) : low;
    nodes[stackSize + 1] = readBranch(tree, node, 0);
    depths[stackSize + 1] = depth + 1;
    highs[stackSize + 1] = high;
    lows[stackSize + 1] = low;
    stackSize += 2;
  }
}

function emitNetwork(
  tree: Tree,
  out: NetworkLists,
  high: number,
  low: number,
  depth: number,
  leaf: number,
): void {
  const offset = leaf - tree.nodeCount - SEPARATOR_SIZE;
  if (offset < 0 || offset >= tree.dataSize) {
    throw new Corruption(
      `its tree points at byte ${offset}, but the data has only ${tree.dataSize} bytes`,
    );
  }

  const last = out.values.size - 1;
  if (depth > 64 && last >= 0 && out.lengths.items[last] === 64) {
    // A lower address has already given this /64 its data (W3).
    if (out.high.items[last] === high && out.low.items[last] === low) return;
  }

  push(out.high, high);
  push(out.low, low);
  push(out.lengths, Math.min(depth, 64));
  push(out.values, offset);
}

/** Reads the left (0) or right (1) record of a node. A node has recordSize / 4 octets. */
function readBranch(tree: Tree, node: number, side: 0 | 1): number {
  const { octets, recordSize } = tree;
  let offset = (node * recordSize) / 4;
  if (recordSize === 28) {
    // The 7 octets are: 24 bits of left, the top 4 bits of left and of right, 24 bits of right.
    const middle = octets[offset + 3]!;
    if (side === 1) offset += 4;
    const rest = (octets[offset]! << 16) | (octets[offset + 1]! << 8) | octets[offset + 2]!;
    return (side === 0 ? (middle & 0xf0) << 20 : (middle & 0x0f) << 24) | rest;
  }

  if (side === 1) offset += recordSize / 8;
  const upper = (octets[offset]! << 16) | (octets[offset + 1]! << 8) | octets[offset + 2]!;
  return recordSize === 24 ? upper : upper * 256 + octets[offset + 3]!;
}

function createNetworkLists(): NetworkLists {
  return { high: createList(), low: createList(), lengths: createList(), values: createList() };
}
