// SPDX-License-Identifier: Apache-2.0
/** Frees the garbage of this thread when work of any thread waits for memory. */
import { collectGarbage } from "../garbage.ts";
import { findLedger } from "./ledger.ts";
import { onSignal } from "./signals.ts";

/** A collection of a large heap takes its time, and the guard asks several times a second. Milliseconds. */
const PAUSE_MS = 1000;

/** `afterwards` returns what the collection has freed to the system. */
export function collectOnDemand(afterwards: () => void): void {
  if (findLedger() === null) return;

  let nextAt = 0;
  onSignal("collect", () => {
    if (performance.now() < nextAt) return;
    nextAt = Infinity;
    // The signal may come from the middle of this thread's own work.
    setImmediate(() => {
      collectGarbage();
      afterwards();
      nextAt = performance.now() + PAUSE_MS;
    });
  });
}
