// SPDX-License-Identifier: Apache-2.0
/** Reads the stamps of many files (src/base/system/file-stamp.ts), and compares stamps. */

import { readFileStamp } from "../../base/system/file-stamp.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";

/** Fewer files are not worth loading the addon. */
export const MANY_FILES = 32;

/**
 * Returns the stamp of each file. For many files the addon is used, which avoids a `Stats` object
 * for each.
 */
export function readFileStamps(files: readonly string[]): string[] {
  const nativeStamps = files.length < MANY_FILES ? undefined : currentAddon()?.stampFiles(files);
  return files.map((file, i) => nativeStamps?.[i] || readFileStamp(file));
}

/** A file and its stamp at the time of reading. `stamp` is "" if the file could not be read. */
export interface FileStamp {
  readonly file: string;
  readonly stamp: string;
  /** Its last octet ended a line; missing if that was not checked. */
  readonly endsLine?: boolean | undefined;
}

/**
 * The size of the file in octets; infinity for an empty stamp. A stamp is "mtime-size-ctime-inode".
 */
export function sizeOfStamp(stamp: string): number {
  const sizeAt = stamp.indexOf("-") + 1;
  return sizeAt === 0
    ? Number.POSITIVE_INFINITY
    : Number.parseInt(stamp.slice(sizeAt, sizeAt + 12), 10);
}

export function inodeOf(stamp: string): string {
  return stamp.slice(stamp.lastIndexOf("-") + 1);
}

/** Whether two stamps show the same file with the same text. The ctime is ignored, since a rename changes it. */
export function isSameText(a: string, b: string): boolean {
  const withoutChange = (stamp: string): string => stamp.replace(/-\d+(-\d+)$/, "$1");
  return withoutChange(a) === withoutChange(b);
}

/**
 * Whether a later stamp shows the same file (the same inode) with a greater size.
 */
export function hasGrown(before: string, after: string): boolean {
  return inodeOf(before) === inodeOf(after) && sizeOfStamp(after) > sizeOfStamp(before);
}
