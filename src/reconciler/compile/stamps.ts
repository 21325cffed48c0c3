// SPDX-License-Identifier: Apache-2.0
/** Makes and compares file stamps: short strings of metadata, which change when the file does. */
import { type BigIntStats, statSync } from "node:fs";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";

/**
 * Returns modification time, size, change time and inode, or "" if the file cannot be examined. The
 * change time cannot be set, so it reveals an edit after which the modification time was put back.
 */
export function readFileStamp(file: string): string {
  try {
    const stats = statSync(file, { bigint: true, throwIfNoEntry: false });
    return stats === undefined ? "" : stampText(stats);
  } catch {
    return "";
  }
}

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

/** Joined and not concatenated: a concatenated string keeps its parts, at five times the memory. */
export function stampText({ mtimeNs, size, ctimeNs, ino }: BigIntStats): string {
  return [mtimeNs, size, ctimeNs, ino].join("-");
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

/** Whether two stamps show the same file with the same text. The ctime is ignored, since a rename changes it. */
export function isSameText(a: string, b: string): boolean {
  const withoutChange = (stamp: string): string => stamp.replace(/-\d+(-\d+)$/, "$1");
  return withoutChange(a) === withoutChange(b);
}

/**
 * Whether a later stamp shows the same file (the same inode, its fourth part) with a greater size.
 */
export function hasGrown(before: string, after: string): boolean {
  return before.split("-")[3] === after.split("-")[3] && sizeOfStamp(after) > sizeOfStamp(before);
}
