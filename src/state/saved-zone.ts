// SPDX-License-Identifier: Apache-2.0
/**
 * The serial and the timers of a secondary zone, in a state file beside its zone file. They may be
 * lost, but are never wrong: a file is used completely or not at all.
 */
import { rmSync } from "node:fs";
import { basename, dirname } from "node:path";
import { reasonOf } from "../base/reason.ts";
import type { SoaTimes } from "../transfer/secondary.ts";
import { logProblem, type Parsed, type StateFile, type StateLog, stateFile } from "./state-file.ts";

/** A file has about 150 octets. */
const SIZE_MAX = 64 * 1024;

export interface SavedZone {
  readonly serial: number;
  readonly times: SoaTimes;
  /** Milliseconds of UNIX time. */
  readonly confirmedAt: number;
  readonly expiresAt: number;
}

/** Throws errors of the file system. */
export function writeSavedZone(zoneFile: string, saved: SavedZone): void {
  fileBeside(zoneFile).write(dirname(zoneFile), saved);
}

/** For the thread that writes the file. Null if there is none that can be used. */
export function readSavedZone(zoneFile: string, log: StateLog): SavedZone | null {
  const { value, ...status } = fileBeside(zoneFile).read(dirname(zoneFile));
  logProblem(log, nameBeside(zoneFile), status);
  return value;
}

/** The same for other threads. */
export function peekSavedZone(zoneFile: string): SavedZone | null {
  return fileBeside(zoneFile).peek(dirname(zoneFile));
}

/** Removes the zone file and its timers. Returns why that failed, or null. */
export function removeSavedZone(zoneFile: string): string | null {
  try {
    rmSync(zoneFile, { force: true });
    fileBeside(zoneFile).remove(dirname(zoneFile));
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}

function nameBeside(zoneFile: string): string {
  return basename(zoneFile).replace(/\.zone$/, ".json");
}

function fileBeside(zoneFile: string): StateFile<SavedZone> {
  return stateFile(nameBeside(zoneFile), { sizeMax: SIZE_MAX, parse });
}

function parse(document: unknown): Parsed<SavedZone> {
  const found = (document ?? {}) as SavedZone;
  const { refreshSecs, retrySecs, expireSecs } = found.times ?? {};
  // Older versions wrote no `expiresAt`.
  const { serial, confirmedAt, expiresAt = confirmedAt + expireSecs * 1000 } = found;
  const numbers = [serial, confirmedAt, expiresAt, refreshSecs, retrySecs, expireSecs];
  if (!numbers.every((one) => Number.isSafeInteger(one) && one >= 0)) {
    return { value: null, problem: "it has another form" };
  }
  const times = { refreshSecs, retrySecs, expireSecs };
  return { value: { serial, times, confirmedAt, expiresAt }, problem: null };
}
