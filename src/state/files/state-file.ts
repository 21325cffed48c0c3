// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the JSON files of the state folder. All of them go through this file, so that
 * damage and errors are handled alike (docs/reference/operation-state.md).
 *
 * A schema is a function and not a zod type, so that a reader need not import zod.
 *
 * Invariants
 *   S1  No file prevents a start: reading never throws.
 *   S2  A damaged file is renamed to `<name>.damaged`. If only some rows are invalid, the others
 *       are used, and a file with those replaces it.
 *   S3  A system error, such as EMFILE, is not damage, and the file stays. If it must be written
 *       before it could be read, the old version is renamed to `<name>.unread`.
 */
import { closeSync, existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { openRegular } from "../../base/system/file.ts";
import { beginFile, replaceFile, writePieces } from "./write-file.ts";

export interface StateSchema<T> {
  /** In bytes. A larger file counts as damaged. */
  readonly sizeMax: number;
  /** Spaces for each level, in a file that operators may read. */
  readonly indent?: number;
  /** A background write adds spaces, as room to grow: on a full disk it overwrites the file in place. */
  readonly isPadded?: boolean;
  /** Gets any JSON value, and may throw. It ignores unknown keys. */
  readonly parse: (document: unknown) => Parsed<T>;
}

export interface Parsed<T> {
  /** Null if nothing can be used. */
  readonly value: T | null;
  /** Why all or a part of the file cannot be used. */
  readonly problem: string | null;
  /** The document without its invalid rows, if it has valid ones too. */
  readonly repaired?: object;
}

export interface ReadStatus {
  readonly problem: string | null;
  /** False if there is no problem, or if the problem is a system error (S3). */
  readonly isDamaged: boolean;
}

export interface StateRead<T> extends ReadStatus {
  /** Null if there is no file, or nothing of it can be used. */
  readonly value: T | null;
}

export interface StateFile<T> {
  /** Reads the file, and sets it aside if it is damaged. Only for the thread that owns the file. */
  read(folder: string): StateRead<T>;
  /** Reads the file from another thread. A damaged file is left to its owner. */
  peek(folder: string): T | null;
  /** Returns when the file is on disk. Throws errors of the file system. */
  write(folder: string, document: object): void;
  /**
   * Does not block the thread, and does not force the file to disk. Resolves with its size. One call
   * at a time.
   */
  writeInBackground(folder: string, document: object): Promise<number>;
  /** Also removes versions that were set aside. */
  remove(folder: string): void;
}

/**
 * Padding is a quarter of the content, but at least this many bytes: one block of most file
 * systems.
 */
const PADDING_SIZE_MIN = 4096;

/** Paths whose last read failed with a system error (S3). */
const unreadPaths = new Set<string>();

export function defineStateFile<T>(name: string, schema: StateSchema<T>): StateFile<T> {
  const encode = (document: object): Buffer =>
    Buffer.from(`${JSON.stringify(document, null, schema.indent)}\n`);

  return {
    read(folder) {
      const path = join(folder, name);
      const { value, problem, isDamaged, repaired } = loadAndParse(path, schema);
      if (problem !== null && !isDamaged) unreadPaths.add(path);
      else unreadPaths.delete(path);
      if (!isDamaged) return { value, problem, isDamaged };

      let outcome = `the file was renamed to ${name}.damaged`;
      try {
        setAside(path, repaired && encode(repaired));
      } catch (error) {
        outcome = `the file could not be renamed: ${reasonOf(error)}`;
      }
      return { value, problem: `${problem}; ${outcome}`, isDamaged };
    },
    peek: (folder) => loadAndParse(join(folder, name), schema).value,
    write(folder, document) {
      const path = join(folder, name);
      preserveUnread(path);
      writePieces(path, [encode(document)]);
    },
    async writeInBackground(folder, document) {
      const path = join(folder, name);
      preserveUnread(path);

      const content = encode(document);
      if (schema.isPadded) return await writePadded(path, content);
      await replaceFile(path, 0o600, (handle) => handle.writeFile(content));
      return content.length;
    },
    remove(folder) {
      for (const ending of ["", ".damaged", ".unread"]) {
        rmSync(join(folder, name + ending), { force: true });
      }
    },
  };
}

/**
 * Parses the array under the key `listKey` of a document, and keeps the valid rows. `parseRow`
 * returns null for an invalid one. `noun` names the rows in the message.
 */
export function parseRows<Row>(
  document: unknown,
  listKey: string,
  parseRow: (row: Readonly<Record<string, unknown>>) => Row | null,
  noun = "rows",
): Parsed<readonly Row[]> {
  const rows = (document as Record<string, unknown> | null)?.[listKey];
  if (!Array.isArray(rows)) return { value: null, problem: `the file has no list of ${listKey}` };

  const parsed = rows.map((row) => parseRow(row ?? {}));
  const value = parsed.filter((row) => row !== null);
  if (value.length === rows.length) return { value, problem: null };

  const problem = `${rows.length - value.length} of ${rows.length} ${noun} are not valid`;
  if (value.length === 0) return { value, problem };
  const valid = rows.filter((_, i) => parsed[i] !== null);
  return { value, problem, repaired: { ...(document as object), [listKey]: valid } };
}

/** The part of a logger that this folder needs. */
export interface StateLog {
  error(details: { readonly reason: string }, message: string): void;
}

export function logReadProblem(
  log: StateLog,
  name: string,
  { problem, isDamaged }: ReadStatus,
): void {
  if (problem === null) return;
  const state = isDamaged ? "is damaged" : "could not be read";
  log.error({ reason: problem }, `${name} of the state folder ${state}`);
}

function loadAndParse<T>(path: string, { sizeMax, parse }: StateSchema<T>): Parsed<T> & ReadStatus {
  if (!existsSync(path)) return { value: null, problem: null, isDamaged: false };

  let octets: Uint8Array;
  try {
    octets = readUpTo(path, sizeMax);
  } catch (error) {
    const isSystemError = (error as NodeJS.ErrnoException).code !== undefined;
    return { value: null, problem: reasonOf(error), isDamaged: !isSystemError };
  }

  // `problem` names the step that is running, in case it throws.
  let problem = "the file is not complete JSON";
  try {
    const document: unknown = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(octets));
    problem = "the file has an unknown format";
    const parsed = parse(document);
    return { ...parsed, isDamaged: parsed.problem !== null };
  } catch {
    return { value: null, problem, isDamaged: true };
  }
}

