// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which changes by API the author of a zone file has seen. A file that lacks a change has
 * removed it only if its author has seen it. Otherwise the file is merely older, and the change
 * stays.
 *
 * A new file is judged by its serial and its export line (export-line.ts). The row `files` keeps
 * that result for the last files of a zone, so a file means the same when a rollback brings it into
 * force again.
 */

import { assert } from "../../../base/common/assert.ts";
import { serialNewer } from "../../../dns/zone/serial.ts";
import type { StoreReader } from "../../store/reader.ts";
import { baseOf, type RRsetRow, type ZoneHead } from "../../store/zone-rows.ts";
import { shortDigest } from "./export-line.ts";

export const FILES_KEY = "files";
/** One for each revision that a cluster keeps, and one for revision 0. */
const FILES_MAX = 101;

/**
 * A remembered change of one RRset. Either a file has contained it ("taken it up"), or it came
 * after such a change and no file has had it yet.
 */
export interface Taken {
  /**
   * The new RRset, with its base: the digest of the RRset before the change. `baseOf(row)` is the
   * digest of the new one.
   */
  readonly row: RRsetRow;
  /** The serial that is written in the first file that had the change. Null: no file has had it yet. */
  readonly serial: number | null;
  /** The version of the store that this first file had seen. */
  readonly version?: number | undefined;
  /** The serial of the file before that one. Null if there was none, and missing if it is unknown. */
  readonly replaced?: number | null | undefined;
  /**
   * That first file agrees with the change without having seen it: it came with a rollback, or was staged earlier.
   *
   * Example: revision 1 has `www A .1` and revision 2 has `.2`. The API sets `.1`, and a rollback to revision 1 takes
   * that up by chance. Back at revision 2, `.1` is still served, even if both files have the same serial.
   */
  readonly isChance?: boolean | undefined;
  /**
   * A later file has taken the change back, so a serial that falls by accident does not restore it.
   *
   * Example: the file has serial 1. The API adds `app`, an export with serial 10 takes it up, and an edit removes it.
   * A file with serial 5 does not bring `app` back. One with serial 1 is from before the export, and does.
   */
  readonly isUndone?: boolean | undefined;
  /**
   * The file in force is older than the change, which is served from the store again.
   *
   * Example: the API adds `app`, an export with serial 10 takes it up, and the file with serial 1 returns. An edit
   * of that old file may have serial 11. It has still not seen `app`, which stays.
   */
  readonly isAhead?: boolean | undefined;
  /**
   * Only on the last change that is ahead: `baseOf` the row that the merge gave, if it differs from `row`. Null if
   * the merge gave no row.
   *
   * Example: the older file has another TTL, which the merged row gets. Without `result` that TTL would look like a
   * change by API when the export returns.
   */
  readonly result?: string | null | undefined;
}

/**
 * Asserts that the flags of a list that a merge has just made are consistent. `isChance` may come
 * with any of the other flags.
 */
export function assertLegalFlags(taken: readonly Taken[]): void {
  for (const [i, { isAhead, isUndone, result }] of taken.entries()) {
    if (isAhead) {
      assert(!isUndone, "a change that is ahead is not undone");
      assert(result === undefined || i === taken.length - 1, "only the last change has a result");
    } else {
      assert(!taken[i - 1]?.isAhead, "changes that are ahead come last");
      assert(result === undefined, "only a change that is ahead has a result");
    }
  }
}

/** A file that has been in force. */
export interface KnownFile {
  readonly digest: string;
  /** The version of the store when the file was exported, or first came into force. */
  readonly version: number;
  /**
   * The store versions of the remembered changes that this file has not seen. They were ahead of it
   * while it was in force.
   */
  readonly lacks: readonly number[];
}

/** The clues to the age of a zone file. */
export interface FileOrigin {
  /** The serial that is written in the file; null for a zone without a file. */
  readonly serial: number | null;
  /** Set if this very file has been in force before. */
  readonly known: KnownFile | undefined;
  /** The store version in its export line, if it comes from an export of this store. */
  readonly exportedAt: number | undefined;
}

/**
 * Whether the author of the file has seen the change. `fileDigest` is `baseOf` the RRset in the
 * file. The clues are tried in turn: versions of the store if the file is known, then the serials,
 * and for a change that is ahead also the export line and equal content.
 */
