// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the datagrams that the system has dropped because the buffer of a UDP socket was full: the
 * last column of /proc/net/udp and udp6 (proc_pid_net(5)). Each thread has a socket for each
 * address, and their counts are added up.
 *
 * Those files print an address in hexadecimal, as 32-bit words in the machine's byte order.
 */
import { readFileSync } from "node:fs";
import { endianness } from "node:os";
import { parseAddress } from "../../steering/geo/prefix.ts";

const FILES = ["/proc/net/udp", "/proc/net/udp6"] as const;

/**
 * Returns the drops by address, such as `192.0.2.1:53` or `[2001:db8::1]:53`. An address for which
 * the system has no count is left out.
 */
export function readSocketDrops(
  addresses: readonly string[],
  read: (file: string) => string = (file) => readFileSync(file, "latin1"),
): ReadonlyMap<string, number> {
  const names = new Map(addresses.map((address) => [addressToProcKey(address), address]));
  const drops = new Map<string, number>();
  for (const file of FILES) {
    for (const line of readOrEmpty(file, read).split("\n").slice(1)) {
      const fields = line.trim().split(/\s+/);
      const name = names.get(fields[1] ?? "");
      if (name === undefined) continue;
      drops.set(name, (drops.get(name) ?? 0) + Number(fields.at(-1)));
    }
  }
  return drops;
}

/** A machine without IPv6 has no udp6. */
function readOrEmpty(file: string, read: (file: string) => string): string {
  try {
    return read(file);
  } catch {
    return "";
  }
}

function addressToProcKey(text: string): string {
  const colon = text.lastIndexOf(":");
  const octets = parseAddress(text.slice(0, colon).replace(/^\[|\]$/g, ""))?.octets ?? [];
  const words = Buffer.from(octets);
  if (endianness() === "LE") words.swap32();
  const port = Number(text.slice(colon + 1))
    .toString(16)
    .padStart(4, "0");
  return `${words.toString("hex")}:${port}`.toUpperCase();
}
