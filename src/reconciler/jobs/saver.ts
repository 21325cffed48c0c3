// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the table shortly after each change, and once more at the end.
 *
 * A save runs in parallel with the other work of the control thread
 * (src/runtime/dataplane/saved/table-file.ts) and does not affect the data plane. It appends the
 * changes to the file as an "increment", or else replaces the file. The pause between two saves
 * grows with their duration, so a large table that changes constantly is not saved constantly. A
 * small save may be slow only because the thread or the disk was busy, so the pause is also capped
 * by the size of the save.
 *
 * Invariants
 *   S1  One save runs at a time. Changes during a save are saved by the next one.
 *   S2  After close(), the table that was in force at the call is on disk, or the log has the
 *       reason why not. It has no increments then.
 *   S3  A failed save is repeated automatically, so after a full disk no edit is needed.
 *   S4  A failover is saved without the usual pause. After a crash the saved plans answer, and would
 *       send clients back to the dead endpoint.
 *   S5  A change that awaits its acknowledgement is saved without any pause, so the first answer after
 *       a crash has it. Changes that come during a save share the next one.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { withTimeout } from "../../base/system/timeout.ts";
import type { Publisher } from "../../runtime/dataplane/publisher.ts";
import { keepTable } from "../../runtime/dataplane/saved/history.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import { createTableFile } from "../../runtime/dataplane/saved/table-file.ts";
import type { Log } from "../../runtime/telemetry/log.ts";

/** The shortest time from a change to its save. */
const PAUSE_MS = 500;
/** Saving may take this part of the time at most. */
const SHARE_MAX = 1 / 20;
/** After a small save the pause is never longer, however long that took. Milliseconds. */
const SMALL_PAUSE_MS_MAX = 3000;
/**
 * The write rate of a slow disk, in octets per millisecond. A save that was slower has waited for
 * something else.
 */
const RATE_MIN = 20_000;
/**
 * How long after `hurry` saves use the short pause. The plans of a failover are written within this
 * time of its report. Milliseconds.
 */
const HURRY_MS = 1000;
/** The time from a failed save to the next attempt. */
const RETRY_MS = 10_000;
/**
 * The longest delay of an acknowledgement. An increment takes milliseconds, but a whole table of a
 * gigabyte takes longer than a client of UPDATE waits.
 */
const FLUSH_MS_MAX = 500;

export interface Saver {
  /** Schedules a save, because the table has changed. */
  soon(): void;
  /** Shortens the pause, because an endpoint has left the answers or is about to (S4). */
  hurry(): void;
  /**
   * Saves the changes made so far (S5). Resolves to false if that fails, or takes longer than
   * FLUSH_MS_MAX.
   */
  flush(): Promise<boolean>;
  /** Why the last save failed; null if it did not. */
  readonly problem: () => string | null;
  /** Saves what is not saved yet; nothing is saved afterwards. */
  close(): Promise<void>;
}

export interface SaverOptions {
  readonly retryMs?: number;
  readonly flushMs?: number;
  /** The room for earlier tables, which `azimuth explain --at` reads. */
  readonly historyMiB?: number;
  /** Whether an increment may be appended without a sync (src/reconciler/reload/table-voucher.ts). */
  readonly maySkipSync?: () => boolean;
  /** Writes what belongs to a table that was saved. Never rejects. */
  readonly onSaved?: () => Promise<void>;
  /**
   * Called when a save begins. Returns a function that writes the data that belongs to exactly that
   * table.
   */
  readonly onSaving?: () => () => Promise<void>;
}

const nowSecs = (): number => Math.floor(Date.now() / 1000);

