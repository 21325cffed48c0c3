// SPDX-License-Identifier: Apache-2.0
/**
 * Changes the store: by transactions, or by rows of another server's store. One thread writes: the
 * cluster thread, or the transfer thread on a single server.
 *
 * Invariants
 *   W1  The result of a transaction depends only on the rows, so it is the same on every server.
 *   W2  Each method changes everything or nothing.
 *   W3  Rows of another store are taken only if the result has the digest of that store.
 */
import { hash as hashOnce } from "node:crypto";
import { type Connection, type LocalHead, openForWriting, rowsTable } from "./database.ts";
import { endOf } from "./reader.ts";
import {
  decodeCounter,
  encodeCounter,
  type Head,
  horizonOf,
  type Key,
  nextCount,
  PURGE_STEP,
  type Range,
  type Result,
  type Row,
  type Transaction,
  type Write,
} from "./transaction.ts";

/** All methods block the thread, and throw errors of SQLite. `position`: see `LocalHead`. */
export interface StoreWriter {
  /** Makes those that have no conflict, one after the other. */
  apply(transactions: readonly Transaction[], position?: number): Result[];
  /** Takes all rows that a store with this head has written since the version here. False: W3. */
  merge(rows: readonly Row[], head: Head, position?: number): boolean;
  /** Begins to replace all rows. Readers see the old ones until it is finished. */
  beginCopy(): Copy;
  /** Forces all that was written to disk; false if a reader has prevented that. */
  sync(): boolean;
  close(): void;
}

export interface Copy {
  /** A later row replaces an earlier one with the same key. */
  add(rows: readonly Row[]): void;
  /** False: W3. */
  finish(head: Head, position?: number): boolean;
}

const DIGEST_SIZE = 6;
const DIGEST_RANGE = 2 ** (8 * DIGEST_SIZE);

/** The head while it is changed. */
type Draft = { -readonly [K in keyof LocalHead]: LocalHead[K] };

/** Thrown to roll back. */
class Mismatch extends Error {}

/** The file is created by the first change. `isDurable`: each change is on disk when its method returns. */
export function openStoreWriter(stateFolder: string, isDurable: boolean): StoreWriter {
  let kept: Connection | null = null;
  const close = (): void => {
    kept?.close();
    kept = null;
  };
  const change = <T>(work: (connection: Connection, head: Draft) => T): T => {
    kept ??= openForWriting(stateFolder, isDurable);
    const connection = kept;
    try {
      return connection.atomically("IMMEDIATE", () => {
        const head = connection.head();
        const result = work(connection, head);
        connection
          .sql("UPDATE head SET version = ?, digest = ?, resets = ?, position = ?")
          .run(head.version, head.digest, head.resets, head.position);
        return result;
      });
    } catch (error) {
      // A file that was opened on a read-only disk would stay read-only.
      if (!(error instanceof Mismatch)) close();
      throw error;
    }
  };
  return {
    apply: (transactions, position) =>
      change((connection, head) => {
        head.position = position ?? head.position;
        return transactions.map((one) => applyOne(connection, head, one));
      }),
    merge: (rows, wanted, position) =>
      unlessMismatch(() =>
        change((connection, head) => {
          for (const row of rows) head.digest = put(connection, "rows", head.digest, row);
          if (head.digest !== wanted.digest) throw new Mismatch();
          purge(connection, head.version, wanted.version);
          Object.assign(head, { version: wanted.version, position: position ?? head.position });
        }),
      ),
    beginCopy: () => beginCopy(change),
    sync() {
      const result = kept?.sql("PRAGMA wal_checkpoint(PASSIVE)").get();
      return result === undefined || result["log"] === result["checkpointed"];
    },
    close,
  };
}

function applyOne(connection: Connection, head: Draft, transaction: Transaction): Result {
  if (hasConflict(connection, head, transaction)) return { kind: "conflict" };
  const version = head.version + 1;
  const counters: number[] = [];
  const { writes } = transaction;
  for (const [i, write] of writes.entries()) {
    if (write.kind === "clear") {
      head.digest = clear(connection, head.digest, write, version);
      continue;
    }
    const { scope, key } = write;
    if (write.kind === "increment") {
      // Changes that share a transaction each raise the serial. The row is read and written once.
      const isSame = (other: Write | undefined): boolean =>
        other?.kind === "increment" && other.scope === scope && other.key === key;
      const last = isSame(writes[i - 1]) ? counters.at(-1) : counterOf(connection, write);
      counters.push(nextCount(last ?? 0));
      if (isSame(writes[i + 1])) continue;
    }
    const value = write.kind === "put" ? write.value : encodeCounter(counters.at(-1)!);
    head.digest = put(connection, "rows", head.digest, { scope, key, value, version });
  }
  purge(connection, head.version, version);
  head.version = version;
  return { kind: "done", version, counters };
}

