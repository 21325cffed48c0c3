// SPDX-License-Identifier: Apache-2.0
/** The machine of the tests that run the XDP program on bytes: one card, two VLANs, one router on each. */
import { parseRoutePrefix } from "../../../src/runtime/dataplane/xdp/prefix.ts";
import { CLIENT_STATION, SERVER, SERVER_STATION } from "./frames.ts";

export const TAGS = ["", "81000007", "88a80064"];
export const ROUTER = "fe80::1";

/** Linux gives such a run the interface with the index 1. */
export function link(index: number, name: string, more = {}) {
  const hardware = Buffer.from(SERVER_STATION).toString("hex");
  return { index, name, hardware, mtu: 1500, kind: "", parent: 0, master: 0, tag: "", ...more };
}

export function neighbour(interfaceIndex: number, address: string, station = CLIENT_STATION) {
  const hardware = Buffer.from(station).toString("hex");
  return { interfaceIndex, address: parseRoutePrefix(address), hardware, isStale: false };
}

export function route(destination: string, ...via: [index: number, gateway?: string][]) {
  const to = parseRoutePrefix(destination);
  const hops = via.map(([interfaceIndex, gateway]) => ({
    interfaceIndex,
    gateway: gateway === undefined ? null : parseRoutePrefix(gateway),
  }));
  return { table: 254, from: to[0]!, to, metric: 0, kind: "unicast" as const, hops };
}

export const LOCAL_ROUTES = Object.values(SERVER).map((address) => ({
  ...route(address),
  table: 255,
  kind: "local" as const,
}));

export const NETWORK = {
  interfaces: [
    link(1, "eth0"),
    link(2, "eth0.7", { kind: "vlan", parent: 1, tag: TAGS[1] }),
    link(3, "eth0.100", { kind: "vlan", parent: 1, tag: TAGS[2] }),
  ],
  neighbours: [1, 2, 3].map((index) => neighbour(index, ROUTER)),
  routes: [
    ...LOCAL_ROUTES,
    ...["0.0.0.0/0", "::/0"].map((all) => route(all, [1, ROUTER], [2, ROUTER], [3, ROUTER])),
  ],
  rules: [],
};

export const DOOR_SETTINGS = {
  interfaces: ["none0", "none1", "none2", "eth0"],
  mode: "native" as const,
  replyTo: "route" as const,
  listen: Object.values(SERVER).map((host) => ({ host, port: 53 })),
};
