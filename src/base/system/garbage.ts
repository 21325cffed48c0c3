// SPDX-License-Identifier: Apache-2.0
/**
 * Forces garbage collections, so that memory goes back to the system after the start and after
 * large jobs. Most functions here choose a moment at which the collection delays no client. The
 * process is calm if it uses little of its processors. The machine is idle if its load average is
 * at most half its processors, and overloaded if it exceeds them.
 *
 * An idle thread never collects garbage, and the engine does not count the shared memory that its
 * handles keep alive. After a zone of a million records, an idle thread would keep 100 MiB. A
 * collection takes some milliseconds, so a thread that serves clients waits for a pause.
 */

import { availableParallelism, cpus, loadavg } from "node:os";
import { performance } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMemoryTight } from "./heap.ts";

/**
 * V8's `gc` function. `last-resort` repeats until nothing more is found, and returns free pages to
 * the system.
 */
type Collect = (options: { type: "major"; flavor: "last-resort" | "regular" }) => void;

/**
 * Above this many bytes, `last-resort` is not used: its four passes would block the thread for
 * seconds.
 */
const LARGE_HEAP_SIZE = 256 * 1024 * 1024;

let collect: Collect | null = null;

export function collectGarbage(): void {
  collect ??= obtainCollector();
  const isLarge = getHeapStatistics().used_heap_size > LARGE_HEAP_SIZE;
  collect({ type: "major", flavor: isLarge ? "regular" : "last-resort" });
}

/**
 * Gets V8's `gc` function. The flag is cleared again at once: while it is set, V8 rejects all
 * cached code, even that of Node's own modules, and each new thread has to compile them.
 */
function obtainCollector(): Collect {
  setFlagsFromString("--expose-gc");
  const collector = runInNewContext("globalThis.gc") as Collect | undefined;
  setFlagsFromString("--no-expose-gc");

  // Flags are shared, so another thread may have cleared this one too early.
  return collector ?? obtainCollector();
}

/**
 * Turns off V8's collections in idle threads that start after this call. V8 would mark their heaps
 * again 8 s after each collection, for up to 100 ms, and find nothing. On a shared processor that
 * delays answers.
 */
export function stopIdleCollections(): void {
  setFlagsFromString("--no-memory-reducer");
}

let laterTimer: NodeJS.Timeout | null = null;

/** Collects after a delay. Calls during the delay are ignored. */
export function collectLater(afterMs: number, done: () => void = () => {}): void {
  if (laterTimer !== null) return;
  laterTimer = setTimeout(() => {
    laterTimer = null;
    collectGarbage();
    done();
  }, afterMs).unref();
}

/** After this time a thread has finished starting, and short commands have ended. */
const START_MS = 2500;

/**
 * Frees the garbage of this thread's start, and then calls `done`. Reading and compiling modules
 * leaves some 8 MiB, which a thread with little to do would keep forever. The collection takes as
 * long as ten thousand answers, so a busy server postpones it.
 */
export function collectAfterStart(done: () => void = () => {}): void {
  setTimeout(collectWhenCalm, START_MS, done).unref();
}

/**
 * Like `collectAfterStart`, for a thread that must not be delayed. A collection waits for V8's
 * helper threads, which have a low priority. On a busy processor that takes seconds, even if other
 * programs cause the load.
 */
export function collectAfterStartIfIdle(): void {
  const collectIfIdle = (): void =>
    isMachineIdle() ? collectGarbage() : collectAfterStartIfIdle();
  setTimeout(whenCalm, START_MS, collectIfIdle).unref();
}

/** The highest load average per processor at which the machine counts as idle. */
const IDLE_LOAD = 0.5;

const isMachineIdle = (): boolean => loadavg()[0]! <= IDLE_LOAD * availableParallelism();

/**
 * Like `collectAfterStartIfIdle`, for a thread whose clients would wait for the collection. It also
 * requires a period in which `countRequests` does not change, so a thread that always has requests
 * keeps its garbage.
 */
export function collectInPause(countRequests: () => number): void {
  const before = countRequests();
  const collectIfUnused = (): void =>
    countRequests() === before && isMachineIdle()
      ? collectGarbage()
      : collectInPause(countRequests);
  setTimeout(collectIfUnused, START_MS).unref();
}

let awaitingCalm: (() => void)[] = [];

/**
 * Collects once the process is calm and the machine is not overloaded. All calls until then share
 * that collection.
 */
