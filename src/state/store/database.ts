// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the SQLite file of the store, which holds the changes made at run time. Each thread has its
 * own connection. With the write-ahead log, readers and the writer do not wait for each other.
 *
 * No other code of the process may open this file: closing any descriptor of it drops SQLite's locks.
 */

import { accessSync, constants, existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { pathToFileURL } from "node:url";
import { hasTemporaryFolder } from "../../base/system/scratch.ts";
import { loadSqlite } from "../../base/system/sqlite.ts";
import { syncToDiskAsync } from "../files/write-file.ts";
import type { Head } from "./transaction.ts";

/** Below the state folder. */
export const STORE_FILE = "store.db";
/**
 * This file exists once the store of a cluster has had changes on this server. An empty store is
 * then known to be a lost one.
 */
export const STORE_USED_FILE = "cluster/store.used";
/** `user_version` of the file. */
const FORMAT = 1;
/** How long to wait for a lock. During an upgrade two processes have the file open. */
const BUSY_MS = 5000;

export interface LocalHead extends Head {
  /** How often all rows were replaced by a copy. Versions before and after that are not comparable. */
  readonly resets: number;
  /** The last entry of a cluster's log that this store has; 0 for none. */
  readonly position: number;
}

export const EMPTY_HEAD: LocalHead = { version: 0, digest: 0, resets: 0, position: 0 };

export interface Connection {
  /** Returns the prepared statement, which is cached. */
  sql(text: string): StatementSync;
  exec(text: string): void;
  /** Runs `work` in one SQL transaction, or in the one that is open. */
  atomically<T>(mode: "DEFERRED" | "IMMEDIATE", work: () => T): T;
  head(): LocalHead;
  /**
   * True if the connection must be closed after each use. Either it has no locks and does not see
   * later changes, or the disk is read-only. In that case SQLite lets no connection of this process
   * write while this one is open, even after the disk is repaired.
   */
  readonly isFrozen: boolean;
  close(): void;
}

/** Lists the backups of stores that were replaced by the store of a cluster. */
export function listReplacedStores(stateFolder: string): string[] {
  try {
    return readdirSync(stateFolder).filter((name) => /^store\.replaced(\.\d+)?\.db$/.test(name));
  } catch {
    return [];
  }
}

/** Returns null if nothing was ever stored. */
export function openForReading(stateFolder: string, name = STORE_FILE): Connection | null {
  const path = join(stateFolder, name);
  if (readFileSize(path) === 0) return null;

  // SQLite reads an immutable file without locks and without the write-ahead log.
  const open = (isImmutable: boolean): Connection | null => {
    const location = isImmutable ? `${pathToFileURL(path)}?immutable=1` : path;
    const isFrozen = isImmutable || !isWritable(path);
    const [connection, format] = connect(location, { readOnly: true, isFrozen });
    if (format === FORMAT) return connection;
    connection.close();
    return null;
  };

  try {
    return open(false);
  } catch (error) {
    // A full or read-only disk has no room for the files of the log. Without a log the file is complete.
    if (readFileSize(`${path}-wal`) > 0) throw error;
    return open(true);
  }
}

/**
 * Creates the file if there is none. `isDurable`: each transaction is forced to disk. `tablesSql` is for
 * a file with other tables than those of the store.
 */
export function openForWriting(
  stateFolder: string,
  isDurable: boolean,
  name = STORE_FILE,
  tablesSql?: string,
): Connection {
  const path = join(stateFolder, name);
  createPrivately(path);
  const [connection, format] = connect(path, { readOnly: false, isFrozen: false });
  try {
    connection.exec(`PRAGMA journal_mode = WAL; PRAGMA journal_size_limit = 16777216;
      PRAGMA synchronous = ${isDurable ? "FULL" : "NORMAL"}`);
    // SQLite keeps the undo log of a large statement in a temporary file, and fails without one.
    if (!hasTemporaryFolder()) connection.exec("PRAGMA temp_store = MEMORY");
    if (format > 0) return connection;

    // If a store was lost, its readers must see the new file as a reset.
    const resets = existsSync(join(stateFolder, STORE_USED_FILE)) ? Date.now() : 0;
    connection.atomically("IMMEDIATE", () =>
      createTables(connection, tablesSql ?? formatStoreSql(resets)),
    );
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  }
}

/**
 * Moves the write-ahead log into the file, which is then complete by itself. SQLite does so when the last
 * connection closes, but not if that one only reads. Throws errors of SQLite.
 */
export function checkpointStore(stateFolder: string, name = STORE_FILE): void {
  const path = join(stateFolder, name);
  if (readFileSize(path) === 0 || readFileSize(`${path}-wal`) === 0) return;
  const [connection] = connect(path, { readOnly: false, isFrozen: false });
  try {
    connection.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  } finally {
    connection.close();
  }
}

/**
 * Forces the write-ahead log to disk, for a store that is not durable. After a power failure it would be
 * older than the saved table, and the start would take changes back. SQLite has no locks on this file.
 * Never rejects: there may be no log, and the writer reports the faults of the disk.
 */
export function syncStoreLog(stateFolder: string): Promise<void> {
  return syncToDiskAsync(join(stateFolder, `${STORE_FILE}-wal`)).catch(() => {});
}

/** SQLite would let everybody read a new file. Its log files get the mode of this one. */
function createPrivately(path: string): void {
  try {
    writeFileSync(path, "", { flag: "wx", mode: 0o600 });
  } catch {
    // The file exists, or SQLite reports why it cannot.
  }
}

function createTables({ sql, exec }: Connection, tablesSql: string): void {
  // Another process may have been faster.
  if (sql("PRAGMA user_version").get()!["user_version"] === FORMAT) return;
  exec(`${tablesSql}; PRAGMA user_version = ${FORMAT}`);
}

function formatStoreSql(resets: number): string {
  return `${formatRowsTableSql("rows", 0)};
    CREATE TABLE head (version INTEGER, digest INTEGER, resets INTEGER, position INTEGER);
    INSERT INTO head VALUES (0, 0, ${resets}, 0)`;
}

/**
 * Returns the SQL that creates a table of rows. An index keeps its name when its table is renamed,
 * so the name includes the number of resets.
 */
export function formatRowsTableSql(name: string, resets: number): string {
  return `CREATE TABLE ${name} (
      scope TEXT NOT NULL, key TEXT NOT NULL, value BLOB, version INTEGER NOT NULL,
      hash INTEGER NOT NULL, PRIMARY KEY (scope, key)) WITHOUT ROWID;
    CREATE INDEX by_version_${resets} ON ${name} (version)`;
}

/** Opens the file, and returns the connection with the file's format, which is 0 for a new file. */
function connect(
  location: string,
  { readOnly, isFrozen }: { readonly readOnly: boolean; readonly isFrozen: boolean },
): readonly [Connection, number] {
  const sqlite = loadSqlite();
  const database = new sqlite.DatabaseSync(location, { readOnly, timeout: BUSY_MS });
  try {
    const format = Number(database.prepare("PRAGMA user_version").get()!["user_version"]);
    if (format > FORMAT) throw new Error(`${STORE_FILE} was written by a later version of Azimuth`);
    return [wrapDatabase(database, isFrozen), format];
  } catch (error) {
    database.close();
    throw error;
  }
}

function wrapDatabase(database: DatabaseSync, isFrozen: boolean): Connection {
  const statements = new Map<string, StatementSync>();
  const sql = (text: string): StatementSync => {
    const statement = statements.get(text) ?? database.prepare(text);
    statements.set(text, statement);
    return statement;
  };
  return {
    sql,
    isFrozen,
    exec: (text) => database.exec(text),
    atomically(mode, work) {
      if (database.isTransaction) return work();
      sql(`BEGIN ${mode}`).run();
      try {
        const result = work();
        sql("COMMIT").run();
        return result;
      } finally {
        if (database.isTransaction) sql("ROLLBACK").run();
      }
    },
    head: () => ({ ...(sql("SELECT * FROM head").get() as unknown as LocalHead) }),
    close: () => database.close(),
  };
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function readFileSize(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
