// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the jobs that compile zones and maps, edit rows and sign. A job runs in the calling thread
 * or in the pool of worker threads. Zones go to batcher.ts, and maps to map-runs.ts. `pools.run` starts a task when the memory
 * budget has room for its `need`, an estimate in octets. The compilers keep no state about a zone:
 * src/reconciler/jobs/queue.ts decides what is to be done.
 *
 * Invariants
 *   one-result     Each build gets one result, and never a throw.
 *   deadlines      No input occupies a thread for ever: after a deadline the thread is terminated.
 *   lost-thread    If a thread is lost, the results that it has reported are kept, and another thread builds the
 *                  zones that it had not begun.
 *   two-threads    A large zone is compiled by a leader and a helper thread. If one ends, so does the other.
 *   small-at-once  While no thread is started or free, small jobs run in the calling thread, which is quicker than
 *                  starting one. A job that turns out to be long goes to the pool.
 */

import type { Result } from "../../base/common/result.ts";
import { estimateObjects } from "../../base/system/budget/estimates.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { trimMemory } from "../../runtime/dataplane/spare-memory.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type BatchState, setDeadlineTimer } from "./batch-runs.ts";
import { Batcher, type BuildOptions, type OnPack } from "./batcher.ts";
import type { Build } from "./batches.ts";
import type { MapJob, MapResult } from "./map.ts";
import { type MapState, runMap, tryMap } from "./map-runs.ts";
import { createPools } from "./pool.ts";
import type { RowEdit, RowsJob } from "./row-edit.ts";
import type { SignJob } from "./sign-job.ts";
import { describeSigning, type OnProgress, signInPool } from "./sign-pool.ts";
import { estimateWrittenSize } from "./zone.ts";

export interface Compilers {
  build(builds: readonly Build[], options: BuildOptions): void;
  /** Like `build`, for packable zones whose results are wanted as whole packs. */
  pack(zones: readonly Zone[], options: BuildOptions, onPack: OnPack): void;
  /** Ends the build of a changed or removed zone once it has run for `afterMs`. Its result is then null. */
  interrupt(apex: string, afterMs: number): void;
  /** Compiles a map. The result is null if a later job for the same map has replaced this one. */
  map(job: MapJob): Promise<MapResult | null>;
  /** Compiles a map for a dry run. */
  tryMap(job: MapJob, signal: AbortSignal): Promise<MapResult>;
  /**
   * Aborts the jobs of all maps that are not in `wanted`, since they would delay the wanted ones.
   */
  retainMaps(wanted: ReadonlyMap<string, unknown>): void;
  /**
   * Puts changed rows of the store into the served version of a zone. The job reads the table, so
   * the caller must keep that memory from being reused until the job ends. Rejects if a row is
   * damaged, or the thread is lost.
   */
  editRows(job: RowsJob, isUrgent: boolean): Promise<RowEdit | null>;
  /** Reads the table like `editRows`. Rejects if a key cannot sign, or a thread is lost. */
  sign(
    job: SignJob,
    isUrgent: boolean,
    onProgress: OnProgress,
    abort?: AbortController,
  ): Promise<Result<BuiltZone>>;
  /** Starts a thread early, because a large zone will soon have to be checked. */
  expectLarge(): void;
  close(): Promise<void>;
}

/** The deadline of a job, before time is added for the size of its input. */
const JOB_MS = 10 * 60_000;

export function createCompilers(entry: URL, jobMs = JOB_MS): Compilers {
  const pools = createPools(entry);
  const state: BatchState & MapState = {
    pools,
    jobMs,
    runs: new Map(),
    maps: new Map(),
    isClosed: false,
  };
  const batcher = new Batcher(state);
  return {
    build: (builds, options) => batcher.build(builds, options),
    pack: (zones, options, onPack) => batcher.pack(zones, options, onPack),
    interrupt(apex, afterMs) {
      const run = state.runs.get(apex);
      if (run?.interruptAfterMs.set(apex, afterMs)) setDeadlineTimer(run);
    },
    map: (job) => runMap(state, job),
    tryMap: (job, signal) => tryMap(state, job, signal),
    retainMaps(wanted) {
      for (const [id, abort] of state.maps)
        if (!wanted.has(id) && state.maps.delete(id)) abort.abort();
    },
    async editRows(job, isUrgent) {
      const need = estimateObjects({ records: job.rows.size, octets: 0 });
      const edit = await pools.run({ isUrgent, need }, (pool, { signal }) =>
        pool.run(job, { name: "rows", signal }),
      );
      collectIfLarge(estimateWrittenSize(edit?.built ?? null), trimMemory);
      return edit;
    },
    sign: (job, isUrgent, onProgress, abort) =>
      pools.run({ ...describeSigning(job), isUrgent, signal: abort?.signal }, (pool, { signal }) =>
        signInPool(pool, job, onProgress, signal),
      ),
    expectLarge: pools.warmUp,
    close() {
      state.isClosed = true;
      return pools.close();
    },
  };
}
