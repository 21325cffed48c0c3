// SPDX-License-Identifier: Apache-2.0
/** Tells the main thread that the control thread lives, and whether it has made a table. */

import type { ControlReport } from "../../src/runtime/threads/messages.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";

/** The main thread waits for the next one for 30 s. Milliseconds. */
const ALIVE_MS = 5000;

/**
 * To be called often. Posts at once when the first table is in force, and then now and then: each sign
 * wakes the main thread.
 */
export function createLifeSign(
  control: Int32Array,
  post: (report: Extract<ControlReport, { readonly kind: "alive" }>) => void,
  now: () => number = () => performance.now(),
): () => void {
  let last = { serving: false, at: Number.NEGATIVE_INFINITY };
  return () => {
    const serving = currentRoot(control) !== 0;
    if (serving === last.serving && now() < last.at + ALIVE_MS) return;
    last = { serving, at: now() };
    post({ kind: "alive", serving });
  };
}
