// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which frames the XDP program answers, and how it addresses the answers.
 *
 * A machine that forwards, bridges or has containers receives frames on port 53 that are for others.
 * So a **door** is a listen address together with an interface, a VLAN and a hardware address of this
 * machine. Each door has a table of **replies** by client. The program can only send on the interface
 * that it has received from; a query whose answer must leave on another one goes to the sockets.
 */
import type { BoundAddress } from "../../../base/system/address.ts";
import { type Interface, type Neighbour, type Network, type NextHop, RT_TABLE } from "./network.ts";
import { type Prefix, PrefixTable, parseRoutePrefix, prefixFamily } from "./prefix.ts";
import { classifySource, listNextHops } from "./routes.ts";

export interface DoorSettings {
  /** Names of the interfaces. */
  readonly interfaces: readonly string[];
  readonly mode: "native" | "generic";
  readonly replyTo?: "route" | "sender" | undefined;
  /** The addresses of the sockets. */
  readonly listen: readonly BoundAddress[];
}

export interface Door {
  readonly address: Prefix;
  readonly port: number;
  readonly interfaceIndex: number;
  /** "" for the door that counts the frames which no other one takes. */
  readonly hardware: string;
  readonly tag: string;
  /** Of the interface in the configuration. */
  readonly place: number;
  /** Name of its table of replies. */
  readonly table: string;
}

/** native/src/xdp_maps.hh explains the kinds. */
export interface Reply {
  readonly kind: "gateway" | "knownSender" | "anySender";
  readonly from: string;
  readonly to: readonly string[];
  readonly tag: string;
  readonly mtu: number;
}

/** Null passes the queries of a network to the sockets. */
export type Replies = ReadonlyMap<Prefix, Reply | null>;

export interface DoorPlan {
  readonly doors: readonly Door[];
  readonly tables: ReadonlyMap<string, Replies>;
  /** Gateways to probe: Linux does not see the answers at XDP, and so would not do it by itself. */
  readonly unconfirmed: readonly NextHop[];
}

/** An interface whose frames cross the one with the program, and the tag that they have there. */
interface Upper extends Interface {
  /** It has other ports too, behind which a neighbour may be. */
  readonly isShared: boolean;
}

/** Linux drops packets from and to these. */
const MARTIANS = ["0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3", "::/127", "ff00::/8"].map(
  parseRoutePrefix,
);
const isMartian = (prefix: Prefix): boolean => MARTIANS.some((net) => prefix.startsWith(net));

export function planDoors(network: Network, settings: DoorSettings): DoorPlan {
  const planner = new ReplyPlanner(network, settings);
  const local = new PrefixTable<true>();
  for (const { kind, to } of network.routes) if (kind === "local") local.set(to, true);
  const addresses = settings.listen
    .map(({ host, port }) => ({ address: parseRoutePrefix(host.split("%")[0]!), port }))
    .filter(({ address }) => !isMartian(address) && local.find(address))
    .map((socket) => ({ ...socket, source: classifySource(network, socket.address) }));

  const doors: Door[] = [];
  const tables = new Map<string, Replies>();
  for (const card of network.interfaces) {
    const place = settings.interfaces.indexOf(card.name);
    if (place < 0) continue;

    // In native mode, a frame to a bond has the index of its port.
    const ports = network.interfaces.filter(
      ({ master, name }) => master === card.index && !settings.interfaces.includes(name),
    );
    const uppers = listUppers(network.interfaces, card);
    for (const { address, port, source } of addresses) {
      const entrances = uppers.map((upper) => {
        const table = `${card.index} ${upper.index} ${source}`;
        if (!tables.has(table)) tables.set(table, planner.plan(source, upper, uppers));
        return { hardware: upper.hardware, tag: upper.tag, table };
      });
      for (const { index } of [card, ...ports]) {
        for (const entrance of [{ hardware: "", tag: "", table: "" }, ...entrances]) {
          doors.push({ address, port, interfaceIndex: index, place, ...entrance });
        }
      }
    }
  }
  return { doors, tables, unconfirmed: [...planner.unconfirmed.values()] };
}

