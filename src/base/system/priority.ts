// SPDX-License-Identifier: Apache-2.0
/**
 * Lowers the priority of background threads (transfers, control, compilers), so that the threads
 * that answer queries come first.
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

/**
 * Added to the nice value of the transfer thread. It then gets a quarter of a processor that an
 * answering thread keeps busy.
 */
export const NICE_TRANSFER = 5;
/** For the control thread, which also serves the API: a seventh of such a processor. */
export const NICE_CONTROL = 8;
/** For compiling and collecting garbage: a twenty-fifth. Five such threads may run at once. */
export const NICE_COMPILE = 14;

/** Has a folder for each thread of this process, which Linux calls a task. */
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

/** Sets the nice value of this thread to that of the process plus `more`. */
export function lowerThreadPriority(more: number): void {
  // The id 0 means the calling thread.
  if (process.platform === "linux") raiseNiceValue(0, more);
}

export function lowerEnginePriority(): void {
  // Starts the threads of libuv, which would otherwise take the priority of their first user.
  access(TASKS, () => {});
  for (const task of listTasks()) {
    const more = ENGINE_THREADS.get(readTaskName(task));
    if (more !== undefined) raiseNiceValue(task, more);
  }
}

/**
 * Lowers the priority of the thread that `start` creates. The thread could do so itself only after
 * Node.js has started in it and imported its program, which for many threads is most of their work.
 */
export function startWithLowerPriority<T>(more: number, start: () => T): T {
  const before = new Set(listTasks());
  const thread = start();
  const [task, other] = listTasks().filter((id) => !before.has(id));
  // Another thread may have created one at the same time.
  if (task !== undefined && other === undefined) raiseNiceValue(task, more);
  return thread;
}

/** Returns the kernel's id of this thread, or 0 without /proc. */
export function readOwnTaskId(): number {
  try {
    return Number(readlinkSync("/proc/thread-self").split("/").at(-1));
  } catch {
    return 0;
  }
}

/**
 * Returns how long a thread has waited for a processor since its start, or 0 if that is unknown.
 */
export function readRunQueueWaitMs(task: number): number {
  try {
    // The second field of `schedstat` is that time, in nanoseconds.
    return Number(readFileSync(`${TASKS}/${task}/schedstat`, "latin1").split(" ")[1]) / 1e6;
  } catch {
    return 0;
  }
}

/**
 * Like `readRunQueueWaitMs`, plus the waiting time of V8's helper threads, for which a thread waits
 * whenever it collects garbage.
 */
export function readStarvedMs(task: number): number {
  const helpers = listTasks().filter((id) => readTaskName(id).endsWith("V8Worker"));
  return [task, ...helpers].reduce((sum, id) => sum + readRunQueueWaitMs(id), 0);
}

/**
 * Lists the ids of all threads of this process. There are none without /proc, as in some sandboxes.
 */
function listTasks(): readonly number[] {
  try {
    return readdirSync(TASKS).map(Number);
  } catch {
    return [];
  }
}

function readTaskName(task: number): string {
  try {
    return readFileSync(`${TASKS}/${task}/comm`, "utf8").trimEnd();
  } catch {
    // The thread has ended.
    return "";
  }
}

function raiseNiceValue(task: number, more: number): void {
  if (getEnvironmentData(KEEP) === true) return;
  try {
    // 19 is the highest nice value.
    setPriority(task, Math.min(getPriority(process.pid) + more, 19));
  } catch {
    // A sandbox may forbid this. It affects only latency.
  }
}
