// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the store, the SQLite file with the changes made at run time, from any thread. A store that
 * was never written is empty, and has no file.
 */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { SQLInputValue } from "node:sqlite";
import {
  type Connection,
  EMPTY_HEAD,
  type LocalHead,
  openForReading,
  STORE_FILE,
  STORE_USED_FILE,
} from "./database.ts";
import type { Key, Row } from "./transaction.ts";

export interface LiveRow extends Row {
  readonly value: Uint8Array;
}

/** The last row of a page of changes; or a version, for all rows after it. */
export type Cursor = Pick<Row, "version" | "scope" | "key"> | number;

export type TextPage = readonly (readonly [key: string, value: string])[];

interface Page {
  /** The last key of the page before. */
  readonly after: string;
  readonly limit: number;
  /** The page also ends with the row at which its values exceed this many octets. */
  readonly sizeMax?: number;
}

/** All methods block the thread, and throw errors of SQLite. */
export interface StoreReader {
  head(): LocalHead;
  /** Returns a deleted row too, as long as the store remembers it. */
  get(key: Key): Row | null;
  /** The rows of a scope whose keys begin with `prefix`, by key. */
  list(scope: string, prefix?: string, page?: Page): LiveRow[];
  /** Like `list`, without pages, and with the deleted rows. */
  range(scope: string, prefix: string): Row[];
  /** The keys of `range` whose version is above `after`, and at most `upTo`. */
  keysBetween(scope: string, prefix: string, after: number, upTo?: number): string[];
  /** Whether one of the rows of `keysBetween` is deleted. */
  hasDeleted(scope: string, prefix: string, after: number, upTo?: number): boolean;
  /** The keys of the rows of `range` that were deleted after this version. */
  deletedAfter(scope: string, prefix: string, after: number): string[];
  /** The keys that were written last, the latest first. */
  latest(limit: number): Omit<Row, "value">[];
  /** The keys of `list`, the latest first. */
  newest(scope: string, prefix: string): Omit<Row, "value">[];
  /** Rows in the order in which they were written, deleted ones too. */
  changes(after: Cursor, limit: number): Row[];
  /** The scopes that begin with `prefix` and have rows, deleted ones too. */
  scopes(prefix: string): string[];
  /** For each of these scopes, the last version that has written one of two keys; 0 for none. */
  versions(prefix: string, keys: readonly [string, string]): Map<string, number>;
  /**
   * A page of `list` for a scope whose values are text. It is many times faster, since no row
   * becomes an object.
   */
  texts(scope: string, page: { after: string; limit: number }): TextPage;
  /** For each scope the row with this key, a deleted one too: "<version> <value in hexadecimal>", or null. */
  across(scopes: readonly string[], key: string): (string | null)[];
  /**
   * The rows of each scope as one text, by key: "<key> <version> <value in hexadecimal>\n". Null for a
   * scope without rows, and for one that reaches a limit.
   */
  dumps(scopes: readonly string[], limits: { rows: number; size: number }): (string | null)[];
  /** Runs `read` in one transaction, so that it sees a single version of the store. */
  consistently<T>(read: () => T): T;
  close(): void;
}

export const prefixUpperBound = (prefix: string): string => `${prefix}\u{10ffff}`;

const COLUMNS = "SELECT scope, key, value, version FROM rows";
const CHANGES = `${COLUMNS} WHERE (version, scope, key) > (?, ?, ?)
  ORDER BY version, scope, key LIMIT ?`;

/** The `+` before `version` keeps SQLite from using the index by version instead of the key. */
const KEYS_BETWEEN = `SELECT key FROM rows
  WHERE scope = ? AND key >= ? AND key < ? AND +version > ? AND +version <= ?`;
const DELETED = `${KEYS_BETWEEN} AND value IS NULL`;

const NEWEST = `SELECT scope, key, version FROM rows
  WHERE scope = ? AND key >= ? AND key < ? AND value IS NOT NULL ORDER BY +version DESC`;

/** How often to check whether the open file has been replaced. */
const REPLACED_CHECK_MS = 100;
/** Added to `resets` for each new file that does not show a reset by itself. */
const RESETS_OF_FILE = 2 ** 20;

/**
 * Watches for a new store file, which a cluster fetches if the old one is damaged or removed. The
 * returned function gives a connection to the new file once that has its rows, and null until then.
 */
