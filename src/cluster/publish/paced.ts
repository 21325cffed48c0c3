// SPDX-License-Identifier: Apache-2.0
/** Gathers calls for work whose cost grows with the number of followers. */

/** The thread rests so many times as long as the work has taken. */
const REST_RATIO = 3;
/** A process that was stopped meanwhile has not worked that long. Milliseconds. */
const REST_MS_MAX = 200;

/** Returns a function that has `work` done soon: once for all calls until then. */
export function paced(work: () => void): () => void {
  let isDue = false;
  let restsUntil = 0;
  const run = (): void => {
    isDue = false;
    const begunAt = performance.now();
    work();
    const endedAt = performance.now();
    restsUntil = endedAt + Math.min(REST_RATIO * (endedAt - begunAt), REST_MS_MAX);
  };
  return () => {
    if (isDue) return;
    isDue = true;
    const restMs = restsUntil - performance.now();
    if (restMs < 1) setImmediate(run);
    else setTimeout(run, restMs).unref();
  };
}
