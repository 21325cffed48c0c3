// SPDX-License-Identifier: Apache-2.0
/**
 * Detects whether the server gets more queries than it can answer, in which case the pump drops
 * those that have waited too long. The overload counts as over when none was dropped for a while,
 * so that TTLs do not go up and down.
 */

/** Milliseconds. */
const OVER_AFTER_MS = 600_000;

/** Gives since when it is so, or null; `dropped` is the number of dropped queries since the start. */
export function createOverloadWatch(): (dropped: number, now: number) => number | null {
  let before: number | null = null;
  let since: number | null = null;
  let lastAt = 0;
  return (dropped, now) => {
    if (before !== null && dropped > before) {
      since ??= now;
      lastAt = now;
    } else if (now >= lastAt + OVER_AFTER_MS) since = null;
    before = dropped;
    return since;
  };
}
