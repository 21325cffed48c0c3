// SPDX-License-Identifier: Apache-2.0
/**
 * The saved table of a running server. A small change is appended to the file as an increment
 * (src/serving/table/increment.ts); otherwise the file is replaced (save-table.ts).
 *
 * Invariants
 *   T1  An increment is appended only to the file as it was left here. After a failure, or if somebody
 *       has removed or replaced the file, the whole table is saved.
 *   T2  Increments take at most half the size of the image. So a start reads little more than the
 *       table, and each octet of a change causes at most two more in whole saves.
 */
import type { BigIntStats } from "node:fs";
import { constants, open } from "node:fs/promises";
import { sha256 } from "../../../base/system/digest.ts";
import { DIGEST_SIZE } from "../../../serving/table/digest.ts";
import type { ImageOutline } from "../../../serving/table/image.ts";
import { buildIncrement } from "../../../serving/table/increment.ts";
import type { Publisher } from "../publisher.ts";
import { saveTable } from "./save-table.ts";
import { memoriesOf } from "./saved.ts";
import { createUnsaved, unsavedChange } from "./unsaved.ts";

/** Only one call at a time. Times are UNIX time in seconds. */
export interface TableFile {
  /** Appends what has changed. Gives the octets written; 0 if the whole table has to be saved instead. */
  append(inForceSecs: number): Promise<number>;
  /** Gives the octets written; 0 without a table. Rejects with the system's error. */
  replace(savedAtSecs: number): Promise<number>;
  hasIncrements(): boolean;
}

/** The end of the file, as it was left. */
interface End {
  readonly stamp: string;
  readonly outline: ImageOutline;
  readonly digest: Uint8Array;
  /** Octets that may still be appended. */
  readonly room: number;
}

/** A small table has room for this many octets of increments, in spite of T2. */
const ROOM_MIN = 1024 * 1024;
/** Each increment counts as at least so many octets, which bounds their number. */
const COUNTED_SIZE_MIN = 16 * 1024;

export function createTableFile(file: string, publisher: Publisher): TableFile {
  let end: End | null = null;
  let hasIncrements = false;
  return {
    hasIncrements: () => hasIncrements,
    async append(savedAtSecs) {
      const before = end;
      end = null;
      const next = before && takeIncrement(publisher, savedAtSecs, before);
      if (before === null || next === null) return 0;
      const { octets, outline } = next;
      const room = before.room - Math.max(octets.length, COUNTED_SIZE_MIN);
      // The whole save that follows a failure reports its reason.
      const stamp = room < 0 ? null : await appendTo(file, before.stamp, octets).catch(() => null);
      if (stamp === null) return 0;
      end = { stamp, outline, digest: octets.slice(-DIGEST_SIZE), room };
      hasIncrements = true;
      return octets.length;
    },
    async replace(savedAtSecs) {
      end = null;
      publisher.unsaved = createUnsaved(false);
      const saved = await saveTable(file, publisher, savedAtSecs);
      if (saved === null) return 0;
      const { octets, outline, digest, stats } = saved;
      end = { stamp: stampOf(stats), outline, digest, room: Math.max(ROOM_MIN, octets / 2) };
      hasIncrements = false;
      return octets;
    },
  };
}

/** Copied in one turn, so no publication comes in between and no hold is needed. */
function takeIncrement(
  publisher: Publisher,
  savedAtSecs: number,
  before: End,
): { readonly octets: Uint8Array; readonly outline: ImageOutline } | null {
  const change = unsavedChange(publisher.unsaved, before.outline);
  if (change === null) return null;
  publisher.unsaved = createUnsaved(false);
  const { ranges, ...sizes } = change;
  const outline = { ...sizes, root: publisher.image.directory!.ref };
  const increment = { ...outline, savedAtSecs, ranges };
  const memories = memoriesOf(publisher.memory);
  return { octets: buildIncrement(increment, memories, before.digest, sha256), outline };
}

/** Gives the new stamp; null if the file does not have the old one. */
async function appendTo(file: string, stamp: string, octets: Uint8Array): Promise<string | null> {
  const handle = await open(file, constants.O_WRONLY | constants.O_APPEND);
  try {
    if (stampOf(await handle.stat({ bigint: true })) !== stamp) return null;
    await handle.appendFile(octets);
    await handle.datasync();
    return stampOf(await handle.stat({ bigint: true }));
  } finally {
    await handle.close();
  }
}

/** Without the time of the last change of the inode, which a link of the history changes. */
function stampOf({ ino, size, mtimeNs }: BigIntStats): string {
  return `${ino} ${size} ${mtimeNs}`;
}
