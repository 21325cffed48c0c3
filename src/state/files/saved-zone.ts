// SPDX-License-Identifier: Apache-2.0
/**
 * The serial and the timers of a secondary zone, in a state file beside its zone file. They may be
 * lost, but are never wrong: a file is used completely or not at all.
 *
 * Earlier releases ignore the differences at the end of a zone file (src/dns/zone/appended.ts). So the keys
 * that they read describe the version in front of those, and `latest` describes the one after them.
 */
import { rmSync } from "node:fs";
import { basename, dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { SoaTimes } from "../../serving/transfer/secondary.ts";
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

/** A zone file that differences may be appended to, as it was left. */
export interface AppendableFile {
  /** Octets, and the time of its last change in milliseconds. */
  readonly size: number;
  readonly modifiedMs: number;
  /** The version in front of its differences, and the size of that; null without differences. */
  readonly base: { readonly timers: SavedZone; readonly size: number } | null;
}

export interface SavedState extends SavedZone {
  readonly file?: AppendableFile;
}

/** Throws errors of the file system. */
export function writeSavedZone(zoneFile: string, { file, ...latest }: SavedState): void {
  const { base, ...stamp } = file ?? { base: null };
  const versions = base === null ? latest : { ...base.timers, baseSize: base.size, latest };
  fileBeside(zoneFile).write(dirname(zoneFile), { ...versions, ...stamp });
}

/** For the thread that writes the file. Null if there is none that can be used. */
export function readSavedZone(zoneFile: string, log: StateLog): SavedState | null {
  const { value, ...status } = fileBeside(zoneFile).read(dirname(zoneFile));
  logProblem(log, nameBeside(zoneFile), status);
  return value;
}

/** The same for other threads. */
export function peekSavedZone(zoneFile: string): SavedState | null {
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

function fileBeside(zoneFile: string): StateFile<SavedState> {
  return stateFile(nameBeside(zoneFile), { sizeMax: SIZE_MAX, mayLag: true, parse });
}

function parse(document: unknown): Parsed<SavedState> {
  const { size, modifiedMs, baseSize, latest } = (document ?? {}) as Record<string, unknown>;
  const first = timersOf(document);
  const last = latest === undefined ? first : timersOf(latest);
  if (first === null || last === null)
    return { value: null, problem: "the file has an unknown format" };
  if (typeof size !== "number" || typeof modifiedMs !== "number") {
    return { value: last, problem: null };
  }
  const base = latest === undefined ? null : { timers: first, size: Number(baseSize) };
  return { value: { ...last, file: { size, modifiedMs, base } }, problem: null };
}

function timersOf(document: unknown): SavedZone | null {
  const found = (document ?? {}) as SavedZone;
  const { refreshSecs, retrySecs, expireSecs } = found.times ?? {};
  // Older versions wrote no `expiresAt`.
  const { serial, confirmedAt, expiresAt = confirmedAt + expireSecs * 1000 } = found;
  const numbers = [serial, confirmedAt, expiresAt, refreshSecs, retrySecs, expireSecs];
  if (!numbers.every((one) => Number.isSafeInteger(one) && one >= 0)) return null;
  return { serial, times: { refreshSecs, retrySecs, expireSecs }, confirmedAt, expiresAt };
}
