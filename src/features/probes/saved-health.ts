// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the health of probe targets over a restart: which ones are down or have just recovered,
 * also for single regions (src/steering/planning/earlier.ts). The file is read at the start, and
 * written on changes, at most once a second. An endpoint that goes down is written at once, so that
 * it stays down through a crash. State that changes constantly has its own file (saved-learned.ts).
 */

import { sameValue } from "../../base/common/same-value.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { type EarlierTarget, listTargetsToRemember } from "../../steering/planning/earlier.ts";
import { HEALTH_FILE_NAME, readHealth, writeHealth } from "./health-file.ts";
import type { SavedDelaysOptions } from "./saved-delays.ts";
import { createSavedLearned, type SavedLearned } from "./saved-learned.ts";

/** Time between two checks for changes. Milliseconds. */
const POLL_MS = 1000;

export interface SavedHealth {
  /** The targets as they were saved before this start. */
  readonly earlier: readonly EarlierTarget[];
  /** Returns the saved state of steering, once. */
  readonly recall: SavedLearned["take"];
  /** Writes what has changed. */
  tick(): void;
  /**
   * Writes at once, because an endpoint has gone down. Calls in direct succession share one write.
   */
  hurry(): void;
  /** Writes at once, because the server is stopping. */
  close(): Promise<void>;
}

export function createSavedHealth(options: SavedDelaysOptions): SavedHealth {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const offsetMs = (): number => unixNow() - now();
  const { targets: earlier, isAhead, ...status } = readHealth(stateFolder, offsetMs(), now());
  logReadProblem(log, HEALTH_FILE_NAME, status);

  let written = isAhead ? null : earlier;
  const learned = createSavedLearned(options);
  const writes = scheduleWrites({
    name: HEALTH_FILE_NAME,
    log,
    now,
    intervalMs: () => POLL_MS,
    // Until a configuration is loaded nothing is known, so the file must not be overwritten.
    isNeeded: () => loop.core.tracks.size > 0,
    write() {
      const rows = listTargetsToRemember(loop.core, now());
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
