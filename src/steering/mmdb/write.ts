// SPDX-License-Identifier: Apache-2.0
/** Writes a database of flat records (MaxMind DB file format 2.0). No library for Node.js does that. */

/** The number of a node, or that of a record. */
export type Branch = number | { readonly record: number };

/** In the place of a record: the database does not know the network. */
export const NOTHING = -1;

type Value = string | number | Uint8Array | { readonly [key: string]: Value };

export interface Written {
  /** Each after its children. */
  readonly nodes: readonly (readonly [Branch, Branch])[];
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
  ...given
}: Written): Uint8Array {
  const nodes = [...given.nodes];
  const withV4 = (branch: Branch, depth: number): Branch => {
    if (depth === V4_DEPTH) return v4;
    const [left, right] = typeof branch === "number" ? nodes[branch]! : [branch, branch];
    const joined = [withV4(left, depth + 1), right] as const;
    // The node that this one replaces would never be reached.
    if (typeof branch === "number") replaced.add(branch);
    return nodes.push(joined) - 1;
  };
  const replaced = new Set<number>();
  withV4(v6, 0);
  const order = [...nodes.keys()].filter((node) => !replaced.has(node)).reverse();
  const numbers = new Uint32Array(nodes.length);
  for (const [number, node] of order.entries()) numbers[node] = number;
  const data = records.map(encode);
  let end = order.length + SEPARATOR_SIZE;
  const offsets = data.map(({ length }) => (end += length) - length);
  if (end >= 2 ** RECORD_BITS) throw new Error("the database has too many networks");
  const numberOf = (branch: Branch): number =>
    typeof branch === "number" ? numbers[branch]! : (offsets[branch.record] ?? order.length);
  const tree = Buffer.alloc(6 * order.length + SEPARATOR_SIZE);
  for (const [number, node] of order.entries())
    for (const side of [0, 1])
      tree.writeUIntBE(numberOf(nodes[node]![side]!), 6 * number + 3 * side, 3);
  const metadata = encode({
    node_count: integer(TYPES.uint32, order.length),
    record_size: integer(TYPES.uint16, RECORD_BITS),
    ip_version: integer(TYPES.uint16, 6),
    database_type: type,
    languages: head(TYPES.array, 0),
    binary_format_major_version: integer(TYPES.uint16, 2),
    binary_format_minor_version: integer(TYPES.uint16, 0),
    build_epoch: integer(TYPES.uint64, buildEpochSecs),
    description: { en: type },
  });
  return Buffer.concat([tree, ...data, Buffer.from("\xab\xcd\xefMaxMind.com", "latin1"), metadata]);
}

/** Octets are encoded already. */
function encode(value: Value): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (typeof value === "string") return withHead(TYPES.text, Buffer.from(value));
  if (typeof value === "number") return withHead(TYPES.double, double(value));
  const entries = Object.entries(value);
  return Buffer.concat([head(TYPES.map, entries.length), ...entries.flat().map(encode)]);
}

function double(value: number): Uint8Array {
  const octets = Buffer.alloc(8);
  octets.writeDoubleBE(value);
  return octets;
}

function integer(type: number, value: number): Uint8Array {
  const octets = Buffer.alloc(type === TYPES.uint16 ? 2 : 4);
  octets.writeUIntBE(value, 0, octets.length);
  return withHead(type, octets);
}

const withHead = (type: number, octets: Uint8Array) =>
  Buffer.concat([head(type, octets.length), octets]);

/** For sizes below 285. */
function head(type: number, size: number): Uint8Array {
  const [own, ...more] = size < 29 ? [size] : [29, size - 29];
  return Uint8Array.from(type <= 7 ? [(type << 5) | own!, ...more] : [own!, type - 7, ...more]);
}
