// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the saved table of a running server up to date. A small change is appended to the file as
 * an increment (src/serving/table/increment.ts). Otherwise the file is replaced by a new image of
 * the whole table (save-table.ts).
 *
 * Invariants
 *   T1  An increment is appended only to the file as it was left here. After a failure, or if somebody
 *       has removed or replaced the file, the whole table is saved.
 *   T2  Increments take at most half the size of the image. So a start reads little more than the
 *       table, and each octet of a change causes at most two more in whole saves.
 */
import {
  appendFileSync,
  type BigIntStats,
  closeSync,
  constants,
  fdatasync,
  fstatSync,
  openSync,
} from "node:fs";
import { promisify } from "node:util";
import { sha256 } from "../../../base/system/digest.ts";
import { DIGEST_SIZE } from "../../../serving/table/digest.ts";
import type { ImageOutline } from "../../../serving/table/image.ts";
import { buildIncrement } from "../../../serving/table/increment.ts";
import type { Publisher } from "../publisher.ts";
import { saveTable } from "./save-table.ts";
import { viewTableMemories } from "./saved.ts";
import { createUnsaved, describeUnsavedChange } from "./unsaved.ts";

/** Only one call at a time. Times are UNIX time in seconds. */
export interface TableFile {
  /**
   * Appends the unsaved changes, which came into force at `inForceSecs`. Returns the octets
   * written, or 0 if the whole table must be saved instead. Without `isSynced` they are in the
   * file, but may not be on the disk yet.
   */
  append(inForceSecs: number, isSynced?: boolean): Promise<number>;
  /**
   * Saves the whole table. Returns the octets written, or 0 if there is no table. Rejects with the
   * system's error.
   */
  replace(savedAtSecs: number): Promise<number>;
  /** Whether anything was appended since the last whole save. */
  hasIncrements(): boolean;
}

/** The state of the file after the last write. */
interface FileState {
  /** Identifies the file and its version, to detect a change by another program (T1). */
  readonly stamp: string;
  /** The root and the sizes of the table that the file holds. */
  readonly outline: ImageOutline;
  /** The digest of the image, or of the last increment. The next increment is chained to it. */
  readonly digest: Uint8Array;
  /** Octets that may still be appended. */
  readonly room: number;
}

/**
 * A small table may have this many octets of increments, although that exceeds half its size (T2).
 */
const ROOM_MIN = 1024 * 1024;
/** Each increment counts as at least so many octets, which bounds their number. */
const COUNTED_SIZE_MIN = 16 * 1024;

export function createTableFile(file: string, publisher: Publisher): TableFile {
  // Null before the first whole save, during a write, and after a failed one. Nothing can be
  // appended then (T1).
  let fileState: FileState | null = null;
  let hasIncrements = false;

  return {
    hasIncrements: () => hasIncrements,
    async append(savedAtSecs, isSynced = true) {
      const before = fileState;
      fileState = null;
      const increment = before && takeIncrement(publisher, savedAtSecs, before);
      if (before === null || increment === null) return 0;

      const { octets, outline } = increment;
      const room = before.room - Math.max(octets.length, COUNTED_SIZE_MIN);
      // The whole save that follows a failure reports its reason.
      const stamp =
        room < 0
          ? null
          : await appendIfUnchanged(file, before.stamp, octets, isSynced).catch(() => null);
      if (stamp === null) return 0;

      fileState = { stamp, outline, digest: octets.slice(-DIGEST_SIZE), room };
      hasIncrements = true;
      return octets.length;
    },
    async replace(savedAtSecs) {
      fileState = null;
      // Starts an empty list of changes. Those made during the save go into the next increment.
      publisher.unsaved = createUnsaved(false);
      const saved = await saveTable(file, publisher, savedAtSecs);
      if (saved === null) return 0;

      const { octets, outline, digest, stats } = saved;
      fileState = {
        stamp: stampFromStats(stats),
        outline,
        digest,
        room: Math.max(ROOM_MIN, octets / 2),
      };
      hasIncrements = false;
      return octets;
    },
  };
}

/**
 * Builds an increment from the unsaved changes; null if they are too large. It runs synchronously,
 * so no publication intervenes and no hold is needed.
 */
function takeIncrement(
  publisher: Publisher,
  savedAtSecs: number,
  before: FileState,
): { readonly octets: Uint8Array; readonly outline: ImageOutline } | null {
  const change = describeUnsavedChange(publisher.unsaved, before.outline);
  if (change === null) return null;

  publisher.unsaved = createUnsaved(false);
  const { ranges, ...sizes } = change;
  const outline = { ...sizes, root: publisher.image.directory!.ref };
  const increment = { ...outline, savedAtSecs, ranges };
  const memories = viewTableMemories(publisher.memory);
  return { octets: buildIncrement(increment, memories, before.digest, sha256), outline };
}

/**
 * Appends only if the file still has `stamp`. Returns the new stamp, or null. Only the sync waits for
 * the disk. The other calls take less time than handing them to another thread.
 */
async function appendIfUnchanged(
  file: string,
  stamp: string,
  octets: Uint8Array,
  isSynced: boolean,
): Promise<string | null> {
  const fd = openSync(file, constants.O_WRONLY | constants.O_APPEND | constants.O_NONBLOCK);
  try {
    if (stampFromStats(fstatSync(fd, { bigint: true })) !== stamp) return null;
    appendFileSync(fd, octets);
    if (isSynced) await promisify(fdatasync)(fd);
    return stampFromStats(fstatSync(fd, { bigint: true }));
  } finally {
    closeSync(fd);
  }
}

/** Leaves out ctime, which changes when history.ts links to the file. */
function stampFromStats({ ino, size, mtimeNs }: BigIntStats): string {
  return `${ino} ${size} ${mtimeNs}`;
}
