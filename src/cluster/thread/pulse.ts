// SPDX-License-Identifier: Apache-2.0
/**
 * One shared timer for everything that the cluster thread does every second, because waking an idle
 * thread costs more than most of that work. Messages to the same server then also leave in one
 * write (src/runtime/net/frames.ts).
 */

export const PULSE_MS = 1000;

const tasks = new Set<() => void>();
let timer: NodeJS.Timeout | null = null;

/**
 * Calls `work` every second, for the first time within the next second. Returns the function that
 * stops it.
 */
export function everySecond(work: () => void): () => void {
  tasks.add(work);
  timer ??= setInterval(() => {
    for (const task of tasks) task();
  }, PULSE_MS);

  return () => {
    tasks.delete(work);
    if (tasks.size > 0 || timer === null) return;
    clearInterval(timer);
    timer = null;
  };
}
