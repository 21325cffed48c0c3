// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the stamps of very many files with the known ones, a few milliseconds at a time.
 * Comparing a million at once would block the control thread for seconds.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { readFileStamps } from "../compile/stamps.ts";
import type { WatchedFiles } from "./watched-files.ts";

export const SLICE_FILES = 4096;

export interface Swept {
  /** Files with another stamp, and those that were not examined. */
  readonly suspects: readonly string[];
  /** The time that the thread has spent on it, without the pauses. */
  readonly tookMs: number;
}

/** `files` may change meanwhile. Files with the stamp `skipped` are not examined. */
export async function sweepFileStamps(files: WatchedFiles, skipped: string): Promise<Swept> {
  const suspects: string[] = [];
  let tookMs = 0;
  const entries = files.stamps();

  for (let isDone = false; !isDone; ) {
    const startedAt = performance.now();
    const [names, known]: [string[], string[]] = [[], []];
    for (let count = 0; count < SLICE_FILES && !isDone; count += 1) {
      const { value } = entries.next();
      if (value === undefined) isDone = true;
      else if (value[1] === skipped) suspects.push(value[0]);
      else {
        names.push(value[0]);
        known.push(value[1]);
      }
    }

    for (const [i, stamp] of readFileStamps(names).entries())
      if (stamp !== known[i]) suspects.push(names[i]!);
    tookMs += performance.now() - startedAt;
    await nextTurn();
  }
  return { suspects, tookMs };
}
