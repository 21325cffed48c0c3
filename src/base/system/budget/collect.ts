// SPDX-License-Identifier: Apache-2.0
/** Frees the garbage of this thread when work of any thread waits for memory. */
import { collectGarbage } from "../garbage.ts";
import { findLedger } from "./ledger.ts";
import { onSignal } from "./signals.ts";

/** The guard asks several times a second. A pause keeps the collections of a large heap from taking up its thread. */
const PAUSE = { msMin: 1000, ratio: 4 } as const;

/** `afterwards` returns what the collection has freed to the system. */
export function collectOnDemand(afterwards: () => void): void {
  if (findLedger() === null) return;

  let nextAt = 0;
  onSignal("collect", () => {
    if (performance.now() < nextAt) return;
    nextAt = Infinity;
    // The signal may come from the middle of this thread's own work.
    setImmediate(() => {
      const startedAt = performance.now();
      collectGarbage();
      afterwards();

      const now = performance.now();
      nextAt = now + Math.max(PAUSE.msMin, PAUSE.ratio * (now - startedAt));
    });
  });
}
