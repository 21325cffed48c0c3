// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the IP addresses that this machine has at the moment.
 *
 * Node.js lists only those of interfaces with a carrier, and does not show whether an IPv6 address
 * can be used yet. On Linux the rest is read from /proc. Elsewhere only the list of Node.js is
 * used.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { addressText } from "../../base/common/address.ts";

export interface MachineAddress {
  readonly host: string;
  readonly family: 4 | 6;
  /** Its interface has a carrier, and no check for a duplicate is pending or has failed. */
  readonly isActive: boolean;
}

/** IFA_F_TENTATIVE and IFA_F_DADFAILED. */
const UNUSABLE_FLAGS = 0x40 | 0x08;
/**
 * Limits what is read from /proc, where a router lists a million routes beside its addresses. An
 * address beyond this limit is found when its interface has a carrier.
 */
const PROC_OCTETS_MAX = 1 << 18;

/** Link-local IPv6 addresses are included. Throws if no descriptor is free. */
export function listMachineAddresses(): readonly MachineAddress[] {
  const byHost = new Map<string, MachineAddress>();
  for (const { address: host, family } of Object.values(networkInterfaces()).flatMap(
    (list) => list ?? [],
  )) {
    byHost.set(host, { host, family: family === "IPv6" ? 6 : 4, isActive: true });
  }

  for (const host of localIpv4(readProc("fib_trie"))) {
    if (!byHost.has(host)) byHost.set(host, { host, family: 4, isActive: false });
  }
  for (const { host, isUsable } of localIpv6(readProc("if_inet6"))) {
    if (!byHost.has(host) || !isUsable) byHost.set(host, { host, family: 6, isActive: false });
  }
  return [...byHost.values()];
}

/** From /proc/net/fib_trie, where each address is followed by its routes. */
export function localIpv4(text: string): readonly string[] {
  const leaves = text.split("|-- ").slice(1);
  return leaves
    .filter((leaf) => leaf.includes("/32 host LOCAL"))
    .map((leaf) => leaf.split("\n", 1)[0]!);
}

/** From /proc/net/if_inet6: address, interface, prefix length, scope and flags, in hexadecimal. */
export function localIpv6(text: string): readonly { host: string; isUsable: boolean }[] {
  return [...text.matchAll(/^([0-9a-f]{32}) \S+ \S+ \S+ (\S+) /gm)].map(([, digits, flags]) => ({
    host: addressText(Buffer.from(digits!, "hex")),
    isUsable: (Number.parseInt(flags!, 16) & UNUSABLE_FLAGS) === 0,
  }));
}

let buffer: Buffer | undefined;

function readProc(name: string): string {
  buffer ??= Buffer.allocUnsafe(PROC_OCTETS_MAX);
  let size = 0;
  try {
    const descriptor = openSync(`/proc/net/${name}`, "r");
    try {
      for (let read = 1; read > 0 && size < buffer.length; size += read) {
        read = readSync(descriptor, buffer, size, buffer.length - size, null);
      }
    } finally {
      closeSync(descriptor);
    }
  } catch {
    // Another system, or /proc is hidden.
  }
  return buffer.toString("latin1", 0, size);
}
