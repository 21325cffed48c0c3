// SPDX-License-Identifier: Apache-2.0
/** How long requests to the store of a cluster wait. Milliseconds. */

/** For a leader, or for etcd. */
export const REFUSAL_MS = 1500;
/** For a cluster that works, and is slow. */
export const RESULT_MS = 15_000;
/** For the own file to get a batch that is agreed on. A large one takes long on a busy machine. */
export const WRITE_MS = 60_000;
export const CHECK_MS = 50;

/** Added to these for the transport of a batch, at a megabyte per second. */
export const transportMs = (batch: Uint8Array): number => batch.length / 1000;

export const MAY_BE_MADE =
  "the change was sent, but it was not confirmed: it may still be made. Check the current data before you repeat it";

/** The result of `work`; null as soon as `isOver`, which is asked now and then. */
export function unless<T>(work: Promise<T>, isOver: () => boolean): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = setInterval(() => {
      if (!isOver()) return;
      clearInterval(timer);
      resolve(null);
    }, CHECK_MS);
    work.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

/** Returns a function that gives the time since this call. */
export function stopwatch(): () => number {
  const start = performance.now();
  return () => performance.now() - start;
}

/**
 * Lets callers share the runs of `work`. Each gets a run that begins after its call, or the failure of the
 * one before: the next would fail too, after the same delay.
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
