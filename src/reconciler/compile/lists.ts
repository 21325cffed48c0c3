// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the lists beside the databases of a map: measured latencies, geofeeds (RFC 8805), and where
 * the users of resolvers are. A "problem" is a reason to refuse a whole list.
 *
 * A list that is missing, empty or of another kind would move clients at once. So the server keeps a
 * copy of the last good version in its state folder and uses it instead, also after a restart. Single
 * lines that cannot be used are left out.
 */

import { existsSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { decodeText, textOf } from "../../base/common/text.ts";
import { estimateList } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { readRegular, sizeOf } from "../../base/system/file.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { type FileBounds, isOutside } from "../../state/config/file-bounds.ts";
import { writePieces } from "../../state/files/write-file.ts";
import type { FileStamp } from "./stamps.ts";

interface SkippedLines {
  readonly skipped: number;
  readonly firstSkipped: number;
  /** What is wrong with that line, if that is known. */
  readonly why?: string;
}

export interface ListKind<T> {
  /** The key of its warnings. */
  readonly key: "MAP_LATENCY" | "MAP_RESOLVERS" | "MAP_GEOFEED";
  /** The fields that an unusable line lacks, as words for the warning. */
  readonly lack: string;
  /** The largest file, in octets. */
  readonly sizeMax: number;
  readonly read: (text: string) => T;
  /** Returns the reason why the list must not replace the previous one, or null. */
  readonly problem: (list: T) => string | null;
  /**
   * The list is usually downloaded from a third party. It is checked for truncation, and is not
   * used at all if it has a problem.
   */
  readonly isForeign?: true;
}

export interface SavedList {
  /** Empty if no copy is kept. */
  readonly file: string;
  /** True for a server. A command that runs beside it must not write the copy. */
  readonly writes: boolean;
}

export interface MapFindings {
  readonly files: FileStamp[];
  readonly faults: Fault[];
  /** The lines of a file outside these folders are not quoted in faults. */
  readonly bounds?: FileBounds | undefined;
}

export type ListName = "latency" | "resolvers" | "geofeed";

export function savedListFile(folder: string, list: ListName, map: string): string {
  return join(folder, `${list}-${map}.last`);
}

/**
 * Reads a list from `file`, which is "" if the map has none. A good list is used, and saved as the
 * last good version. For a list with a problem, the last good version is used. If there is none,
 * the list is used in spite of its problem, with a warning. But the result is null if it is
 * unreadable, or comes from a third party (`isForeign`).
 */
export function readList<T extends SkippedLines>(
  file: string,
  kind: ListKind<T>,
  saved: SavedList,
  { files, faults, bounds }: MapFindings,
): T | null {
  if (file === "") {
    // The copy is deleted, or it would later be taken for the last good version of another list.
    if (saved.writes && saved.file !== "") rmSync(saved.file, { force: true });
    return null;
  }

  files.push({ file, stamp: readFileStamp(file) });
  const place = { file, line: 0, column: 0 };
  const { octets, text, list, problem } = examineList(file, kind, saved.file, bounds);

  if (problem === null) {
    const failure = saved.writes ? saveLastGood(saved.file, octets!) : null;
    if (failure !== null) {
      const detail = `the list is used, but its fallback copy cannot be saved: ${failure}`;
      faults.push(fault(kind.key, place, detail));
    }
  } else {
    const fallback = readFallback(saved.file, kind.sizeMax, text);
    if (fallback !== null) {
      const detail = `${problem}; the last good version, of ${fallback.day}, is used instead`;
      faults.push(fault("MAP_LIST_REFUSED", place, detail));
      return kind.read(fallback.text);
    }

    const key = list === null ? "MAP_LIST_REFUSED" : kind.key;
    faults.push(fault(key, place, problem));
  }

  if (list === null) return null;
  faults.push(...warnOfSkippedLines(file, kind, list));
  return problem !== null && kind.isForeign ? null : list;
}

/** Reads and parses a list, and finds its problem, if any. `octets` and `list` are null if it cannot be read. */
function examineList<T extends SkippedLines>(
  file: string,
  kind: ListKind<T>,
  savedFile: string,
  bounds: FileBounds | undefined,
) {
  const shortage = explainShortage(estimateList(Math.min(sizeOf(file), kind.sizeMax)));
  // A string in place of the octets is the reason why the file was not read.
  const octets = shortage ?? readRegular(file, kind.sizeMax);
  if (typeof octets === "string") return { octets: null, text: "", list: null, problem: octets };

  const text = decodeText(octets);
  if (typeof text !== "string") return { octets: null, text: "", list: null, problem: text.reason };

  const parsed = kind.read(text);
  // `why` quotes the skipped line, so it is withheld for a file outside the bounds.
  const list: T = isOutside(bounds, file) ? { ...parsed, why: "" } : parsed;
  return { octets, text, list, problem: findListProblem(text, list, kind, savedFile) };
}

/** Reads the last good version of a list, with the day on which it was saved. Null if there is no usable one. */
function readFallback(savedFile: string, sizeMax: number, refusedText: string) {
  // A string means that there is no copy, or that it cannot be read.
  const octets = savedFile === "" ? "" : readRegular(savedFile, sizeMax);
  if (typeof octets === "string") return null;

  // A copy of the refused list is no better.
  const text = textOf(octets);
  if (text === refusedText) return null;
  return { text, day: statSync(savedFile).mtime.toISOString().slice(0, 10) };
}

/**
 * Returns the reason why the list must not replace the previous one, or null. `savedFile` has the
 * last good version, and is "" if there is none.
 */
export function findListProblem<T extends SkippedLines>(
  text: string,
  list: T,
  { problem, isForeign }: ListKind<T>,
  savedFile: string,
): string | null {
  const { skipped, firstSkipped, why = "" } = list;
  if (2 * skipped > countLines(text)) {
    return `most of its lines cannot be used; line ${firstSkipped}${why === "" ? "" : `: ${why}`}`;
  }
  return problem(list) ?? (isForeign ? findTruncation(text, savedFile) : null);
}

/**
 * Detects a truncated download: the last line has no line end, while the saved version had one and
 * was longer.
 */
function findTruncation(text: string, savedFile: string): string | null {
  if (savedFile === "" || endsLine(text)) return null;

  const savedOctets = readRegular(savedFile);
  const savedText = typeof savedOctets === "string" ? "" : textOf(savedOctets);
  const isCut = endsLine(savedText) && text.length < savedText.length;
  return isCut
    ? "it seems to be truncated: it has become shorter, and its last line has no line end"
    : null;
}

function countLines(text: string): number {
  let lines = text.endsWith("\n") ? 0 : 1;
  for (let offset = text.indexOf("\n"); offset >= 0; offset = text.indexOf("\n", offset + 1))
    lines += 1;
  return lines;
}

function endsLine(text: string): boolean {
  return /[\r\n]$/.test(text);
}

function warnOfSkippedLines<T extends SkippedLines>(
  file: string,
  { key, lack }: ListKind<T>,
  { skipped, firstSkipped: line, why = "" }: T,
): readonly Fault[] {
  if (skipped === 0) return [];

  const first = `the first is line ${line}`;
  const detail =
    why === ""
      ? `${skipped} lines have no ${lack}, ${first}`
      : `lines left out: ${skipped}; ${first}: ${why}`;
  return [fault(key, { file, line, column: 0 }, detail)];
}

/**
 * Saves the last good version, and returns the reason if that fails. Equal content is not written
 * again, because the file's time shows since when the version is good.
 */
function saveLastGood(file: string, octets: Uint8Array): string | null {
  if (file === "") return null;

  try {
    const before = existsSync(file) ? readRegular(file) : "";
    if (typeof before !== "string" && Buffer.compare(before, octets) === 0) return null;
    writePieces(file, [octets]);
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}
