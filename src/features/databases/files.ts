// SPDX-License-Identifier: Apache-2.0
/**
 * The files of a geographic database with automatic updates. Next to `city.mmdb` are
 *
 *   city.mmdb.previous   the version before, for `azimuth database rollback`
 *   city.mmdb.json       the result of the last update check
 *   city.mmdb.cluster    the version of the cluster that this server last agreed with
 *   city.mmdb.1234.new   a new version, until the process with that number accepts it
 *   city.mmdb.1234.new.sent   the same as a client has sent it to that process
 *   city.mmdb.1234.new.fetched   the same as another server has sent it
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
import { builtinFile } from "../../reconciler/compile/builtin-map.ts";
import type { Version } from "../../runtime/net/download.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseStatus } from "../../state/documents/databases.ts";
import { syncFolder, writePieces } from "../../state/files/write-file.ts";
import { buildTime } from "../../steering/mmdb/build-time.ts";

/** The outcome of the last version that was checked. */
const databaseStates = ["none", "updated", "refused", "restored"] as const;

export interface DatabaseNote {
  readonly state: (typeof databaseStates)[number];
  /** Why, or what it moved. */
  readonly detail: string;
  /** Milliseconds of UNIX time: since when `state` holds, and when the last check was. */
  readonly since: number;
  readonly lookedAt: number;
  /** Why the last check had no result; "" if it had one. */
  readonly error: string;
  /** Polls in a row without a result. */
  readonly failures: number;
  /** SHA-256 of the last version that was checked, as it was offered, in hexadecimal; "" for none. */
  readonly seen: string;
  readonly version: Version;
  /** The server of the cluster on which `state` came about; not given for this one. */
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

export const isFeed = (file: string): boolean => file.toLowerCase().endsWith(".csv");
export const previousOf = (file: string): string => `${file}.previous`;
export const hasPrevious = (file: string): boolean => existsSync(previousOf(file));
export const agreementOf = (file: string): string => `${file}.cluster`;
const noteOf = (file: string): string => `${file}.json`;

/** NOTHING_NOTED before the first check, and for a file that cannot be read (B2). */
export function readNote(file: string): DatabaseNote {
  try {
    return noteIn(JSON.parse(readFileSync(noteOf(file), "utf8"))) ?? NOTHING_NOTED;
  } catch {
    return NOTHING_NOTED;
  }
}

/** Null if the value is no note. */
export function noteIn(value: unknown): DatabaseNote | null {
  const { state, detail, since, lookedAt, error, failures, seen, version, by } = Object(value);
  const { etag, lastModified } = Object(version);
  const isSound =
    databaseStates.includes(state) &&
    [detail, error, seen, etag, lastModified].every((one) => typeof one === "string") &&
    [since, lookedAt, failures].every((one) => Number.isSafeInteger(one) && one >= 0);
  if (!isSound) return null;
  const origin = { since, lookedAt, failures, ...(typeof by === "string" && { by }) };
  return { ...origin, state, detail, error, seen, version: { etag, lastModified } };
}

/** Notes an update without a result, if the note can be written. */
export function noteFailure(file: string, error: string): void {
  const before = readNote(file);
  try {
    writeNote(file, { ...before, lookedAt: Date.now(), error, failures: before.failures + 1 });
  } catch {
    // The caller reports the failure itself.
  }
}

/** Throws errors of the file system; so do the other functions. */
export function writeNote(file: string, note: DatabaseNote): void {
  // The command may run as another user than the server.
  const text = `${JSON.stringify(note, null, 2)}\n`;
  writePieces(noteOf(file), [new TextEncoder().encode(text)], 0o644);
}

/** Where this process writes a new version: a command and the server may do so at the same time. */
export function candidateOf(file: string): string {
  const folder = dirname(file);
  const stem = `${basename(file)}.`;
  for (const name of existsSync(folder) ? readdirSync(folder) : []) {
    const pid = name.startsWith(stem) && /^(\d+)\.new/.exec(name.slice(stem.length))?.[1];
    // What a process has left behind that was killed.
    if (pid && !isRunning(Number(pid))) rmSync(join(folder, name), { force: true });
  }
  return join(folder, `${stem}${process.pid}.new`);
}

/** Where the server writes what a client sends. */
export const offeredTo = (file: string): string => `${candidateOf(file)}.sent`;

/** Where it writes what it fetches from another server. */
export const fetchedTo = (file: string): string => `${candidateOf(file)}.fetched`;

/** The document on one database. */
export function databaseStatus(database: Pick<DatabaseConfig, "id" | "file" | "isBuiltin">) {
  const { id, file } = database;
  const { state, detail, lookedAt, error, by } = readNote(file);
  return {
    id,
    file,
    state,
    detail: by === undefined || detail === "" ? detail : `${detail} (on ${by})`,
    error,
    hasPrevious: hasPrevious(file),
    builtAt: timeText(builtAt(database)),
    lookedAt: timeText(lookedAt),
  } satisfies DatabaseStatus;
}

/** Of the version in use. A feed does not say when it was made. */
function builtAt({ file, isBuiltin }: Pick<DatabaseConfig, "file" | "isBuiltin">): number | null {
  if (isFeed(file)) return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? null;
  return buildTime(isBuiltin ? builtinFile({ listFolder: dirname(file) }) : file);
}

function timeText(ms: number | null): string | null {
  return ms === null || ms === 0 ? null : new Date(ms).toISOString();
}

/** Copies the version in use aside; the file itself stays where it is (B1). */
export function keepPrevious(file: string): void {
  if (!existsSync(file)) return;
  const aside = `${previousOf(file)}.new`;
  copyFileSync(file, aside, constants.COPYFILE_FICLONE);
  renameSync(aside, previousOf(file));
}

/** Puts the previous version in use, and keeps the present one in its place; false if there is none. */
export function restorePrevious(file: string): boolean {
  if (!hasPrevious(file)) return false;
  const aside = `${previousOf(file)}.new`;
  const hasPresent = existsSync(file);
  if (hasPresent) copyFileSync(file, aside, constants.COPYFILE_FICLONE);
  renameSync(previousOf(file), file);
  if (hasPresent) renameSync(aside, previousOf(file));
  syncFolder(dirname(file));
  return true;
}

/** Changes whenever the file does. */
export function databaseStamp(file: string): string {
  const found = statSync(file, { throwIfNoEntry: false });
  return found === undefined ? "none" : `${found.ino} ${found.size} ${found.mtimeMs}`;
}
