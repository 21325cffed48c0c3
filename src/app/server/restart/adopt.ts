// SPDX-License-Identifier: Apache-2.0
/**
 * Decides at a start which of the sockets and XDP links that systemd has kept from the previous
 * server are reused. The configuration may have changed in any way since they were stored, and
 * those that do not fit must be closed before anything is bound.
 */

import { closeSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { measureRoom } from "../../../base/system/budget/room.ts";
import type { NativeAddon } from "../../../runtime/dataplane/native-addon.ts";
import type { OpenSocket } from "../../../runtime/dataplane/threads.ts";
import { emptyLinks } from "../../../runtime/dataplane/xdp/dispatcher.ts";
import { claimAddresses } from "../../../runtime/threads/claim.ts";
import type { NodeConfig } from "../../../state/config/node.ts";
import {
  type DescriptorStore,
  type Descriptors,
  listDescriptorNumbers,
  type Stored,
  takeStored,
} from "./descriptor-store.ts";

/** The longest wait for systemd, which closes its copies a moment after the request. */
const CLOSE_MS_MAX = 3000;
const CLOSE_POLL_MS = 5;
/** Memory for the other maps of XDP, and for a server that has just started. */
const OTHER_MEMORY_MIB = 128;

/**
 * Returns the socket settings as text, for comparison. Options stay with a socket, and some cannot
 * be undone, so other settings need new sockets.
 */
export function describeTuning({ udp }: Pick<NodeConfig, "udp">, pump: string): string {
  const { bufferKiB, spread, busyPollMicros } = udp;
  return JSON.stringify({ pump, bufferKiB, spread, busyPollMicros });
}

/**
 * Returns the descriptors that are reused, and closes the others. Returns null if systemd has
 * passed nothing.
 */
export async function adoptStored(
  node: NodeConfig,
  tuning: string,
  store: DescriptorStore,
  addon: NativeAddon | null,
): Promise<Descriptors | null> {
  const taken = takeStored(process.env);
  if (taken === null) return null;

  const { stored, unknown } = taken;
  const sockets = stored.tuning === tuning ? selectSockets(stored.sockets, node) : [];
  const links = hasMemoryForBoth(node) ? stored.links : emptyLinks(stored.links, addon);
  const kept: Stored = { sockets, links, tuning };
  const unwanted = stored.sockets.filter((socket) => !sockets.includes(socket));
  const used = new Set(listDescriptorNumbers(kept));
  const dropped = listDescriptorNumbers(stored).filter((descriptor) => !used.has(descriptor));

  await store.replace(kept);
  for (const descriptor of [...unknown, ...dropped]) closeSync(descriptor);
  await waitUntilClosed(unwanted);
  return kept;
}

/**
 * Selects the sockets that are still configured for the same purpose. An address is taken with all
 * its transports or none.
 */
export function selectSockets(
  sockets: readonly OpenSocket[],
  { listen, tls, proxy }: Pick<NodeConfig, "listen" | "tls" | "proxy">,
): OpenSocket[] {
  const uses = {
    udp: { entries: listen, twin: "tcp" },
    tcp: { entries: listen, twin: "udp" },
    tls: { entries: tls.listen, twin: "tls" },
    https: { entries: tls.listenHttps, twin: "https" },
    proxy: { entries: proxy.listen, twin: "proxy-udp" },
    "proxy-udp": { entries: proxy.listen, twin: "proxy" },
  };
  const present = new Set(sockets.map(({ role, host, port }) => `${role} ${host} ${port}`));

  return sockets.filter(({ role, host, port }) => {
    // A later version may have stored another role.
    const { entries = [], twin = "" } = uses[role] ?? {};
    const isConfigured = entries.some(
      (entry) =>
        entry.port === port &&
        (entry.every ? entry.family === findFamily(host) : entry.address === host),
    );
    return isConfigured && present.has(`${twin} ${host} ${port}`);
  });
}

/**
 * The program in an XDP link keeps the maps of the previous server in memory. Without room for
 * both, each new server would be killed at its start.
 */
function hasMemoryForBoth({ limits }: NodeConfig): boolean {
  const sizes = [limits.tableMiB, limits.xdpPlanMiB].map((mib) => 2 ** Math.ceil(Math.log2(mib)));
  return measureRoom() > (sizes[0]! + sizes[1]! + OTHER_MEMORY_MIB) * 2 ** 20;
}

/** If a socket stays open, the start reports that when it binds the address. */
async function waitUntilClosed(sockets: readonly OpenSocket[]): Promise<void> {
  const deadline = performance.now() + CLOSE_MS_MAX;
  for (const socket of sockets) {
    while ((await isBound(socket)) && performance.now() < deadline) await pause(CLOSE_POLL_MS);
  }
}

function isBound({ role, host, port }: OpenSocket): Promise<boolean> {
  const transport = role.endsWith("udp") ? "UDP" : "TCP";
  return claimAddresses([{ host, port, family: findFamily(host) }], [transport]).then(
    () => false,
    ({ cause }: Error) => (cause as NodeJS.ErrnoException).code === "EADDRINUSE",
  );
}

function findFamily(host: string): 4 | 6 {
  return host.includes(":") ? 6 : 4;
}
