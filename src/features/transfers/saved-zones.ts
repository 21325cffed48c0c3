// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the versions and timers of secondary zones in the state folder. A version is the text of a
 * zone file, and its timers record its serial, its last confirmation and its expiry. Data that
 * cannot be written, as on a full or read-only disk, stays in memory and is written later.
 *
 * Invariants
 *   K1  Nothing here throws. A failed write is a warning, once for each zone until it is saved.
 *   K2  The timers of a version are written after its text, never without it.
 *   K3  A difference is appended only to a file that is unchanged since it was last written here
 *       (zone-file.ts).
 */
import { existsSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { sizeOf } from "../../base/system/file.ts";
import type { Difference } from "../../dns/zone/appended.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import {
  type AppendableFile,
  readSavedZone,
  removeSavedZone,
  type SavedZone,
  writeSavedZone,
} from "../../state/files/saved-zone.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { appendDifference, statAppendableFile } from "./zone-file.ts";

/** The pause between a failed write and the next attempt. */
const RETRY_MS = 5000;
/**
 * An attempt ends after this many failures. One zone may fail for a reason of its own, but several
 * point to the disk.
 */
const FAILURES_MAX = 3;
/** How long one attempt may keep the thread from other work. */
const WORK_MS_MAX = 100;

type ZoneLocation = Pick<WantedZone, "apex" | "file">;

export interface SavedZones {
  /** Reads the saved timers of a zone. Returns null if the timers or the text are missing. */
  read(file: string): SavedZone | null;
  /**
   * Saves the timers, `kept`. `text` is a new version that must be written too, null if a new
   * version is already on disk, or undefined if the version is unchanged.
   */
  save(zone: ZoneLocation, kept: SavedZone, text?: Uint8Array | null): void;
  /**
   * Whether differences can be appended to the file of a zone, as far as is known without trying.
   */
  takesDifferences(file: string): boolean;
  /** Saves a new version as a difference; false if it has to be saved as a whole. */
  append(file: string, difference: Difference): boolean;
  /** The text of the present version, if it is not on disk. */
  unsavedText(apex: string): Uint8Array | null;
  /** Discards the unsaved data of a zone that is no longer a secondary. */
  drop(apex: string): void;
  /** Removes the files of a zone. If they cannot be removed, `read` ignores them. */
  forget(file: string): void;
  /**
   * Retries the failed writes; call it periodically. With `isLast` it does not wait for the end of
   * the pause.
   */
  retry(isLast?: boolean): void;
}

interface Unsaved {
  readonly file: string;
  /** The timers. */
  readonly kept: SavedZone;
  /** The version that still has to be written; null if only the timers are missing. */
  text: Uint8Array | null;
}

/** The file of a large zone, to which differences can be appended, and its current timers. */
interface Appendable {
  readonly file: AppendableFile;
  timers: SavedZone;
}