export function createSaver(
  publisher: Publisher,
  folder: string,
  log: Log,
  options: SaverOptions = {},
): Saver {
  const { retryMs = RETRY_MS, flushMs = FLUSH_MS_MAX, historyMiB = 0 } = options;
  const { onSaved = async () => {}, onSaving, maySkipSync } = options;
  const file = join(folder, SAVED_TABLE_NAME);
  const table = createTableFile(file, publisher);
  let timer: NodeJS.Timeout | null = null;
  let running: Promise<void> | null = null;
  let pauseMs = PAUSE_MS;
  /** The pause after a failover. Only a large save makes it noticeable. */
  let hurriedPauseMs = 0;
  // Until this time, saves use `hurriedPauseMs`.
  let hurriesUntil = 0;
  // The table has changes that no save has begun to write.
  let isDirty = false;
  /** The UNIX time of the last change. The history of `azimuth explain --at` shows the table as in force from then. */
  let changedAtSecs = 0;
  let isClosed = false;
  let problem: string | null = null;

  const save = async (): Promise<void> => {
    isDirty = false;
    const startedAt = performance.now();
    try {
      const saveRelatedData = onSaving?.();
      // A save appends an increment to the file if it can. If nothing was appended (0 octets), or
      // at the end, it replaces the file.
      const appendedOctets = isClosed ? 0 : await table.append(changedAtSecs, !maySkipSync?.());
      const inForceSecs = changedAtSecs;
      const octets = appendedOctets || (await table.replace(nowSecs()));
      if (octets > 0) addToHistory(folder, inForceSecs, historyMiB, log);
      await Promise.all([saveRelatedData?.(), onSaved()]);

      const tookMs = performance.now() - startedAt;
      pauseMs = computePause(tookMs, octets);
      hurriedPauseMs = Math.min(pauseMs, octets / RATE_MIN);
      if (problem !== null) log.info({ file }, "the table could be saved again");
      problem = null;
      log.debug({ octets, tookMs: Math.round(tookMs) }, "table saved");
    } catch (error) {
      // A full disk must not stop steering.
      problem = reasonOf(error);
      isDirty = true;
      log.error({ file, reason: problem }, "the table could not be saved");
    }
  };

  const scheduleSave = (): void => {
    if (isClosed || !isDirty || timer !== null || running !== null) return;
    const waitMs = performance.now() < hurriesUntil ? hurriedPauseMs : pauseMs;
    timer = setTimeout(beginSave, problem === null ? waitMs : retryMs);
  };

  const beginSave = (): void => {
    if (timer !== null) clearTimeout(timer);
    timer = null;
    running = save().finally(() => {
      running = null;
      scheduleSave();
    });
  };

  // The running save may have begun before the last change. If it ends after `deadline`, nobody waits
  // any more, and the pause applies: a large table must not be saved constantly.
  const saveChanges = async (deadline: number): Promise<boolean> => {
    const needsSave = isDirty;
    if (running !== null) await running;
    if (!needsSave || isClosed || problem !== null) return problem === null;
    if (performance.now() > deadline) return false;

    if (isDirty && running === null) beginSave();
    await running;
    return problem === null;
  };

  return {
    soon() {
      changedAtSecs = nowSecs();
      isDirty = true;
      scheduleSave();
    },
    hurry() {
      const now = performance.now();
      const isHurrying = now < hurriesUntil;
      hurriesUntil = now + HURRY_MS;
      // A waiting timer is set anew with the short pause, unless it has that already, or waits to
      // retry a failure.
      if (isHurrying || timer === null || problem !== null) return;

      clearTimeout(timer);
      timer = null;
      scheduleSave();
    },
    async flush() {
      if (!isDirty && running === null) return true;
      return (await withTimeout(saveChanges(performance.now() + flushMs), flushMs)) === true;
    },
    problem: () => problem,
    async close() {
      isClosed = true;
      if (timer !== null) clearTimeout(timer);
      await running;
      // With `isClosed` set, a save replaces the file, which leaves no increments (S2).
      if (isDirty) await save();
      // After a failure the increments stay, and nothing is lost.
      else if (table.hasIncrements()) await table.replace(nowSecs()).catch(() => 0);
      // The table may have changed again during that save.
      while (isDirty && problem === null) await save();
    },
  };
}

/**
 * The pause is 20 times the duration of the save (SHARE_MAX), and at least PAUSE_MS. It is capped
 * at the pause that a slow disk would cause for this size, or at SMALL_PAUSE_MS_MAX if that is
 * more. Example: a small save of 50 ms gives 1 s, and one of 2 s only 3 s.
 */
function computePause(tookMs: number, octets: number): number {
  const longest = Math.max(SMALL_PAUSE_MS_MAX, octets / RATE_MIN / SHARE_MAX);
  return Math.max(PAUSE_MS, Math.min(tookMs / SHARE_MAX, longest));
}

/** A failure is only logged, since it is no reason to save again. */
function addToHistory(folder: string, inForceSecs: number, historyMiB: number, log: Log): void {
  try {
    const file = join(folder, SAVED_TABLE_NAME);
    // The history keeps hard links. A file with a second link is there already, with all that was
    // appended.
    if (statSync(file).nlink === 1) keepTable(folder, file, inForceSecs, historyMiB * 2 ** 20);
  } catch (error) {
    log.warn({ reason: reasonOf(error) }, "the table could not be kept for azimuth explain --at");
  }
}
