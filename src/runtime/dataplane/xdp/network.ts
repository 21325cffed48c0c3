// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the machine's interfaces, neighbours, routes and routing rules through netlink, so that the
 * XDP program can address its answers as Linux would. Constants have the same names as in Linux.
 */
import {
  type AskNetlink,
  type Attributes,
  align,
  dumpNetlinkObjects,
  type Message,
  NETLINK,
  readAttributes,
  readNumber,
  readText,
  writeRequest,
} from "./netlink.ts";
import { makePrefix, type Prefix, prefixAddress, prefixFamily } from "./prefix.ts";

/** An Ethernet interface. Hardware addresses and tags are hexadecimal, as on the wire. */
export interface Interface {
  readonly name: string;
  readonly index: number;
  readonly hardware: string;
  readonly mtu: number;
  /** Such as `vlan` or `bond`; "" for a card. */
  readonly kind: string;
  /** Index of the interface below a VLAN or macvlan, or 0. */
  readonly parent: number;
  /** Index of the bond or bridge whose port it is, or 0. */
  readonly master: number;
  /** "" unless it is a VLAN. */
  readonly tag: string;
}

export interface Neighbour {
  readonly interfaceIndex: number;
  readonly address: Prefix;
  readonly hardware: string;
  /** Linux has not recently confirmed the hardware address. */
  readonly isStale: boolean;
}

export interface NextHop {
  readonly interfaceIndex: number;
  /** Null if the destination is on the link. */
  readonly gateway: Prefix | null;
}

export interface Route {
  readonly table: number;
  readonly from: Prefix;
  readonly to: Prefix;
  readonly metric: number;
  /** `local` leads to this machine. `throw` continues with the next rule. */
  readonly kind: "unicast" | "local" | "throw" | "other";
  /** The next hops, except dead ones and those that encapsulate. */
  readonly hops: readonly NextHop[];
}

export interface Rule {
  readonly from: Prefix;
  readonly to: Prefix;
  /** Null if the rule rejects the packet, or encrypts it. */
  readonly table: number | null;
  /** Routes up to this length are ignored; -1 for none. */
  readonly suppressedLength: number;
  /** False if it also depends on something else, such as a firewall mark or a port. */
  readonly isCertain: boolean;
}

export interface Network {
  readonly interfaces: readonly Interface[];
  /** Those whose hardware address is known. */
  readonly neighbours: readonly Neighbour[];
  readonly routes: readonly Route[];
  /** In order of priority, without the rules that cannot apply to an answer. */
  readonly rules: readonly Rule[];
}

export const RT_TABLE = { MAIN: 254, LOCAL: 255 } as const;

/** Linux's numbers of the address families, by IP version. */
const AF = { 4: 2, 6: 10 } as const;
const RTM = { GETLINK: 18, GETROUTE: 26, NEWNEIGH: 28, GETNEIGH: 30, GETRULE: 34 } as const;

/** Limited because every change of the network rereads all routes. */
export const ROUTES_MAX = 10_000;
export const TOO_MANY_ROUTES =
  "the machine has too many routes to track; set node.xdp.replyTo: sender if the routers that send queries also forward the answers";

/** Without `needsRoutes`, only the routes to the machine itself are read. */
export function readNetwork(ask: AskNetlink, needsRoutes: boolean): Network {
  const dumpIpObjects = (type: number, table = 0): Message[] => {
    // `struct rtmsg`, whose octet 4 selects a routing table; 0 means all.
    const filter = new Uint8Array(12);
    filter[4] = table;
    const messages = dumpNetlinkObjects(ask, type, filter);
    if (messages === null) throw new Error(TOO_MANY_ROUTES);
    return messages.filter(({ head }) => head[0] === AF[4] || head[0] === AF[6]);
  };

  // An empty `struct ifinfomsg` asks for all interfaces.
  const links = dumpNetlinkObjects(ask, RTM.GETLINK, new Uint8Array(16));
  if (links === null) throw new Error("the machine has too many interfaces to track");
  const routes = dumpIpObjects(RTM.GETROUTE, needsRoutes ? 0 : RT_TABLE.LOCAL);
  if (needsRoutes && routes.length > ROUTES_MAX) throw new Error(TOO_MANY_ROUTES);

  return {
    interfaces: links.flatMap(readInterface),
    routes: routes.flatMap(readRoute),
    neighbours: needsRoutes ? dumpIpObjects(RTM.GETNEIGH).flatMap(readNeighbour) : [],
    rules: needsRoutes ? [...readIpsecRules(ask), ...readRules(dumpIpObjects(RTM.GETRULE))] : [],
  };
}