function listUppers(interfaces: readonly Interface[], card: Interface): Upper[] {
  const uppers: Upper[] = [{ ...card, tag: "", isShared: false }];
  for (const { index, master, tag, isShared } of uppers) {
    for (const above of interfaces) {
      if (above.index === master) uppers.push({ ...above, tag, isShared: true });
      const hasTwoTags = tag !== "" && above.tag !== "";
      if (above.parent === index && !hasTwoTags)
        uppers.push({ ...above, tag: tag || above.tag, isShared });
    }
  }
  return uppers;
}

class ReplyPlanner {
  readonly unconfirmed = new Map<string, NextHop>();
  readonly #network: Network;
  readonly #settings: DoorSettings;
  readonly #neighbours = new Map<string, Neighbour>();
  readonly #hopsBySource = new Map<Prefix, ReturnType<typeof listNextHops>>();

  constructor(network: Network, settings: DoorSettings) {
    this.#network = network;
    this.#settings = settings;
    for (const neighbour of network.neighbours) {
      this.#neighbours.set(`${neighbour.interfaceIndex} ${neighbour.address}`, neighbour);
    }
  }

  /** The replies from `source` to queries that have come in by `entrance`. */
  plan(source: Prefix, entrance: Upper, uppers: readonly Upper[]): Replies {
    const family = `${prefixFamily(source)}`;
    const replies = new Map<Prefix, Reply | null>();

    if (this.#settings.replyTo === "sender") {
      const { hardware, tag, mtu } = entrance;
      replies.set(family, { kind: "anySender", from: hardware, to: [], tag, mtu });
      for (const { table, to } of this.#network.routes) {
        if (table === RT_TABLE.LOCAL && to.startsWith(family)) replies.set(to, null);
      }
    } else {
      const hopsByClient = this.#hopsBySource.get(source) ?? listNextHops(this.#network, source);
      this.#hopsBySource.set(source, hopsByClient);
      const exits = [entrance, ...uppers];
      for (const [client, hops] of hopsByClient) {
        if (!isMartian(client)) replies.set(client, this.#chooseReply(client, hops, exits));
      }
    }

    for (const martian of MARTIANS) if (martian.startsWith(family)) replies.set(martian, null);
    return replies;
  }

  /** The first of `exits` is the way in, which is preferred among equal routes. */
  #chooseReply(client: Prefix, hops: readonly NextHop[], exits: readonly Upper[]): Reply | null {
    const entrance = exits[0]!;
    // In generic mode, a tag that the card has stripped is invisible, but returns on the answer.
    const mayHideTag =
      this.#settings.mode === "generic" &&
      entrance.tag === "" &&
      exits.some(({ tag }) => tag !== "");

    for (const { index, hardware, tag, mtu, isShared } of exits) {
      const own = hops.filter(({ interfaceIndex }) => interfaceIndex === index);
      const to = own.flatMap((hop) => this.#resolve(hop, client) ?? []);
      if (to.length === 0) continue;

      if (mayHideTag) return { kind: "knownSender", from: entrance.hardware, to, tag: "", mtu };
      // A bridge may add or remove tags at its ports.
      if (isShared && tag !== entrance.tag) continue;
      // Clients on the link are not probed, so their entries may be outdated.
      const isSafe = !isShared && own.every(({ gateway }) => gateway !== null);
      return { kind: isSafe ? "gateway" : "knownSender", from: hardware, to, tag, mtu };
    }
    return null;
  }

  #resolve(hop: NextHop, client: Prefix): string | undefined {
    const key = `${hop.interfaceIndex} ${hop.gateway ?? client}`;
    const neighbour = this.#neighbours.get(key);
    if (hop.gateway !== null && (neighbour?.isStale ?? true)) this.unconfirmed.set(key, hop);
    return neighbour?.hardware;
  }
}