/** Throws an error without a code for a file that is too large, or not a regular one. */
function readUpTo(path: string, sizeMax: number): Uint8Array {
  const fd = openRegular(path, ({ size }) => {
    if (size > sizeMax) throw new Error(`it has ${size} bytes, but the maximum is ${sizeMax}`);
  });
  try {
    return readFileSync(fd);
  } finally {
    closeSync(fd);
  }
}

/**
 * Renames a damaged file, and replaces it with its valid rows, if any (S2). Those are on disk
 * before the rename, so a full disk cannot lose them.
 */
function setAside(path: string, repaired: Uint8Array | undefined): void {
  const writer = repaired && beginFile(path);
  try {
    writer?.write(repaired!);
    writer?.finish();
    renameSync(path, `${path}.damaged`);
    writer?.commit();
  } finally {
    writer?.discard();
  }
}

/** Keeps a file that could not be read from being overwritten (S3). */
function preserveUnread(path: string): void {
  if (!unreadPaths.has(path)) return;
  if (existsSync(path)) renameSync(path, `${path}.unread`);
  unreadPaths.delete(path);
}

/**
 * Replaces the file with padded content. If that fails, as on a full disk, it overwrites the old
 * file in place, provided that the content fits.
 */
async function writePadded(path: string, content: Buffer): Promise<number> {
  const padded = (size: number): Buffer => Buffer.alloc(size, " ").fill(content, 0, content.length);
  try {
    const size = content.length + Math.max(PADDING_SIZE_MIN, content.length >> 2);
    await replaceFile(path, 0o600, (handle) => handle.writeFile(padded(size)));
    return size;
  } catch (error) {
    const { size } = await stat(path).catch(() => ({ size: 0 }));
    if (size < content.length) throw error;
    await writeFile(path, padded(size), { flag: "r+" });
    return size;
  }
}
