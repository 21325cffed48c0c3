// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which frames the XDP program answers, and how it addresses the answers.
 *
 * A machine that forwards, bridges or has containers also receives frames on port 53 that are meant
 * for others. So the program answers only at a **door**: a listen address together with an
 * interface, a VLAN and a MAC address of this machine. Each door has a table of **replies**, which
 * gives the Ethernet addressing for each client network, like a routing table. The program can send
 * only on the interface that it received from; a query whose answer must leave on another one is
 * passed to the sockets.
 */
import type { BoundAddress } from "../../../base/system/address.ts";
import { type Interface, type Neighbour, type Network, type NextHop, RT_TABLE } from "./network.ts";
import { type Prefix, PrefixTable, parseRoutePrefix, prefixFamily } from "./prefix.ts";
import { classifySource, listNextHops } from "./routes.ts";

export interface DoorSettings {
  /** Names of the interfaces. */
  readonly interfaces: readonly string[];
  readonly mode: "native" | "generic";
  /**
   * How an answer is addressed: by the machine's routes (the default), or back to the MAC address
   * that the query came from.
   */
  readonly replyTo?: "route" | "sender" | undefined;
  /** The addresses of the sockets. */
  readonly listen: readonly BoundAddress[];
}

export interface Door {
  readonly address: Prefix;
  readonly port: number;
  readonly interfaceIndex: number;
  /** The MAC address; "" for the door that only counts the frames that match no other door. */
  readonly hardware: string;
  /** The VLAN tag in hexadecimal, or "". */
  readonly tag: string;
  /** Position of the interface in the configured list. */
  readonly place: number;
  /** Name of its table of replies. */
  readonly table: string;
}

/**
 * How an answer is addressed: its source MAC address (`from`), those of the next hops (`to`), and
 * its VLAN tag.
 */
