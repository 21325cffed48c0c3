// SPDX-License-Identifier: Apache-2.0
/**
 * Compares zone files with the table in a separate thread, so that no zone build has to wait for
 * it.
 */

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
 * Calls the export `name` of workers/compiler.ts with `job`, `stateFolder` and the served table.
 * The table is held until it returns.
 */
export function reviewInThread<T>(
  { entries, loop, memory, stateFolder }: ReviewHost,
  name: "revisionZones" | "stagedZone",
  job: object,
): Promise<T> {
  const [pool, hold] = [createPool(entries.compiler), takeHold(loop.publisher)];
  const served = { views: memory.table, root: currentRoot(memory.control) };
  const task = { ...job, stateFolder, served };
  return runInPool<T>(pool, name, task, "the review of changed zones").finally(() => {
    releaseHold(loop.publisher, hold);
    void pool.destroy();
  });
}