function watchReplacement(stateFolder: string, name = STORE_FILE): () => Connection | null {
  const path = join(stateFolder, name);
  const readInode = (): number => statSync(path, { throwIfNoEntry: false })?.ino ?? 0;
  const inode = readInode();
  let checkAt = 0;

  return () => {
    if (performance.now() < checkAt) return null;
    checkAt = performance.now() + REPLACED_CHECK_MS;

    const next = readInode() === inode ? null : openForReading(stateFolder, name);
    if (next === null || next.head().version > 0) return next;
    next.close();
    return null;
  };
}

/** Opens a reader. `name` selects another file than the store in use. */
export function openStoreReader(stateFolder: string, name?: string): StoreReader {
  return createReader(stateFolder, name, () => openForReading(stateFolder, name));
}

/**
 * Opens a reader for data that is served. If the store was lost, reads throw until the cluster has
 * sent it again, because an empty store would take back acknowledged changes and serials.
 */
export function openServedStore(stateFolder: string): StoreReader {
  return createReader(stateFolder, STORE_FILE, () => {
    // The marker file is tested first, because it is created after the first change.
    const wasUsed = existsSync(join(stateFolder, STORE_USED_FILE));
    const connection = openForReading(stateFolder);

    let isLost = true;
    try {
      isLost = wasUsed && !connection?.head().version;
    } finally {
      if (isLost) connection?.close();
    }

    if (isLost)
      throw new Error(`${STORE_FILE} was lost, and the cluster has not sent it again yet`);
    return connection;
  });
}

function createReader(
  stateFolder: string,
  name: string | undefined,
  open: () => Connection | null,
): StoreReader {
  let current: Connection | null = null;
  let isReading = false;
  let findReplacement = (): Connection | null => null;
  // The replacements of the file that did not raise `resets` by themselves.
  let hiddenResets = 0;
  let resets = 0;

  // Opens the file if there is no connection, or switches to a file that has replaced it.
  const connect = (): void => {
    const next = current === null ? open() : findReplacement();
    if (next === null) return;
    if (current !== null && next.head().resets <= resets) hiddenResets += 1;
    close();
    [current, findReplacement] = [next, watchReplacement(stateFolder, name)];
  };

  // A nested read keeps the connection of the outer one.
  const withConnection = <T>(read: (connection: Connection | null) => T): T => {
    if (isReading) return read(current);
    connect();
    isReading = true;
    try {
      return read(current);
    } finally {
      isReading = false;
      if (current?.isFrozen) close();
    }
  };

  const close = (): void => {
    current?.close();
    current = null;
  };

  const select = <T>(text: string, ...values: Bindings): T[] =>
    withConnection(
      (connection) => (connection?.sql(text).all(...(values as SQLInputValue[])) ?? []) as T[],
    );
  const consistently: StoreReader["consistently"] = (read) =>
    withConnection((connection) =>
      connection === null ? read() : connection.atomically("DEFERRED", read),
    );

  return {
    head() {
      const head = withConnection((connection) => connection?.head() ?? EMPTY_HEAD);
      ({ resets } = head);
      return hiddenResets === 0
        ? head
        : { ...head, resets: head.resets + hiddenResets * RESETS_OF_FILE };
    },
    get: ({ scope, key }) =>
      select<Row>(`${COLUMNS} WHERE scope = ? AND key = ?`, scope, key)[0] ?? null,
    list: (scope, prefix = "", page = undefined) =>
      withConnection((connection) => (connection ? listRows(connection, scope, prefix, page) : [])),
    range: (scope, prefix) =>
      select(
        `${COLUMNS} WHERE scope = ? AND key >= ? AND key < ?`,
        scope,
        prefix,
        prefixUpperBound(prefix),
      ),
    keysBetween: (scope, prefix, after, upTo = Number.MAX_SAFE_INTEGER) =>
      select<Key>(KEYS_BETWEEN, scope, prefix, prefixUpperBound(prefix), after, upTo).map(
        ({ key }) => key,
      ),
    hasDeleted: (scope, prefix, after, upTo = Number.MAX_SAFE_INTEGER) =>
      select(`${DELETED} LIMIT 1`, scope, prefix, prefixUpperBound(prefix), after, upTo).length > 0,
    deletedAfter: (scope, prefix, after) =>
      select<Key>(
        DELETED,
        scope,
        prefix,
        prefixUpperBound(prefix),
        after,
        Number.MAX_SAFE_INTEGER,
      ).map(({ key }) => key),
    latest: (limit) =>
      select("SELECT scope, key, version FROM rows ORDER BY version DESC LIMIT ?", limit),
    newest: (scope, prefix) => select(NEWEST, scope, prefix, prefixUpperBound(prefix)),
    changes(after, limit) {
      // A bare version starts after all rows of that version, because no scope sorts after this
      // one.
      const { version, scope, key } =
        typeof after === "number"
          ? { version: after, scope: prefixUpperBound(""), key: "" }
          : after;
      return select(CHANGES, version, scope, key, limit);
    },
    ...createScopeQueries(select),
    consistently,
    close,
  };
}

