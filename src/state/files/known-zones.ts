// SPDX-License-Identifier: Apache-2.0
/**
 * Records from which files each zone of the saved table was compiled, so that a start compiles only
 * the zones that have changed since. The file `zones.known` has a header line, and then lines of
 * JSON: the columns of up to some thousand zones, or the row of one.
 *
 * Invariants
 *   K1  A row is valid if the table has the zone's digest, its files have the recorded stamps, and
 *       the same program would compile it. So it does not matter whether this file or the table is
 *       newer.
 *       For the same reason a changed zone is only appended, and rows can be used as they are read.
 *   K2  It is a cache: reading ends where the file is damaged, and the other zones are compiled.
 */
import { closeSync, readSync } from "node:fs";
import { appendFile, constants } from "node:fs/promises";
import { join } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { openRegular } from "../../base/system/file.ts";
import { replaceFile } from "./write-file.ts";

export const KNOWN_ZONES_NAME = "zones.known";

const FORMAT = 3;
/** The bytes that are read at once: a few thousand rows. */
const READ_SIZE = 256 * 1024;
/** A row can be large: a zone may have 4,096 files, and a thousand warnings. */
const ROW_SIZE_MAX = 64 * 1024 * 1024;
/** The rows that are written at once. They take the thread a few milliseconds. */
const SLICE_ROWS = 2000;

/** Identifies the version of a file that was read. */
interface Stamp {
  readonly file: string;
  /** A text that changes when the file does. */
  readonly stamp: string;
  /** Whether its last octet ended a line; missing if that was not checked. */
  readonly endsLine?: boolean | undefined;
}

export interface KnownZone {
  readonly apex: string;
  /**
   * 53 bits of the digest of the zone's header in the table, which covers all of the zone's data.
   */
  readonly digest: number;
  /** The other inputs of its compilation: its options, and how it is steered. */
  readonly settings: string;
  /** The zone's own file has the name "". */
  readonly files: readonly Stamp[];
  readonly owners: number;
  readonly faults: readonly Fault[];
}

/** Zones that have one file and no faults. Each column has an entry for each. */
export interface KnownColumns {
  readonly apexes: readonly string[];
  readonly digests: readonly number[];
  readonly settings: readonly string[];
  readonly stamps: readonly string[];
  readonly endsLine: readonly boolean[];
  readonly owners: readonly number[];
}

/** Writes the rows without blocking the thread. Rejects with errors of the file system. */
export async function writeKnownZones(
  stateFolder: string,
  program: string,
  zones: Iterable<KnownZone>,
  columns: Iterable<KnownColumns> = [],
): Promise<void> {
  // The file is only a cache, so it is not synced. Whatever a power failure damages is ignored when
  // it is read (K2).
  await replaceFile(join(stateFolder, KNOWN_ZONES_NAME), 0o600, async (handle) => {
    await handle.appendFile(`${JSON.stringify({ format: FORMAT, program })}\n`);
    for (const line of columns) await handle.appendFile(`${JSON.stringify(line)}\n`);

    let lines: string[] = [];
    for (const zone of zones) {
      lines.push(formatRow(zone));
      if (lines.length < SLICE_ROWS) continue;
      await handle.appendFile(`${lines.join("\n")}\n`);
      lines = [];
    }
    if (lines.length > 0) await handle.appendFile(`${lines.join("\n")}\n`);
  });
}

/** Adds rows to a file that `writeKnownZones` has written; false if that fails. */
export async function appendKnownZones(
  stateFolder: string,
  zones: readonly KnownZone[],
): Promise<boolean> {
  const text = zones.map((zone) => `${formatRow(zone)}\n`).join("");
  // Without O_CREAT, so that no file without a header line is made.
  const flag = constants.O_WRONLY | constants.O_APPEND;
  return appendFile(join(stateFolder, KNOWN_ZONES_NAME), text, { flag }).then(
    () => true,
    () => false,
  );
}

/** Rows are arrays, because the field names of objects would double the size of the file. */
type Row = [
  apex: string,
  digest: number,
  settings: string,
  owners: number,
  faults: readonly Fault[],
  ...files: [file: string, stamp: string, endsLine: boolean | null][],
];

function formatRow({ apex, digest, settings, owners, faults, files }: KnownZone): string {
  const row: Row = [apex, digest, settings, owners, faults];
  for (const { file, stamp, endsLine = null } of files) row.push([file, stamp, endsLine]);
  return JSON.stringify(row);
}

/** Throws if the line is damaged. */
function parseLine(line: string): KnownZone | KnownZone[] {
  const parsed: Row | KnownColumns = JSON.parse(line);
  if (Array.isArray(parsed)) return decodeRow(parsed);

  const { apexes, digests, settings, owners, stamps, endsLine } = parsed;
  return apexes.map((apex, i) =>
    decodeRow([
      apex,
      digests[i]!,
      settings[i]!,
      owners[i]!,
      NO_FAULTS,
      ["", stamps[i]!, endsLine[i]!],
    ]),
  );
}

const NO_FAULTS: readonly Fault[] = [];

function decodeRow([apex, digest, settings, owners, faults, ...stamps]: Row): KnownZone {
  const files = stamps.map(([file, stamp, ends]) => ({ file, stamp, endsLine: ends ?? undefined }));

  const isValid =
    typeof apex === "string" &&
    Number.isSafeInteger(owners) &&
    Array.isArray(faults) &&
    files.every(({ file }) => typeof file === "string");
  if (!isValid) throw new Error("the file has a damaged row");
  return { apex, digest, settings, owners, faults, files };
}

/**
 * Yields the rows in batches that take a few milliseconds each. Yields nothing if the file was
 * written by another `program`.
 */
export function* readKnownZones(
  stateFolder: string,
  program: string,
): Generator<readonly KnownZone[]> {
  try {
    let isFirst = true;
    for (const lines of readLines(join(stateFolder, KNOWN_ZONES_NAME))) {
      if (isFirst && lines.shift() !== JSON.stringify({ format: FORMAT, program })) return;
      isFirst = false;
      yield lines.flatMap(parseLine);
    }
  } catch {
    // The file is only a cache, so reading ends at the first damage (K2).
  }
}

function* readLines(file: string): Generator<string[]> {
  const fd = openRegular(file);
  try {
    const decoder = new TextDecoder();
    const octets = new Uint8Array(READ_SIZE);
    let partialLine = "";
    for (
      let size = readSync(fd, octets);
      size > 0 && partialLine.length < ROW_SIZE_MAX;
      size = readSync(fd, octets)
    ) {
      const lines = decoder.decode(octets.subarray(0, size), { stream: true }).split("\n");
      // A read may end inside a line. That part waits for the next read.
      lines[0] = partialLine + lines[0];
      partialLine = lines.pop()!;
      if (lines.length > 0) yield lines;
    }
  } finally {
    closeSync(fd);
  }
}
