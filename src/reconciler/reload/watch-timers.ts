// SPDX-License-Identifier: Apache-2.0
/**
 * Schedules the checks of a watcher: soon after a rename, later after a write, and regularly
 * without any event. The invariants and terms are those of watch.ts.
 */

/** How long to wait after a rename for others that belong to it (W1). */
export const QUIET_RENAME_MS = 5;

/** The longest wait for a quiet folder, so that a busy neighbour cannot hold changes back for ever. */
const WAIT_MS_MAX = 2000;

const POLL_INTERVAL_MS = 5000;

export interface CheckTimers {
  soon(): void;
  /** Checks after `waitMs`, for pending files. The earliest request counts. */
  within(waitMs: number): void;
  close(): void;
}

/**
 * Creates the timers, which call `onTime`. The slow poll passes true, and runs when `pollMs()` has
 * passed since the last one, at most every POLL_INTERVAL_MS. Without `active` there are no timers.
 */
export function createTimers(
  active: boolean,
  onTime: (isPoll: boolean) => void,
  pollMs: () => number,
): CheckTimers {
  if (!active) return { soon() {}, within() {}, close() {} };

  let soonTimer: NodeJS.Timeout | null = null;
  let waitingSince = 0;
  let withinTimer: NodeJS.Timeout | null = null;
  let withinDueAt = Number.POSITIVE_INFINITY;
  let polledAt = performance.now();
  const pollTimer = setInterval(() => {
    if (performance.now() - polledAt < pollMs()) return;
    onTime(true);
    polledAt = performance.now();
  }, POLL_INTERVAL_MS).unref();

  return {
    soon() {
      if (soonTimer === null) waitingSince = performance.now();
      else clearTimeout(soonTimer);
      const leftMs = WAIT_MS_MAX - (performance.now() - waitingSince);
      const waitMs = Math.max(0, Math.min(QUIET_RENAME_MS, leftMs));
      soonTimer = setTimeout(() => {
        soonTimer = null;
        onTime(false);
      }, waitMs);
    },
    within(waitMs) {
      const dueAt = performance.now() + waitMs;
      if (dueAt >= withinDueAt) return;
      if (withinTimer !== null) clearTimeout(withinTimer);
      withinDueAt = dueAt;
      withinTimer = setTimeout(() => {
        withinTimer = null;
        withinDueAt = Number.POSITIVE_INFINITY;
        onTime(false);
      }, Math.ceil(waitMs));
    },
    close() {
      clearInterval(pollTimer);
      if (soonTimer !== null) clearTimeout(soonTimer);
      if (withinTimer !== null) clearTimeout(withinTimer);
    },
  };
}
