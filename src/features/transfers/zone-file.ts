// SPDX-License-Identifier: Apache-2.0
/**
 * Appends differences to the file of a large secondary zone (format: src/dns/zone/appended.ts).
 *
 * Invariants
 *   F1  A difference is appended only if the file still has the size and modification time of the
 *       last write. So none follows the remains of a failed write, or goes into a file that another
 *       program has written.
 *   F2  The differences take at most half the size of the zone text before them. So a start reads
 *       little more than the zone, and each octet of a change causes at most two more octets in
 *       rewrites of the whole file.
 */
import {
  appendFileSync,
  closeSync,
  constants,
  fdatasyncSync,
  fstatSync,
  openSync,
  statSync,
} from "node:fs";
import { sha256 } from "../../base/system/digest.ts";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { APPENDABLE_SIZE_MIN, type Difference, differenceText } from "../../dns/zone/appended.ts";
import type { AppendableFile } from "../../state/files/saved-zone.ts";

const DIFFERENCES_SHARE_MAX = 1 / 2;

/**
 * Notes the size and time of a file that has just been written as a whole. Returns null if it is
 * missing, or too small for differences.
 */
export function statAppendableFile(path: string): AppendableFile | null {
  try {
    const { size, mtimeMs } = statSync(path);
    return size < APPENDABLE_SIZE_MIN ? null : { size, modifiedMs: mtimeMs, base: null };
  } catch {
    return null;
  }
}

/**
 * Appends a difference durably, and returns the new size and time of the file. Returns null if the
 * zone has to be written as a whole.
 */
export function appendDifference(
  path: string,
  { size, modifiedMs, base }: AppendableFile,
  difference: Difference,
): AppendableFile | null {
  const text = differenceText(difference, size, sha256);
  const end = size + text.length;
  const endMax = Math.min(FILE_SIZE_MAX, (base?.size ?? size) * (1 + DIFFERENCES_SHARE_MAX));
  if (!(end <= endMax)) return null;

  try {
    const fd = openSync(path, constants.O_WRONLY | constants.O_APPEND);
    try {
      const before = fstatSync(fd);
      if (before.size !== size || before.mtimeMs !== modifiedMs) return null;

      appendFileSync(fd, text);
      fdatasyncSync(fd);
      const after = fstatSync(fd);
      return after.size === end ? { size: end, modifiedMs: after.mtimeMs, base } : null;
    } finally {
      closeSync(fd);
    }
  } catch {
    // The caller then writes the whole zone, which reports the reason if it fails too.
    return null;
  }
}
