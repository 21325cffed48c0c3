// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the capabilities of the server from the commands that it starts.
 *
 * A service has them as ambient capabilities, which every child inherits (capabilities(7)). The server
 * cannot give these up, since the next version needs them in an upgrade. So setpriv(1) drops them in the child.
 *
 * Only CAP_NET_RAW is passed on, and only to probes, because `ping` needs it. None of Azimuth's
 * systemd units grants it by default.
 */
import { existsSync, readFileSync } from "node:fs";

const SETPRIV = ["/usr/bin/setpriv", "/bin/setpriv"];

/** Its number in capabilities(7). */
export const CAP_NET_RAW = 13;

/**
 * Returns the program and arguments to start instead, so that the child has at most the
 * capabilities in `kept`. Throws if others cannot be dropped.
 */
export function dropCapabilities(
  program: string,
  args: readonly string[],
  kept: readonly number[] = [],
): [string, readonly string[]] {
  const numbers = listAmbientCapabilities().filter((number) => !kept.includes(number));
  if (numbers.length === 0) return [program, args];

  const setpriv = SETPRIV.find((file) => existsSync(file));
  if (setpriv === undefined)
    throw new Error(
      "commands would inherit the capabilities of the server: install setpriv (util-linux)",
    );

  // By number, because an old setpriv refuses `-all` on a newer kernel.
  const list = numbers.map((number) => `-cap_${number}`).join(",");
  return [setpriv, [`--inh-caps=${list}`, `--ambient-caps=${list}`, "--", program, ...args]];
}

function listAmbientCapabilities(): number[] {
  if (!existsSync("/proc/self/status")) return [];

  return parseCapabilities(readFileSync("/proc/self/status", "latin1"), "CapAmb");
}

export function parseCapabilities(processStatus: string, set: "CapAmb" | "CapEff"): number[] {
  const digits = new RegExp(`^${set}:\\t(\\w+)`, "m").exec(processStatus)?.[1];
  const mask = BigInt(`0x${digits ?? 0}`);
  return [...Array(64).keys()].filter((number) => (mask >> BigInt(number)) & 1n);
}

/** What a server needs for XDP, with the numbers of capabilities(7). */
export const XDP_CAPABILITY_NUMBERS = { CAP_BPF: 39, CAP_PERFMON: 38, CAP_NET_ADMIN: 12 };