function listRows({ sql }: Connection, scope: string, prefix: string, page?: Page): LiveRow[] {
  // A later page starts after its cursor, and the first at the prefix. A limit of -1 means none.
  const { after = "", limit = -1, sizeMax } = page ?? {};
  const isLaterPage = after !== "" && after >= prefix;
  const statement =
    sql(`${COLUMNS} WHERE scope = ? AND key ${isLaterPage ? ">" : ">="} ? AND key < ?
    AND value IS NOT NULL ORDER BY key LIMIT ?`);
  const values = [scope, isLaterPage ? after : prefix, prefixUpperBound(prefix), limit];
  if (sizeMax === undefined) return statement.all(...values) as unknown as LiveRow[];

  const rows: LiveRow[] = [];
  let size = 0;
  for (const row of statement.iterate(...values) as Iterable<unknown> as Iterable<LiveRow>) {
    rows.push(row);
    size += row.value.length;
    if (size > sizeMax) break;
  }
  return rows;
}

/** By position, or by name. */
type Bindings = SQLInputValue[] | [Readonly<Record<string, SQLInputValue>>];

function createScopeQueries(
  select: <T>(text: string, ...values: Bindings) => T[],
): Pick<StoreReader, "scopes" | "versions" | "texts" | "across" | "dumps"> {
  const selectJsonList = <T>(text: string, ...values: Bindings): T[] =>
    JSON.parse(select<{ list: string }>(text, ...values)[0]?.list ?? "[]");
  return {
    scopes: (prefix) =>
      select<{ scope: string }>(NEXT_SCOPES, { prefix, end: prefixUpperBound(prefix) }).map(
        ({ scope }) => scope,
      ),
    versions(prefix, [first, second]) {
      const values = { prefix, end: prefixUpperBound(prefix), first, second };
      const rows = select<Omit<Row, "key" | "value">>(VERSIONS, values);
      return new Map(rows.map(({ scope, version }) => [scope, version]));
    },
    texts: (scope, { after, limit }) => selectJsonList(TEXTS, scope, after, limit),
    across(scopes, key) {
      const rows = selectJsonList<string | null>(ACROSS, { scopes: JSON.stringify(scopes), key });
      return scopes.map((_, i) => rows[i] ?? null);
    },
    dumps(scopes, { rows, size }) {
      const values = { scopes: JSON.stringify(scopes), rows, size };
      const dumps = select<{ text: string | null }>(DUMPS, values);
      return scopes.map((_, i) => dumps[i]?.text ?? null);
    },
  };
}

/** Jumps from scope to scope, so that the number of rows in each does not matter. */
const NEXT_SCOPES = `WITH RECURSIVE found (scope) AS (
    SELECT min(scope) FROM rows WHERE scope >= :prefix
    UNION ALL
    SELECT (SELECT min(scope) FROM rows WHERE rows.scope > found.scope) FROM found WHERE scope < :end)
  SELECT scope FROM found WHERE scope < :end`;
const VERSIONS = `SELECT scope, ifnull((SELECT max(version) FROM rows
  WHERE rows.scope = listed.scope AND key IN (:first, :second)), 0) AS version FROM (${NEXT_SCOPES}) AS listed`;
const TEXTS = `SELECT json_group_array(json_array(key, CAST(value AS TEXT))) AS list FROM (
  SELECT key, value FROM rows WHERE scope = ? AND key > ? AND value IS NOT NULL ORDER BY key LIMIT ?)`;
const ACROSS = `SELECT json_group_array((
    SELECT version || ' ' || hex(rows.value) FROM rows WHERE scope = listed.value AND rows.key = :key
  )) AS list FROM json_each(:scopes) AS listed`;
/** A value that is truncated makes the text reach its size limit, so the result is null. */
const DUMPS = `SELECT (
    SELECT iif(count(*) < :rows AND sum(length(line)) < :size, group_concat(line, ''), NULL) FROM (
      SELECT rows.key || ' ' || version || ' ' || hex(substr(rows.value, 1, :size)) || char(10) AS line
      FROM rows WHERE scope = listed.value AND rows.value IS NOT NULL ORDER BY rows.key LIMIT :rows)
  ) AS text FROM json_each(:scopes) AS listed`;
