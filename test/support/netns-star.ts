// SPDX-License-Identifier: Apache-2.0
/**
 * One network namespace for each of some servers, joined by a router: each can be cut off from all others
 * and joined again. Made for one test and removed at its end; no interface of the machine is touched.
 */
import { execFileSync, spawnSync } from "node:child_process";
import type { TestContext } from "node:test";

export interface Star {
  /** Address of a server for all others. */
  host(name: string): string;
  /** The command that runs another one where the server lives. */
  inside(name: string, command: readonly string[]): readonly string[];
  /** An address more of a server, which the others reach. */
  addAddress(name: string): string;
  /** The server reaches this address no more. */
  block(name: string, address: string): void;
  /** And now it does again. */
  unblock(name: string, address: string): void;
  cut(name: string): void;
  join(name: string): void;
}

/** Creates a network namespace for each name, all joined by a router that can cut each one off. */
export function createStar(t: TestContext, names: readonly string[]): Star {
  const ip = (...args: readonly string[]): void => void execFileSync("ip", args);
  const of = (name: string): string => `azimuth-${name}-${process.pid}`;
  const hub = of("hub");
  const near = (name: string): string => `az${names.indexOf(name)}`;
  const net = (name: string): string => `10.53.${names.indexOf(name) + 1}`;
  t.after(() => {
    for (const one of [hub, ...names.map(of)]) spawnSync("ip", ["netns", "delete", one]);
  });
  for (const one of [hub, ...names.map(of)]) {
    ip("netns", "add", one);
    ip("-n", one, "link", "set", "lo", "up");
  }
  const forward = "echo 1 > /proc/sys/net/ipv4/ip_forward";
  ip("netns", "exec", hub, "sh", "-c", forward);
  for (const name of names) {
    const peer = ["peer", "name", "az", "netns", of(name)];
    ip("-n", hub, "link", "add", near(name), "type", "veth", ...peer);
    ip("-n", hub, "address", "add", `${net(name)}.1/24`, "dev", near(name));
    ip("-n", hub, "link", "set", near(name), "up");
    ip("-n", of(name), "address", "add", `${net(name)}.2/24`, "dev", "az");
    ip("-n", of(name), "link", "set", "az", "up");
    ip("-n", of(name), "route", "add", "default", "via", `${net(name)}.1`);
  }
  let added = 0;
  return {
    host: (name) => `${net(name)}.2`,
    inside: (name, command) => ["ip", "netns", "exec", of(name), ...command],
    addAddress(name) {
      added += 1;
      const address = `${net(name)}.${8 + added}`;
      ip("-n", of(name), "address", "add", `${address}/24`, "dev", "az");
      return address;
    },
    block: (name, address) => ip("-n", of(name), "route", "add", "unreachable", address),
    unblock: (name, address) => ip("-n", of(name), "route", "del", "unreachable", address),
    cut: (name) => ip("-n", hub, "link", "set", near(name), "down"),
    join: (name) => ip("-n", hub, "link", "set", near(name), "up"),
  };
}
