// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the versions and timers of secondary zones in the state folder. What cannot be written, as
 * on a full or read-only disk, stays in memory and is written later.
 *
 * Invariants
 *   K1  Nothing here throws. A failed write is a warning, once for each zone until it is saved.
 *   K2  The timers of a version are written after its text, never without it.
 *   K3  A difference is appended only to the file as it was left here (zone-file.ts).
 */
import { existsSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { sizeOf } from "../../base/system/file.ts";
import type { Difference } from "../../dns/zone/appended.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-link.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import {
  type AppendableFile,
  readSavedZone,
  removeSavedZone,
  type SavedZone,
  writeSavedZone,
} from "../../state/files/saved-zone.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { appendableFile, appendDifference } from "./zone-file.ts";

/** From a failed write to the next attempt. */
const RETRY_MS = 5000;
/** So many failures end an attempt: one zone may have a trouble of its own, but these have one disk. */
const FAILURES_MAX = 3;
/** How long one attempt may keep the thread from other work. */
const WORK_MS_MAX = 100;

type Where = Pick<WantedZone, "apex" | "file">;

export interface SavedZones {
  /** What is on disk; null if the timers or the text are missing. */
  read(file: string): SavedZone | null;
  /** Saves timers. `text` is a new version that is not on disk; null if a new version is on disk. */
  save(zone: Where, kept: SavedZone, text?: Uint8Array | null): void;
  /** Whether the file of a zone takes differences, as far as that is known without writing one. */
  takesDifferences(file: string): boolean;
  /** Saves a new version as a difference; false if it has to be saved as a whole. */
  append(file: string, difference: Difference): boolean;
  /** The text of the present version, if it is not on disk. */
  unsavedText(apex: string): Uint8Array | null;
  /** Gives up what is not saved of a zone that is no secondary any more. */
  drop(apex: string): void;
  /** Removes the files of a zone. If they cannot be removed, `read` ignores them. */
  forget(file: string): void;
  /** Writes what is due. To be called now and then. */
  retry(isLast?: boolean): void;
}

interface Unsaved {
  readonly file: string;
  readonly kept: SavedZone;
  text: Uint8Array | null;
}

/** A large zone on disk. */
interface Appendable {
  readonly file: AppendableFile;
  timers: SavedZone;
}

/** `onTextSaved`: the file of this zone has the version that was in memory. */
export function createSavedZones(log: Log, onTextSaved: (apex: string) => void): SavedZones {
  const unsaved = new Map<string, Unsaved>();
  const forgotten = new Set<string>();
  /** By file. */
  const appendable = new Map<string, Appendable>();
  let retryAt = 0;

  /** Why it failed, or null. */
  const write = (apex: string, one: Unsaved): string | null => {
    unsaved.delete(apex);
    try {
      if (one.text !== null) {
        writePieces(one.file, [one.text]);
        one.text = null;
        noteWhole(appendable, one.file, one.kept);
        onTextSaved(apex);
      }
      const file = appendable.get(one.file)?.file;
      writeSavedZone(one.file, file === undefined ? one.kept : { ...one.kept, file });
      forgotten.delete(one.file);
      return null;
    } catch (error) {
      // At the end, so that the next attempt begins with other zones.
      unsaved.set(apex, one);
      return reasonOf(error);
    }
  };

  return {
    read(file) {
      appendable.delete(file);
      return existsSync(file) && !forgotten.has(file) ? readTimers(appendable, file, log) : null;
    },
    save({ apex, file }, kept, given) {
      if (given === null) noteWhole(appendable, file, kept);
      else if (given !== undefined) appendable.delete(file);
      else if (appendable.has(file)) appendable.get(file)!.timers = kept;
      const text = given === undefined ? (unsaved.get(apex)?.text ?? null) : given;
      const one = { file, kept, text };
      if (unsaved.has(apex)) return void unsaved.set(apex, one);
      const reason = write(apex, one);
      if (reason === null) return;
      log.warn({ zone: apex, reason }, "the zone cannot be saved; it is kept in memory");
    },
    takesDifferences: (file) => appendable.has(file),
    append: (file, difference) => append(appendable, file, difference),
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
      for (const [apex, one] of [...unsaved]) {
        if (write(apex, one) === null) log.info({ zone: apex }, "the zone is saved again");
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
  // The file lacks differences, as in a backup that was taken while one came. The serial in front of
  // them has the zone fetched again.
  const isCut = file?.base && sizeOf(path) < file.size;
  const serial = isCut ? file.base.timers.serial : latest.serial;
  // Written by a clock that was ahead, it counts from now.
  const aheadMs = Math.max(0, latest.confirmedAt - Date.now());
  const [confirmedAt, expiresAt] = [latest.confirmedAt - aheadMs, latest.expiresAt - aheadMs];
  const timers = { ...latest, serial, confirmedAt, expiresAt };
  if (file !== undefined) appendable.set(path, { file, timers });
  return timers;
}

/** The file has been written as a whole. */
function noteWhole(appendable: Map<string, Appendable>, path: string, timers: SavedZone): void {
  const file = appendableFile(path);
  if (file === null) appendable.delete(path);
  else appendable.set(path, { file, timers });
}

function append(appendable: Map<string, Appendable>, path: string, one: Difference): boolean {
  const before = appendable.get(path);
  if (before === undefined) return false;
  const { file, timers } = before;
  const base = file.base ?? { timers, size: file.size };
  const after = appendDifference(path, { ...file, base }, one);
  if (after !== null) appendable.set(path, { file: after, timers });
  return after !== null;
}
