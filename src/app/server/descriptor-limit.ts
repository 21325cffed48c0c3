// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps TCP clients from taking all file descriptors of the process. Probes, zone files and the
 * state folder need some too, and failover must not depend on how many clients connect.
 */
import { readFileSync } from "node:fs";
import type { NodeConfig } from "../../state/config/node.ts";

/**
 * Descriptors for the threads that do not answer queries, for the API, and for files that are open
 * briefly.
 */
const BASE = 64;
/** Descriptors of the event loop of an answering thread, besides its sockets. */
const PER_THREAD = 6;
/** Descriptors kept for probes: as many as may run at once, but at most half of the free ones. */
const RESERVE_MAX = 1024;

export function readDescriptorLimit(): number {
  try {
    const match = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
    return Number(match?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** How many TCP connections fit into `limit` descriptors, with `addresses` listeners in each thread. */
export function countAffordableConnections(
  limit: number,
  { workers, streamWorkers, limits }: Pick<NodeConfig, "workers" | "streamWorkers" | "limits">,
  addresses: number,
): number {
  const free = limit - BASE - (workers + streamWorkers) * (PER_THREAD + addresses);
  const room = free - Math.min(RESERVE_MAX, Math.ceil(free / 2));
  return Math.min(limits.tcpConnections, Math.max(streamWorkers, room));
}
