// SPDX-License-Identifier: Apache-2.0
/** A rate limiter: allows a burst of steps at once, and after that one step in each period. */

export interface Pace {
  /** Milliseconds until the next step may be taken. */
  waitMs(now: number): number;
  taken(now: number): void;
}

export function createPace(periodMs: number, burst: number): Pace {
  /** When all steps so far would be over at the fixed rate. */
  let busyUntil = Number.NEGATIVE_INFINITY;
  return {
    waitMs: (now) => Math.max(0, busyUntil - (burst - 1) * periodMs - now),
    taken(now) {
      busyUntil = Math.min(Math.max(busyUntil, now) + periodMs, now + burst * periodMs);
    },
  };
}