export function hasSeen(file: FileOrigin, change: Taken, fileDigest: string): boolean {
  const { serial, known, exportedAt = 0 } = file;
  const { version = Number.POSITIVE_INFINITY, replaced } = change;
  // A zone without a file has seen nothing, and nobody has seen a change that no file has had.
  if (serial === null || change.serial === null) return false;

  // A file that was in force before is judged by the version of the store that it had seen.
  if (known !== undefined && change.version !== undefined) {
    // The change was taken up no later than this file first came: the file has seen it, unless it
    // is recorded as lacking it.
    if (version <= known.version) return !known.lacks.includes(version);
    if (change.isChance) return baseOf(change.row) === fileDigest;
    // The change was taken up later, so the file is older and has not seen it. Only with the same
    // serial is that uncertain: an edit that takes the change back reproduces an earlier file too.
    if (serial !== change.serial) return false;
  }

  // A rollback took the change up by chance. Now the file that this rollback replaced returns, and
  // still has the base of the change, so it has not seen it. `isFromBefore`: the serial is at most
  // that of the file before the uptake.
  const isFromBefore = typeof replaced === "number" && !serialNewer(serial, replaced);
  const isReplacedFile = isFromBefore && serial !== change.serial && change.row.base === fileDigest;
  if (change.isChance && isReplacedFile) return false;

  // A serial below that of the uptake means an older file, which has not seen the change. But a
  // serial may also fall by accident, which must not bring back what was removed. So an undone
  // change counts as seen, unless the file is from before the uptake.
  if (serialNewer(change.serial, serial)) return change.isUndone === true && !isFromBefore;

  // With the same or a higher serial, the file has seen the change. For a change that is ahead that
  // proves nothing, since an edit of the older file raises the serial too. The file must then be an
  // export that is late enough, or contain the change.
  return !change.isAhead || version <= exportedAt || baseOf(change.row) === fileDigest;
}

/**
 * Returns a test for the changes of an RRset that was added and deleted again before all known
 * files, so that no rollback needs them. The test is false for all until the list of files is full,
 * since a revision may still have an older file.
 */
export function createLongGoneTest(
  files: readonly KnownFile[],
): (changes: readonly Taken[]) => boolean {
  const oldest = files.length < FILES_MAX ? 0 : Math.min(...files.map(({ version }) => version));
  return (changes) =>
    changes[0]?.row.base === "" &&
    changes.at(-1)!.row.rdatas.length === 0 &&
    changes.every(({ version = oldest, isAhead }) => version < oldest && !isAhead);
}

function readStoredFiles(reader: StoreReader, scope: string): KnownFile[] {
  const value = reader.get({ scope, key: FILES_KEY })?.value;
  const list: [string, number, ...number[]][] = value
    ? JSON.parse(Buffer.from(value).toString())
    : [];
  return list.map(([digest, version, ...lacks]) => ({ digest, version, lacks }));
}

/**
 * Whether the zone's current file is recorded in the row `files`. The first file is not.
 */
export function hasKnownFile(reader: StoreReader, scope: string, { file }: ZoneHead): boolean {
  return file !== null && readStoredFiles(reader, scope)[0]?.digest === shortDigest(file.digest);
}

/**
 * Returns the files that have been in force, latest first. The first one is the file that the rows
 * belong to.
 */
export function readKnownFiles(reader: StoreReader, scope: string, head: ZoneHead): KnownFile[] {
  if (head.file === null) return [];
  const files = readStoredFiles(reader, scope);
  const digest = shortDigest(head.file.digest);
  if (files[0]?.digest === digest) return files;
  // The current file is not recorded. It has seen the store as it was just before its rebase.
  return withFile(files, { digest, version: head.fileVersion - 1, lacks: [] });
}

/** Puts a file at the front of the list, and drops the oldest beyond FILES_MAX. */
export function withFile(files: readonly KnownFile[], file: KnownFile): KnownFile[] {
  return [file, ...files.filter(({ digest }) => digest !== file.digest)].slice(0, FILES_MAX);
}

export const encodeKnownFiles = (files: readonly KnownFile[]): string =>
  JSON.stringify(files.map(({ digest, version, lacks }) => [digest, version, ...lacks]));
