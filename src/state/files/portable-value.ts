// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes the program's data as JSON without the losses of `JSON.stringify`: `undefined`, infinite
 * numbers, byte arrays, maps and sets come back as they were. An object that 100,000 zones share is
 * written once, and is decoded as one object.
 *
 * V8's format will not do, because no Node.js reads that of a later one. MessagePack would
 * need the same layer for shared objects, and its library is slower than the JSON of the runtime.
 *
 * The text is `[shapes, node]`. A shape lists the keys of an object. A node is a plain value, or a list that begins
 * with the index of a shape or with a tag. With `one = { a: 1 }`, the list `[one, one]` is:
 *
 *   [[["a"]], ["list", [0, 1], ["same", 1]]]
 */

type Node = null | boolean | number | string | readonly [number | string, ...Node[]];

/** Throws on anything but plain data, such as an instance of a class. */
export function encodePortable(value: unknown): string {
  const encoder = new Encoder();
  const node = encoder.encode(value);
  return JSON.stringify([encoder.shapes, node]);
}

/** Throws an error whose message can be shown to the operator. */
export function decodePortable(text: string): unknown {
  try {
    const [shapes, node] = JSON.parse(text) as [string[][], Node];
    return new Decoder(shapes).decode(node);
  } catch {
    // The message of the parser would quote the text, which may have secrets.
    throw new Error("it is damaged");
  }
}

export type ReportUnreadable = (problem: string) => void;

class Encoder {
  readonly shapes: string[][] = [];
  readonly #shapeIndexes = new Map<string, number>();
  /** Objects are numbered in the order in which they begin. */
  readonly #numbers = new Map<object, number>();

  encode(value: unknown): Node {
    if (value === null || typeof value === "string" || typeof value === "boolean") return value;
    if (value === undefined) return ["undefined"];
    if (typeof value === "bigint") return ["bigint", String(value)];
    if (Object.is(value, -0)) return ["number", "-0"];
    if (typeof value === "number") return Number.isFinite(value) ? value : ["number", `${value}`];

    const number = this.#numbers.get(value);
    if (number !== undefined) return ["same", number];
    this.#numbers.set(value, this.#numbers.size);
    return this.#encodeObject(value);
  }

  #encodeObject(value: object): Node {
    if (Array.isArray(value)) return this.#encodeItems("list", value);
    if (value instanceof Set) return this.#encodeItems("set", value);
    // A map is a flat list of key, value, key, value.
    if (value instanceof Map) return this.#encodeItems("map", [...value].flat());
    if (Buffer.isBuffer(value)) return ["buffer", value.toString("base64")];
    if (value instanceof Uint8Array) return ["octets", Buffer.from(value).toString("base64")];
    if (Object.getPrototypeOf(value) !== Object.prototype)
      throw new Error(`${value.constructor?.name} cannot be saved`);

    return this.#encodeItems(this.#findShape(Object.keys(value)), Object.values(value));
  }

  #encodeItems(head: number | string, items: Iterable<unknown>): Node {
    const node: [number | string, ...Node[]] = [head];
    for (const item of items) node.push(this.encode(item));
    return node;
  }

  #findShape(keys: string[]): number {
    const name = JSON.stringify(keys);
    if (!this.#shapeIndexes.has(name)) this.#shapeIndexes.set(name, this.shapes.push(keys) - 1);
    return this.#shapeIndexes.get(name)!;
  }
}

class Decoder {
  readonly #shapes: readonly string[][];
  readonly #objects: object[] = [];

  constructor(shapes: readonly string[][]) {
    this.#shapes = shapes;
  }

  decode(node: Node): unknown {
    if (node === null || typeof node !== "object") return node;

    const [head, first] = node;
    if (typeof head === "number") return this.#decodeRecord(this.#shapes[head]!, node);
    switch (head) {
      case "undefined":
        return undefined;
      case "number":
        return Number(first);
      case "bigint":
        return BigInt(first as string);
      case "same":
        return this.#objects[first as number];
      case "buffer":
        return this.#register(Buffer.from(first as string, "base64"));
      case "octets":
        return this.#register(new Uint8Array(Buffer.from(first as string, "base64")));
      default:
        return this.#decodeCollection(head, node.slice(1));
    }
  }

  #decodeRecord(keys: readonly string[], node: readonly Node[]): object {
    const record = this.#register<Record<string, unknown>>({});
    for (const [i, key] of keys.entries()) {
      const value = this.decode(node[i + 1]!);
      // An assignment to this key would change the prototype.
      if (key === "__proto__") Object.defineProperty(record, key, { ...PLAIN_PROPERTY, value });
      else record[key] = value;
    }
    return record;
  }

  #decodeCollection(tag: string, items: Node[]): object {
    if (tag === "list") {
      const list = this.#register<unknown[]>(items);
      for (const [i, item] of items.entries()) list[i] = this.decode(item);
      return list;
    }
    if (tag === "set") {
      const set = this.#register(new Set());
      for (const item of items) set.add(this.decode(item));
      return set;
    }
    if (tag !== "map") throw new Error(`the tag ${tag} is unknown`);

    const map = this.#register(new Map());
    for (let i = 0; i < items.length; i += 2)
      map.set(this.decode(items[i]!), this.decode(items[i + 1]!));
    return map;
  }

  /**
   * Numbers an object, so that a `same` node can refer to it. An object gets its number before its
   * contents do, as in the encoder.
   */
  #register<T extends object>(object: T): T {
    this.#objects.push(object);
    return object;
  }
}

const PLAIN_PROPERTY = { enumerable: true, writable: true, configurable: true };
