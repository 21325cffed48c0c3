// SPDX-License-Identifier: Apache-2.0
/**
 * Measures how much memory this process can still get before the kernel kills or throttles it.
 *
 * `process.availableMemory()` would not do: it counts cached files as used, so a server that has written its table
 * looks full, and it ignores the limits of parent cgroups, such as that of a Pod or a slice.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Octets. */
export interface AvailableMemory {
  /** The size of the machine or cgroup that has the least memory left. */
  readonly limit: number;
  /** Includes free swap, and cached files, which the kernel can evict. */
  readonly available: number;
}

/** The files of a cgroup, in each version of cgroups. */
const FILES = {
  v1: { limits: ["memory.limit_in_bytes"], usage: "memory.usage_in_bytes", prefix: "total_" },
  v2: { limits: ["memory.max", "memory.high"], usage: "memory.current", prefix: "" },
} as const;

type Version = keyof typeof FILES;

/**
 * Returns a function that measures, and throws if /proc cannot be read. Tests pass another `root`.
 */
export function createMemoryMeter(root = "/"): () => AvailableMemory {
  const { version, folders } = findCgroups(root);

  return () => {
    const machine = readFileSync(join(root, "proc/meminfo"), "latin1");
    const readSize = (key: string): number => 1024 * findNumber(machine, `${key}:`);
    const [total, freeSwap] = [readSize("MemTotal"), readSize("SwapFree")];

    let tightest = { limit: total, available: readSize("MemAvailable") + freeSwap };
    for (const folder of folders) {
      const limit = Math.min(...FILES[version].limits.map((name) => readLimit(folder, name)));
      if (limit >= total) continue;

      const swap = freeSwap === 0 ? 0 : Math.min(freeSwap, measureSwap(folder, version, limit));
      const available = Math.max(0, limit - measureUsage(folder, version)) + swap;
      if (available < tightest.available) tightest = { limit, available };
    }
    return tightest;
  };
}

/** The cgroup of this process and its parents. In a container, only the top of that path may exist. */
function findCgroups(root: string): { version: Version; folders: readonly string[] } {
  const list = join(root, "proc/self/cgroup");
  const text = existsSync(list) ? readFileSync(list, "utf8") : "";
  const v1Path = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(text)?.[1];
  const version = v1Path === undefined ? "v2" : "v1";
  const mount = join(root, "sys/fs/cgroup", version === "v1" ? "memory" : "");

  const paths = [v1Path ?? /^0::(.*)$/m.exec(text)?.[1] ?? "/"];
  while (paths.at(-1) !== dirname(paths.at(-1)!)) paths.push(dirname(paths.at(-1)!));

  const folders = paths.map((path) => join(mount, path));
  return {
    version,
    folders: folders.filter((folder) => existsSync(join(folder, FILES[version].usage))),
  };
}

function measureUsage(folder: string, version: Version): number {
  const { usage, prefix } = FILES[version];
  const details = readFileSync(join(folder, "memory.stat"), "latin1");
  const reclaimable = ["active_file", "inactive_file", "slab_reclaimable"]
    .map((key) => findNumber(details, prefix + key))
    .reduce((sum, size) => sum + size);

  return Number(readFileSync(join(folder, usage), "latin1")) - reclaimable;
}

/** The swap that the cgroup may still use. */
function measureSwap(folder: string, version: Version, limit: number): number {
  if (version === "v2") {
    const allowed = readLimit(folder, "memory.swap.max");
    return allowed === Infinity
      ? allowed
      : Math.max(0, allowed - readLimit(folder, "memory.swap.current"));
  }

  if (readLimit(folder, "memory.swappiness") === 0) return 0;
  const used = findNumber(readFileSync(join(folder, "memory.stat"), "latin1"), "total_swap");
  return Math.max(0, readLimit(folder, "memory.memsw.limit_in_bytes") - limit - used);
}

/** Returns Infinity if the file contains `max`, or does not exist. */
function readLimit(folder: string, name: string): number {
  const file = join(folder, name);
  const value = existsSync(file) ? Number(readFileSync(file, "latin1")) : Number.NaN;
  return Number.isNaN(value) ? Infinity : value;
}

/** The number after `key` at the start of a line; 0 if there is none. */
function findNumber(text: string, key: string): number {
  return Number(new RegExp(`^${key}\\s+(\\d+)`, "m").exec(text)?.[1] ?? 0);
}
