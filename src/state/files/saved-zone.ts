// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the serial and the timers of a secondary zone, in a JSON file beside its zone file. They
 * may be lost, but are never wrong: the file is used completely or not at all.
 */
import { rmSync } from "node:fs";
import { basename, dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { SoaTimes } from "../../serving/transfer/secondary-state.ts";
import {
  defineStateFile,
  logReadProblem,
  type Parsed,
  type StateFile,
  type StateLog,
} from "./state-file.ts";

/** A file usually has about 150 bytes. */
const SIZE_MAX = 64 * 1024;

export interface SavedZone {
  readonly serial: number;
  readonly times: SoaTimes;
  /** This and `expiresAt` are UNIX times in milliseconds. */
  readonly confirmedAt: number;
  readonly expiresAt: number;
}

/** The state in which the server left a zone file, so that differences can be appended to it. */
export interface AppendableFile {
  /** The size in bytes, and the time of the last change. */
  readonly size: number;
  readonly modifiedMs: number;
  /**
   * The version before the differences (src/dns/zone/appended.ts); null if there are no
   * differences.
   */
  readonly base: { readonly serial: number; readonly size: number } | null;
}

export interface SavedState extends SavedZone {
  readonly file?: AppendableFile;
}

/** Throws errors of the file system. */
export function writeSavedZone(zoneFile: string, { file, ...timers }: SavedState): void {
  openTimersFile(zoneFile).write(dirname(zoneFile), { ...timers, ...file });
}

/**
 * Reads the timers, and logs any damage. Only for the thread that writes the file. Returns null if
 * there is no usable file.
 */
export function readSavedZone(zoneFile: string, log: StateLog): SavedState | null {
  const { value, ...status } = openTimersFile(zoneFile).read(dirname(zoneFile));
  logReadProblem(log, timersFileName(zoneFile), status);
  return value;
}

/** Reads the timers from another thread, and leaves a damaged file alone. */
export function peekSavedZone(zoneFile: string): SavedState | null {
  return openTimersFile(zoneFile).peek(dirname(zoneFile));
}

/** Removes the zone file and its timers. Returns why that failed, or null. */
export function removeSavedZone(zoneFile: string): string | null {
  try {
    rmSync(zoneFile, { force: true });
    openTimersFile(zoneFile).remove(dirname(zoneFile));
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}

function timersFileName(zoneFile: string): string {
  return basename(zoneFile).replace(/\.zone$/, ".json");
}

function openTimersFile(zoneFile: string): StateFile<SavedState> {
  return defineStateFile(timersFileName(zoneFile), {
    sizeMax: SIZE_MAX,
    mayLag: true,
    parse: parseSavedState,
  });
}

function parseSavedState(document: unknown): Parsed<SavedState> {
  const fields = (document ?? {}) as SavedZone & Partial<AppendableFile>;
  const { serial, confirmedAt, expiresAt, size, modifiedMs, base = null } = fields;
  const { refreshSecs, retrySecs, expireSecs } = fields.times ?? {};

  const numbers = [serial, confirmedAt, expiresAt, refreshSecs, retrySecs, expireSecs];
  if (base !== null) numbers.push(base.serial, base.size);
  if (!numbers.every((number) => Number.isSafeInteger(number) && number >= 0))
    return { value: null, problem: "the file has an unknown format" };

  const timers = { serial, times: { refreshSecs, retrySecs, expireSecs }, confirmedAt, expiresAt };
  const isAppendable = typeof size === "number" && typeof modifiedMs === "number";
  const value = isAppendable ? { ...timers, file: { size, modifiedMs, base } } : timers;
  return { value, problem: null };
}
