// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the serial and the timers of a secondary zone, in a JSON file beside its zone file. They
 * may be lost, but are never wrong: the file is used completely or not at all.
 *
 * Incremental transfers are appended to the zone file as differences (src/dns/zone/appended.ts),
 * which earlier releases ignore. So the top-level keys, which those releases read, describe the
 * version before the differences, and `latest` describes the version after them.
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
   * The timers and the size of the version before the differences; null if there are no
   * differences.
   */
  readonly base: { readonly timers: SavedZone; readonly size: number } | null;
}

export interface SavedState extends SavedZone {
  readonly file?: AppendableFile;
}

/** Throws errors of the file system. */
export function writeSavedZone(zoneFile: string, { file, ...latest }: SavedState): void {
  const { base, ...stamp } = file ?? { base: null };
  const versions = base === null ? latest : { ...base.timers, baseSize: base.size, latest };
  openTimersFile(zoneFile).write(dirname(zoneFile), { ...versions, ...stamp });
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
  const { size, modifiedMs, baseSize, latest } = (document ?? {}) as Record<string, unknown>;
  const baseTimers = parseTimers(document);
  const latestTimers = latest === undefined ? baseTimers : parseTimers(latest);
  if (baseTimers === null || latestTimers === null)
    return { value: null, problem: "the file has an unknown format" };

  if (typeof size !== "number" || typeof modifiedMs !== "number") {
    return { value: latestTimers, problem: null };
  }

  const base = latest === undefined ? null : { timers: baseTimers, size: Number(baseSize) };
  return { value: { ...latestTimers, file: { size, modifiedMs, base } }, problem: null };
}

function parseTimers(document: unknown): SavedZone | null {
  const fields = (document ?? {}) as SavedZone;
  const { refreshSecs, retrySecs, expireSecs } = fields.times ?? {};
  // Older versions wrote no `expiresAt`.
  const { serial, confirmedAt, expiresAt = confirmedAt + expireSecs * 1000 } = fields;

  const numbers = [serial, confirmedAt, expiresAt, refreshSecs, retrySecs, expireSecs];
  if (!numbers.every((number) => Number.isSafeInteger(number) && number >= 0)) return null;
  return { serial, times: { refreshSecs, retrySecs, expireSecs }, confirmedAt, expiresAt };
}
