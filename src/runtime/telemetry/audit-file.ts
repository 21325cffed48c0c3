// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and searches the audit log, which has one line of JSON for each change, in files of the
 * state folder.
 *
 * Why not the server log: its destination and level are the operator's choice, and it holds much
 * else. The audit log is complete, and can be shown without knowing where logs go.
 *
 * The log has four series of files, which are rotated separately and read as one: changes, changes
 * by callers with limited rights, changes forwarded by followers, and refused requests. In a single
 * series, any caller could push the operators' changes out by sending enough requests.
 *
 * Invariants
 *   D1  A file is only appended to. Full files are rotated: they get a number, and the file with
 *       the highest number is deleted.
 *   D2  A line that was cut off by a crash is skipped. Other lines stay readable.
 *   D3  The id of an entry is `0-` and a stamp, which is written with it. Stamps grow across all
 *       series, also if the clock is set back.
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
import type { AuditDocument } from "../../state/documents/documents.ts";
import { boundEntry } from "./audit-entry.ts";

/** Which entries of the audit log are wanted; src/app/api/routes.ts describes the keys. */
export interface AuditQuery {
  /** The id of an entry: only older ones are wanted. */
  readonly before?: string | undefined;
  /** The id of an entry: only newer ones are wanted. */
  readonly after?: string | undefined;
  readonly who?: string | undefined;
  readonly result?: "done" | "failed" | undefined;
  /** Words that must all occur in the entry. */
  readonly find?: string | undefined;
}

export interface AuditFile {
  /** Throws errors of the file system. */
  append(entry: AuditDocument): void;
  /**
   * Returns the latest `limit` matching entries, oldest first. It reads from the end, and yields
   * after each line.
   */
  last(limit: number, query?: AuditQuery): Generator<void, readonly AuditDocument[]>;
}

export interface AuditBounds {
  /** Octets of one file. */
  readonly sizeMax: number;
  /** Full files that are kept beside the one in use, in each series. */
  readonly oldMax: number;
}

export const AUDIT_NAME = "audit.jsonl";
const SERIES_NAMES = {
  changes: AUDIT_NAME,
  limited: "audit-limited.jsonl",
  forwarded: "audit-forwarded.jsonl",
  refused: "audit-refused.jsonl",
} as const;
export type AuditSeries = keyof typeof SERIES_NAMES;

/** Room for some hundred thousand entries in each series. */
const BOUNDS: AuditBounds = { sizeMax: 4 * 1024 * 1024, oldMax: 9 };
/** A stamp is the time in these units, which gives it the 15 digits that an id may have. */
export const STAMPS_PER_MS = 100;
export const STAMP_PREFIX = "0-";

const LINE_END = 10;

/**
 * `limited` marks a caller with restricted rights or a low role, and any of its failed requests
 * counts as refused. An operator's change with a status of 500 or more does not: it may be stored,
 * but not yet served.
 */
export function chooseSeries({ status, limited, follower }: AuditDocument): AuditSeries {
  if (status >= 400 && (status < 500 || limited)) return "refused";
  if (limited) return "limited";
  return follower === undefined ? "changes" : "forwarded";
}

export function openAuditFile(folder: string, bounds: AuditBounds = BOUNDS): AuditFile {
  const open = (series: AuditSeries) => openSeries(folder, SERIES_NAMES[series], bounds);
  const series = {
    changes: open("changes"),
    limited: open("limited"),
    forwarded: open("forwarded"),
    refused: open("refused"),
  };
  const readAll = () => mergeSeries(Object.values(series).map(({ files }) => readSeries(files)));
  // The last stamp given out. It is read from the files at the first append.
  let stamp: number | undefined;

  return {
    append(entry) {
      if (stamp === undefined) {
        const [newest] = readAll();
        stamp = newest?.stamp ?? 0;
      }
      stamp = Math.max(stamp + 1, Date.now() * STAMPS_PER_MS);

      const line = JSON.stringify({ ...boundEntry(entry), id: STAMP_PREFIX + stamp });
      series[chooseSeries(entry)].append(line);
    },
    *last(limit, query = {}) {
      const { before, after } = query;
      const entries: AuditDocument[] = [];
      let hasBegun = before === undefined;

      // Newest first: entries are skipped until `before` is passed, and collected until `after` is
      // reached.
      for (const stored of readAll()) {
        if (after !== undefined && isReached(stored, after)) break;

        hasBegun ||= isReached(stored, before!);
        const { entry } = stored;
        if (hasBegun && entry.id !== before && matchesQuery(entry, query)) entries.push(entry);
        if (entries.length === limit) break;
        yield;
      }
      return entries.reverse();
    },
  };
}

