// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers over a restart which targets are down or have just recovered, and what single regions believe
 * (src/control/earlier.ts). It is read at the start, and written when it changes, at most once a second.
 * What changes all the time has a file of its own (saved-learned.ts).
 */
import { reasonOf } from "../../base/reason.ts";
import { sameValue } from "../../base/same-value.ts";
import { type EarlierTarget, targetsToRemember } from "../../control/earlier.ts";
import { HEALTH_FILE_NAME, readHealth, writeHealth } from "./health-file.ts";
import type { SavedDelaysOptions } from "./saved-delays.ts";
import { createSavedLearned, type SavedLearned } from "./saved-learned.ts";

/** From one look to the next. Milliseconds. */
const POLL_MS = 1000;

export interface SavedHealth {
  /** Of the server before this one. */
  readonly earlier: readonly EarlierTarget[];
  readonly recall: SavedLearned["take"];
  /** Writes what has changed. */
  tick(): void;
  /** The same, at once: the server ends. */
  close(): Promise<void>;
}

export function createSavedHealth(options: SavedDelaysOptions): SavedHealth {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const offsetMs = (): number => unixNow() - now();
  const { targets: earlier, problem, isOther } = readHealth(stateFolder, offsetMs(), now());
  if (problem !== null) {
    log.error({ reason: problem }, `${HEALTH_FILE_NAME} of the state folder is damaged`);
  }
  let written = isOther ? null : earlier;
  let lookedAt = Number.NEGATIVE_INFINITY;
  let failed = "";
  const learned = createSavedLearned(options);
  const save = (): void => {
    // Before there is a configuration nothing is known, and the file stays.
    if (loop.core.tracks.size === 0) return;
    lookedAt = now();
    const rows = targetsToRemember(loop.core, lookedAt);
    if (sameValue(rows, written)) return;
    try {
      writeHealth(stateFolder, rows, offsetMs());
      written = rows;
      failed = "";
    } catch (error) {
      const reason = reasonOf(error);
      if (reason !== failed) log.error({ reason }, `${HEALTH_FILE_NAME} could not be saved`);
      failed = reason;
    }
  };
  return {
    earlier,
    recall: learned.take,
    tick() {
      if (now() >= lookedAt + POLL_MS) save();
      learned.tick();
    },
    close() {
      save();
      return learned.close();
    },
  };
}
