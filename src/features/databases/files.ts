// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the files of a geographic database with automatic updates. Next to `city.mmdb` are
 *
 *   city.mmdb.previous           the version before, for `azimuth database rollback`
 *   city.mmdb.json               the "note": the result of the last update check
 *   city.mmdb.cluster            the version of the cluster that this server last agreed with
 *   city.mmdb.1234.new           a new version, until process 1234 accepts it
 *   city.mmdb.1234.new.sent      an upload from a client to that process
 *   city.mmdb.1234.new.fetched   a version that the process fetched from another server
 *
 * Invariants
 *   B1  At each moment `city.mmdb` is a whole version: it is replaced by rename only.
 *   B2  The result of the last update check may be lost, but is never wrong: an unreadable file is
 *       ignored.
 */
import {
  constants,
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { isRunning } from "../../base/system/running.ts";
import { chooseBuiltinDatabase } from "../../reconciler/compile/builtin-map.ts";
import type { Version } from "../../runtime/net/download.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseStatus } from "../../state/documents/databases.ts";
import { syncToDisk, writePieces } from "../../state/files/write-file.ts";
import { readDatabaseBuildTime } from "../../steering/mmdb/build-time.ts";

/** The outcome of the last version that was checked. */
const databaseStates = ["none", "updated", "refused", "restored"] as const;

export interface DatabaseNote {
  readonly state: (typeof databaseStates)[number];
  /** The reason for the state, or which clients the version moved. */
  readonly detail: string;
  /** Milliseconds of UNIX time: since when `state` holds, and when the last check was. */
  readonly since: number;
  readonly lookedAt: number;
  /** Why the last check failed; "" if it did not. */
  readonly error: string;
  /** Number of consecutive failed checks. */
  readonly failures: number;
  /**
   * SHA-256 of the last version that was checked, as it was offered, in hexadecimal; "" for none. A
   * download with this digest counts as unchanged.
   */
  readonly seen: string;
  /** The HTTP validators of that download, for a conditional request. */
  readonly version: Version;
  /** The server of the cluster that produced `state`; absent if it was this one. */
  readonly by?: string | undefined;
}

export const NOTHING_NOTED: DatabaseNote = {
  state: "none",
  detail: "",
  since: 0,
  lookedAt: 0,
  error: "",
  failures: 0,
  seen: "",
  version: { etag: "", lastModified: "" },
};

/** Whether the file is a geofeed, a CSV list of networks, rather than an MMDB database. */
export const isFeed = (file: string): boolean => file.toLowerCase().endsWith(".csv");
export const previousVersionPath = (file: string): string => `${file}.previous`;
export const hasPrevious = (file: string): boolean => existsSync(previousVersionPath(file));
export const clusterAgreementPath = (file: string): string => `${file}.cluster`;
const notePath = (file: string): string => `${file}.json`;

/** Returns NOTHING_NOTED before the first check, and if the note is unreadable (B2). */
export function readNote(file: string): DatabaseNote {
  try {
    return parseDatabaseNote(JSON.parse(readFileSync(notePath(file), "utf8"))) ?? NOTHING_NOTED;
  } catch {
    return NOTHING_NOTED;
  }
}

/** Returns null if the value is not a valid note. */
export function parseDatabaseNote(value: unknown): DatabaseNote | null {
  // `Object` turns null and undefined into an empty object, so that destructuring cannot throw.
  const { state, detail, since, lookedAt, error, failures, seen, version, by } = Object(value);
  const { etag, lastModified } = Object(version);
  const isValid =
    databaseStates.includes(state) &&
    [detail, error, seen, etag, lastModified].every((text) => typeof text === "string") &&
    [since, lookedAt, failures].every((number) => Number.isSafeInteger(number) && number >= 0);
  if (!isValid) return null;

  const otherFields = { since, lookedAt, failures, ...(typeof by === "string" && { by }) };
  return { ...otherFields, state, detail, error, seen, version: { etag, lastModified } };
}

/** Records a failed update in the note, if the note can be written. */
export function noteFailure(file: string, error: string): void {
  const before = readNote(file);
  try {
    writeNote(file, { ...before, lookedAt: Date.now(), error, failures: before.failures + 1 });
  } catch {
    // The caller reports the failure itself.
  }
}

/** Throws errors of the file system, as do the functions below. */
export function writeNote(file: string, note: DatabaseNote): void {
  // The note is readable for all, since the command may run as another user than the server.
  const text = `${JSON.stringify(note, null, 2)}\n`;
  writePieces(notePath(file), [new TextEncoder().encode(text)], 0o644);
}

/**
 * Returns the path where this process writes a new version, and deletes those of dead processes. It
 * contains the pid, since a command and the server may update at the same time.
 */
export function prepareCandidatePath(file: string): string {
  const folder = dirname(file);
  const stem = `${basename(file)}.`;
  for (const name of existsSync(folder) ? readdirSync(folder) : []) {
    const pid = name.startsWith(stem) && /^(\d+)\.new/.exec(name.slice(stem.length))?.[1];
    if (pid && !isRunning(Number(pid))) rmSync(join(folder, name), { force: true });
  }

  return join(folder, `${stem}${process.pid}.new`);
}

/** Returns the path where the server writes a client's upload. */
export const prepareUploadPath = (file: string): string => `${prepareCandidatePath(file)}.sent`;

/** Returns the path where the server writes a version from another server. */
export const preparePeerFetchPath = (file: string): string =>
  `${prepareCandidatePath(file)}.fetched`;

/** Returns the status document of one database. */
export function readDatabaseStatus(database: Pick<DatabaseConfig, "id" | "file" | "isBuiltin">) {
  const { id, file } = database;
  const { state, detail, lookedAt, error, by } = readNote(file);
  return {
    id,
    file,
    state,
    detail: by === undefined || detail === "" ? detail : `${detail} (on ${by})`,
    error,
    hasPrevious: hasPrevious(file),
    builtAt: timeText(readBuildTime(database)),
    lookedAt: timeText(lookedAt),
  } satisfies DatabaseStatus;
}

/**
 * Returns when the version in use was built. A geofeed contains no such time, so that of its file
 * is used.
 */
function readBuildTime({
  file,
  isBuiltin,
}: Pick<DatabaseConfig, "file" | "isBuiltin">): number | null {
  if (isFeed(file)) return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? null;
  return readDatabaseBuildTime(
    isBuiltin ? chooseBuiltinDatabase({ listFolder: dirname(file) }) : file,
  );
}

function timeText(ms: number | null): string | null {
  return ms === null || ms === 0 ? null : new Date(ms).toISOString();
}

/**
 * Copies the version in use to `.previous`. It is not moved, so that the file is always there (B1).
 */
export function keepPrevious(file: string): void {
  if (!existsSync(file)) return;
  const aside = `${previousVersionPath(file)}.new`;
  // FICLONE shares the blocks of the file if the file system can, and copies them otherwise.
  copyFileSync(file, aside, constants.COPYFILE_FICLONE);
  renameSync(aside, previousVersionPath(file));
}

/** Puts the previous version in use, and keeps the present one in its place; false if there is none. */
export function restorePrevious(file: string): boolean {
  if (!hasPrevious(file)) return false;

  const aside = `${previousVersionPath(file)}.new`;
  const hasPresent = existsSync(file);
  if (hasPresent) copyFileSync(file, aside, constants.COPYFILE_FICLONE);
  renameSync(previousVersionPath(file), file);
  if (hasPresent) renameSync(aside, previousVersionPath(file));

  syncToDisk(dirname(file));
  return true;
}

/** Returns a text that changes whenever the file does. */
export function databaseStamp(file: string): string {
  const stats = statSync(file, { throwIfNoEntry: false });
  return stats === undefined ? "none" : `${stats.ino} ${stats.size} ${stats.mtimeMs}`;
}
