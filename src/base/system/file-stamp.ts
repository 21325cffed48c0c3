// SPDX-License-Identifier: Apache-2.0
/** Makes file stamps: short strings of metadata, which change when the file does. */
import { type BigIntStats, statSync } from "node:fs";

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

/** Joined and not concatenated: a concatenated string keeps its parts, at five times the memory. */
export function stampText({ mtimeNs, size, ctimeNs, ino }: BigIntStats): string {
  return [mtimeNs, size, ctimeNs, ino].join("-");
}