export interface Reply {
  /**
   * `gateway`: to the sender of the query's frame if that is a next hop, or else to the first next
   * hop. `knownSender`: to the sender if that is a next hop, or else the query is passed to the
   * sockets. `anySender`: always to the sender.
   */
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

/**
 * The configured interface, or one stacked on it (VLAN, macvlan, bond, bridge). `tag` is the one
 * that its frames have on the configured interface.
 */
interface StackedInterface extends Interface {
  /** It is, or is stacked on, a bond or bridge, so a neighbour may be behind another port. */
  readonly isShared: boolean;
}

/**
 * Linux drops packets from and to these. A `Prefix` is a text of the family and then the bits:
 * 192.0.0.0/3 is "4110". So `a.startsWith(b)` means that network `b` contains `a`.
 */
const MARTIANS = ["0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3", "::/127", "ff00::/8"].map(
  parseRoutePrefix,
);
const isMartian = (prefix: Prefix): boolean => MARTIANS.some((net) => prefix.startsWith(net));

/**
 * Plans the doors and their replies, for each configured interface and each local listen address.
 */
export function planDoors(network: Network, settings: DoorSettings): DoorPlan {
  const planner = new ReplyPlanner(network, settings);
  const addresses = listLocalAddresses(network, settings);

  const doors: Door[] = [];
  const tables = new Map<string, Replies>();
  for (const card of network.interfaces) {
    const place = settings.interfaces.indexOf(card.name);
    if (place < 0) continue;

    const ports = listPorts(network, settings, card);
    const uppers = listStackedInterfaces(network.interfaces, card);
    for (const { address, port, source } of addresses) {
      // An entrance is an interface on which a query can arrive: the card, or one stacked on it.
      const entrances = uppers.map((upper) => {
        const table = `${card.index} ${upper.index} ${source}`;
        if (!tables.has(table)) tables.set(table, planner.plan(source, upper, uppers));
        return { hardware: upper.hardware, tag: upper.tag, table };
      });
      for (const { index } of [card, ...ports]) {
        // The first, empty entrance is the door that only counts frames.
        for (const entrance of [{ hardware: "", tag: "", table: "" }, ...entrances]) {
          doors.push({ address, port, interfaceIndex: index, place, ...entrance });
        }
      }
    }
  }
  return { doors, tables, unconfirmed: [...planner.unconfirmed.values()] };
}

/**
 * Lists the listen addresses that this machine has. `source` is the narrowest source prefix of a
 * rule or route that contains the address. Addresses with the same one can share a table of
 * replies.
 */
function listLocalAddresses(network: Network, settings: DoorSettings) {
  const localAddresses = new PrefixTable<true>();
  for (const { kind, to } of network.routes) if (kind === "local") localAddresses.set(to, true);

  return settings.listen
    .map(({ host, port }) => ({ address: parseRoutePrefix(host.split("%")[0]!), port }))
    .filter(({ address }) => !isMartian(address) && localAddresses.find(address))
    .map((socket) => ({ ...socket, source: classifySource(network, socket.address) }));
}

/**
 * Lists the ports of a bond that are not configured themselves. In native mode, a frame to a bond
 * has the index of its port.
 */
function listPorts(network: Network, settings: DoorSettings, card: Interface): Interface[] {
  return network.interfaces.filter(
    ({ master, name }) => master === card.index && !settings.interfaces.includes(name),
  );
}

/** Lists `card` and all interfaces above it. The loop also visits the entries that it appends. */
function listStackedInterfaces(
  interfaces: readonly Interface[],
  card: Interface,
): StackedInterface[] {
  const uppers: StackedInterface[] = [{ ...card, tag: "", isShared: false }];
  for (const { index, master, tag, isShared } of uppers) {
    for (const above of interfaces) {
      if (above.index === master) uppers.push({ ...above, tag, isShared: true });
      // A VLAN on top of a VLAN is left out, because a door has only one tag.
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

  /**
   * Plans the replies from `source` to queries that arrive on `entrance`. `uppers` are the card and
   * all interfaces stacked on it, through which an answer may leave.
   */
  plan(source: Prefix, entrance: StackedInterface, uppers: readonly StackedInterface[]): Replies {
    // As a prefix, the family alone matches every address of that family.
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

  /**
   * Chooses the reply for one client network, by the first of `exits` that has a next hop with a
   * known MAC address. Returns null if none is usable. The first of `exits` is the interface of
   * arrival, so it wins among equal routes.
   */
  #chooseReply(
    client: Prefix,
    hops: readonly NextHop[],
    exits: readonly StackedInterface[],
  ): Reply | null {
    const entrance = exits[0]!;
    // In generic mode, a tag that the card has stripped is invisible, but returns on the answer.
    const mayHideTag =
      this.#settings.mode === "generic" &&
      entrance.tag === "" &&
      exits.some(({ tag }) => tag !== "");

    for (const { index, hardware, tag, mtu, isShared } of exits) {
      const exitHops = hops.filter(({ interfaceIndex }) => interfaceIndex === index);
      const hopAddresses = exitHops.flatMap((hop) => this.#resolveHop(hop, client) ?? []);
      if (hopAddresses.length === 0) continue;

      if (mayHideTag)
        return { kind: "knownSender", from: entrance.hardware, to: hopAddresses, tag: "", mtu };
      // A bridge may add or remove tags at its ports.
      if (isShared && tag !== entrance.tag) continue;
      // An answer may go to another MAC address than the sender's only if every hop is a gateway,
      // and no bond or bridge is involved. Clients on the link are not probed, so their entries may
      // be outdated.
      const isSafe = !isShared && exitHops.every(({ gateway }) => gateway !== null);
      return {
        kind: isSafe ? "gateway" : "knownSender",
        from: hardware,
        to: hopAddresses,
        tag,
        mtu,
      };
    }
    return null;
  }

  /** Returns the MAC address of a next hop, and notes a gateway that needs a probe. */
  #resolveHop(hop: NextHop, client: Prefix): string | undefined {
    const key = `${hop.interfaceIndex} ${hop.gateway ?? client}`;
    const neighbour = this.#neighbours.get(key);
    if (hop.gateway !== null && (neighbour?.isStale ?? true)) this.unconfirmed.set(key, hop);
    return neighbour?.hardware;
  }
}
