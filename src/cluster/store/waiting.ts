// SPDX-License-Identifier: Apache-2.0
/** The timeouts of requests to the store of a cluster, and small helpers for waiting. */

/** How long a request waits for a leader, or for etcd, before it is refused. */
export const REFUSAL_MS = 1500;
/** How long it waits for a cluster that works but is slow. */
export const RESULT_MS = 15_000;
/**
 * How long it waits for a committed batch to reach the local file. A large one takes long on a busy
 * machine.
 */
export const WRITE_MS = 60_000;
/** How often a waiting request checks its conditions. */
export const CHECK_MS = 50;

/** Extra time for the transport of a batch, at a megabyte per second. */
export const transportMs = (batch: Uint8Array): number => batch.length / 1000;

export const MAY_BE_MADE =
  "the change was sent, but it was not confirmed: it may still be made. Check the current data before you repeat it";

/**
 * Resolves with the result of `work`, or with null as soon as `isOver`, which is polled, returns
 * true.
 */
export function awaitUnless<T>(work: Promise<T>, isOver: () => boolean): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = setInterval(() => {
      if (!isOver()) return;
      clearInterval(timer);
      resolve(null);
    }, CHECK_MS);
    work.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

/** Returns a function that returns the milliseconds since this call. */
export function stopwatch(): () => number {
  const start = performance.now();
  return () => performance.now() - start;
}

/**
 * Lets concurrent callers share runs of `work`. Each caller gets a run that begins after its call.
 * If the run before that fails, the caller gets that failure, since the next run would fail too
 * after the same delay.
 */
export function coalesce(work: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | null = null;
  let next: Promise<void> | null = null;

  const run = (): Promise<void> => {
    if (running === null) {
      running = work().finally(() => {
        [running, next] = [null, null];
      });
      return running;
    }

    next ??= running.then(() => running ?? run());
    return next;
  };

  return run;
}
