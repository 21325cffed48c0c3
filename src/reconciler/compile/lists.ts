// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the lists beside the databases of a map: measured latencies, geofeeds, and where the users of
 * resolvers are.
 *
 * A list that is missing, empty or of another kind would move clients at once. So the server keeps a
 * copy of the last good version in its state folder and uses it instead, also after a restart. Single
 * lines that cannot be used are left out.
 */

import { existsSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { estimateList } from "../../base/system/budget/estimates.ts";
import { explainShortage } from "../../base/system/budget/room.ts";
import { readRegular, sizeOf } from "../../base/system/file.ts";
import { type FileBounds, isOutside } from "../../state/config/file-bounds.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { type FileStamp, stampOf } from "./zone.ts";

/** What was read of a list, and what was not. */
interface Skipped {
  readonly skipped: number;
  readonly firstSkipped: number;
  /** What is wrong with that line, if that is known. */
  readonly why?: string;
}

export interface ListKind<T> {
  readonly key: "MAP_LATENCY" | "MAP_RESOLVERS" | "MAP_GEOFEED";
  /** What lines without use lack. */
  readonly lack: string;
  readonly sizeMax: number;
  readonly read: (text: string) => T;
  /** Why a list must not replace the one before it; null if nothing speaks against it. */
  readonly problem: (list: T) => string | null;
  /** It is mostly downloaded from others. So its end may be missing, and none is better than one with a problem. */
  readonly isForeign?: true;
}

/** Where the last good version is. */
export interface SavedList {
  /** "": none is kept. */
  readonly file: string;
  /** Only a server writes it, and not a command beside it. */
  readonly writes: boolean;
}

export interface Found {
  readonly files: FileStamp[];
  readonly faults: Fault[];
  readonly bounds?: FileBounds | undefined;
}

/** The name of the last good version of a list. */
export function savedListFile(
  folder: string,
  list: "latency" | "resolvers" | "geofeed",
  map: string,
): string {
  return join(folder, `${list}-${map}.last`);
}

/** The list of a file, or its last good version; null without either. */
export function readList<T extends Skipped>(
  file: string,
  kind: ListKind<T>,
  saved: SavedList,
  { files, faults, bounds }: Found,
): T | null {
  if (file === "") {
    // It would stand for another list one day.
    if (saved.writes && saved.file !== "") rmSync(saved.file, { force: true });
    return null;
  }
  files.push({ file, stamp: stampOf(file) });
  const place = { file, line: 0, column: 0 };
  const shortage = explainShortage(estimateList(Math.min(sizeOf(file), kind.sizeMax)));
  const octets = shortage ?? readRegular(file, kind.sizeMax);
  const text = typeof octets === "string" ? "" : textOf(octets);
  const read = typeof octets === "string" ? null : kind.read(text);
  // The reason why a line was skipped quotes that line.
  const list = read && isOutside(bounds, file) ? { ...read, why: "" } : read;
  const problem = typeof octets === "string" ? octets : problemIn(text, list!, kind, saved.file);
  if (problem === null) {
    const failure = saved.writes ? keep(saved.file, octets as Uint8Array) : null;
    if (failure !== null) {
      const detail = `the list is used, but its fallback copy cannot be saved: ${failure}`;
      faults.push(fault(kind.key, place, detail));
    }
  } else {
    const before = saved.file === "" ? "" : readRegular(saved.file, kind.sizeMax);
    // An earlier release may have accepted this very list, and then its copy is no better.
    if (typeof before !== "string" && textOf(before) !== text) {
      const day = statSync(saved.file).mtime.toISOString().slice(0, 10);
      faults.push(
        fault(
          "MAP_LIST_REFUSED",
          place,
          `${problem}; the last good version, of ${day}, is used instead`,
        ),
      );
      return kind.read(textOf(before));
    }
    const key = list === null ? "MAP_LIST_REFUSED" : kind.key;
    faults.push(fault(key, place, problem));
  }
  faults.push(...skippedFaults(file, kind, list));
  return problem !== null && kind.isForeign ? null : list;
}

/** Why a list must not replace the one before it; null if nothing speaks against it. */
export function problemIn<T extends Skipped>(
  text: string,
  list: T,
  { problem, isForeign }: ListKind<T>,
  fileBefore: string,
): string | null {
  const { skipped, firstSkipped, why = "" } = list;
  let lines = text.endsWith("\n") ? 0 : 1;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) lines += 1;
  if (2 * skipped > lines) {
    return `most of its lines cannot be used; line ${firstSkipped}${why === "" ? "" : `: ${why}`}`;
  }
  return problem(list) ?? (isForeign ? cutIn(text, fileBefore) : null);
}

/** The last line needs no line end, unless the version before had one and was longer. */
function cutIn(text: string, savedFile: string): string | null {
  const before = savedFile === "" || /[\r\n]$/.test(text) ? "" : readRegular(savedFile);
  const earlier = typeof before === "string" ? "" : textOf(before);
  const isCut = /[\r\n]$/.test(earlier) && text.length < earlier.length;
  return isCut
    ? "it seems to be truncated: it has become shorter, and its last line has no line end"
    : null;
}

/** A warning if there are lines without use. */
function skippedFaults<T extends Skipped>(
  file: string,
  { key, lack }: ListKind<T>,
  list: T | null,
): readonly Fault[] {
  const { skipped, firstSkipped: line, why = "" } = list ?? { skipped: 0, firstSkipped: 0 };
  if (skipped === 0) return [];
  const first = `the first is line ${line}`;
  const detail =
    why === ""
      ? `${skipped} lines have no ${lack}, ${first}`
      : `lines left out: ${skipped}; ${first}: ${why}`;
  return [fault(key, { file, line, column: 0 }, detail)];
}

/** Its time says since when it is good, so equal octets are not written again. */
function keep(file: string, octets: Uint8Array): string | null {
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
