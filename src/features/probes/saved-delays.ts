// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers over a restart which endpoints are out of service after a failure. They are read at the
 * start, and written whenever one of them changes (src/health/delay.ts). A restart must not send
 * clients to an endpoint that waits for its operator.
 *
 * The file is written at most once a second, since in an outage many endpoints change one after the
 * other.
 */
import { reasonOf } from "../../base/reason.ts";
import type { Delays } from "../../control/delays.ts";
import { served } from "../../control/state.ts";
import type { Loop } from "../../reload/loop.ts";
import type { Log } from "../../telemetry/log.ts";
import { DELAYS_FILE_NAME, delaysText, readDelays, writeDelays } from "./delays-file.ts";

/** From one writing to the next. Milliseconds. */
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
  const kept = readDelays(stateFolder, offsetMs(), now());
  if (kept.problem !== null) {
    log.error({ reason: kept.problem }, `${DELAYS_FILE_NAME} of the state folder is damaged`);
  }
  if (kept.delays.size > 0) loop.feed({ kind: "delays", now: now(), delays: kept.delays });

  let seen: Delays | null = kept.isOther ? null : served(loop.core).delays;
  /** What the file says, in times of the monotonic clock: a clock that is set is no change. */
  let written = seen && delaysText(seen, 0);
  let writtenAt = Number.NEGATIVE_INFINITY;
  let failed = "";

  const save = (): void => {
    const { delays } = served(loop.core);
    if (delays === seen && failed === "") return;
    const text = delaysText(delays, 0);
    if (text !== written) {
      writtenAt = now();
      try {
        writeDelays(stateFolder, delaysText(delays, offsetMs()));
      } catch (error) {
        const reason = reasonOf(error);
        if (reason !== failed) log.error({ reason }, `${DELAYS_FILE_NAME} could not be saved`);
        failed = reason;
        return;
      }
    }
    failed = "";
    seen = delays;
    written = text;
  };
  return {
    tick() {
      if (now() >= writtenAt + WRITE_MS) save();
    },
    close: save,
  };
}
