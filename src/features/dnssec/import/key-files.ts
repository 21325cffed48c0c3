// SPDX-License-Identifier: Apache-2.0
/** Finds private keys in the files, folders and SQLite databases of other signers. */
import { closeSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../../base/common/reason.ts";
import { textOf } from "../../../base/common/text.ts";
import { openRegular, readRegular } from "../../../base/system/file.ts";
import { loadSqlite } from "../../../base/system/sqlite.ts";
import { type PrivateKey, privateKeysIn } from "./private-text.ts";

export interface FoundKey extends PrivateKey {
  readonly file: string;
}

export interface Found {
  readonly keys: FoundKey[];
  /** Of each file that cannot be used. */
  readonly problems: string[];
}

/** A dump of all keys of a large provider. Octets. */
const FILE_SIZE_MAX = 256 * 1024 * 1024;
/** A backup of Knot has them in keys/keys. */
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
      if (!isFolder) readFile(found, apex, path);
      for (const entry of isFolder ? readdirSync(path, { withFileTypes: true }) : []) {
        const isWanted = entry.isDirectory() ? depth < DEPTH_MAX : mayHaveKey(entry.name, apex);
        if (isWanted) visit(join(path, entry.name), depth + 1);
      }
    } catch (error) {
      found.problems.push(`${path}: ${reasonOf(error)}`);
    }
  };
  // The other files of a key of BIND stand for the private one.
  for (const path of paths)
    visit(path.replace(/(\+\d{3}\+\d{5})(?:\.key|\.state)?$/, "$1.private"), 0);
  return found;
}

function mayHaveKey(name: string, apex: string): boolean {
  const zone = BIND_NAME.exec(name)?.[1]?.toLowerCase();
  if (zone === undefined) return /\.(?:pem|private|isc)$/i.test(name);
  return zone === apex || zone.includes("%");
}

function readFile({ keys, problems }: Found, apex: string, file: string): void {
  const isDatabase = headOf(file, SQLITE_MARK.length).toString("latin1") === SQLITE_MARK;
  const entries = (isDatabase ? rowsOf(file, apex) : [wholeText(file)]).flatMap(privateKeysIn);
  if (entries.length === 0) {
    problems.push(`${file}: it has no private key${isDatabase ? ` of ${apex}` : ""}`);
  }
  for (const one of entries) {
    if (typeof one === "string") problems.push(`${file}: ${one}`);
    else keys.push({ ...one, file });
  }
}

/** The first octets of a file. Throws. */
export function headOf(file: string, size: number): Buffer {
  const descriptor = openRegular(file);
  try {
    const head = Buffer.alloc(size);
    return head.subarray(0, readSync(descriptor, head));
  } finally {
    closeSync(descriptor);
  }
}

function wholeText(file: string): string {
  const octets = readRegular(file, FILE_SIZE_MAX);
  if (typeof octets === "string") throw new Error(octets);
  return textOf(octets);
}

/** The backend gsqlite3 of PowerDNS refers to a table of zones; its backend bind has their names. */
function rowsOf(file: string, apex: string): string[] {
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