const ARPHRD_ETHER = 1;
const IFLA = { ADDRESS: 1, IFNAME: 3, MTU: 4, LINK: 5, MASTER: 10, LINKINFO: 18, LINK_NETNSID: 37 };
const IFLA_INFO = { KIND: 1, DATA: 2 };
const IFLA_VLAN = { ID: 1, PROTOCOL: 5 };

/**
 * Returns no interface unless it is Ethernet. `head` is `struct ifinfomsg`, with the type at offset
 * 2 and the index at 4.
 */
function readInterface({ head, attributes }: Message): Interface[] {
  if (head.readUInt16LE(2) !== ARPHRD_ETHER) return [];

  const info = readAttributes(attributes.get(IFLA.LINKINFO));
  const kind = readText(info, IFLA_INFO.KIND) ?? "";
  // With LINK_NETNSID, the parent is in another network namespace.
  const hasParent = (kind === "vlan" || kind === "macvlan") && !attributes.has(IFLA.LINK_NETNSID);
  return [
    {
      name: readText(attributes, IFLA.IFNAME)!,
      index: head.readUInt32LE(4),
      hardware: attributes.get(IFLA.ADDRESS)!.toString("hex"),
      mtu: readNumber(attributes, IFLA.MTU)!,
      kind,
      parent: hasParent ? readNumber(attributes, IFLA.LINK)! : 0,
      master: readNumber(attributes, IFLA.MASTER) ?? 0,
      tag: kind === "vlan" ? readTag(readAttributes(info.get(IFLA_INFO.DATA))) : "",
    },
  ];
}

function readTag(vlan: Attributes): string {
  const id = vlan.get(IFLA_VLAN.ID)!.readUInt16LE(0);
  return vlan.get(IFLA_VLAN.PROTOCOL)!.toString("hex") + id.toString(16).padStart(4, "0");
}

const NDA = { DST: 1, LLADDR: 2 };
const NUD_STALE = 4;
const NTF_USE = 1;
const NLM_F_CREATE = 0x400;

/**
 * Returns no neighbour unless it has a MAC address. `head` is `struct ndmsg`, with the interface at
 * offset 4 and the state at 8.
 */
function readNeighbour({ head, attributes }: Message): Neighbour[] {
  const hardware = attributes.get(NDA.LLADDR);
  if (hardware?.length !== 6) return [];
  return [
    {
      interfaceIndex: head.readUInt32LE(4),
      address: makePrefix(attributes.get(NDA.DST)!),
      hardware: hardware.toString("hex"),
      isStale: head.readUInt16LE(8) === NUD_STALE,
    },
  ];
}

/**
 * Makes Linux resolve or confirm the hardware address of a gateway, as if a socket had sent to it.
 */
export function probeGateway(ask: AskNetlink, { interfaceIndex, gateway }: NextHop): void {
  const address = prefixAddress(gateway!);
  // `struct ndmsg` (family at 0, interface at 4, flags at 10), and then one attribute: its length
  // at 12, its type at 14, and the address.
  const body = Buffer.concat([Buffer.alloc(16), address]);
  body[0] = AF[prefixFamily(gateway!)];
  body.writeUInt32LE(interfaceIndex, 4);
  body[10] = NTF_USE;
  body.writeUInt16LE(4 + address.length, 12);
  body.writeUInt16LE(NDA.DST, 14);
  ask(NETLINK.ROUTE, writeRequest(RTM.NEWNEIGH, NLM_F_CREATE, body), 0);
}

