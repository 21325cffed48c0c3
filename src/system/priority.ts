// SPDX-License-Identifier: Apache-2.0
/**
 * Threads that prepare answers get a lower priority than threads that answer.
 *
 * On a busy or small machine they share processors. Some milliseconds of work in a compiler thread
 * would delay every query that arrives meanwhile. A thread with a higher nice value still gets all
 * the processor time that is left. Only Linux has nice values per thread.
 */
import { readdirSync, readFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";

/** Decides and serves people: a quarter of a processor that an answering thread keeps busy. */
export const NICE_CONTROL = 5;
/** Compiles and collects garbage: a tenth of it. */
export const NICE_COMPILE = 10;

/** Names of the threads in which V8 compiles and collects for all others. */
const ENGINE_THREADS = new Set(["V8Worker", "DelayedTaskSche"]);

/** Makes this thread nicer than the process is, by `more`. */
export function giveWay(more: number): void {
  if (process.platform === "linux") setNiceness(0, getPriority(process.pid) + more);
}

/** The same for the engine's own threads, by NICE_COMPILE. Call from the main thread. */
export function engineGivesWay(): void {
  if (process.platform !== "linux") return;
  const tasks = "/proc/self/task";
  try {
    for (const task of readdirSync(tasks)) {
      const name = readFileSync(`${tasks}/${task}/comm`, "utf8").trimEnd();
      if (ENGINE_THREADS.has(name)) setNiceness(Number(task), getPriority() + NICE_COMPILE);
    }
  } catch {
    // Without /proc, as in some sandboxes, they stay as they are.
  }
}

function setNiceness(task: number, nice: number): void {
  try {
    setPriority(task, Math.min(nice, 19));
  } catch {
    // A sandbox may forbid it; it is a matter of latency alone.
  }
}
