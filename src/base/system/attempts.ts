// SPDX-License-Identifier: Apache-2.0
/**
 * A retry loop with random, growing pauses, for a change that may conflict with concurrent ones.
 * Use it as `for await (const _ of attempts({ count: 20 }))`, and leave the loop on success.
 */

import { setTimeout as pause } from "node:timers/promises";
import { computeBackoff } from "../common/backoff.ts";

const PAUSE_MS = { min: 2, max: 100 } as const;

/**
 * Yields once for each attempt, until `count` attempts are made or `ms` have passed. The random
 * pauses spread out writers that keep conflicting.
 */
export async function* attempts({ count = Infinity, ms = Infinity }): AsyncGenerator<void> {
  const until = performance.now() + ms;
  for (let attempt = 1; ; attempt += 1) {
    yield;
    if (attempt >= count || performance.now() >= until) return;
    await pauseAfterConflicts(attempt);
  }
}

export function pauseAfterConflicts(count: number): Promise<void> {
  return pause(Math.random() * computeBackoff(count, PAUSE_MS));
}