const RTA = {
  DST: 1,
  SRC: 2,
  OIF: 4,
  GATEWAY: 5,
  PRIORITY: 6,
  MULTIPATH: 9,
  CACHEINFO: 12,
  TABLE: 15,
  VIA: 18,
  PREF: 20,
  ENCAP: 22,
};
const ROUTE_KINDS: Record<number, Route["kind"]> = { 1: "unicast", 2: "local", 9: "throw" };
const RTNH_F_DEAD = 1;
/**
 * The preference of an IPv6 router (RFC 4191 §2.1) decides between equal metrics: 1 is high, and 3
 * is low.
 */
const PREFERENCE_COSTS: Record<number, number> = { 1: -0.25, 3: 0.25 };

/**
 * Routes and rules have the same head (`struct rtmsg`), and the same numbers for these attributes.
 * Octets 1 and 2 of the head are the prefix lengths.
 */
function readSelector({ head, attributes }: Message) {
  const zero = new Uint8Array(head[0] === AF[4] ? 4 : 16);
  return {
    to: makePrefix(attributes.get(RTA.DST) ?? zero, head[1]),
    from: makePrefix(attributes.get(RTA.SRC) ?? zero, head[2]),
    tos: head[3]!,
    table: readNumber(attributes, RTA.TABLE) ?? head[4]!,
    type: head[7]!,
    flags: head.readUInt32LE(8),
  };
}

function readRoute(message: Message): Route[] {
  const { attributes } = message;
  const { to, from, tos, table, type, flags } = readSelector(message);
  // Linux lists an expired route until it collects it. Offset 8 has the time that is left.
  const isExpired = (attributes.get(RTA.CACHEINFO)?.readInt32LE(8) ?? 0) < 0;
  if (tos !== 0 || isExpired || (flags & RTNH_F_DEAD) !== 0) return [];

  const kind = ROUTE_KINDS[type] ?? "other";
  const preference = attributes.get(RTA.PREF)?.[0] ?? 0;
  const metric = (readNumber(attributes, RTA.PRIORITY) ?? 0) + (PREFERENCE_COSTS[preference] ?? 0);
  return [{ table, from, to, metric, kind, hops: kind === "unicast" ? readHops(attributes) : [] }];
}

function readHops(attributes: Attributes): NextHop[] {
  const paths = attributes.get(RTA.MULTIPATH);
  if (paths === undefined) return readHop(readNumber(attributes, RTA.OIF) ?? 0, attributes);

  const hops: NextHop[] = [];
  // Each path is a `struct rtnexthop`: its length at 0, flags at 2, interface at 4, and attributes
  // from 8.
  for (let offset = 0; offset < paths.length; offset += align(paths.readUInt16LE(offset))) {
    const path = paths.subarray(offset, offset + paths.readUInt16LE(offset));
    if ((path[2]! & RTNH_F_DEAD) !== 0) continue;
    hops.push(...readHop(path.readUInt32LE(4), readAttributes(path.subarray(8))));
  }
  return hops;
}

function readHop(interfaceIndex: number, attributes: Attributes): NextHop[] {
  if (attributes.has(RTA.ENCAP)) return [];
  // An IPv4 route may have an IPv6 gateway. RTA_VIA holds it after two octets of address family.
  const gateway = attributes.get(RTA.GATEWAY) ?? attributes.get(RTA.VIA)?.subarray(2);
  return [{ interfaceIndex, gateway: gateway === undefined ? null : makePrefix(gateway) }];
}

const FRA = {
  IIFNAME: 3,
  GOTO: 4,
  PRIORITY: 6,
  SUPPRESS_PREFIXLEN: 14,
  OIFNAME: 17,
  L3MDEV: 19,
  PROTOCOL: 21,
};
const KNOWN_RULE_ATTRIBUTES = [RTA.DST, RTA.SRC, RTA.TABLE, ...Object.values(FRA)];
const FR_ACT = { TO_TBL: 1, GOTO: 2, NOP: 3 };
const FIB_RULE_INVERT = 2;

