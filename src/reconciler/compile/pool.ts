// SPDX-License-Identifier: Apache-2.0
/**
 * The threads that compile. A thread takes a tenth of a second to come up: where a start has much to
 * compile, the control thread begins the pool first and imports its own program meanwhile.
 * compilers.ts then takes that pool.
 *
 * Invariants
 *   one-thread     One thread does all that is small. Each other one takes 20 MiB and a second of processor time
 *                  until it is quick, and small zones take the control thread, which publishes them, as long.
 *   idle-ends      A thread without work ends, the last one, too: edits are rare, and the next one starts another.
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

/** An edit mostly comes with others. But an idle thread takes 20 MiB, which a dry run may need. Milliseconds. */
const IDLE_MS = isMemoryTight() ? 500 : 30_000;

/** While others wait, a thread that gives no result for so long gets help. Milliseconds. */
const GROW_AFTER_MS = 1000;
/** From the last result until idle threads may end. Milliseconds. */
const REST_MS = 1000;

/** How many threads a pool may have. */
export const THREADS = Math.max(1, Math.min(THREADS_MAX, availableParallelism()));

/** What a thread is started with. */
export interface CompilerData {
  readonly fingerprint: number;
  /** The control block, by which it sees whether it must yield to threads that answer. */
  readonly control: SharedArrayBuffer | null;
}

const begun = new Map<string, Piscina>();

/** Begins a pool for the compiler at `entry`, unless there is one. */
export function beginPool(entry: URL, control: SharedArrayBuffer | null = null): void {
  if (begun.has(entry.href)) return;
  begun.set(entry.href, createPool(entry, { control, minThreads: 1 }));
}

/** The pool that was begun for `entry`, which is the caller's from now on; null if none was. */
export function begunPool(entry: URL): Piscina | null {
  const pool = begun.get(entry.href) ?? null;
  begun.delete(entry.href);
  return pool;
}

export interface Task extends Pick<WorkOrder, "name" | "need" | "needMin" | "signal"> {
  /** It takes long, and has use for all threads. */
  readonly isLarge?: boolean;
  readonly isUrgent?: boolean;
}

export interface Pools {
  /** `work` must end at the signal that it gets, and is called again after a lack of memory. */
  run<T>(task: Task, work: (pool: Piscina, running: RunningWork) => Promise<T>): Promise<T>;
  /** Starts the threads for a large zone ahead of its job. */
  warmUp(): void;
  isBusy(): boolean;
  hasThreads(): boolean;
  /** A new job might have to wait for long. */
  isOccupied(): boolean;
  close(): Promise<void>;
}

interface Slot {
  pool: Piscina | null;
  readonly tasks: Set<{ readonly longFrom: number }>;
}

/** Each pool is made when it is needed: its library has twenty files, and most servers need none. */
export function createPools(entry: URL): Pools {
  const main: Slot = { pool: begunPool(entry), tasks: new Set() };
  const spare: Slot = { pool: null, tasks: new Set() };
  const isOccupied = () => main.tasks.values().some((one) => one.longFrom <= performance.now());
  const run: Pools["run"] = async ({ isLarge = false, ...order }, work) => {
    const { isUrgent = false } = order;
    const slot = isUrgent && !isLarge && isOccupied() ? spare : main;
    const pool = (slot.pool ??= createPool(entry));
    const task = { longFrom: isLarge ? 0 : performance.now() + GROW_AFTER_MS };
    slot.tasks.add(task);
    try {
      return await runStoppable({ ...order, stage: "job" }, (running) => {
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
      for (const _ of ["leader", "helper"])
        run({ isLarge: true, need: 0 }, (pool) => pool.run(null, { name: "nothing" })).catch(
          () => {},
        );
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

/** A pool without a thread, unless `minThreads` says otherwise. */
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
    name: "zones",
    workerData,
    resourceLimits: { ...sizeHeap("job"), maxOldGenerationSizeMb: HEAP_MIB_MAX },
  });
  // A job rejects when its thread dies. An idle thread has no job; without a listener its death
  // would end the control thread.
  pool.on("error", () => {});
  // idle-ends: the first thread is running, and ends if no job comes.
  pool.options.minThreads = 0;
  return pool;
}

/** Runs an export of workers/compiler.ts within the budget of memory. `subject` says in words what it does. */
export function runInPool<T>(
  pool: Piscina,
  name: string,
  job: unknown,
  subject: string,
): Promise<T> {
  return runStoppable(orderComparison(subject), ({ signal }) => pool.run(job, { name, signal }));
}

/**
 * Jobs are about to come: a thread that is lost with one is replaced for the others. `isLarge`: one of
 * them has use for all threads.
 */
export function wakePool(pool: Piscina, isLarge = false): void {
  pool.options.minThreads = 1;
  if (isLarge) growPool(pool);
}

/** Lets a pool have all its threads, and begins one if a job waits. */
export function growPool(pool: Piscina): void {
  if (pool.options.maxThreads === THREADS) return;
  pool.options.maxThreads = THREADS;
  if (pool.queueSize > 0) nudge(pool);
}

/** A controller for leader and helper together, which `signal` aborts too. */
export function followSignal(signal: AbortSignal): AbortController {
  const abort = new AbortController();
  if (signal.aborted) abort.abort();
  else signal.addEventListener("abort", () => abort.abort(), { once: true });
  return abort;
}

/** Neither leader nor helper may wait for the other for ever (shared-work.ts W4). */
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

/** A result came: if others wait, and no further one comes for a while, the pool may grow. */
export function growLater(pool: Piscina): void {
  clearTimeout(growTimers.get(pool));
  if (pool.queueSize === 0) return;
  growTimers.set(pool, setTimeout(() => growPool(pool), GROW_AFTER_MS).unref());
}

/** All jobs are done: each thread may end, and one alone begins next time. */
export function restPool(pool: Piscina | null): void {
  if (pool === null) return;
  pool.options.minThreads = 0;
  pool.options.maxThreads = 1;
  // Not at once: the clock of a thread that is given something in the turn of its last result is
  // stopped again by the pool.
  setTimeout(() => {
    if (pool.threads.length > 0 && pool.options.minThreads === 0) nudge(pool);
  }, REST_MS).unref();
}

/** A pool applies its limits only when a job arrives or ends. */
function nudge(pool: Piscina): void {
  pool.run(null, { name: "nothing" }).catch(() => {});
}

/** From this size on, in octets, a zone file is compiled by two threads. */
export const HELPER_SIZE_MIN = 2 * 1024 * 1024;
