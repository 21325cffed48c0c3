// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the stamps of very many files with the known ones, a few milliseconds at a time.
 * Comparing a million at once would block the control thread for seconds.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { readFileStamps } from "../compile/stamps.ts";
import { AWAITED } from "./watch-state.ts";
import type { WatchedFiles } from "./watched-files.ts";

export const SLICE_FILES = 4096;

export interface Swept {
  /** Files with another stamp, and those that were not examined. */
  readonly suspects: readonly string[];
  /** The time that the thread has spent on it, without the pauses. */
  readonly tookMs: number;
}

/** `files` may change meanwhile. AWAITED files are not examined. */
export async function sweepFileStamps(files: WatchedFiles): Promise<Swept> {
  const suspects: string[] = [];
  let tookMs = 0;
  const entries = files.stamps();

  let isDone = false;
  while (!isDone) {
    const startedAt = performance.now();
    const names: string[] = [];
    const known: string[] = [];
    for (let count = 0; count < SLICE_FILES; count += 1) {
      const { value } = entries.next();
      isDone = value === undefined;
      if (isDone) break;

      const [file, stamp] = value;
      if (stamp === AWAITED) suspects.push(file);
      else {
        names.push(file);
        known.push(stamp);
      }
    }

    for (const [i, stamp] of readFileStamps(names).entries())
      if (stamp !== known[i]) suspects.push(names[i]!);
    tookMs += performance.now() - startedAt;
    await nextTurn();
  }
  return { suspects, tookMs };
}
