// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the versions and timers of secondary zones in the state folder. What cannot be written, as
 * on a full or read-only disk, stays in memory and is written later.
 *
 * Invariants
 *   K1  Nothing here throws. A failed write is a warning, once for each zone until it is saved.
 *   K2  The timers of a version are written after its text, never without it.
 */
import { existsSync } from "node:fs";
import { reasonOf } from "../../base/reason.ts";
import type { WantedZone } from "../../dataplane/transfer-link.ts";
import {
  readSavedZone,
  removeSavedZone,
  type SavedZone,
  writeSavedZone,
} from "../../state/saved-zone.ts";
import { writePieces } from "../../state/write-file.ts";
import type { Log } from "../../telemetry/log.ts";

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

/** `onTextSaved`: the file of this zone has the version that was in memory. */
export function createSavedZones(log: Log, onTextSaved: (apex: string) => void): SavedZones {
  const unsaved = new Map<string, Unsaved>();
  const forgotten = new Set<string>();
  let retryAt = 0;

  /** Why it failed, or null. */
  const write = (apex: string, one: Unsaved): string | null => {
    unsaved.delete(apex);
    try {
      if (one.text !== null) {
        writePieces(one.file, [one.text]);
        one.text = null;
        onTextSaved(apex);
      }
      writeSavedZone(one.file, one.kept);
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
      const kept = existsSync(file) && !forgotten.has(file) ? readSavedZone(file, log) : null;
      if (kept === null) return null;
      // Written by a clock that was ahead, it counts from now.
      const aheadMs = Math.max(0, kept.confirmedAt - Date.now());
      const { confirmedAt, expiresAt } = kept;
      return { ...kept, confirmedAt: confirmedAt - aheadMs, expiresAt: expiresAt - aheadMs };
    },
    save({ apex, file }, kept, text = unsaved.get(apex)?.text ?? null) {
      const one = { file, kept, text };
      if (unsaved.has(apex)) return void unsaved.set(apex, one);
      const reason = write(apex, one);
      if (reason === null) return;
      log.warn({ zone: apex, reason }, "the zone cannot be saved; it is kept in memory");
    },
    unsavedText: (apex) => unsaved.get(apex)?.text ?? null,
    drop: (apex) => void unsaved.delete(apex),
    forget(file) {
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
