// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the wait for work that cannot be aborted. Work that takes a signal gets `AbortSignal.timeout`,
 * whose timer cannot be cleared and never keeps a thread alive.
 */

/**
 * Resolves to null if `work` takes longer than `ms`. The work goes on, and its later failure is ignored.
 * With `ref: false`, the wait does not keep the thread alive.
 */
export function withTimeout<T>(
  work: PromiseLike<T>,
  ms: number,
  { ref = true } = {},
): Promise<T | null> {
  const { promise, resolve, reject } = Promise.withResolvers<T | null>();
  const timer = setTimeout(resolve, ms, null);
  if (!ref) timer.unref();

  work.then(resolve, reject);
  return promise.finally(() => clearTimeout(timer));
}
