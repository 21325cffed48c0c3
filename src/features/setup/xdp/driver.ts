// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the suspects of a network card: settings for which drivers are known to refuse XDP. Each is
 * returned as a text with its remedy. Which of them matters depends on the driver, so none stops
 * the attempt.
 */
import type { Link } from "./cards.ts";
import { readTool } from "./tools.ts";

/** A frame of this size fits into one buffer with every driver. */
const USUAL_MTU = 1500;

export function listSuspects({ ifname, mtu, linkinfo }: Link): string[] {
  const suspects = [
    findLargeMtu(ifname, mtu),
    findLro(ifname, readEthtool("--show-features", ifname)),
    findQueues(ifname, readEthtool("--show-channels", ifname), linkinfo?.info_kind),
  ];
  return suspects.filter((suspect) => suspect !== null);
}

/** Returns "" if ethtool is not installed, or if the driver has no such settings. */
function readEthtool(option: string, name: string): string {
  try {
    return readTool("ethtool", option, name) ?? "";
  } catch {
    return "";
  }
}

function findLargeMtu(name: string, mtu: number): string | null {
  if (mtu <= USUAL_MTU) return null;
  return `${name} has an MTU of ${mtu}: \`ip link set ${name} mtu ${USUAL_MTU}\``;
}

export function findLro(name: string, features: string): string | null {
  if (!/^large-receive-offload: on/m.test(features)) return null;
  return `${name} has large receive offload (LRO) on: \`ethtool -K ${name} lro off\``;
}

/**
 * `channels` lists the maximum of each type of queue, and then the number in use. `kind` is that of
 * a virtual interface.
 */
export function findQueues(name: string, channels: string, kind = ""): string | null {
  const readCounts = (label: string): number[] =>
    Array.from(channels.matchAll(new RegExp(`^${label}:\\s+(\\d+)`, "gm")), ([, n]) => Number(n));

  // Some drivers need a second queue beside each one, for sending.
  const [combinedMax = 0, combined = 0] = readCounts("Combined");
  const half = combinedMax >> 1;
  if (half > 0 && combined > half)
    return `${name} uses ${combined} of its ${combinedMax} queues: \`ethtool -L ${name} combined ${half}\``;
  if (combined > 0) return null;

  // A veth needs a queue for each one that its other end sends on.
  const [receivingMax = 0, receiving = 0] = readCounts("RX");
  if (kind === "veth") {
    if (receiving >= receivingMax) return null;
    return `${name} receives on ${receiving} of its ${receivingMax} queues: \`ethtool -L ${name} rx ${receivingMax}\``;
  }

  // gve counts both directions apart. It needs equal numbers, of at most half the maximum.
  const [sendingMax = 0, sending = 0] = readCounts("TX");
  const fitting = Math.min(receiving, sendingMax >> 1);
  if (fitting === 0 || (receiving === fitting && sending === fitting)) return null;
  return `${name} receives on ${receiving} queues, and sends on ${sending} of its ${sendingMax}: \`ethtool -L ${name} rx ${fitting} tx ${fitting}\``;
}
