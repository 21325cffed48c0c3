// SPDX-License-Identifier: Apache-2.0
/** Reads the stamps of many files (src/base/system/file-stamp.ts), and compares stamps. */

import { readFileStamp } from "../../base/system/file-stamp.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import { readSavedStamp } from "../../state/store/saved-zones.ts";
import { isSavedZonePath } from "../../steering/resource/saved-path.ts";

/** Fewer files are not worth loading the addon. */
export const MANY_FILES = 32;

/**
 * Returns the stamp of each file. For many files the addon is used, which avoids a `Stats` object
 * for each.
 */
export function readFileStamps(files: readonly string[]): string[] {
  const nativeStamps = files.length < MANY_FILES ? undefined : currentAddon()?.stampFiles(files);
  // The addon gives "" for a path that it cannot examine, such as that of a saved secondary.
  return files.map((file, i) => nativeStamps?.[i] || readZoneStamp(file));
}

/** Returns the same files with the stamps that they have now. */
export const restampFiles = (files: readonly FileStamp[]): FileStamp[] =>
  files.map(({ file }) => ({ file, stamp: readZoneStamp(file) }));

/** Returns the stamp of a zone's file, or of the saved version of a secondary. */
function readZoneStamp(file: string): string {
  return isSavedZonePath(file) ? readSavedStamp(file) : readFileStamp(file);
}

/** A file and its stamp at the time of reading. `stamp` is "" if the file could not be read. */
export interface FileStamp {
  readonly file: string;
  readonly stamp: string;
  /**
   * The file ended with a newline, so the watcher suspects a later version without one of being
   * half written. Missing if that was not checked.
   */
  readonly endsLine?: boolean | undefined;
}

/** Enough for any file below a terabyte. `parseInt` stops at the "-" after a shorter size. */
const SIZE_DIGITS_MAX = 12;

/**
 * The size of the file in octets. A stamp is "mtime-size-ctime-inode". An empty one gives infinity,
 * so that an unreadable file never counts as small.
 */
export function sizeOfStamp(stamp: string): number {
  const sizeAt = stamp.indexOf("-") + 1;
  return sizeAt === 0
    ? Number.POSITIVE_INFINITY
    : Number.parseInt(stamp.slice(sizeAt, sizeAt + SIZE_DIGITS_MAX), 10);
}

export function inodeOf(stamp: string): string {
  return stamp.slice(stamp.lastIndexOf("-") + 1);
}
