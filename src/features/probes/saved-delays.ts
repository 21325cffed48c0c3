// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the failover delays of endpoints over a restart (src/steering/health/delay.ts): reads them
 * at the start, and writes them whenever one changes. A restart must not send clients to an
 * endpoint that waits for its operator to resume it.
 *
 * The file is written at most once a second, since in an outage many endpoints change one after the
 * other.
 */

import { sameValue } from "../../base/common/same-value.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import type { Delays } from "../../steering/planning/delays.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { buildDelayRows, DELAYS_FILE_NAME, readDelays, writeDelays } from "./delays-file.ts";

/** Least time between two writes. Milliseconds. */
const WRITE_MS = 1000;

export interface SavedDelays {
  /** Writes what has changed. */
  tick(): void;
  /** Writes at once, because the server is stopping. */
  close(): void;
}

export interface SavedDelaysOptions {
  readonly loop: Pick<Loop, "core" | "feed">;
  readonly stateFolder: string;
  readonly log: Log;
  /** Milliseconds of the monotonic clock, which the loop uses. */
  readonly now: () => number;
  /** UNIX time in milliseconds. */
  readonly unixNow?: () => number;
}

export function createSavedDelays(options: SavedDelaysOptions): SavedDelays {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const offsetMs = (): number => unixNow() - now();
  const loaded = readDelays(stateFolder, offsetMs(), now());
  logReadProblem(log, DELAYS_FILE_NAME, loaded);
  if (loaded.delays.size > 0) loop.feed({ kind: "delays", now: now(), delays: loaded.delays });

  /** The delays that are in the file; null if it must be rewritten. */
  let saved: Delays | null = loaded.isAhead ? null : servingConfiguration(loop.core).delays;
  const writes = scheduleWrites({
    name: DELAYS_FILE_NAME,
    log,
    now,
    intervalMs: () => WRITE_MS,
    isNeeded() {
      const { delays } = servingConfiguration(loop.core);
      if (delays === saved) return false;
      // The rows are compared on the monotonic clock, so that setting the system clock is not a
      // change.
      if (saved === null || !sameValue(buildDelayRows(delays, 0), buildDelayRows(saved, 0)))
        return true;
      saved = delays;
      return false;
    },
    write() {
      const { delays } = servingConfiguration(loop.core);
      writeDelays(stateFolder, delays, offsetMs());
      saved = delays;
    },
  });
  return { tick: writes.tick, close: () => void writes.close() };
}