/**
 * Converts the routing rules (`ip rule`), and leaves out those that cannot apply to an answer. A
 * rule that is inverted, has unknown attributes, or may be jumped over is kept, but marked as
 * uncertain.
 */
function readRules(messages: readonly Message[]): Rule[] {
  const rules: Rule[] = [];
  /**
   * By family: the highest target of a `goto` so far. Rules with a lower priority number may be
   * jumped over.
   */
  const skippedUntil = { 4: 0, 6: 0 };

  for (const message of messages) {
    const { attributes } = message;
    const { to, from, tos, table, type, flags } = readSelector(message);
    const family = prefixFamily(to);
    const isInverted = (flags & FIB_RULE_INVERT) !== 0;
    const isForForwarding = (readText(attributes, FRA.IIFNAME) ?? "lo") !== "lo";
    const isForBoundSockets = attributes.has(FRA.OIFNAME) || attributes.has(FRA.L3MDEV);
    if (!isInverted && (isForForwarding || isForBoundSockets || tos !== 0)) continue;

    skippedUntil[family] = Math.max(skippedUntil[family], readNumber(attributes, FRA.GOTO) ?? 0);
    if (type === FR_ACT.GOTO || type === FR_ACT.NOP) continue;

    const mayBeSkipped = (readNumber(attributes, FRA.PRIORITY) ?? 0) < skippedUntil[family];
    const isUnderstood = [...attributes.keys()].every((key) => KNOWN_RULE_ATTRIBUTES.includes(key));
    rules.push({
      /** An inverted rule may match any address. As a prefix, the family alone does that. */
      from: isInverted ? `${family}` : from,
      to: isInverted ? `${family}` : to,
      table: type === FR_ACT.TO_TBL ? table : null,
      suppressedLength: attributes.get(FRA.SUPPRESS_PREFIXLEN)?.readInt32LE(0) ?? -1,
      isCertain: isUnderstood && !isInverted && !mayBeSkipped,
    });
  }
  return rules;
}

const XFRM_MSG_GETPOLICY = 21;
const XFRM_POLICY_OUT = 1;
const XFRMA = { TMPL: 5, MARK: 21, IF_ID: 31 };
/** Offsets in `struct xfrm_userpolicy_info`. */
const POLICY = {
  TO: 0,
  FROM: 16,
  FAMILY: 40,
  TO_BITS: 42,
  FROM_BITS: 43,
  DIR: 160,
  BLOCK: 161,
  SIZE: 168,
};

/** XDP cannot encrypt, so each policy of IPsec counts as a rule without a route. */
function readIpsecRules(ask: AskNetlink): Rule[] {
  const policies = dumpNetlinkObjects(
    ask,
    XFRM_MSG_GETPOLICY,
    new Uint8Array(POLICY.SIZE),
    NETLINK.XFRM,
  );
  if (policies === null) throw new Error("the machine has too many IPsec policies to track");

  return policies.flatMap(({ head, attributes }) => {
    // A policy that neither blocks nor has a template for encryption lets packets pass as they are.
    const isBypass = head[POLICY.BLOCK] === 0 && !attributes.has(XFRMA.TMPL);
    // Routes decide what enters a tunnel interface. Its policies usually match every address, so
    // they are skipped.
    const isOfTunnel = attributes.has(XFRMA.IF_ID) || attributes.has(XFRMA.MARK);
    if (head[POLICY.DIR] !== XFRM_POLICY_OUT || isBypass || isOfTunnel) return [];

    const size = head[POLICY.FAMILY] === AF[4] ? 4 : 16;
    const to = makePrefix(head.subarray(POLICY.TO, POLICY.TO + size), head[POLICY.TO_BITS]);
    const from = makePrefix(head.subarray(POLICY.FROM, POLICY.FROM + size), head[POLICY.FROM_BITS]);
    return [{ from, to, table: null, suppressedLength: -1, isCertain: true }];
  });
}
