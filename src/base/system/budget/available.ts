// SPDX-License-Identifier: Apache-2.0
/**
 * Measures how much memory this process can still get before the kernel kills or throttles it.
 *
 * `process.availableMemory()` would not do: it counts cached files as used, so a server that has written its table
 * looks full, and it ignores the limits of parent cgroups, such as that of a Pod or a slice.
 *
 * A container sees no parents. Version 1 of cgroups still gives their limits, but version 2 does
 * not, so a container needs a limit of its own there.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Octets. */
export interface AvailableMemory {
  /** The size of the machine or cgroup that has the least memory left. */
  readonly limit: number;
  /** Includes the swap that the process may use, and cached files, which the kernel can evict. */
  readonly available: number;
}

/** The files of a cgroup, in each version of cgroups. */
const FILES = {
  v1: { limits: ["memory.limit_in_bytes"], usage: "memory.usage_in_bytes" },
  v2: { limits: ["memory.max", "memory.high"], usage: "memory.current" },
} as const;

interface Cgroups {
  readonly version: keyof typeof FILES;
  /** The cgroup of this process, followed by its visible parents. */
  readonly folders: readonly string[];
}

/** Returns a size from /proc/meminfo in octets. */
type Machine = (key: string) => number;

/**
 * Returns a function that measures, and throws if /proc cannot be read. Tests pass another `root`.
 */
export function createMemoryMeter(root = "/"): () => AvailableMemory {
  const cgroups = findCgroups(root);

  return () => {
    const meminfo = readFileSync(join(root, "proc/meminfo"), "latin1");
    const machine: Machine = (key) => 1024 * findNumber(meminfo, `${key}:`);
    const [total, freeSwap] = [machine("MemTotal"), machine("SwapFree")];
    const swap = freeSwap === 0 ? 0 : Math.min(freeSwap, measureSwapAllowance(cgroups));
    // With a swappiness of 0, Linux swaps to save the machine, but not at the limit of a cgroup.
    const swapAtLimit = swap > 0 && readSwappiness(root, cgroups) > 0 ? swap : 0;

    let tightest = { limit: total, available: machine("MemAvailable") + swap };
    for (const folder of cgroups.folders) {
      const limit = readMemoryLimit(cgroups, folder);
      if (limit >= total) continue;

      const available = Math.max(0, limit - measureUsage(cgroups, folder, machine)) + swapAtLimit;
      if (available < tightest.available) tightest = { limit, available };
    }
    return tightest;
  };
}

/** Returns the smallest limit of this process's cgroup and its parents, or Infinity if none is known. */
export function findSmallestLimit(root = "/"): number {
  try {
    const cgroups = findCgroups(root);
    return Math.min(...cgroups.folders.map((folder) => readMemoryLimit(cgroups, folder)));
  } catch {
    // No file descriptor may be free.
    return Infinity;
  }
}

/** In a container, only the top of the path may exist. */
function findCgroups(root: string): Cgroups {
  const list = join(root, "proc/self/cgroup");
  const text = existsSync(list) ? readFileSync(list, "utf8") : "";
  const v1Path = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(text)?.[1];
  const version = v1Path === undefined ? "v2" : "v1";
  const mount = join(root, "sys/fs/cgroup", version === "v1" ? "memory" : "");

  const paths = [v1Path ?? /^0::(.*)$/m.exec(text)?.[1] ?? "/"];
  while (paths.at(-1) !== dirname(paths.at(-1)!)) paths.push(dirname(paths.at(-1)!));

  // The true root has no limit, and its statistics are slow to read. In version 2 it has no usage,
  // and in version 1 it alone has a `release_agent`.
  const mayHaveLimit = (folder: string): boolean =>
    existsSync(join(folder, FILES[version].usage)) && !existsSync(join(folder, "release_agent"));
  return { version, folders: paths.map((path) => join(mount, path)).filter(mayHaveLimit) };
}

function readMemoryLimit({ version, folders }: Cgroups, folder: string): number {
  const own = Math.min(...FILES[version].limits.map((name) => readLimit(folder, name)));
  if (version === "v2" || folder !== folders.at(-1)) return own;

  // The topmost folder stands for the hidden parents, although their other children are unknown.
  return Math.min(own, findNumber(readDetails(folder), "hierarchical_memory_limit", Infinity));
}

/** The memory of a cgroup that the kernel cannot evict. */
function measureUsage({ version }: Cgroups, folder: string, machine: Machine): number {
  const details = readDetails(folder);
  const sumOf = (...keys: string[]): number =>
    keys.reduce((sum, key) => sum + findNumber(details, key), 0);
  const reclaimable =
    version === "v2"
      ? sumOf("active_file", "inactive_file", "slab_reclaimable")
      : sumOf("total_active_file", "total_inactive_file") + measureCachedInodes(folder, machine);

  return Number(readFileSync(join(folder, FILES[version].usage), "latin1")) - reclaimable;
}

/** The kinds of kernel memory that cannot be evicted. The maps of XDP are in `VmallocUsed`. */
const KERNEL_KEEPS = ["SUnreclaim", "VmallocUsed", "PageTables", "KernelStack", "Percpu"];

/**
 * Version 1 gives only the sum of a cgroup's kernel memory. The part that exceeds what the kernel
 * must keep for the whole machine is certainly a cache.
 */
function measureCachedInodes(folder: string, machine: Machine): number {
  const kernel = readLimit(folder, "memory.kmem.usage_in_bytes");
  const kept = KERNEL_KEEPS.reduce((sum, key) => sum + machine(key), 0);
  return kernel === Infinity ? 0 : Math.max(0, Math.min(kernel - kept, machine("SReclaimable")));
}

/** The swap that the process may still use. Each cgroup on the path can limit it. */
function measureSwapAllowance(cgroups: Cgroups): number {
  const measure = (folder: string): number => {
    if (cgroups.version === "v2") {
      const allowed = readLimit(folder, "memory.swap.max");
      return allowed === Infinity ? allowed : allowed - readLimit(folder, "memory.swap.current");
    }

    // Version 1 limits the sum of memory and swap. Without a limit, both figures are huge and equal.
    const details = readDetails(folder);
    const sumMax = findNumber(details, "hierarchical_memsw_limit", Infinity);
    if (sumMax > Number.MAX_SAFE_INTEGER) return Infinity;
    const memoryMax = findNumber(details, "hierarchical_memory_limit");
    return sumMax - memoryMax - findNumber(details, "total_swap");
  };
  return Math.max(0, Math.min(...cgroups.folders.map(measure)));
}

/** Version 2 has no swappiness for each cgroup. */
function readSwappiness(root: string, { version, folders: [own] }: Cgroups): number {
  return version === "v1" && own !== undefined
    ? readLimit(own, "memory.swappiness")
    : readLimit(root, "proc/sys/vm/swappiness");
}

const readDetails = (folder: string): string => readFileSync(join(folder, "memory.stat"), "latin1");

/** Returns Infinity if the file contains `max`, or does not exist. */
function readLimit(folder: string, name: string): number {
  const file = join(folder, name);
  const value = existsSync(file) ? Number(readFileSync(file, "latin1")) : Number.NaN;
  return Number.isNaN(value) ? Infinity : value;
}

/** The number after `key` at the start of a line. */
function findNumber(text: string, key: string, ifMissing = 0): number {
  return Number(new RegExp(`^${key}\\s+(\\d+)`, "m").exec(text)?.[1] ?? ifMissing);
}
