// SPDX-License-Identifier: Apache-2.0
/** Converts the rows of the store (rows.ts), and of those that a cluster's store has replaced. */
import {
  listReplacedStores,
  openForReading,
  openForWriting,
  STORE_FILE,
} from "../state/store/database.ts";
import type { Row } from "../state/store/transaction.ts";
import { putRow } from "../state/store/writer.ts";
import { CONVERTED_ROWS_SQL, convertRow } from "./rows.ts";
import type { Draft, Step } from "./step.ts";

/** Versions and the position in the log stay, so a conversion is no transaction. */
export const storeRows: Step = {
  from: 6,
  name: "the rows of the store",
  run(draft) {
    for (const name of [STORE_FILE, ...listReplacedStores(draft.folder)]) {
      const rows = listConvertedRows(draft, name);
      if (rows.length > 0) writeRows(draft.folder, name, rows);
    }
  },
};

function listConvertedRows(draft: Draft, name: string): readonly Row[] {
  const select = `SELECT scope, key, value, version FROM rows WHERE value IS NOT NULL AND (${CONVERTED_ROWS_SQL})`;
  const converted = readStore(draft, name, () => {
    const connection = openForReading(draft.folder, name);
    try {
      const rows: Row[] = [];
      for (const old of (connection?.sql(select).iterate() ?? []) as Iterable<Row>) {
        const puts = convertRow(old);
        if (puts === null) continue;

        if (!puts.some(({ key }) => key === old.key)) rows.push({ ...old, value: null });
        for (const put of puts) rows.push({ ...put, version: old.version });
      }
      return rows;
    } finally {
      connection?.close();
    }
  });
  return converted ?? [];
}

function writeRows(folder: string, name: string, rows: readonly Row[]): void {
  const connection = openForWriting(folder, true, name);
  try {
    connection.atomically("IMMEDIATE", () => {
      let { digest } = connection.head();
      for (const row of rows) digest = putRow(connection, "rows", digest, row);
      connection.sql("UPDATE head SET digest = ?").run(digest);
    });
  } finally {
    connection.close();
  }
}

/** SQLITE_CORRUPT and SQLITE_NOTADB. The low octet of a code is its kind. */
const DAMAGE_CODES = [11, 26];

/** Returns null if `read` finds the store damaged, which does not prevent a start. */
export function readStore<T>({ warn }: Draft, name: string, read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    const { errcode = 0 } = error as { errcode?: number };
    if (!DAMAGE_CODES.includes(errcode & 0xff)) throw error;
    warn(`${name} is damaged, and stays as it is`);
    return null;
  }
}