/** `files` are the paths of the series, the newest first. */
function openSeries(folder: string, name: string, { sizeMax, oldMax }: AuditBounds) {
  // audit.jsonl, audit.1.jsonl, audit.2.jsonl and so on.
  const files = Array.from({ length: oldMax + 1 }, (_, age) =>
    join(folder, age === 0 ? name : name.replace(".", `.${age}.`)),
  );
  const current = files[0]!;

  const rotate = (): void => {
    rmSync(files[oldMax]!, { force: true });
    for (let age = oldMax - 1; age >= 0; age -= 1) {
      const isThere = statSync(files[age]!, { throwIfNoEntry: false }) !== undefined;
      if (isThere) renameSync(files[age]!, files[age + 1]!);
    }
  };

  // True after this process has completely written a line, so that the file need not be checked.
  let endsWithNewline = false;
  const append = (line: string): void => {
    const { size } = statSync(current, { throwIfNoEntry: false }) ?? { size: 0 };
    if (size >= sizeMax) rotate();
    // A previous process may have left an incomplete line (D2).
    else if (!endsWithNewline && size > 0 && readFileSync(current).at(-1) !== LINE_END) {
      appendFileSync(current, "\n");
    }

    endsWithNewline = false;
    appendFileSync(current, `${line}\n`, { mode: 0o600 });
    endsWithNewline = true;
  };
  return { files, append };
}

interface StoredEntry {
  /** With its id. */
  readonly entry: AuditDocument;
  readonly stamp: number;
}

export const readStamp = (id: string | undefined): number | null =>
  id?.startsWith(STAMP_PREFIX) ? Number(id.slice(STAMP_PREFIX.length)) : null;

/** Whether reading backwards has reached or passed this id, whose entry may have been deleted. */
function isReached({ entry, stamp }: StoredEntry, id: string): boolean {
  return entry.id === id || stamp < (readStamp(id) ?? Number.NEGATIVE_INFINITY);
}

function matchesQuery(entry: AuditDocument, { who, result, find = "" }: AuditQuery): boolean {
  // Also match the verified name in brackets, so that a caller cannot hide its token behind a
  // claimed name.
  if (who !== undefined && entry.who !== who && !entry.who.endsWith(` (${who})`)) return false;
  if (result !== undefined && entry.status >= 400 !== (result === "failed")) return false;
  if (find === "") return true;

  const { from, follower = "", operation, parameters = {}, detail } = entry;
  const text = [entry.who, from, follower, operation, ...Object.values(parameters), detail]
    .join(" ")
    .toLowerCase();
  return find
    .toLowerCase()
    .split(" ")
    .every((word) => text.includes(word));
}

/** The entries of all series, the newest first. */
function* mergeSeries(readers: readonly Generator<StoredEntry, void>[]): Generator<StoredEntry> {
  try {
    const heads = readers.map((reader) => reader.next().value);
    for (;;) {
      const stamps = heads.map((head) => head?.stamp ?? Number.NEGATIVE_INFINITY);
      const newest = stamps.indexOf(Math.max(...stamps));
      const head = heads[newest];
      if (!head) return;

      yield head;
      heads[newest] = readers[newest]!.next().value;
    }
  } finally {
    for (const reader of readers) reader.return();
  }
}

/** The newest first. */
function* readSeries(files: readonly string[]): Generator<StoredEntry, void> {
  /** After a rotation during the reading, the same file appears again under the next name. */
  const seen = new Set<bigint>();
  for (const file of files) {
    const fd = tryOpenFile(file);
    if (fd === null) continue;
    try {
      const { ino, size } = fstatSync(fd, { bigint: true });
      if (seen.has(ino)) continue;
      seen.add(ino);

      for (const line of readLinesBackwards(fd, Number(size))) {
        const stored = parseLine(line);
        if (stored !== null) yield stored;
      }
    } finally {
      closeSync(fd);
    }
  }
}

function parseLine(line: string): StoredEntry | null {
  try {
    const entry: AuditDocument = JSON.parse(line);
    const stamp = readStamp(entry.id);
    return stamp === null ? null : { entry, stamp };
  } catch {
    return null;
  }
}

function tryOpenFile(file: string): number | null {
  try {
    return statSync(file).isFile() ? openSync(file, "r") : null;
  } catch {
    return null;
  }
}

const PIECE_SIZE = 16 * 1024;

function* readLinesBackwards(fd: number, end: number): Generator<string> {
  /** The part of a line whose beginning is not read yet. */
  let rest = Buffer.alloc(0);
  for (let offset = end; offset > 0; ) {
    const piece = Buffer.alloc(Math.min(offset, Math.max(PIECE_SIZE, rest.length)));
    offset -= piece.length;
    readSync(fd, piece, 0, piece.length, offset);
    rest = Buffer.concat([piece, rest]);
    for (let i = rest.lastIndexOf(LINE_END); i >= 0; i = rest.lastIndexOf(LINE_END)) {
      if (i + 1 < rest.length) yield rest.toString("utf8", i + 1);
      rest = rest.subarray(0, i);
    }
  }
  if (rest.length > 0) yield rest.toString();
}
