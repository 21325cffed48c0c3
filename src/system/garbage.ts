// SPDX-License-Identifier: Apache-2.0
/**
 * Frees the memory of a large job at once.
 *
 * An idle thread never collects garbage, and the engine does not count the shared memory that its
 * handles keep alive. After a zone of a million records, an idle thread would keep 100 MiB. A
 * collection takes some milliseconds, in threads that serve no clients.
 */

import { availableParallelism, loadavg } from "node:os";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** The engine's own function; `last-resort` repeats until nothing more is found, and returns free pages. */
type Collect = (options: { type: "major"; flavor: "last-resort" | "regular" }) => void;

/** `last-resort` takes four passes, and for a larger heap holds up its thread for seconds. Bytes. */
const LARGE_HEAP_SIZE = 256 * 1024 * 1024;

let collect: Collect | null = null;

/** Collects all garbage of this thread. */
export function collectGarbage(): void {
  if (collect === null) {
    setFlagsFromString("--expose-gc");
    stopIdleCollections();
    collect = runInNewContext("gc") as Collect;
  }
  const isLarge = getHeapStatistics().used_heap_size > LARGE_HEAP_SIZE;
  collect({ type: "major", flavor: isLarge ? "regular" : "last-resort" });
}

/** The engine collects no idle heap in the first 8 s of a process. Seconds. */
const EARLY_SECS = 7;

/**
 * The engine would mark an idle heap again 8 s after each collection, for up to 100 ms, and find nothing.
 * On a shared processor that delays answers. The flag is that of all threads, and the engine aborts the
 * process if one of them is between two such collections when it changes. So it is set early or never.
 */
function stopIdleCollections(): void {
  if (process.uptime() < EARLY_SECS) setFlagsFromString("--memory-reducer-gc-count=0");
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
  setTimeout(() => {
    stopIdleCollections();
    collectWhenCalm(done);
  }, START_MS).unref();
}

/**
 * The same for a thread that must not be late. A collection waits for the engine's helpers, which have a low
 * priority. On a busy processor that takes seconds, also if other programs keep it busy.
 */
export function collectAfterStartIfIdle(): void {
  const collectIfIdle = (): void =>
    loadavg()[0]! <= IDLE_LOAD * availableParallelism()
      ? collectGarbage()
      : collectAfterStartIfIdle();
  setTimeout(whenCalm, START_MS, collectIfIdle).unref();
}

/** Of the machine, for each processor. */
const IDLE_LOAD = 0.5;

let awaitingCalm: (() => void)[] = [];

/** One collection for all calls until the process is calm. */
export function collectWhenCalm(done: () => void): void {
  if (awaitingCalm.push(done) > 1) return;
  whenCalm(() => {
    const all = awaitingCalm;
    awaitingCalm = [];
    collectGarbage();
    for (const one of all) one();
  });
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
