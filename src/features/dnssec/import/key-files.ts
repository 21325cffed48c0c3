// SPDX-License-Identifier: Apache-2.0
/** Finds private keys in the files, folders and SQLite databases of other signers. */
import { closeSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../../base/common/reason.ts";
import { openRegular } from "../../../base/system/file.ts";
import { loadSqlite } from "../../../base/system/sqlite.ts";
import { readTextFile } from "../../../base/system/text-file.ts";
import { type PrivateKey, parsePrivateKeys } from "./private-text.ts";

export interface FoundKey extends PrivateKey {
  readonly file: string;
}

export interface Found {
  readonly keys: FoundKey[];
  /** One line for each file or key that cannot be used. */
  readonly problems: string[];
}

/** Large enough for a dump of all keys of a large provider. Bytes. */
const FILE_SIZE_MAX = 256 * 1024 * 1024;
/** How deep folders are searched. A backup of Knot has its keys in keys/keys. */
const DEPTH_MAX = 3;
const BIND_NAME = /^K(.*)\+\d{3}\+\d{5}\.private$/;
const SQLITE_MARK = "SQLite format 3\0";

export function findPrivateKeys(apex: string, paths: readonly string[]): Found {
  const found: Found = { keys: [], problems: [] };
  const seen = new Set<string>();

  const visit = (path: string, depth: number): void => {
    if (seen.has(path)) return;
    seen.add(path);
    try {
      const isFolder = statSync(path).isDirectory();
      if (!isFolder) collectKeysFromFile(found, apex, path);
      for (const entry of isFolder ? readdirSync(path, { withFileTypes: true }) : []) {
        const isWanted = entry.isDirectory() ? depth < DEPTH_MAX : mayHaveKey(entry.name, apex);
        if (isWanted) visit(join(path, entry.name), depth + 1);
      }
    } catch (error) {
      found.problems.push(`${path}: ${reasonOf(error)}`);
    }
  };

  // If a BIND key is named by its .key or .state file, or without an extension, its .private file
  // is read.
  for (const path of paths)
    visit(path.replace(/(\+\d{3}\+\d{5})(?:\.key|\.state)?$/, "$1.private"), 0);
  return found;
}

function mayHaveKey(name: string, apex: string): boolean {
  const zone = BIND_NAME.exec(name)?.[1]?.toLowerCase();
  if (zone === undefined) return /\.(?:pem|private|isc)$/i.test(name);
  return zone === apex || zone.includes("%");
}

function collectKeysFromFile({ keys, problems }: Found, apex: string, file: string): void {
  const isDatabase = readFileHead(file, SQLITE_MARK.length).toString("latin1") === SQLITE_MARK;
  const entries = (isDatabase ? readPowerDnsKeys(file, apex) : [readWholeText(file)]).flatMap(
    parsePrivateKeys,
  );
  if (entries.length === 0) {
    problems.push(`${file}: it has no private key${isDatabase ? ` of ${apex}` : ""}`);
  }

  for (const entry of entries) {
    if (typeof entry === "string") problems.push(`${file}: ${entry}`);
    else keys.push({ ...entry, file });
  }
}

export function readFileHead(file: string, size: number): Buffer {
  const descriptor = openRegular(file);
  try {
    const head = Buffer.alloc(size);
    return head.subarray(0, readSync(descriptor, head));
  } finally {
    closeSync(descriptor);
  }
}

function readWholeText(file: string): string {
  const text = readTextFile(file, FILE_SIZE_MAX);
  if (typeof text !== "string") throw new Error(text.reason);
  return text;
}

/**
 * Reads the key texts of a zone from a PowerDNS database. Its backend gsqlite3 refers to a table of
 * zones; its backend bind stores the zone's name with each key.
 */
function readPowerDnsKeys(file: string, apex: string): string[] {
  const { DatabaseSync } = loadSqlite();
  const database = new DatabaseSync(file, { readOnly: true, timeout: 5000 });
  try {
    const columns = database.prepare("SELECT name FROM pragma_table_info('cryptokeys')").all();
    if (columns.length === 0) throw new Error("it is not a PowerDNS database with keys");

    const query = columns.some(({ name }) => name === "domain")
      ? "SELECT content FROM cryptokeys WHERE lower(domain) IN (?, ?)"
      : "SELECT content FROM cryptokeys JOIN domains ON domains.id = domain_id WHERE lower(name) IN (?, ?)";
    const rows = database.prepare(query).all(apex, apex.slice(0, -1));
    return rows.map(({ content }) => String(content));
  } finally {
    database.close();
  }
}
