// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the SQLite file of the saved zones (saved-zones.ts), and keeps it open only while it is in
 * use. An open file would prevent a read-only mount of its disk, and would hide that it was replaced.
 */
import { renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";
import { SAVED_ZONES_FILE } from "../../steering/resource/saved-path.ts";
import { type Connection, openForReading, openForWriting } from "./database.ts";

/** `baseSize` is the size of a version without its differences. `at` is the offset of a piece in it. */
const TABLES_SQL = `
  CREATE TABLE zones (name TEXT PRIMARY KEY, id INTEGER, size INTEGER, baseSize INTEGER,
    serial INTEGER, refreshSecs INTEGER, retrySecs INTEGER, expireSecs INTEGER,
    confirmedAt INTEGER, expiresAt INTEGER) WITHOUT ROWID;
  CREATE TABLE pieces (name TEXT, id INTEGER, at INTEGER, octets BLOB, PRIMARY KEY (name, id, at))`;

/** Closing a writer moves the write-ahead log into the file, so it waits for further writes. */
const WRITER_IDLE_MS = 500;

/** SQLITE_CORRUPT and SQLITE_NOTADB. */
const DAMAGE_CODES = [11, 26];

interface Open {
  readonly folder: string;
  readonly connection: Connection;
  /** Null for a connection that only reads, which is closed when the running code has ended. */
  readonly idleTimer: NodeJS.Timeout | null;
  /** That of the file which a writer has open. */
  readonly inode?: bigint | undefined;
}

/** The connection of this thread. */
let open: Open | null = null;
/** The folder in which the running code has found no file. It may ask for thousands of zones. */
let emptyFolder: string | null = null;

export function closeSavedZones(): void {
  if (open === null) return;
  const { connection, idleTimer } = open;
  open = null;
  clearTimeout(idleTimer ?? undefined);
  connection.close();
}

/** Returns null if no zone was ever saved. Throws errors of SQLite. */
export function openSavedZones(folder: string): Connection | null {
  if (open?.folder === folder) return open.connection;
  if (emptyFolder === folder) return null;

  closeSavedZones();
  const connection = openForReading(folder, SAVED_ZONES_FILE);
  if (connection === null) {
    emptyFolder = folder;
    queueMicrotask(() => (emptyFolder = null));
    return null;
  }

  // One transaction for all reads saves the locks of each, and gives them one state of the file.
  connection.exec("BEGIN");
  open = { folder, connection, idleTimer: null };
  queueMicrotask(() => open?.connection === connection && closeSavedZones());
  return connection;
}

/**
 * Runs one transaction, which survives a power failure if `isDurable`. A damaged file is set aside,
 * since the primaries have all its zones. Throws errors of the disk.
 */
export function changeSavedZones<T>(
  folder: string,
  isDurable: boolean,
  work: (connection: Connection) => T,
): T {
  try {
    return runTransaction(folder, isDurable, work);
  } catch (error) {
    closeSavedZones();
    if (!isDamage(error)) throw error;
  }

  const file = join(folder, SAVED_ZONES_FILE);
  renameSync(file, `${file}.damaged`);
  for (const ending of ["-wal", "-shm"]) rmSync(file + ending, { force: true });
  return runTransaction(folder, isDurable, work);
}

/** Whether an error of SQLite is about the contents of the file, and not about its disk. */
export function isDamage(error: unknown): boolean {
  // The low octet is the primary code.
  const { errcode = 0 } = error as { errcode?: number };
  return DAMAGE_CODES.includes(errcode & 0xff);
}

function readInode(folder: string): bigint | undefined {
  return statSync(join(folder, SAVED_ZONES_FILE), { bigint: true, throwIfNoEntry: false })?.ino;
}

function runTransaction<T>(
  folder: string,
  isDurable: boolean,
  work: (connection: Connection) => T,
): T {
  // A busy writer is never idle. It must not go on with a file that no other thread can open.
  if (open?.folder !== folder || open.idleTimer === null || open.inode !== readInode(folder)) {
    closeSavedZones();
    emptyFolder = null;
    makeFolder(folder, 0o700);
    const connection = openForWriting(folder, true, SAVED_ZONES_FILE, TABLES_SQL);
    const idleTimer = setTimeout(closeSavedZones, WRITER_IDLE_MS).unref();
    open = { folder, connection, idleTimer, inode: readInode(folder) };
  }

  const { connection, idleTimer } = open;
  idleTimer!.refresh();
  connection.exec(`PRAGMA synchronous = ${isDurable ? "FULL" : "NORMAL"}`);
  return connection.atomically("IMMEDIATE", () => work(connection));
}
