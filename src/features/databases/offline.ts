// SPDX-License-Identifier: Apache-2.0
/**
 * Does the work of `azimuth database` without a server. It uses the same code as the server, but
 * needs only the configuration and the files.
 */
import { readFileSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { readRegular } from "../../base/system/file.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { loadConfig } from "../../state/config/load.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseOutcome, DatabaseStatus } from "../../state/documents/databases.ts";
import { readDatabaseStatus } from "./files.ts";
import { type DatabaseRequest, putDatabase, rollbackDatabase, updateDatabase } from "./install.ts";

export async function listDatabases(config: string): Promise<readonly DatabaseStatus[] | Refusal> {
  const databases = loadDatabaseConfigs(config);
  if ("error" in databases) return databases;
  return databases.map(readDatabaseStatus);
}

export async function changeDatabase(
  config: string,
  { action, id, file = null, force, dryRun }: DatabaseRequest,
): Promise<DatabaseOutcome | Refusal> {
  const databases = loadDatabaseConfigs(config);
  if ("error" in databases) return databases;

  const database = databases.find((candidate) => candidate.id === id);
  if (database === undefined) {
    const ids = databases.map((known) => known.id).join(", ");
    const hint = ids === "" ? "node.databases has none" : `node.databases has ${ids}`;
    return { error: `there is no database ${id}: ${hint}` };
  }

  if (action === "rollback") return rollbackDatabase(database);
  const options = { config, force, dryRun };
  if (action === "update") return updateDatabase(database, options);

  const octets = readFileOrStdin(file);
  if (typeof octets === "string") return { error: octets };
  return putDatabase(database, octets, options);
}

function loadDatabaseConfigs(config: string): readonly DatabaseConfig[] | Refusal {
  const { value, faults } = loadConfig(config, { defaultCountryFile: defaultCountryFile() });
  return value === null ? { error: `${config} has errors`, faults } : (value.node.databases ?? []);
}

/** Reads a file, or standard input if `file` is null. A string is the error. */
export function readFileOrStdin(file: string | null): Uint8Array | string {
  if (file !== null) {
    const octets = readRegular(file);
    return typeof octets === "string" ? `${file}: ${octets}` : octets;
  }
  try {
    return readFileSync(0);
  } catch (error) {
    return `standard input: ${reasonOf(error)}`;
  }
}
