// SPDX-License-Identifier: Apache-2.0
/**
 * Saves what steering has learned (src/steering/planning/learned.ts): when the server ends, and every few seconds
 * for the case that it is killed or this thread dies.
 */

import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { type Recalled, snapshotLearned } from "../../steering/planning/learned.ts";
import { LEARNED_FILE_NAME, readLearned, writeLearned } from "./learned-file.ts";
import type { SavedDelaysOptions } from "./saved-delays.ts";

/** Least time between two writes. Milliseconds. */
const WRITE_MS = 5000;
/** A large file is written less often, so that the disk gets no more than this. */
const OCTETS_PER_MS = 50;

export interface SavedLearned {
  /** Returns what was saved before this start. Only the first call does, since it may be large. */
  take(): Recalled | null;
  tick(): void;
  /** Writes at once, because the server is stopping. Never rejects. */
  close(): Promise<void>;
}

export function createSavedLearned(options: SavedDelaysOptions): SavedLearned {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  let isTaken = false;
  let size = 0;
  const writes = scheduleWrites({
    name: LEARNED_FILE_NAME,
    log,
    now,
    intervalMs: () => Math.max(WRITE_MS, size / OCTETS_PER_MS),
    delaysFirst: true,
    // Until a configuration is loaded nothing is known, so the file must not be overwritten.
    isNeeded: () => isTaken && loop.core.desired.pools.length > 0,
    async write() {
      // After a failure the shortest interval applies.
      size = 0;
      size = await writeLearned(stateFolder, snapshotLearned(loop.core, now()), unixNow());
    },
  });

  return {
    ...writes,
    take() {
      if (isTaken) return null;
      isTaken = true;

      const { value, ...status } = readLearned(stateFolder);
      logReadProblem(log, LEARNED_FILE_NAME, status);
      // If the clock was set back, the age is unknown. A large step back counts as a large age.
      return value && { learned: value.learned, ageMs: Math.abs(unixNow() - value.savedAt) };
    },
  };
}