/** `onTextSaved` is called when a version that was held in memory has been written to its file. */
export function createSavedZones(log: Log, onTextSaved: (apex: string) => void): SavedZones {
  // By apex.
  const unsaved = new Map<string, Unsaved>();
  // The files that could not be removed, and that `read` must ignore.
  const forgotten = new Set<string>();
  /** By file. */
  const appendable = new Map<string, Appendable>();
  let retryAt = 0;

  /**
   * Writes the text, if there is one, and then the timers (K2). Returns the reason for a failure,
   * or null.
   */
  const writeZone = (apex: string, entry: Unsaved): string | null => {
    unsaved.delete(apex);
    try {
      if (entry.text !== null) {
        writePieces(entry.file, [entry.text]);
        entry.text = null;
        noteRewrittenFile(appendable, entry.file, entry.kept);
        onTextSaved(apex);
      }
      const file = appendable.get(entry.file)?.file;
      writeSavedZone(entry.file, file === undefined ? entry.kept : { ...entry.kept, file });
      forgotten.delete(entry.file);
      return null;
    } catch (error) {
      // The zone goes to the end of the map, so that the next attempt begins with other zones.
      unsaved.set(apex, entry);
      return reasonOf(error);
    }
  };

  return {
    read(file) {
      appendable.delete(file);
      return existsSync(file) && !forgotten.has(file) ? readTimers(appendable, file, log) : null;
    },
    save({ apex, file }, timers, newText) {
      // A new version that is on disk may take differences, and one that is not written yet cannot.
      // Without a new version, only the timers change.
      if (newText === null) noteRewrittenFile(appendable, file, timers);
      else if (newText !== undefined) appendable.delete(file);
      else if (appendable.has(file)) appendable.get(file)!.timers = timers;

      const text = newText === undefined ? (unsaved.get(apex)?.text ?? null) : newText;
      const entry = { file, kept: timers, text };
      // An earlier write has failed, so this one is left to `retry` (K1).
      if (unsaved.has(apex)) return void unsaved.set(apex, entry);

      const reason = writeZone(apex, entry);
      if (reason === null) return;
      log.warn({ zone: apex, reason }, "the zone cannot be saved; it is kept in memory");
    },
    takesDifferences: (file) => appendable.has(file),
    append: (file, difference) => appendToFile(appendable, file, difference),
    unsavedText: (apex) => unsaved.get(apex)?.text ?? null,
    drop: (apex) => void unsaved.delete(apex),
    forget(file) {
      appendable.delete(file);
      const reason = removeSavedZone(file);
      if (reason === null) return;
      forgotten.add(file);
      log.warn({ file, reason }, "the file of a former secondary zone cannot be removed");
    },
    retry(isLast = false) {
      const began = performance.now();
      if (unsaved.size === 0 || (began < retryAt && !isLast)) return;

      let failures = 0;
      for (const [apex, entry] of [...unsaved]) {
        if (writeZone(apex, entry) === null) log.info({ zone: apex }, "the zone is saved again");
        else failures += 1;
        if (failures === FAILURES_MAX || performance.now() - began > WORK_MS_MAX) break;
      }
      if (failures > 0) retryAt = began + RETRY_MS;
    },
  };
}

function readTimers(appendable: Map<string, Appendable>, path: string, log: Log): SavedZone | null {
  const saved = readSavedZone(path, log);
  if (saved === null) return null;

  const { file, ...latest } = saved;
  // The file may be shorter than the timers record, as in a backup taken while a difference was
  // appended. The serial from before the differences (`base`) is then used, so that the zone is
  // fetched again.
  const isTruncated = file?.base && sizeOf(path) < file.size;
  const serial = isTruncated ? file.base.serial : latest.serial;

  // If the timers were written by a clock that was ahead, they are moved back so that they count
  // from now.
  const aheadMs = Math.max(0, latest.confirmedAt - Date.now());
  const [confirmedAt, expiresAt] = [latest.confirmedAt - aheadMs, latest.expiresAt - aheadMs];
  const timers = { ...latest, serial, confirmedAt, expiresAt };
  if (file !== undefined) appendable.set(path, { file, timers });
  return timers;
}

/** Notes, after a file was written as a whole, whether differences can be appended to it. */
function noteRewrittenFile(
  appendable: Map<string, Appendable>,
  path: string,
  timers: SavedZone,
): void {
  const file = statAppendableFile(path);
  if (file === null) appendable.delete(path);
  else appendable.set(path, { file, timers });
}

function appendToFile(
  appendable: Map<string, Appendable>,
  path: string,
  difference: Difference,
): boolean {
  const before = appendable.get(path);
  if (before === undefined) return false;

  const { file, timers } = before;
  const base = file.base ?? { serial: timers.serial, size: file.size };
  const after = appendDifference(path, { ...file, base }, difference);
  if (after !== null) appendable.set(path, { file: after, timers });
  return after !== null;
}
