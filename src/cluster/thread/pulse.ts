// SPDX-License-Identifier: Apache-2.0
/**
 * One timer for all that this thread does every second: to wake an idle thread costs more than most of
 * that work. Messages to the same server then also leave in one piece (src/runtime/net/frames.ts).
 */

export const PULSE_MS = 1000;

const works = new Set<() => void>();
let timer: NodeJS.Timeout | null = null;

/** Calls `work` every second, for the first time within the next one. Gives what ends that. */
export function everySecond(work: () => void): () => void {
  works.add(work);
  timer ??= setInterval(() => {
    for (const one of works) one();
  }, PULSE_MS);
  return () => {
    works.delete(work);
    if (works.size > 0 || timer === null) return;
    clearInterval(timer);
    timer = null;
  };
}
