// SPDX-License-Identifier: Apache-2.0
/**
 * The audit log: one line of JSON for each change, in files of the state folder.
 *
 * Why not the server log: its destination and level are the operator's choice, and it holds much
 * else. The audit log is complete, and can be shown without knowing where logs go.
 *
 * Invariants
 *   D1  A file is only appended to. Full files are rotated: they get a number, and the file with
 *       the highest number is deleted.
 *   D2  A line that was cut off by a crash is skipped. Other lines stay readable.
 *   D3  The id of an entry is the inode of its file and its offset, so a rotation does not change it.
 */
import {
  appendFileSync,
  closeSync,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import type { AuditDocument } from "../documents/documents.ts";

/** Which entries of the audit log are wanted; src/api/routes.ts describes the keys. */
export interface AuditQuery {
  readonly before?: string | undefined;
  readonly after?: string | undefined;
  readonly who?: string | undefined;
  readonly result?: "done" | "failed" | undefined;
  readonly find?: string | undefined;
}

export interface AuditFile {
  /** Throws what the file system says. */
  append(entry: AuditDocument): void;
  /** At most `limit`, the newest, oldest first. It reads from the end, and yields after each line. */
  last(limit: number, query?: AuditQuery): Generator<void, readonly AuditDocument[]>;
}

export interface AuditBounds {
  /** Octets of one file. */
  readonly sizeMax: number;
  /** Full files that are kept beside the one in use. */
  readonly oldMax: number;
}

export const AUDIT_NAME = "audit.jsonl";
/** Together some hundred thousand changes. */
const BOUNDS: AuditBounds = { sizeMax: 4 * 1024 * 1024, oldMax: 9 };

const LINE_END = 10;

export function openAuditFile(
  folder: string,
  { sizeMax, oldMax }: AuditBounds = BOUNDS,
): AuditFile {
  const fileOf = (age: number): string =>
    join(folder, age === 0 ? AUDIT_NAME : AUDIT_NAME.replace(".", `.${age}.`));
  const rotate = (): void => {
    rmSync(fileOf(oldMax), { force: true });
    for (let age = oldMax - 1; age >= 0; age -= 1) {
      const isThere = statSync(fileOf(age), { throwIfNoEntry: false }) !== undefined;
      if (isThere) renameSync(fileOf(age), fileOf(age + 1));
    }
  };
  let isWhole = false;
  return {
    append(entry) {
      const { size } = statSync(fileOf(0), { throwIfNoEntry: false }) ?? { size: 0 };
      if (size >= sizeMax) rotate();
      // What a process before this one has left may end within a line (D2).
      else if (!isWhole && size > 0 && readFileSync(fileOf(0)).at(-1) !== LINE_END) {
        appendFileSync(fileOf(0), "\n");
      }
      isWhole = false;
      appendFileSync(fileOf(0), `${JSON.stringify(entry)}\n`, { mode: 0o600 });
      isWhole = true;
    },
    *last(limit, query = {}) {
      const found: AuditDocument[] = [];
      const files = Array.from({ length: oldMax + 1 }, (_, age) => fileOf(age));
      for (const [id, line] of linesBetween(files, query)) {
        const entry = parsed(line);
        if (entry !== null && matches(entry, query)) found.push({ ...entry, id });
        if (found.length === limit) break;
        yield;
      }
      return found.reverse();
    },
  };
}

/** The entry of a command on this machine that does not use the API. */
export function createLocalEntry(
  user: string,
  operation: string,
  parameters: AuditDocument["parameters"],
): AuditDocument {
  const at = new Date().toISOString();
  return { at, who: user, from: "command line", operation, parameters, status: 200, detail: "" };
}

function parsed(line: string): AuditDocument | null {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}

function matches(entry: AuditDocument, { who, result, find = "" }: AuditQuery): boolean {
  if (who !== undefined && entry.who !== who) return false;
  if (result !== undefined && entry.status >= 400 !== (result === "failed")) return false;
  if (find === "") return true;
  const { from, operation, parameters = {}, detail } = entry;
  const text = [entry.who, from, operation, ...Object.values(parameters), detail]
    .join(" ")
    .toLowerCase();
  return find
    .toLowerCase()
    .split(" ")
    .every((word) => text.includes(word));
}

/** Each with its id, the newest first. */
function* linesBetween(
  files: readonly string[],
  { before, after }: AuditQuery,
): Generator<readonly [id: string, line: string]> {
  const [endInode, end] = before?.split("-") ?? [];
  const [startInode, start] = after?.split("-") ?? [];
  /** A rotation meanwhile brings a file again. */
  const seen = new Set<string>();
  for (const file of files) {
    const fd = opened(file);
    if (fd === null) continue;
    try {
      const { ino, size } = fstatSync(fd, { bigint: true });
      const inode = String(ino);
      const isNewer = endInode !== undefined && inode !== endInode && !seen.has(endInode);
      if (isNewer || seen.has(inode)) continue;
      seen.add(inode);
      const until = Math.min(Number(size), inode === endInode ? Number(end) : Infinity);
      for (const [offset, line] of linesBackwards(fd, until)) {
        if (inode === startInode && offset <= Number(start)) return;
        yield [`${inode}-${offset}`, line];
      }
    } finally {
      closeSync(fd);
    }
  }
}

function opened(file: string): number | null {
  try {
    return statSync(file).isFile() ? openSync(file, "r") : null;
  } catch {
    return null;
  }
}

const PIECE_SIZE = 16 * 1024;

function* linesBackwards(
  fd: number,
  end: number,
): Generator<readonly [offset: number, line: string]> {
  /** The part of a line whose beginning is not read yet. */
  let rest = Buffer.alloc(0);
  for (let at = end; at > 0; ) {
    const piece = Buffer.alloc(Math.min(at, Math.max(PIECE_SIZE, rest.length)));
    at -= piece.length;
    readSync(fd, piece, 0, piece.length, at);
    rest = Buffer.concat([piece, rest]);
    for (let i = rest.lastIndexOf(LINE_END); i >= 0; i = rest.lastIndexOf(LINE_END)) {
      if (i + 1 < rest.length) yield [at + i + 1, rest.toString("utf8", i + 1)];
      rest = rest.subarray(0, i);
    }
  }
  if (rest.length > 0) yield [0, rest.toString()];
}
