// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a garbage collection in this thread on the signal `collect`, which any thread sends when its
 * work waits for memory.
 */
import { collectGarbage } from "../garbage.ts";
import { findLedger } from "./ledger.ts";
import { onSignal } from "./signals.ts";

/**
 * The memory guard signals several times a second. After a collection the thread pauses for at
 * least `msMin`, and `ratio` times its duration, so that collections do not take up all its time.
 */
const PAUSE = { msMin: 1000, ratio: 4 } as const;

/** `afterwards` runs after each collection, and hands the freed memory back to the system. */
export function collectOnDemand(afterwards: () => void): void {
  if (findLedger() === null) return;

  let nextAllowedAtMs = 0;
  onSignal("collect", () => {
    if (performance.now() < nextAllowedAtMs) return;
    nextAllowedAtMs = Infinity;
    // The collection is deferred, because the signal may come from the middle of this thread's own
    // work.
    setImmediate(() => {
      const startedAt = performance.now();
      collectGarbage();
      afterwards();

      const now = performance.now();
      nextAllowedAtMs = now + Math.max(PAUSE.msMin, PAUSE.ratio * (now - startedAt));
    });
  });
}
