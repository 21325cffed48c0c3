// SPDX-License-Identifier: Apache-2.0
/**
 * Detects whether the server gets more queries than it can answer, in which case the pump drops
 * those that have waited too long. The overload counts as over when none was dropped for a while,
 * so that TTLs do not go up and down.
 *
 * A busy server also drops queries after a pause, as when its virtual machine is moved. Longer TTLs would
 * not help then, and would delay a failover. So an overload begins only with repeated drops.
 */

/** An overload ends after this time without drops. Milliseconds. */
const OVER_AFTER_MS = 600_000;
/**
 * An overload begins when this many checks within the time below find new drops. The drops of one
 * pause can span two checks.
 */
const CHECKS_MIN = 3;
const CHECKS_WITHIN_MS = 60_000;

/**
 * Returns a check that gives the time at which the overload began, or null. `dropped` is the number
 * of dropped queries since the start.
 */
export function createOverloadWatch(): (dropped: number, now: number) => number | null {
  let lastDropped: number | null = null;
  let since: number | null = null;
  let dropTimes: readonly number[] = [];
  let lastDropAt = 0;

  return (dropped, now) => {
    if (lastDropped !== null && dropped > lastDropped) {
      dropTimes = [...dropTimes.filter((at) => at >= now - CHECKS_WITHIN_MS), now];
      if (dropTimes.length >= CHECKS_MIN) since ??= now;
      lastDropAt = now;
    } else if (now >= lastDropAt + OVER_AFTER_MS) since = null;
    lastDropped = dropped;
    return since;
  };
}
