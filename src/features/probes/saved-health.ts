// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers over a restart which targets are down or have just recovered, and what single regions believe
 * (src/steering/planning/earlier.ts). It is read at the start, and written when it changes, at most once a second.
 * An endpoint that goes down is written at once, so that it stays down through a crash. What changes all the time has a file of its own (saved-learned.ts).
 */

import { sameValue } from "../../base/common/same-value.ts";
import { logProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { type EarlierTarget, targetsToRemember } from "../../steering/planning/earlier.ts";
import { HEALTH_FILE_NAME, readHealth, writeHealth } from "./health-file.ts";
import type { SavedDelaysOptions } from "./saved-delays.ts";
import { createSavedLearned, type SavedLearned } from "./saved-learned.ts";

/** Between two checks for changes. Milliseconds. */
const POLL_MS = 1000;

export interface SavedHealth {
  /** Of the server before this one. */
  readonly earlier: readonly EarlierTarget[];
  readonly recall: SavedLearned["take"];
  /** Writes what has changed. */
  tick(): void;
  /** An endpoint has gone down. One write covers all calls of a turn. */
  hurry(): void;
  /** Writes what has changed, at once: the server ends. */
  close(): Promise<void>;
}

export function createSavedHealth(options: SavedDelaysOptions): SavedHealth {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const offsetMs = (): number => unixNow() - now();
  const { targets: earlier, isAhead, ...status } = readHealth(stateFolder, offsetMs(), now());
  logProblem(log, HEALTH_FILE_NAME, status);
  let written = isAhead ? null : earlier;
  const learned = createSavedLearned(options);
  const writes = scheduleWrites({
    name: HEALTH_FILE_NAME,
    log,
    now,
    intervalMs: () => POLL_MS,
    // Before there is a configuration nothing is known, and the file stays.
    isNeeded: () => loop.core.tracks.size > 0,
    write() {
      const rows = targetsToRemember(loop.core, now());
      if (!sameValue(rows, written)) writeHealth(stateFolder, rows, offsetMs());
      written = rows;
    },
  });
  let isHurrying = false;
  return {
    earlier,
    hurry() {
      if (isHurrying) return;
      isHurrying = true;
      queueMicrotask(() => {
        isHurrying = false;
        writes.hurry();
      });
    },
    recall: learned.take,
    tick() {
      writes.tick();
      learned.tick();
    },
    async close() {
      await Promise.all([writes.close(), learned.close()]);
    },
  };
}
