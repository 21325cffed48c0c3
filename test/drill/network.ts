// SPDX-License-Identifier: Apache-2.0
/**
 * The network of a world. The drill runs in a namespace without a way out, which has a bridge, the
 * mock peers and the mock endpoints. Each server has a namespace of its own on that bridge.
 */
import { join } from "node:path";
import { sh } from "./system.ts";

export const DRILL = { v4: "192.0.2.1", v6: "2001:db8::1", spare: "2001:db8::2" };
export const ETCD = "192.0.2.2";
export const PEERS = {
  /** Primaries that troubles are aimed at. */
  first: "192.0.2.21",
  second: "192.0.2.22",
  /** A secondary and a resolver that troubles are aimed at. */
  secondary: "192.0.2.23",
  resolver: "192.0.2.24",
  /** Primary and secondary of the bystanders. */
  steady: "192.0.2.25",
};
/** The source of endpoints, and the resolver of host names. */
export const OUTSIDE = "192.0.2.26";
/** A private address of a mock endpoint. It would pass its probes. */
export const FORBIDDEN = "10.99.0.1";
export const ANYCAST = { v4: "203.0.113.53", v6: "2001:db8:53::53" };
export const ANYCAST_PREFIXES = ["203.0.113.0/24", "2001:db8:53::/48"];

export interface Host {
  v4: string;
  readonly v6: string;
  /** The words in front of a command that is to run on this host. */
  readonly enter: readonly string[];
  readonly namespaceFile: string;
  ip(command: string): void;
}

export function createNetwork(): void {
  sh("ip link set lo up");
  sh("ip link add bridge0 address 02:00:00:00:00:01 type bridge");
  for (const address of [DRILL.v4, ETCD, OUTSIDE, ...Object.values(PEERS)]) {
    sh(`ip address add ${address}/24 dev bridge0`);
  }
  for (const address of [DRILL.v6, DRILL.spare])
    sh(`ip address add ${address}/64 dev bridge0 nodad`);
  sh("ip link set bridge0 up");
  // The mock endpoints have all of these addresses.
  sh("ip route add local 198.51.100.0/24 dev lo");
  sh(`ip route add local ${FORBIDDEN} dev lo`);
  sh("ip route add local 2001:db8:e::/64 dev lo");
}

export function addHost(folder: string, number: number): Host {
  const namespaceFile = join(folder, "net");
  const [v4, v6] = [`192.0.2.${10 + number}`, `2001:db8::${10 + number}`];
  const enter = ["nsenter", `--net=${namespaceFile}`];
  const ip = (command: string) => void sh(`${enter.join(" ")} ip ${command}`);
  sh(`touch ${namespaceFile}`);
  sh(`unshare --net=${namespaceFile} true`);
  ip(`link add eth0 type veth peer name port${number} netns ${process.pid}`);
  sh(`ip link set port${number} master bridge0 up`);
  ip("link set lo up");
  ip("link set eth0 addrgenmode none");
  ip(`address add fe80::${10 + number}/64 dev eth0 nodad`);
  ip(`address add ${v4}/24 dev eth0`);
  ip(`address add ${v6}/64 dev eth0 nodad`);
  ip("link set eth0 up");
  ip(`route add default via ${DRILL.v4}`);
  ip(`route add default via ${DRILL.v6}`);
  return { v4, v6, enter, namespaceFile, ip };
}

/** Replaces the IPv4 address of the host. The second time it gets the first one back. */
export function renumberHost(host: Host): void {
  host.ip(`address delete ${host.v4}/24 dev eth0`);
  host.v4 = host.v4.replace(/\d+$/, (last) => String((Number(last) + 100) % 200));
  host.ip(`address add ${host.v4}/24 dev eth0`);
  host.ip(`route replace default via ${DRILL.v4}`);
}

/** Gives the host the anycast addresses, and routes them there. */
export function addAnycast(host: Host): void {
  host.ip(`address add ${ANYCAST.v4} dev lo`);
  host.ip(`address add ${ANYCAST.v6} dev lo`);
  sh(`ip route add ${ANYCAST_PREFIXES[0]} via ${host.v4}`);
  sh(`ip route add ${ANYCAST_PREFIXES[1]} via ${host.v6}`);
}

/** The host has no route to the address, so sending fails at once. Returns the repair. */
export function removeRoute(host: Host, address: string): () => void {
  host.ip(`route add unreachable ${address}`);
  return () => host.ip(`route delete unreachable ${address}`);
}

/** Packets from the host to the address vanish, without an error. Returns the repair. */
export function dropPackets(host: Host, address: string): () => void {
  host.ip(`neighbour replace ${address} lladdr 02:00:00:00:00:ff dev eth0 nud permanent`);
  return () => host.ip(`neighbour flush to ${address} dev eth0 nud all`);
}
