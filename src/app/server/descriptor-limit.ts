// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps TCP clients from taking all file descriptors of the process. Probes, zone files and the
 * state folder need some too, and failover must not depend on how many clients connect.
 */
import { readFileSync } from "node:fs";
import type { NodeConfig } from "../../state/config/node.ts";

/** Threads other than those that answer, the API, and files that are open for a moment. */
const BASE = 64;
/** The event loop of a thread that answers, beside its sockets. */
const PER_THREAD = 6;
/** As many as probes may run at once; with a low limit half of what is free. */
const RESERVE_MAX = 1024;

/** The limit of open files of this process; infinity if the system does not tell it. */
export function descriptorLimit(): number {
  try {
    const found = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
    return Number(found?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** How many TCP connections fit into `limit` descriptors, with `addresses` listeners in each thread. */
export function connectionsWithin(
  limit: number,
  { workers, streamWorkers, limits }: Pick<NodeConfig, "workers" | "streamWorkers" | "limits">,
  addresses: number,
): number {
  const free = limit - BASE - (workers + streamWorkers) * (PER_THREAD + addresses);
  const room = free - Math.min(RESERVE_MAX, Math.ceil(free / 2));
  return Math.min(limits.tcpConnections, Math.max(streamWorkers, room));
}
