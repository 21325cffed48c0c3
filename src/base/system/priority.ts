// SPDX-License-Identifier: Apache-2.0
/**
 * Threads that prepare answers get a lower priority than threads that answer.
 *
 * On a busy or small machine they share processors. A thread with a higher nice value still gets all
 * the processor time that is left, and a fixed share when queries leave none. Without privileges a
 * priority cannot be raised again, and new threads and processes inherit it. So the main thread keeps
 * its own (docs/internals/decisions/0025-one-processor.md). Only Linux has nice values per thread.
 *
 * Nice values also count against other programs, so on a shared machine `node.keepPriorities` turns this off.
 */
import { access, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

/** Answers slow requests: a quarter of a processor that an answering thread keeps busy. */
export const NICE_TRANSFER = 5;
/** Decides and serves people: a seventh of it. */
export const NICE_CONTROL = 8;
/** Compiles and collects garbage: a twenty-fifth. Five such threads may run at once. */
export const NICE_COMPILE = 14;

const TASKS = "/proc/self/task";
/**
 * The threads that work for all others, by name: V8 compiles and collects, libuv writes files. Node.js 22
 * does not name those of V8.
 */
const ENGINE_THREADS = new Map([
  ["V8Worker", NICE_COMPILE],
  // In Node.js 26.
  ["node-V8Worker", NICE_COMPILE],
  ["DelayedTaskSche", NICE_COMPILE],
  ["libuv-worker", NICE_CONTROL],
]);

const KEEP = "azimuth.keepPriorities";

/** With true, the functions below change no priority: in this thread, and in all that it starts later. */
export function setKeepPriorities(keep: boolean): void {
  setEnvironmentData(KEEP, keep);
}

/** Makes this thread nicer than the process is, by `more`. */
export function giveWay(more: number): void {
  if (process.platform === "linux") lower(0, more);
}

/** The same for the engine's own threads. */
export function engineGivesWay(): void {
  // Starts the threads of libuv, which would otherwise take the priority of their first user.
  access(TASKS, () => {});
  for (const task of tasks()) {
    const more = ENGINE_THREADS.get(nameOf(task));
    if (more !== undefined) lower(task, more);
  }
}

/**
 * The same for the thread that `start` creates. It could do so itself only after Node.js has started in
 * it and imported its program, which is most of the work of many a thread.
 */
export function startGivingWay<T>(more: number, start: () => T): T {
  const before = new Set(tasks());
  const thread = start();
  const [task, other] = tasks().filter((one) => !before.has(one));
  // Another thread may have created one at the same time.
  if (task !== undefined && other === undefined) lower(task, more);
  return thread;
}

/** The number by which the system knows this thread; 0 without /proc. */
export function ownTask(): number {
  try {
    return Number(readlinkSync("/proc/thread-self").split("/").at(-1));
  } catch {
    return 0;
  }
}

/** How long a thread has waited for a processor since its start; 0 if that is not known. Milliseconds. */
export function waitedMsOf(task: number): number {
  try {
    return Number(readFileSync(`${TASKS}/${task}/schedstat`, "latin1").split(" ")[1]) / 1e6;
  } catch {
    return 0;
  }
}

/** The same with the waiting of V8's threads, for which a thread waits whenever it collects garbage. */
export function starvedMsOf(task: number): number {
  const helpers = tasks().filter((one) => nameOf(one).endsWith("V8Worker"));
  return [task, ...helpers].reduce((sum, one) => sum + waitedMsOf(one), 0);
}

/** None without /proc, as in some sandboxes. */
function tasks(): readonly number[] {
  try {
    return readdirSync(TASKS).map(Number);
  } catch {
    return [];
  }
}

function nameOf(task: number): string {
  try {
    return readFileSync(`${TASKS}/${task}/comm`, "utf8").trimEnd();
  } catch {
    // It has ended.
    return "";
  }
}

function lower(task: number, more: number): void {
  if (getEnvironmentData(KEEP) === true) return;
  try {
    setPriority(task, Math.min(getPriority(process.pid) + more, 19));
  } catch {
    // A sandbox may forbid it; it is a matter of latency alone.
  }
}
