// SPDX-License-Identifier: Apache-2.0
/**
 * Bounds the garbage in the heaps of all threads. The engine sizes each heap as if it were alone on the machine:
 * up to 192 MiB for new objects, and four times the live data for old ones.
 *
 * Invariant
 *   never-fatal  These bounds only make collections more frequent. Live data may fill all of the memory.
 */
import { totalmem } from "node:os";
import { setFlagsFromString } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";

/** Up to this much memory, saving it matters more than saving collections. Bytes. */
const TIGHT_SIZE = 1024 ** 3;

const BOUNDS = {
  roomy: { growthPercent: 50, youngMiB: { light: 6, control: 24, job: 48 } },
  tight: { growthPercent: 20, youngMiB: { light: 3, control: 6, job: 6 } },
} as const;

/** A `job` thread ends after its work, and so returns its memory. */
type ThreadKind = "light" | "control" | "job";

/** Without a cgroup's limit, the constrained memory is zero or huge. */
const measureSize = (): number => Math.min(process.constrainedMemory() || Infinity, totalmem());

export const isMemoryTight = (): boolean => measureSize() <= TIGHT_SIZE;

/** From this much memory on, the limit of the engine for old objects is far above what a thread needs. Bytes. */
const AMPLE_SIZE = 4 * 1024 ** 3;

const chooseBounds = () => (isMemoryTight() ? BOUNDS.tight : BOUNDS.roomy);

/** The `resourceLimits` of a new thread. */
export function sizeHeap(kind: ThreadKind): ResourceLimits {
  const maxYoungGenerationSizeMb = chooseBounds().youngMiB[kind];
  const size = measureSize();
  if (size >= AMPLE_SIZE) return { maxYoungGenerationSizeMb };

  // The engine would end the thread at half of the memory, while the budget counts on all of it.
  return { maxYoungGenerationSizeMb, maxOldGenerationSizeMb: Math.round(size / 2 ** 20) };
}

/**
 * For all threads, from their next collection on. Call it after the start: with another flag the engine
 * rejects the cached code of Node.js, which costs each new thread 20 ms.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${chooseBounds().growthPercent}`);
}
