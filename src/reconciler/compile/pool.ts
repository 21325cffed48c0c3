// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the pools of compiler threads, which the library piscina runs. A thread takes a tenth of
 * a second to start. So when a starting server has much to compile, the control thread begins the
 * pool first and imports its own modules meanwhile. compilers.ts then takes over that pool.
 *
 * Invariants
 *   one-thread     One thread does all small jobs. A further one costs 20 MiB and a second of processor time to warm
 *                  up, and the control thread needs as long to publish small zones as one thread to compile them.
 *   idle-ends      An idle thread ends, even the last one. Edits are rare, and the next one starts another.
 *   spare-thread   An urgent job does not wait for long ones. It gets a thread of a second pool.
 *
 * piscina has no interface to resize a pool. So this file changes `options` of a running
 * pool, and sends an empty job to apply them. Its version is pinned: the tests of this file fail
 * when a new one ignores these changes.
 */

import { createRequire } from "node:module";
import { availableParallelism } from "node:os";
import type { Piscina } from "piscina";
import { FINGERPRINT } from "../../base/layout/gen/enums.ts";
import {
  orderComparison,
  type RunningWork,
  runStoppable,
  type WorkOrder,
} from "../../base/system/budget/work.ts";
import { isMemoryTight, sizeHeap } from "../../base/system/heap.ts";
import type { WorkLink } from "./shared-work.ts";

/** A pool of more threads than this would only compete with the data plane. */
const THREADS_MAX = 4;
/** MiB of JavaScript objects of one thread; segments and texts do not count. */
const HEAP_MIB_MAX = 2048;

/**
 * How long an idle thread lives. Edits often come in groups, but an idle thread takes 20 MiB, which
 * a dry run may need.
 */
const IDLE_MS = isMemoryTight() ? 500 : 30_000;

/** If jobs are queued and no result comes for this long, the pool may grow. */
const GROW_AFTER_MS = 1000;
/** The time from the last result until idle threads may end. */
const REST_MS = 1000;

export const THREADS = Math.max(1, Math.min(THREADS_MAX, availableParallelism()));

/** The `workerData` of a compiler thread. */
export interface CompilerData {
  /** Identifies the layout of shared memory that this program was built for. */
  readonly fingerprint: number;
  /**
   * The shared control block, in which the thread sees whether it must yield to the threads that
   * answer queries.
   */
  readonly control: SharedArrayBuffer | null;
}

/** The pools of `beginPool` that nobody has taken over yet, by the URL of their entry. */
const earlyPools = new Map<string, Piscina>();

export function beginPool(entry: URL, control: SharedArrayBuffer | null = null): void {
  if (earlyPools.has(entry.href)) return;
  earlyPools.set(entry.href, createPool(entry, { control, minThreads: 1 }));
}

export function takeBegunPool(entry: URL): Piscina | null {
  const pool = earlyPools.get(entry.href) ?? null;
  earlyPools.delete(entry.href);
  return pool;
}

/**
 * `name` identifies the task in the memory budget. `need` is the memory that it expects to use, and
 * `needMin` the least that it can start with.
 */
export interface Task extends Pick<WorkOrder, "name" | "need" | "needMin" | "signal"> {
  /** The task takes long, and can use all threads. */
  readonly isLarge?: boolean;
  /** The task must not wait for long ones (spare-thread). */
  readonly isUrgent?: boolean;
}

export interface Pools {
  /** `work` must stop when its signal is aborted. It is called again after a lack of memory. */
  run<T>(task: Task, work: (pool: Piscina, running: RunningWork) => Promise<T>): Promise<T>;
  /** Starts a thread for a large zone ahead of its job. Most zones need no helper. */
  warmUp(): void;
  isBusy(): boolean;
  hasThreads(): boolean;
  /** Whether a long task is running, so that a new job might have to wait. */
  isOccupied(): boolean;
  close(): Promise<void>;
}

/** A pool and its running tasks. `pool` is null before its first use, and after `close`. */
interface Slot {
  pool: Piscina | null;
  /** The running tasks, each with the time from which it counts as long. */
  readonly tasks: Set<{ readonly longFrom: number }>;
}

/**
 * Each pool is created on first use, because piscina has twenty files to load and most servers need
 * no pool.
 */
