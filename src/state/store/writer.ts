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
import { type Connection, formatRowsTableSql, type LocalHead, openForWriting } from "./database.ts";
import { prefixUpperBound } from "./reader.ts";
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
  /**
   * Applies the transactions in order, and skips those that have a conflict. `onWritten` gets the
   * rows of their puts and increments before these go to disk, which may still fail.
   */
  apply(
    transactions: readonly Transaction[],
    position?: number,
    onWritten?: (rows: readonly Row[]) => void,
  ): Result[];
  /**
   * Applies all rows that the store with this head has written since our version. Returns false,
   * and changes nothing, if the digests then differ (W3).
   */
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
  /**
   * Replaces the old rows with the added ones. Returns false if their digest differs from that of
   * `head` (W3).
   */
  finish(head: Head, position?: number): boolean;
}

/**
 * The digest of the store is the sum of the hashes of its rows, modulo DIGEST_RANGE. So a write
 * updates it without reading other rows. This is the size of a hash in bytes.
 */
const DIGEST_SIZE = 6;
const DIGEST_RANGE = 2 ** (8 * DIGEST_SIZE);

/** The rows that a copy holds in memory. An RRset can have 64 KiB. */
const COPIED_ROWS_MAX = 100;

/** The head while it is changed. */
type Draft = { -readonly [K in keyof LocalHead]: LocalHead[K] };

/** Thrown to roll back a merge whose digest is wrong. */
class DigestMismatch extends Error {}

/** The file is created by the first change. `isDurable`: each change is on disk when its method returns. */
export function openStoreWriter(stateFolder: string, isDurable: boolean): StoreWriter {
  let current: Connection | null = null;
  const close = (): void => {
    current?.close();
    current = null;
  };

  const inTransaction = <T>(work: (connection: Connection, head: Draft) => T): T => {
    current ??= openForWriting(stateFolder, isDurable);
    const connection = current;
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
      // The file is closed after an error, because one that was opened on a read-only disk would
      // stay read-only.
      if (!(error instanceof DigestMismatch)) close();
      throw error;
    }
  };

  return {
    apply: (transactions, position, onWritten) =>
      inTransaction((connection, head) => {
        head.position = position ?? head.position;
        const rows: Row[] = [];
        const results = transactions.map((transaction) =>
          applyTransaction(connection, head, transaction, rows),
        );
        onWritten?.(rows);
        return results;
      }),
    merge: (rows, wanted, position) =>
      unlessMismatch(() =>
        inTransaction((connection, head) => {
          for (const row of rows) head.digest = putRow(connection, "rows", head.digest, row);
          if (head.digest !== wanted.digest) throw new DigestMismatch();
          purgeDeletedRows(connection, head.version, wanted.version);
          Object.assign(head, { version: wanted.version, position: position ?? head.position });
        }),
      ),
    beginCopy: () => beginCopy(inTransaction),
    sync() {
      // The checkpoint is complete if it has moved all frames of the write-ahead log.
      const result = current?.sql("PRAGMA wal_checkpoint(PASSIVE)").get();
      return result === undefined || result["log"] === result["checkpointed"];
    },
    close,
  };
}

function applyTransaction(
  connection: Connection,
  head: Draft,
  transaction: Transaction,
  written: Row[],
): Result {
  if (hasConflict(connection, head, transaction)) return { kind: "conflict" };

  const version = head.version + 1;
  const counters: number[] = [];
  const { writes } = transaction;
  for (const [i, write] of writes.entries()) {
    if (write.kind === "clear") {
      head.digest = clearRows(connection, head.digest, write, version);
      continue;
    }
    if (write.kind === "copy") {
      head.digest = copyRows(connection, head.digest, write, version);
      continue;
    }

    const { scope, key } = write;
    if (write.kind === "increment") {
      // Changes that share a transaction each raise the serial. The row is read and written once.
      const isSameIncrement = (other: Write | undefined): boolean =>
        other?.kind === "increment" && other.scope === scope && other.key === key;
      const lastCount = isSameIncrement(writes[i - 1])
        ? counters.at(-1)
        : readCounter(connection, write);
      counters.push(nextCount(lastCount ?? 0));
      if (isSameIncrement(writes[i + 1])) continue;
    }

    const value = write.kind === "put" ? write.value : encodeCounter(counters.at(-1)!);
    const row = { scope, key, value, version };
    head.digest = putRow(connection, "rows", head.digest, row);
    written.push(row);
  }

  purgeDeletedRows(connection, head.version, version);
  head.version = version;
  return { kind: "done", version, counters };
}

/**
 * Whether the transaction's base is unusable, a row that it reads or puts has changed since, or a
 * counter is missing.
 */