export function collectWhenCalm(done: () => void): void {
  // Only the first caller begins the wait.
  if (awaitingCalm.push(done) > 1) return;
  const collectForAll = (): void => {
    const callbacks = awaitingCalm;
    awaitingCalm = [];
    collectGarbage();
    for (const callback of callbacks) callback();
  };
  afterOverload(() => whenCalm(collectForAll));
}

/** How often an overloaded machine is checked, and for how long it may delay a collection. */
const OVERLOAD_MS = { step: 10_000, max: 180_000 } as const;

/**
 * Calls `work` once the machine is not overloaded. The collections after a start cost a fifth as
 * much as the start, and on an overloaded machine they block their threads for seconds. The delay
 * is limited, because such a machine may need the memory too.
 */
function afterOverload(work: () => void, waitedMs = 0): void {
  // The load is that of the whole machine, also in a container.
  const isOverloaded = loadavg()[0]! > cpus().length;
  if (!isOverloaded || isMemoryTight() || waitedMs >= OVERLOAD_MS.max) work();
  else setTimeout(afterOverload, OVERLOAD_MS.step, work, waitedMs + OVERLOAD_MS.step).unref();
}

/** The period over which the processor use is measured: at first, and at most. */
const WATCH_MS = { min: 500, max: 4000 } as const;
/** The largest share of its processors that a calm process uses. */
const CALM_RATIO = 0.3;

/**
 * Calls `work` once, as soon as the process leaves most of its processors unused. After each busy
 * period, the next one that is measured is twice as long, up to WATCH_MS.max.
 */
export function whenCalm(work: () => void, watchMs: number = WATCH_MS.min): void {
  const before = process.cpuUsage();
  setTimeout(() => {
    const { user, system } = process.cpuUsage(before);
    // `cpuUsage` counts in microseconds.
    if ((user + system) / 1000 <= CALM_RATIO * watchMs * availableParallelism()) work();
    else whenCalm(work, Math.min(2 * watchMs, WATCH_MS.max));
  }, watchMs).unref();
}

/** The least garbage that is worth a collection, and the delay that lets its job finish. */
const WORTH_SIZE_MIN = 8 * 1024 * 1024;
const WORTH_AFTER_MS = 1000;

/** Schedules a collection if a job leaves enough garbage. `size` is an estimate in octets. */
export function collectIfLarge(size: number, done?: () => void): void {
  if (size >= WORTH_SIZE_MIN) collectLater(WORTH_AFTER_MS, done);
}

/** A thread that has done only small jobs holds fewer bytes than this. */
const GROWN_SIZE_MIN = 32 * 1024 * 1024;

/** Collects at once if a job of unknown size has left much behind. */
export function collectIfGrown(): void {
  const { used_heap_size, external_memory } = getHeapStatistics();
  if (used_heap_size + external_memory >= GROWN_SIZE_MIN) collectGarbage();
}

/** Frees large arrays without a collection. All views of their buffers are empty afterwards, unless these are shared. */
export function freeBuffers(...views: readonly ArrayBufferView[]): void {
  for (const { buffer } of views)
    if (buffer instanceof ArrayBuffer && buffer.byteLength > 0) buffer.transfer(0);
}

const BURST_CHECK_MS = 10_000;
/**
 * Shares of its time that a thread works: above the first it is busy, below the second it is at
 * rest.
 */
const WORK_RATIO = { busy: 0.1, rest: 0.05 } as const;
/** Growth of a heap that is worth a collection. */
const WORTH_RATIO = 1.25;

/**
 * Collects when this thread comes to rest after work that has grown its heap. The heap would
 * otherwise stay that large.
 */
export function collectAfterBursts(done: () => void = () => {}): void {
  const measureHeap = (): number => getHeapStatistics().total_physical_size;
  // The size of the heap after the last collection.
  let collectedSize = 0;
  let hasWorked = false;
  let before = performance.eventLoopUtilization();

  setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(before);
    hasWorked ||= utilization > WORK_RATIO.busy;

    // A large heap would hold up the next request for seconds.
    const size = measureHeap();
    const isWorthwhile = size > WORTH_RATIO * collectedSize && size < LARGE_HEAP_SIZE;
    if (hasWorked && utilization < WORK_RATIO.rest && isWorthwhile) {
      hasWorked = false;
      collectWhenCalm(() => {
        collectedSize = measureHeap();
        done();
      });
    }
    before = performance.eventLoopUtilization();
  }, BURST_CHECK_MS).unref();
}