export function createPools(entry: URL): Pools {
  const main: Slot = { pool: takeBegunPool(entry), tasks: new Set() };
  const spare: Slot = { pool: null, tasks: new Set() };
  const isOccupied = () => main.tasks.values().some((task) => task.longFrom <= performance.now());

  const run: Pools["run"] = async ({ isLarge = false, ...order }, work) => {
    const { isUrgent = false } = order;
    const slot = isUrgent && !isLarge && isOccupied() ? spare : main;
    const pool = (slot.pool ??= createPool(entry));
    const task = { longFrom: isLarge ? 0 : performance.now() + GROW_AFTER_MS };
    slot.tasks.add(task);

    try {
      return await runStoppable({ ...order, stage: "job" }, (running) => {
        // `close` has taken the pool away meanwhile.
        if (slot.pool !== pool) throw new Error("the server is stopping");
        wakePool(pool, isLarge);
        const result = work(pool, running);
        if (isUrgent) growLater(pool);
        return result;
      });
    } finally {
      slot.tasks.delete(task);
      if (slot.tasks.size === 0) restPool(slot.pool);
    }
  };

  return {
    run,
    isOccupied,
    warmUp() {
      // The failure of this empty job does not matter.
      run({ need: 0 }, (pool) => pool.run(null, { name: "nothing" })).catch(() => {});
    },
    isBusy: () => main.tasks.size + spare.tasks.size > 0,
    hasThreads: () => (main.pool?.threads.length ?? 0) > 0,
    async close() {
      const pools = [main.pool, spare.pool];
      main.pool = spare.pool = null;
      await Promise.all(pools.map((pool) => pool?.destroy()));
    },
  };
}

/**
 * Creates a pool that starts with `minThreads` threads and may have one, until `growPool` raises
 * that limit.
 */
export function createPool(
  entry: URL,
  { idleMs = IDLE_MS, control = null as SharedArrayBuffer | null, minThreads = 0 } = {},
): Piscina {
  const library = createRequire(import.meta.url)("piscina") as typeof import("piscina");
  const workerData: CompilerData = { fingerprint: FINGERPRINT, control };
  const pool = new library.Piscina({
    filename: entry.href,
    minThreads,
    maxThreads: 1,
    idleTimeout: idleMs,
    /** The export of `entry` that a job runs by default. */
    name: "zones",
    workerData,
    resourceLimits: { ...sizeHeap("job"), maxOldGenerationSizeMb: HEAP_MIB_MAX },
  });

  // A job rejects when its thread dies. An idle thread has no job; without a listener its death
  // would end the control thread.
  pool.on("error", () => {});
  // A thread that was started above may end if no job comes (idle-ends).
  pool.options.minThreads = 0;
  return pool;
}

/**
 * Runs an export of workers/compiler.ts within the memory budget. `subject` describes the job in
 * words.
 */
export function runInPool<T>(
  pool: Piscina,
  name: string,
  job: unknown,
  subject: string,
): Promise<T> {
  return runStoppable(orderComparison(subject), ({ signal }) => pool.run(job, { name, signal }));
}

/** Keeps one thread alive until `restPool`. A large task may use all threads. */
export function wakePool(pool: Piscina, isLarge = false): void {
  pool.options.minThreads = 1;
  if (isLarge) growPool(pool);
}

export function growPool(pool: Piscina): void {
  if (pool.options.maxThreads === THREADS) return;
  pool.options.maxThreads = THREADS;
  if (pool.queueSize > 0) applyLimits(pool);
}

/**
 * Returns a new controller that `signal` aborts too. It is shared by the two threads of a large
 * job: the leader and its helper.
 */
export function followSignal(signal: AbortSignal): AbortController {
  const abort = new AbortController();
  if (signal.aborted) abort.abort();
  else signal.addEventListener("abort", () => abort.abort(), { once: true });
  return abort;
}

/**
 * Runs the helper thread of a large job (shared-work.ts). If it fails, the leading thread is
 * aborted, or that might wait for it for ever.
 */
export function callHelper(
  pool: Piscina,
  link: WorkLink,
  abort: AbortController,
  name = "helper",
): void {
  pool
    .run(link, { name, transferList: [link.port], signal: abort.signal })
    .catch(() => abort.abort());
}

const growTimers = new WeakMap<Piscina, NodeJS.Timeout>();

/** Restarts the wait of GROW_AFTER_MS. Called with each result, so the pool grows only if it stalls. */
export function growLater(pool: Piscina): void {
  clearTimeout(growTimers.get(pool));
  if (pool.queueSize === 0) return;
  growTimers.set(pool, setTimeout(() => growPool(pool), GROW_AFTER_MS).unref());
}

/**
 * Called when all jobs are done. Lets every thread end, and limits the pool to one thread again.
 */
export function restPool(pool: Piscina | null): void {
  if (pool === null) return;
  pool.options.minThreads = 0;
  pool.options.maxThreads = 1;
  // Idle threads end only after a job has applied the new limits. That empty job is delayed: if a
  // thread gets a job in the turn of its last result, piscina stops its idle timer again.
  setTimeout(() => {
    if (pool.threads.length > 0 && pool.options.minThreads === 0) applyLimits(pool);
  }, REST_MS).unref();
}

/** A pool applies its limits only when a job arrives or ends. */
function applyLimits(pool: Piscina): void {
  pool.run(null, { name: "nothing" }).catch(() => {});
}

/** From this size on, in octets, a zone file is compiled by two threads. */
export const HELPER_SIZE_MIN = 2 * 1024 * 1024;
