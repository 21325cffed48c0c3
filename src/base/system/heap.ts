// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the garbage in the heaps of all threads. By default V8 sizes each heap as if it were alone
 * on the machine: up to 192 MiB for new objects, and four times the live data for old ones.
 *
 * Invariant
 *   never-fatal  These bounds only make collections more frequent. Live data may fill all of the memory.
 */
import { totalmem } from "node:os";
import { setFlagsFromString } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";
import { findSmallestLimit } from "./budget/available.ts";

/** With at most this many bytes of memory, saving memory matters more than avoiding collections. */
const TIGHT_SIZE = 1024 ** 3;

const BOUNDS = {
  roomy: { growthPercent: 50, youngMiB: { light: 6, control: 24, job: 48 } },
  tight: { growthPercent: 20, youngMiB: { light: 3, control: 6, job: 6 } },
} as const;

/** A `job` thread ends after its work, and so returns its memory. */
type ThreadKind = "light" | "control" | "job";

/** The constrained memory ignores the parents of the cgroup, and is zero or huge without a limit. */
const measureSize = (): number =>
  Math.min(process.constrainedMemory() || Infinity, findSmallestLimit(), totalmem());

export const isMemoryTight = (): boolean => measureSize() <= TIGHT_SIZE;

/**
 * From this many bytes of memory on, V8's default limit for old objects is far above what a thread
 * needs.
 */
const AMPLE_SIZE = 4 * 1024 ** 3;

const chooseBounds = (size: number) => (size <= TIGHT_SIZE ? BOUNDS.tight : BOUNDS.roomy);

export function sizeHeap(kind: ThreadKind): ResourceLimits {
  const size = measureSize();
  const maxYoungGenerationSizeMb = chooseBounds(size).youngMiB[kind];
  if (size >= AMPLE_SIZE) return { maxYoungGenerationSizeMb };

  // By default V8 would end the thread at half of the memory, while the memory budget counts on all
  // of it.
  return { maxYoungGenerationSizeMb, maxOldGenerationSizeMb: Math.round(size / 2 ** 20) };
}

/**
 * Limits the growth of all heaps, from their next collection on. Call it after the start: once a
 * flag is changed, V8 rejects the cached code of Node.js, which costs each new thread 20 ms.
 * A value on the command line of Node.js stays in force.
 */
export function limitHeapGrowth(): void {
  setHeapGrowth(chooseBounds(measureSize()).growthPercent);
}

/** Runs `work` with V8's flags as they were before `limitHeapGrowth`. */
export function withoutGrowthLimit<T>(work: () => T): T {
  setHeapGrowth(0);
  try {
    return work();
  } finally {
    limitHeapGrowth();
  }
}

/** Zero is V8's default, and leaves the growth to it. */
function setHeapGrowth(percent: number): void {
  const flag = "--heap-growing-percent=";
  if (process.execArgv.some((word) => word.startsWith(flag))) return;
  setFlagsFromString(`${flag}${percent}`);
}
