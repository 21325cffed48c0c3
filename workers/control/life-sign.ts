// SPDX-License-Identifier: Apache-2.0
/**
 * The heartbeat of the control thread. It shows the main thread that the thread is alive, and
 * whether a table exists.
 */

import type { ControlReport } from "../../src/runtime/threads/messages.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";

/** The interval between heartbeats. The main thread waits 30 s for the next one. */
const HEARTBEAT_INTERVAL_MS = 5000;

/**
 * Returns a function to call often. It posts at once when the first table is in force, and
 * otherwise only once per interval, because each message wakes the main thread.
 */
export function createLifeSign(
  control: Int32Array,
  post: (report: Extract<ControlReport, { readonly kind: "alive" }>) => void,
  now: () => number = () => performance.now(),
): () => void {
  let last = { serving: false, at: Number.NEGATIVE_INFINITY };
  return () => {
    const serving = currentRoot(control) !== 0;
    if (serving === last.serving && now() < last.at + HEARTBEAT_INTERVAL_MS) return;
    last = { serving, at: now() };
    post({ kind: "alive", serving });
  };
}