function hasConflict(connection: Connection, { version }: Head, transaction: Transaction): boolean {
  const { base, reads, writes } = transaction;
  if (base < horizonOf(version) || base > version) return true;
  const isChanged = (range: Range): boolean => {
    const [from, to] =
      "key" in range ? [range.key, range.key] : [range.prefix, endOf(range.prefix)];
    const text = "SELECT 1 FROM rows WHERE scope = ? AND key BETWEEN ? AND ? AND +version > ?";
    return base < version && connection.sql(text).get(range.scope, from, to, base) !== undefined;
  };
  return (
    reads.some(isChanged) ||
    writes.some((write) =>
      write.kind === "increment"
        ? counterOf(connection, write) === null
        : write.kind === "put" && isChanged(write),
    )
  );
}

function counterOf({ sql }: Connection, { scope, key }: Key): number | null {
  const value = sql("SELECT value FROM rows WHERE scope = ? AND key = ?").get(scope, key)?.[
    "value"
  ];
  return value instanceof Uint8Array && value.length === 4 ? decodeCounter(value) : null;
}

/** Returns the digest with this row. */
function put({ sql }: Connection, table: "rows" | "copy", digest: number, row: Row): number {
  const { scope, key, value, version } = row;
  const old = sql(`SELECT hash FROM ${table} WHERE scope = ? AND key = ?`).get(scope, key);
  const hash = hashOf(row);
  // An empty value may be bound as NULL, which means deleted.
  sql(`INSERT OR REPLACE INTO ${table} VALUES (?, ?, iif(?, NULL, ifnull(?, x'')), ?, ?)`).run(
    scope,
    key,
    Number(value === null),
    value,
    version,
    hash,
  );
  return (digest + hash + DIGEST_RANGE - Number(old?.["hash"] ?? 0)) % DIGEST_RANGE;
}

function clear(
  { sql }: Connection,
  digest: number,
  { scope, prefix = "" }: { readonly scope: string; readonly prefix?: string },
  version: number,
): number {
  const where = "WHERE scope = ? AND key BETWEEN ? AND ? AND value IS NOT NULL";
  const range = [scope, prefix, endOf(prefix)];
  let left = digest;
  let count = 0;
  for (const { hash } of sql(`SELECT hash FROM rows ${where}`).iterate(...range)) {
    count += 1;
    left = (left + DIGEST_RANGE - Number(hash)) % DIGEST_RANGE;
  }
  if (count > 0)
    sql(`UPDATE rows SET value = NULL, hash = 0, version = ? ${where}`).run(version, ...range);
  return left;
}

function hashOf({ scope, key, value }: Row): number {
  if (value === null) return 0;
  const octets = Buffer.concat([Buffer.from(`${scope}\0${key}\0`), value]);
  return Number.parseInt(hashOnce("sha256", octets).slice(0, 2 * DIGEST_SIZE), 16);
}

/** Removes the deleted rows that the horizon passes between two versions. */
function purge({ sql }: Connection, before: number, after: number): void {
  if (Math.floor(before / PURGE_STEP) === Math.floor(after / PURGE_STEP)) return;
  sql("DELETE FROM rows WHERE version > ? AND version <= ? AND value IS NULL").run(
    horizonOf(before),
    horizonOf(after),
  );
}

function beginCopy(change: <T>(work: (connection: Connection, head: Draft) => T) => T): Copy {
  let digest = 0;
  change(({ exec }, { resets }) =>
    exec(`DROP TABLE IF EXISTS copy; ${rowsTable("copy", resets + 1)}`),
  );
  return {
    add(rows) {
      digest = change((connection) =>
        rows.reduce((sum, row) => put(connection, "copy", sum, row), digest),
      );
    },
    finish(wanted, position) {
      if (digest !== wanted.digest) return false;
      change(({ exec }, head) => {
        exec("DROP TABLE rows; ALTER TABLE copy RENAME TO rows");
        const { version } = wanted;
        const resets = head.resets + 1;
        Object.assign(head, { version, digest, resets, position: position ?? head.position });
      });
      return true;
    },
  };
}

function unlessMismatch(work: () => void): boolean {
  try {
    work();
    return true;
  } catch (error) {
    if (error instanceof Mismatch) return false;
    throw error;
  }
}
