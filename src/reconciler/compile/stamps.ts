// SPDX-License-Identifier: Apache-2.0
/** Stamps: short texts that change when their file does. */
import { type BigIntStats, statSync } from "node:fs";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";

/**
 * Modification time, size, time of change, inode; "" if the file cannot be examined. The time of
 * change cannot be set: it tells of an edit after which the modification time was put back.
 */
export function stampOf(file: string): string {
  try {
    const found = statSync(file, { bigint: true, throwIfNoEntry: false });
    return found === undefined ? "" : stampText(found);
  } catch {
    return "";
  }
}

/** Fewer files are not worth loading the addon. */
export const MANY_FILES = 32;

/** The stamp of each file. The addon saves the objects that Node.js makes for each. */
export function stampsOf(files: readonly string[]): string[] {
  const known = files.length < MANY_FILES ? undefined : currentAddon()?.stampFiles(files);
  return files.map((file, i) => known?.[i] || stampOf(file));
}

/** Joined and not concatenated: a concatenated string keeps its parts, at five times the memory. */
export function stampText({ mtimeNs, size, ctimeNs, ino }: BigIntStats): string {
  return [mtimeNs, size, ctimeNs, ino].join("-");
}
