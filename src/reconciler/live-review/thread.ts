// SPDX-License-Identifier: Apache-2.0
/** Compares zone files with the table in a separate thread, so that no zone build waits for it. */

import type { Piscina } from "piscina";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { releaseHold, takeHold } from "../../runtime/dataplane/publisher.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { createPool, runInPool } from "../compile/pool.ts";
import type { Loop } from "../jobs/loop.ts";

export interface ReviewHost {
  readonly entries: { readonly compiler: URL };
  readonly loop: Loop;
  readonly memory: Memory;
  readonly stateFolder: string;
}

/**
 * The pool of the last review. An `apply` needs several reviews, and a small one takes less time
 * than the start of its thread. That thread ends when it is idle (idle-ends in pool.ts).
 */
const idlePools = new WeakMap<Loop, Piscina>();

/**
 * Calls the export `name` of workers/compiler.ts with `job`, `stateFolder` and the served table.
 * The table is held until it returns. No review waits for another.
 */
export async function reviewInThread<T>(
  { entries, loop, memory, stateFolder }: ReviewHost,
  name: "revisionZones" | "stagedZone",
  job: object,
): Promise<T> {
  const pool = idlePools.get(loop) ?? createPool(entries.compiler);
  idlePools.delete(loop);
  const hold = takeHold(loop.publisher);
  const served = { views: memory.table, root: currentRoot(memory.control) };
  const task = { ...job, stateFolder, served };

  try {
    const result = await runInPool<T>(pool, name, task, "the review of changed zones");
    if (!idlePools.has(loop)) idlePools.set(loop, pool);
    return result;
  } finally {
    releaseHold(loop.publisher, hold);
    if (idlePools.get(loop) !== pool) void pool.destroy();
  }
}
