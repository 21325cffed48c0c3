// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the plan of doors.ts into the two BPF maps of the XDP program, changing only the entries
 * that differ. One map has the doors (where queries are answered), the other the routes (how
 * answers are addressed). native/src/xdp_maps.hh has their layout.
 */
import type { Door, DoorPlan, Replies, Reply } from "./doors.ts";
import { TOO_MANY_ROUTES } from "./network.ts";
import { type Prefix, PrefixTable, prefixAddress, prefixFamily, prefixLength } from "./prefix.ts";
import type { XdpProgram } from "./program.ts";

/** Half of a map, because new entries are added before old ones are deleted. */
const ENTRIES_MAX = 65_536;
const ANSWER_SIZE_MAX = 1232;
const IP_AND_UDP_SIZE = { 4: 28, 6: 48 } as const;
const HOPS_MAX = 4;
const ROUTE_SIZE = 48;
const ROUTE_KINDS = { gateway: 1, knownSender: 2, anySender: 3 } as const;
/** The route that passes a query to the sockets. */
const PASS = "00".repeat(ROUTE_SIZE);

/** Keys and values in hexadecimal. */
type Entries = Map<string, string>;

export class DoorMaps {
  readonly #program: Pick<XdpProgram, "changeEntry">;
  readonly #written = { doors: new Map() as Entries, routes: new Map() as Entries };
  #tableNumbers = new Map<string, number>();
  #lastNumber = 0;

  constructor(program: Pick<XdpProgram, "changeEntry">) {
    this.#program = program;
  }

  /**
   * Updates the maps in such an order that each client has either its old or its new reply at every
   * moment.
   */
  write({ doors, tables }: Pick<DoorPlan, "doors" | "tables">): void {
    const numbers = new Map<string, number>();
    for (const name of tables.keys()) {
      numbers.set(name, this.#tableNumbers.get(name) ?? ++this.#lastNumber);
    }
    this.#tableNumbers = numbers;

    const routes = new Map(
      [...tables].flatMap(([name, replies]) => encodeTable(numbers.get(name)!, replies)),
    );
    const doorEntries = new Map(
      doors.map((door) => encodeDoor(door, numbers.get(door.table) ?? 0)),
    );
    if (routes.size > ENTRIES_MAX) throw new Error(TOO_MANY_ROUTES);
    if (doorEntries.size > ENTRIES_MAX) {
      throw new Error("there are too many addresses on too many VLANs; name fewer in node.listen");
    }

    this.#add("routes", routes);
    this.#add("doors", doorEntries);
    this.#deleteOthers("doors", doorEntries);
    this.#deleteOthers("routes", routes);
  }

  /** The key of a route begins with its length, so narrow routes come before wide ones. */
  #add(map: "doors" | "routes", wanted: Entries): void {
    const written = this.#written[map];
    const changed = [...wanted.keys()].filter((key) => written.get(key) !== wanted.get(key));
    for (const key of changed.sort().reverse()) {
      const value = wanted.get(key)!;
      this.#program.changeEntry(map, Buffer.from(key, "hex"), Buffer.from(value, "hex"));
      written.set(key, value);
    }
  }

  #deleteOthers(map: "doors" | "routes", wanted: Entries): void {
    const written = this.#written[map];
    for (const key of [...written.keys()].filter((key) => !wanted.has(key)).sort()) {
      this.#program.changeEntry(map, Buffer.from(key, "hex"), null);
      written.delete(key);
    }
  }
}

function encodeDoor(door: Door, table: number): [string, string] {
  const key = Buffer.alloc(32);
  key.set(prefixAddress(door.address));
  key.write(door.hardware, 16, "hex");
  key.writeUInt16BE(door.port, 22);
  key.writeUInt32LE(door.interfaceIndex, 24);
  key.writeUInt16LE(Number.parseInt(door.tag || "0", 16) & 0xfff, 28);
  key.writeUInt16LE(prefixFamily(door.address), 30);

  const value = Buffer.alloc(8);
  value.writeUInt32LE(door.place, 0);
  value.writeUInt32LE(table, 4);
  return [key.toString("hex"), value.toString("hex")];
}

/** Leaves out the routes that equal the next wider one, since each would slow the search down. */
function encodeTable(table: number, replies: Replies): [string, string][] {
  const needed = new PrefixTable<string>();
  for (const [client, reply] of [...replies].sort(([a], [b]) => a.length - b.length)) {
    const value = reply === null ? PASS : encodeReply(client, reply);
    if (value !== (needed.find(client) ?? PASS)) needed.set(client, value);
  }

  return [...needed.values].map(([client, value]) => {
    const key = Buffer.alloc(24);
    key.writeUInt32LE(32 + prefixLength(client), 0);
    key.writeUInt32LE(table, 4);
    key.set(prefixAddress(client), 8);
    return [key.toString("hex"), value];
  });
}

function encodeReply(client: Prefix, { kind, from, to, tag, mtu }: Reply): string {
  const value = Buffer.alloc(ROUTE_SIZE);
  for (let i = 0; i < HOPS_MAX; i += 1) value.write(to[i] ?? to[0] ?? "", i * 8, "hex");
  value.write(from, 32, "hex");
  value[46] = value.write(tag, 40, "hex");
  value.writeUInt16LE(Math.min(mtu - IP_AND_UDP_SIZE[prefixFamily(client)], ANSWER_SIZE_MAX), 44);
  value[47] = ROUTE_KINDS[kind];
  return value.toString("hex");
}
