// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a MaxMind DB file (format 2.0) from a search tree and records of strings and numbers. No
 * library for Node.js does that.
 */

/** A child in the tree: the index of a node, or that of a record. */
export type Branch = number | { readonly record: number };

/** The record index for a network that the database does not know. */
export const NOTHING = -1;

type Value = string | number | Uint8Array | { readonly [key: string]: Value };

export interface Written {
  /** The left and right child of each node. A node comes after its children. */
  readonly nodes: readonly (readonly [Branch, Branch])[];
  /** The roots of the IPv4 and the IPv6 tree. */
  readonly v4: Branch;
  readonly v6: Branch;
  readonly records: readonly Value[];
  readonly type: string;
  readonly buildEpochSecs: number;
}

const TYPES = { text: 2, double: 3, uint16: 5, uint32: 6, map: 7, uint64: 9, array: 11 } as const;
const RECORD_BITS = 24;
const SEPARATOR_SIZE = 16;
/** IPv4 addresses are below ::/96. */
const V4_DEPTH = 96;

export function writeMmdb({
  v4,
  v6,
  records,
  type,
  buildEpochSecs,
  ...input
}: Written): Uint8Array {
  const nodes = [...input.nodes];
  // Rebuilds the leftmost path of the IPv6 tree, so that it leads to the IPv4 tree at ::/96.
  const graftV4 = (branch: Branch, depth: number): Branch => {
    if (depth === V4_DEPTH) return v4;
    const [left, right] = typeof branch === "number" ? nodes[branch]! : [branch, branch];
    const joined = [graftV4(left, depth + 1), right] as const;
    // The node that this one replaces would never be reached.
    if (typeof branch === "number") replaced.add(branch);
    return nodes.push(joined) - 1;
  };
  const replaced = new Set<number>();
  graftV4(v6, 0);

  // The root must be node 0, so nodes are written in reverse order.
  const order = [...nodes.keys()].filter((node) => !replaced.has(node)).reverse();
  const numbers = new Uint32Array(nodes.length);
  for (const [number, node] of order.entries()) numbers[node] = number;

  const data = records.map(encode);
  // A record is referred to by the node count + SEPARATOR_SIZE + its offset in the data section.
  let end = order.length + SEPARATOR_SIZE;
  const offsets = data.map(({ length }) => (end += length) - length);
  if (end >= 2 ** RECORD_BITS) throw new Error("the database has too many networks");

  const encodeBranch = (branch: Branch): number =>
    typeof branch === "number" ? numbers[branch]! : (offsets[branch.record] ?? order.length);
  const tree = Buffer.alloc(6 * order.length + SEPARATOR_SIZE);
  for (const [number, node] of order.entries())
    for (const side of [0, 1])
      tree.writeUIntBE(encodeBranch(nodes[node]![side]!), 6 * number + 3 * side, 3);

  const metadata = encode({
    node_count: encodeInteger(TYPES.uint32, order.length),
    record_size: encodeInteger(TYPES.uint16, RECORD_BITS),
    ip_version: encodeInteger(TYPES.uint16, 6),
    database_type: type,
    languages: encodeHead(TYPES.array, 0),
    binary_format_major_version: encodeInteger(TYPES.uint16, 2),
    binary_format_minor_version: encodeInteger(TYPES.uint16, 0),
    build_epoch: encodeInteger(TYPES.uint64, buildEpochSecs),
    description: { en: type },
  });
  return Buffer.concat([tree, ...data, Buffer.from("\xab\xcd\xefMaxMind.com", "latin1"), metadata]);
}

/** A Uint8Array is taken as already encoded. */
function encode(value: Value): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (typeof value === "string") return withHead(TYPES.text, Buffer.from(value));
  if (typeof value === "number") return withHead(TYPES.double, encodeDouble(value));
  const entries = Object.entries(value);
  return Buffer.concat([encodeHead(TYPES.map, entries.length), ...entries.flat().map(encode)]);
}

function encodeDouble(value: number): Uint8Array {
  const octets = Buffer.alloc(8);
  octets.writeDoubleBE(value);
  return octets;
}

function encodeInteger(type: number, value: number): Uint8Array {
  const octets = Buffer.alloc(type === TYPES.uint16 ? 2 : 4);
  octets.writeUIntBE(value, 0, octets.length);
  return withHead(type, octets);
}

const withHead = (type: number, octets: Uint8Array) =>
  Buffer.concat([encodeHead(type, octets.length), octets]);

/** Encodes the type and size of a value. The size must be below 285. */
function encodeHead(type: number, size: number): Uint8Array {
  const [sizeBits, ...extraSize] = size < 29 ? [size] : [29, size - 29];
  return Uint8Array.from(
    type <= 7 ? [(type << 5) | sizeBits!, ...extraSize] : [sizeBits!, type - 7, ...extraSize],
  );
}
