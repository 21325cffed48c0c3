// SPDX-License-Identifier: Apache-2.0
/**
 * The polling loop of the discovery sources that query a server, with exponential backoff after
 * failures.
 */

import { setTimeout as pause } from "node:timers/promises";
import { computeBackoff } from "../../base/common/backoff.ts";
import { reasonOf } from "../../base/common/reason.ts";

const BACKOFF_MS = { min: 500, max: 15_000 } as const;
const RETRY_AFTER_MS_MAX = 300_000;

/**
 * An error response of the server, which may ask for a pause with Retry-After (RFC 9110 §10.2.3).
 */
export class RefusalError extends Error {
  readonly retryAfterMs: number;
  constructor(message: string, retryAfter: string | undefined) {
    super(message);
    this.retryAfterMs = Math.min(Math.max(Number(retryAfter) * 1000 || 0, 0), RETRY_AFTER_MS_MAX);
  }
}

/**
 * The wait doubles with each failure. Half of it is random, so that servers that failed together do
 * not retry together.
 */
export function backoffMs(failures: number, random: number = Math.random()): number {
  return (computeBackoff(failures, BACKOFF_MS) * (1 + random)) / 2;
}

/**
 * Runs `step` repeatedly until `signal` aborts. A step returns the least time in milliseconds from
 * its own start to the next one, or throws. Never rejects.
 */
export async function repeat(
  step: () => Promise<number>,
  fail: (reason: string, error: unknown) => void,
  signal: AbortSignal,
): Promise<void> {
  let failures = 0;
  while (!signal.aborted) {
    const startMs = performance.now();
    let waitMs: number;
    try {
      waitMs = (await step()) - (performance.now() - startMs);
      failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      failures += 1;
      waitMs = Math.max(
        backoffMs(failures),
        error instanceof RefusalError ? error.retryAfterMs : 0,
      );
      fail(reasonOf(error), error);
    }
    if (waitMs > 0) await pause(waitMs, undefined, { signal }).catch(() => {});
  }
}
