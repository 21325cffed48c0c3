// SPDX-License-Identifier: Apache-2.0
/**
 * SQLite of Node.js, loaded at its first use, so that a server without a store does not load it.
 *
 * Statements take `?` or names as parameters. Node.js before 22.20, and 24 before 24.7, cannot bind `?1`.
 */
import type * as Sqlite from "node:sqlite";

export function loadSqlite(): typeof Sqlite {
  // Older versions warn that the module is experimental, in plain text among the lines of the JSON log.
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return process.getBuiltinModule("node:sqlite");
  } finally {
    process.emitWarning = emitWarning;
  }
}
