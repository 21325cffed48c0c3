// SPDX-License-Identifier: Apache-2.0
/**
 * Throttles work whose cost grows with the number of followers. Calls are merged, and after each
 * run the thread pauses in proportion to the time that the run took.
 */

/** The pause is this many times as long as the work took. */
const REST_RATIO = 3;
/**
 * The longest pause. A process that was suspended during the work would otherwise measure far too
 * long a time.
 */
const REST_MS_MAX = 200;

export function paceWork(work: () => void): () => void {
  let isScheduled = false;
  let restsUntil = 0;

  const run = (): void => {
    isScheduled = false;
    const begunAt = performance.now();
    work();
    const endedAt = performance.now();
    restsUntil = endedAt + Math.min(REST_RATIO * (endedAt - begunAt), REST_MS_MAX);
  };

  return () => {
    if (isScheduled) return;
    isScheduled = true;
    const restMs = restsUntil - performance.now();
    if (restMs < 1) setImmediate(run);
    else setTimeout(run, restMs).unref();
  };
}
