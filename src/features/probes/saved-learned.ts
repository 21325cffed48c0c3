// SPDX-License-Identifier: Apache-2.0
/**
 * Saves what steering has learned (src/control/learned.ts): when the server ends, and every few seconds
 * for the case that it is killed or this thread dies.
 */
import { reasonOf } from "../../base/reason.ts";
import { learnedBy, type Recalled } from "../../control/learned.ts";
import { LEARNED_FILE_NAME, readLearned, writeLearned } from "./learned-file.ts";
import type { SavedDelaysOptions } from "./saved-delays.ts";

/** From one writing to the next. Milliseconds. */
const WRITE_MS = 5000;
/** A large file is written less often, so that the disk gets no more than this. */
const OCTETS_PER_MS = 50;

export interface SavedLearned {
  /** Of the server before this one. It is given once, since it may be large. */
  take(): Recalled | null;
  tick(): void;
  /** Writes at once: the server ends. Never rejects. */
  close(): Promise<void>;
}

export function createSavedLearned(options: SavedDelaysOptions): SavedLearned {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  let isTaken = false;
  let dueAt = now() + WRITE_MS;
  let writing: Promise<void> | null = null;
  let failed = "";
  const write = async (): Promise<void> => {
    try {
      const size = await writeLearned(stateFolder, learnedBy(loop.core, now()), unixNow());
      dueAt = now() + Math.max(WRITE_MS, size / OCTETS_PER_MS);
      failed = "";
    } catch (error) {
      dueAt = now() + WRITE_MS;
      const reason = reasonOf(error);
      if (reason !== failed) log.error({ reason }, `${LEARNED_FILE_NAME} could not be saved`);
      failed = reason;
    }
    writing = null;
  };
  // Before there is a configuration nothing is known, and the file stays.
  const isSteering = (): boolean => isTaken && loop.core.desired.pools.length > 0;
  return {
    take() {
      if (isTaken) return null;
      isTaken = true;
      const read = readLearned(stateFolder);
      if (typeof read === "string") {
        log.error({ reason: read }, `${LEARNED_FILE_NAME} of the state folder is damaged`);
      }
      if (read === null || typeof read === "string") return null;
      // If the clock was set back, the age is not known. A long way back counts as long ago.
      return { learned: read.learned, ageMs: Math.abs(unixNow() - read.savedAt) };
    },
    tick() {
      if (writing === null && now() >= dueAt && isSteering()) writing = write();
    },
    async close() {
      await writing;
      if (isSteering()) await write();
    },
  };
}