function hasConflict(connection: Connection, { version }: Head, transaction: Transaction): boolean {
  const { base, reads, writes } = transaction;
  // `base` is the version that the transaction was prepared on. Deleted rows before the horizon
  // have been purged, so changes since an older base cannot be detected.
  if (base < horizonOf(version) || base > version) return true;

  // The `+` before `version` keeps SQLite from using the index by version instead of the key.
  const isChanged = (range: Range): boolean => {
    const [from, to] =
      "key" in range ? [range.key, range.key] : [range.prefix, prefixUpperBound(range.prefix)];
    const text = "SELECT 1 FROM rows WHERE scope = ? AND key BETWEEN ? AND ? AND +version > ?";
    return base < version && connection.sql(text).get(range.scope, from, to, base) !== undefined;
  };

  return (
    reads.some(isChanged) ||
    writes.some((write) =>
      write.kind === "increment"
        ? readCounter(connection, write) === null
        : write.kind === "put" && isChanged(write),
    )
  );
}

function readCounter({ sql }: Connection, { scope, key }: Key): number | null {
  const value = sql("SELECT value FROM rows WHERE scope = ? AND key = ?").get(scope, key)?.[
    "value"
  ];
  return value instanceof Uint8Array && value.length === 4 ? decodeCounter(value) : null;
}

/** Writes a row, and returns the new digest of the table. */
export function putRow(
  { sql }: Connection,
  table: "rows" | "copy",
  digest: number,
  row: Row,
): number {
  const { scope, key, value, version } = row;
  const old = sql(`SELECT hash FROM ${table} WHERE scope = ? AND key = ?`).get(scope, key);
  const hash = hashRow(row);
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

/** Marks the rows of a range as deleted, and returns the new digest. */
function clearRows(
  { sql }: Connection,
  digest: number,
  { scope, prefix = "" }: { readonly scope: string; readonly prefix?: string },
  version: number,
): number {
  const where = "WHERE scope = ? AND key BETWEEN ? AND ? AND value IS NOT NULL";
  const range = [scope, prefix, prefixUpperBound(prefix)];

  let newDigest = digest;
  let count = 0;
  for (const { hash } of sql(`SELECT hash FROM rows ${where}`).iterate(...range)) {
    count += 1;
    newDigest = (newDigest + DIGEST_RANGE - Number(hash)) % DIGEST_RANGE;
  }

  if (count > 0)
    sql(`UPDATE rows SET value = NULL, hash = 0, version = ? ${where}`).run(version, ...range);
  return newDigest;
}

/** Returns the new digest. The rows are read in pages, since SQLite leaves open what a running query sees of writes. */
function copyRows(
  connection: Connection,
  digest: number,
  { from, scope, prefix }: Extract<Write, { readonly kind: "copy" }>,
  version: number,
): number {
  const query = connection.sql(`SELECT key, value FROM rows
    WHERE scope = ? AND key BETWEEN ? AND ? AND key IS NOT ? AND value IS NOT NULL
    ORDER BY key LIMIT ${COPIED_ROWS_MAX}`);
  const end = prefixUpperBound(from.prefix);

  let newDigest = digest;
  for (let last: string | null = null; ; ) {
    const page: unknown[] = query.all(from.scope, last ?? from.prefix, end, last);
    for (const { key, value } of page as Row[]) {
      const row = { scope, key: prefix + key.slice(from.prefix.length), value, version };
      newDigest = putRow(connection, "rows", newDigest, row);
      last = key;
    }
    if (page.length < COPIED_ROWS_MAX) return newDigest;
  }
}

/** A deleted row has the hash 0, so it does not count in the digest. */
function hashRow({ scope, key, value }: Row): number {
  if (value === null) return 0;
  const octets = Buffer.concat([Buffer.from(`${scope}\0${key}\0`), value]);
  return Number.parseInt(hashOnce("sha256", octets).slice(0, 2 * DIGEST_SIZE), 16);
}

/**
 * Removes the deleted rows that the horizon passes between two versions. The horizon is the version
 * up to which deleted rows are forgotten. It moves once in PURGE_STEP versions.
 */
function purgeDeletedRows({ sql }: Connection, before: number, after: number): void {
  if (Math.floor(before / PURGE_STEP) === Math.floor(after / PURGE_STEP)) return;
  sql("DELETE FROM rows WHERE version > ? AND version <= ? AND value IS NULL").run(
    horizonOf(before),
    horizonOf(after),
  );
}

/** Collects the rows in the table `copy`, which replaces the table `rows` at the end. */
function beginCopy(
  inTransaction: <T>(work: (connection: Connection, head: Draft) => T) => T,
): Copy {
  let digest = 0;
  inTransaction(({ exec }, { resets }) =>
    exec(`DROP TABLE IF EXISTS copy; ${formatRowsTableSql("copy", resets + 1)}`),
  );
  return {
    add(rows) {
      digest = inTransaction((connection) =>
        rows.reduce((sum, row) => putRow(connection, "copy", sum, row), digest),
      );
    },
    finish(wanted, position) {
      if (digest !== wanted.digest) return false;
      inTransaction(({ exec }, head) => {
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
    if (error instanceof DigestMismatch) return false;
    throw error;
  }
}
