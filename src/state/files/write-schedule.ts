// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how often a frequently changing state file is written, and retries failed writes.
 *
 * Invariants
 *   W1  Between two writes there is at least the interval, and they never overlap. Only `hurry` and
 *       `close` do not wait for the interval.
 *   W2  A failed write is repeated after the interval. Its reason is logged once, so a full disk
 *       does not fill the log.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { StateLog } from "./state-file.ts";

export interface WriteScheduleOptions {
  /** The name of the file, for the log. */
  readonly name: string;
  readonly log: StateLog;
  /** Milliseconds of a monotonic clock. */
  readonly now: () => number;
  /** The interval until the next write. It is called after each write. */
  readonly intervalMs: () => number;
  /** The first write also waits for the interval. */
  readonly delaysFirst?: boolean;
  /** Whether there may be something to write. It must stay true after a failed write. */
  readonly isNeeded?: () => boolean;
  readonly write: () => void | Promise<void>;
}

export interface WriteSchedule {
  /** Writes if that is needed and due. */
  tick(): void;
  /** Writes without waiting for the interval, unless the last write has failed. */
  hurry(): void;
  /**
   * Does a last write, if needed, when the server stops. A blocking write is complete when this
   * returns. Never rejects.
   */
  close(): Promise<void>;
}

export function scheduleWrites(options: WriteScheduleOptions): WriteSchedule {
  const { name, log, now, intervalMs, isNeeded = () => true } = options;
  let dueAt = options.delaysFirst ? now() + intervalMs() : Number.NEGATIVE_INFINITY;
  let running: Promise<void> | null = null;
  let lastFailure = "";

  const finish = (reason: string): void => {
    if (reason !== "" && reason !== lastFailure)
      log.error({ reason }, `${name} could not be saved`);
    lastFailure = reason;
    running = null;
    dueAt = now() + intervalMs();
  };
  const succeed = (): void => finish("");
  const fail = (error: unknown): void => finish(reasonOf(error));

  const write = (): void => {
    try {
      const result = options.write();
      if (result instanceof Promise) running = result.then(succeed, fail);
      else succeed();
    } catch (error) {
      fail(error);
    }
  };

  return {
    tick() {
      if (running === null && now() >= dueAt && isNeeded()) write();
    },
    hurry() {
      if (running === null && lastFailure === "" && isNeeded()) write();
    },
    async close() {
      while (running !== null) await running;
      if (isNeeded()) write();
      await running;
    },
  };
}
