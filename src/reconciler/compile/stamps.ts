// SPDX-License-Identifier: Apache-2.0
/** Makes file stamps: short strings from a file's metadata, which change when the file does. */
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
