// SPDX-License-Identifier: Apache-2.0
/** A real cgroup with a limit of memory and no swap, in either version of cgroups. It needs root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export interface Cgroup {
  /** A command that runs what follows it in the cgroup. */
  readonly under: readonly string[];
  setLimit(limitMiB: number): void;
  /** How many processes the kernel has killed for a lack of memory. */
  kills(): number;
  /** The memory of its processes without cached files. */
  usedMiB(): number;
  /** Throws while a process is left in it. */
  remove(): void;
}

const MOUNT = "/sys/fs/cgroup";
const isV2 = existsSync(join(MOUNT, "cgroup.controllers"));
let count = 0;

function findParent(): string {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  // In version 2 a cgroup with processes cannot have children with limits.
  if (isV2) return join(MOUNT, dirname(/^0::(.*)$/m.exec(own)![1]!));
  return join(MOUNT, "memory", /^\d+:memory:(.*)$/m.exec(own)![1]!);
}

export function createCgroup(limitMiB: number): Cgroup {
  count += 1;
  const folder = join(findParent(), `azimuth-test-${process.pid}-${count}`);
  mkdirSync(folder);
  const write = (name: string, value: number) => writeFileSync(join(folder, name), String(value));
  const read = (name: string, key: string): number =>
    Number(new RegExp(`^${key} (\\d+)$`, "m").exec(readFileSync(join(folder, name), "utf8"))![1]);
  const setLimit = (mib: number) => write(isV2 ? "memory.max" : "memory.limit_in_bytes", mib << 20);

  setLimit(limitMiB);
  if (!isV2) write("memory.swappiness", 0);
  else if (existsSync(join(folder, "memory.swap.max"))) write("memory.swap.max", 0);

  return {
    under: ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', folder],
    setLimit,
    kills: () => read(isV2 ? "memory.events" : "memory.oom_control", "oom_kill"),
    usedMiB: () => read("memory.stat", isV2 ? "anon" : "total_rss") / 2 ** 20,
    remove: () => rmdirSync(folder),
  };
}

/** Why no cgroup can be made here; false if one can. */
export function lacksCgroups(): string | false {
  try {
    createCgroup(512).remove();
    return false;
  } catch {
    return "needs root and a cgroup with the memory controller";
  }
}
