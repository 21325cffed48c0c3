// SPDX-License-Identifier: Apache-2.0
/**
 * Frees the memory of a large job at once.
 *
 * An idle thread never collects garbage, and the engine does not count the shared memory that its
 * handles keep alive. After a zone of a million records, an idle thread would keep 100 MiB. A
 * collection takes some milliseconds, in threads that serve no clients.
 */

import { availableParallelism, cpus, loadavg } from "node:os";
import { performance } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMemoryTight } from "./heap.ts";

/** The engine's own function; `last-resort` repeats until nothing more is found, and returns free pages. */
type Collect = (options: { type: "major"; flavor: "last-resort" | "regular" }) => void;

/** `last-resort` takes four passes, and for a larger heap holds up its thread for seconds. Bytes. */
const LARGE_HEAP_SIZE = 256 * 1024 * 1024;

let collect: Collect | null = null;

/** Collects all garbage of this thread. */
export function collectGarbage(): void {
  collect ??= obtainCollector();
  const isLarge = getHeapStatistics().used_heap_size > LARGE_HEAP_SIZE;
  collect({ type: "major", flavor: isLarge ? "regular" : "last-resort" });
}

/**
 * The flag is taken back at once. While it is set, the engine rejects all cached code, even that of Node's own
 * modules, and each new thread has to compile them.
 */
function obtainCollector(): Collect {
  setFlagsFromString("--expose-gc");
  const found = runInNewContext("globalThis.gc") as Collect | undefined;
  setFlagsFromString("--no-expose-gc");

  // Flags are shared, so another thread may have taken it back too early.
  return found ?? obtainCollector();
}

/**
 * For threads that start after this call. The engine would mark their idle heaps again 8 s after each
 * collection, for up to 100 ms, and find nothing. On a shared processor that delays answers.
 */
export function stopIdleCollections(): void {
  setFlagsFromString("--no-memory-reducer");
}

let later: NodeJS.Timeout | null = null;

/** The same after a while, once for all calls meanwhile. */
export function collectLater(afterMs: number, done: () => void = () => {}): void {
  if (later !== null) return;
  later = setTimeout(() => {
    later = null;
    collectGarbage();
    done();
  }, afterMs).unref();
}

/** By then a thread has begun what it needs, and commands that only try something out have ended. Milliseconds. */
const START_MS = 2500;

/**
 * Gives back what the start of this thread left behind: modules that were read and compiled fill some
 * 8 MiB, which a thread with little to do would keep for good. That takes as long as ten thousand
 * answers, so a busy server does it later. Then `done` is called.
 */
export function collectAfterStart(done: () => void = () => {}): void {
  setTimeout(collectWhenCalm, START_MS, done).unref();
}

/**
 * The same for a thread that must not be late. A collection waits for the engine's helpers, which have a low
 * priority. On a busy processor that takes seconds, also if other programs keep it busy.
 */
export function collectAfterStartIfIdle(): void {
  const collectIfIdle = (): void =>
    isMachineIdle() ? collectGarbage() : collectAfterStartIfIdle();
  setTimeout(whenCalm, START_MS, collectIfIdle).unref();
}

/** Of the machine, for each processor. */
const IDLE_LOAD = 0.5;

const isMachineIdle = (): boolean => loadavg()[0]! <= IDLE_LOAD * availableParallelism();

/**
 * The same for a thread whose clients would wait for the collection. It also needs a time in which
 * `countRequests` has not changed, so a thread that is never without requests keeps its garbage.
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

/** One collection for all calls until the process is calm, and the machine not overloaded. */
export function collectWhenCalm(done: () => void): void {
  if (awaitingCalm.push(done) > 1) return;
  const collectForAll = (): void => {
    const all = awaitingCalm;
    awaitingCalm = [];
    collectGarbage();
    for (const one of all) one();
  };
  afterOverload(() => whenCalm(collectForAll));
}

/** How often an overloaded machine is looked at, and how long it may delay a collection. Milliseconds. */
const OVERLOAD_MS = { step: 10_000, max: 180_000 } as const;

/**
 * The collections after a start cost a fifth as much as the start, and on an overloaded machine they hold up
 * their threads for seconds. The delay is limited, since such a machine may need the memory too.
 */
function afterOverload(work: () => void, waitedMs = 0): void {
  // The load is that of the whole machine, also in a container.
  const isOverloaded = loadavg()[0]! > cpus().length;
  if (!isOverloaded || isMemoryTight() || waitedMs >= OVERLOAD_MS.max) work();
  else setTimeout(afterOverload, OVERLOAD_MS.step, work, waitedMs + OVERLOAD_MS.step).unref();
}

/** How long the load is watched: at first, and at most. Milliseconds. */
const WATCH_MS = { min: 500, max: 4000 } as const;
/** Part of its processors that a calm process uses at most. */
const CALM_RATIO = 0.3;

/** Calls `work` once, as soon as the process leaves most of its processors unused. */
export function whenCalm(work: () => void, watchMs: number = WATCH_MS.min): void {
  const before = process.cpuUsage();
  setTimeout(() => {
    const { user, system } = process.cpuUsage(before);
    if ((user + system) / 1000 <= CALM_RATIO * watchMs * availableParallelism()) work();
    else whenCalm(work, Math.min(2 * watchMs, WATCH_MS.max));
  }, watchMs).unref();
}

/** Octets of garbage that are worth a collection, and how long their job may go on. */
const WORTH_SIZE_MIN = 8 * 1024 * 1024;
const WORTH_AFTER_MS = 1000;

/** For a job that leaves about so many octets behind. */
export function collectIfLarge(size: number, done?: () => void): void {
  if (size >= WORTH_SIZE_MIN) collectLater(WORTH_AFTER_MS, done);
}

/** Frees large arrays without a collection. All views of their buffers are empty afterwards. */
export function freeBuffers(...views: readonly ArrayBufferView[]): void {
  for (const { buffer } of views) if (buffer.byteLength > 0) (buffer as ArrayBuffer).transfer(0);
}

const LOOK_MS = 10_000;
/** Parts of its time that a thread works: above the first it is busy, below the second at rest. */
const WORK_RATIO = { busy: 0.1, rest: 0.05 } as const;
/** Growth of a heap that is worth a collection. */
const WORTH_RATIO = 1.25;

/** Collects when this thread comes to rest after work that has grown its heap, which would stay that large. */
export function collectAfterBursts(done: () => void = () => {}): void {
  const measureHeap = (): number => getHeapStatistics().total_physical_size;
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
  }, LOOK_MS).unref();
}
