// SPDX-License-Identifier: Apache-2.0
/** Finds the network cards on which queries for a server arrive. */
import { isLoopback, type ListenAddress } from "../../../state/config/listen.ts";
import { readIp } from "./tools.ts";

/** An interface, with the names that `ip -json -details address` uses. */
export interface Link {
  readonly ifname: string;
  readonly link_type: string;
  readonly mtu: number;
  /** The interface below a VLAN or macvlan, or the other end of a veth. */
  readonly link?: string;
  /** The bond or bridge whose port it is. */
  readonly master?: string;
  /** A card has no kind. */
  readonly linkinfo?: { readonly info_kind?: string };
  /** Present while an XDP program is attached. */
  readonly xdp?: object;
  readonly addr_info: readonly { readonly local: string; readonly scope: string }[];
}

interface Route {
  readonly dev?: string;
  readonly nexthops?: readonly Route[];
}

/** Frames for these kinds cross the interface below first. */
const STACKED = ["vlan", "macvlan", "ipvlan"];
/** No query from another machine arrives on these. */
const LOCAL_KINDS = ["dummy", "tun", "bridge"];

const kindOf = ({ linkinfo }: Link): string => linkinfo?.info_kind ?? "";

export const readLinks = (): readonly Link[] => readIp<Link>("-details", "address");

/**
 * Returns the names of the cards on which XDP must run. An address that belongs to a card selects
 * that card. A wildcard, or an address on `lo` as with anycast, selects the cards of the default
 * routes. If there is no default route, as on a router, it selects all cards with a global address.
 */
export function findCards(links: readonly Link[], listen: readonly ListenAddress[]): string[] {
  const external = listen.filter((address) => !isLoopback(address));
  if (external.length === 0)
    throw new Error("the server listens only on loopback, where XDP gets no queries");

  const cards = external.flatMap(({ address }) => {
    const holders = links.filter((link) => link.addr_info.some(({ local }) => local === address));
    const holderCards = holders.flatMap((link) => listCardsBelow(links, link));
    return holderCards.length > 0 ? holderCards : listUplinks(links);
  });
  if (cards.length === 0)
    throw new Error("no Ethernet card was found: name one with `azimuth xdp on --interfaces NAME`");
  return [...new Set(cards.map(({ ifname }) => ifname))];
}

function listUplinks(links: readonly Link[]): readonly Link[] {
  const routes = ["-4", "-6"].flatMap((family) =>
    readIp<Route>(family, "route", "list", "default"),
  );
  const names = routes.flatMap((route) => route.nexthops ?? route).map(({ dev }) => dev);
  const isUplink = ({ ifname, addr_info }: Link): boolean =>
    names.length > 0 ? names.includes(ifname) : addr_info.some(({ scope }) => scope === "global");
  return links.filter(isUplink).flatMap((link) => listCardsBelow(links, link));
}

/** A bond counts as a card, because it passes the program on to its ports. A bridge does not. */
function listCardsBelow(links: readonly Link[], link: Link): readonly Link[] {
  const kind = kindOf(link);
  const parent = STACKED.includes(kind) && links.find(({ ifname }) => ifname === link.link);
  if (parent) return listCardsBelow(links, parent);

  if (kind === "bridge") {
    // Its veth ports lead to containers.
    const ports = links.filter((port) => port.master === link.ifname && kindOf(port) !== "veth");
    return ports.flatMap((port) => listCardsBelow(links, port));
  }
  return link.link_type === "ether" && !LOCAL_KINDS.includes(kind) ? [link] : [];
}

/** The card, its ports if it is a bond, and all interfaces on top of it. */
export function listRelatives(links: readonly Link[], card: Link): readonly Link[] {
  const relatives = new Set([card]);
  for (const { ifname, master } of relatives) {
    for (const link of links) {
      const isStacked = STACKED.includes(kindOf(link)) && link.link === ifname;
      if (isStacked || link.ifname === master) relatives.add(link);
    }
  }
  return [...relatives, ...listPorts(links, card)];
}

export const listPorts = (links: readonly Link[], card: Link): readonly Link[] =>
  links.filter(({ master }) => master === card.ifname);
