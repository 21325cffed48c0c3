// SPDX-License-Identifier: Apache-2.0
/**
 * Combines reloads that are requested faster than they can run: one waiting reload covers all
 * requests that arrive before it begins, since it reads the files at that time.
 *
 * Reading the configuration blocks the control thread, so the pause after it is proportional to its
 * duration. A single reload begins at once. A reload does not wait until the files of an earlier
 * one are compiled, because it may contain the correction of a file that takes long.
 */

/** The pause after a reading, as a multiple of its duration. */
const PAUSE_TIMES = 9;
/** The longest wait. Milliseconds. */
const PAUSE_MS_MAX = 5000;

/**
 * `carryOut` must read the files before its first `await`. Its result goes to all requests that it
 * covers.
 */
export function createReloads<T>(carryOut: () => Promise<T>): () => Promise<T> {
  let freeAt = Number.NEGATIVE_INFINITY;
  let waiting: Promise<T> | null = null;

  const begin = (): Promise<T> => {
    const startedAt = performance.now();
    const done = carryOut();
    const endedAt = performance.now();
    freeAt = endedAt + Math.min(PAUSE_MS_MAX, PAUSE_TIMES * (endedAt - startedAt));
    return done;
  };

  return () => {
    if (waiting !== null) return waiting;
    const leftMs = freeAt - performance.now();
    if (leftMs <= 0) return begin();
    waiting = new Promise((resolve) => {
      setTimeout(() => {
        waiting = null;
        resolve(begin());
      }, leftMs);
    });
    return waiting;
  };
}
