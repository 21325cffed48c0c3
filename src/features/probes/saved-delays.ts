// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers over a restart which endpoints are out of service after a failure. They are read at the
 * start, and written whenever one of them changes (src/steering/health/delay.ts). A restart must not send
 * clients to an endpoint that waits for its operator.
 *
 * The file is written at most once a second, since in an outage many endpoints change one after the
 * other.
 */

import { sameValue } from "../../base/common/same-value.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { logProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import type { Delays } from "../../steering/planning/delays.ts";
import { served } from "../../steering/planning/state.ts";
import { DELAYS_FILE_NAME, delayRows, readDelays, writeDelays } from "./delays-file.ts";

/** Between two writes. Milliseconds. */
const WRITE_MS = 1000;

export interface SavedDelays {
  /** Writes what has changed. */
  tick(): void;
  /** The same, at once: the server ends. */
  close(): void;
}

export interface SavedDelaysOptions {
  readonly loop: Pick<Loop, "core" | "feed">;
  readonly stateFolder: string;
  readonly log: Log;
  /** Milliseconds of the monotonic clock, which the loop goes by. */
  readonly now: () => number;
  /** UNIX time in milliseconds. */
  readonly unixNow?: () => number;
}

export function createSavedDelays(options: SavedDelaysOptions): SavedDelays {
  const { loop, stateFolder, log, now, unixNow = Date.now } = options;
  const offsetMs = (): number => unixNow() - now();
  const read = readDelays(stateFolder, offsetMs(), now());
  logProblem(log, DELAYS_FILE_NAME, read);
  if (read.delays.size > 0) loop.feed({ kind: "delays", now: now(), delays: read.delays });

  /** Equals the file; null if the file must be rewritten. */
  let saved: Delays | null = read.isAhead ? null : served(loop.core).delays;
  const writes = scheduleWrites({
    name: DELAYS_FILE_NAME,
    log,
    now,
    intervalMs: () => WRITE_MS,
    isNeeded() {
      const { delays } = served(loop.core);
      if (delays === saved) return false;
      // Compared on the monotonic clock: setting the system clock is no change.
      if (saved === null || !sameValue(delayRows(delays, 0), delayRows(saved, 0))) return true;
      saved = delays;
      return false;
    },
    write() {
      const { delays } = served(loop.core);
      writeDelays(stateFolder, delays, offsetMs());
      saved = delays;
    },
  });
  return { tick: writes.tick, close: () => void writes.close() };
}
