// SPDX-License-Identifier: Apache-2.0
/**
 * The serial and the timers of a secondary zone, in a JSON file beside its zone file.
 *
 * They may be lost, but are never wrong: without them the zone is refreshed at once.
 */
import { readFileSync, rmSync } from "node:fs";
import { reasonOf } from "../base/reason.ts";
import type { SoaTimes } from "../transfer/secondary.ts";
import { writePieces } from "./write-file.ts";

/** What is kept of a secondary beside its file. */
export interface SavedZone {
  readonly serial: number;
  readonly times: SoaTimes;
  /** Milliseconds of UNIX time. */
  readonly confirmedAt: number;
  readonly expiresAt: number;
}

export function writeSavedZone(file: string, kept: SavedZone): void {
  writePieces(keptName(file), [`${JSON.stringify(kept)}\n`]);
}

/** Forgets a secondary: its file, and what is kept beside it. Why that failed, or null. */
export function removeSavedZone(file: string): string | null {
  try {
    rmSync(file, { force: true });
    rmSync(keptName(file), { force: true });
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}

/** Null if there is nothing that can be read (F2). */
export function readSavedZone(file: string): SavedZone | null {
  try {
    const { serial, times, confirmedAt, ...rest } = JSON.parse(
      readFileSync(keptName(file), "utf8"),
    );
    const { refreshSecs, retrySecs, expireSecs } = times;
    const { expiresAt = confirmedAt + expireSecs * 1000 } = rest;
    const numbers = [serial, confirmedAt, expiresAt, refreshSecs, retrySecs, expireSecs];
    if (!numbers.every((one) => Number.isSafeInteger(one) && one >= 0)) return null;
    return { serial, times: { refreshSecs, retrySecs, expireSecs }, confirmedAt, expiresAt };
  } catch {
    return null;
  }
}

function keptName(file: string): string {
  return file.replace(/\.zone$/, ".json");
}
