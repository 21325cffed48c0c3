// SPDX-License-Identifier: Apache-2.0
/**
 * Decides how long a changed file is held back, because its writer may not have finished. The
 * invariants and terms are those of watch.ts.
 */

import { dirname } from "node:path";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { inodeOf, sizeOfStamp } from "../compile/stamps.ts";
import { endsLine, type Known, type WatchState } from "./watch-state.ts";

/**
 * How long a file that is written in place must stay unchanged (W2). A copy from a slow disk or a
 * network pauses for less.
 */
export const QUIET_MS = 500;

/**
 * How long a file that looks cut off must stay unchanged (W3). It may also be whole: records are
 * removed, and some editors leave out the last line end.
 */
export const CUT_MS = 5000;

/**
 * How long to wait before a changed file is reported; zero if it is complete. A deleted file, or
 * one that was renamed into place, is complete (W1). One that is written in place must be quiet for
 * QUIET_MS (W2), or for CUT_MS if it was seen shorter or has lost its last line end (W3).
 */
export function computeWaitMs(
  state: WatchState,
  file: string,
  known: Known,
  stamp: string,
  now: number,
): number {
  if (stamp === "") return 0;
  if (state.zoneFolders.has(file)) return waitForMember(state, file, now);

  const isSameInode = inodeOf(stamp) === inodeOf(known.stamp);
  const writtenAt = state.written.get(file);
  if (!isSameInode && writtenAt === undefined) return 0;

  // The quiet time begins when this stamp was first seen, or at the last write if that is later.
  const before = state.pending.get(file);
  const seenAt = before?.stamp === stamp ? before.since : (writtenAt ?? now);
  const since = Math.max(seenAt, writtenAt ?? 0);
  // A script that has begun the file anew may still be appending when it passes the old size.
  const wasShorter =
    isSameInode && (before?.wasShorter === true || sizeOfStamp(stamp) < sizeOfStamp(known.stamp));
  state.pending.set(file, { stamp, since, wasShorter });

  const quietMs = now - since;
  if (quietMs < QUIET_MS) return QUIET_MS - quietMs;
  const isCut = quietMs < CUT_MS && (wasShorter || (known.endsLine && !endsLine(file)));
  return isCut ? CUT_MS - quietMs : 0;
}

/** A folder is held back too, so that a new member is not read while it is half written. */
function waitForMember({ files, written }: WatchState, folder: string, now: number): number {
  let wait = 0;
  for (const [path, writtenAt] of written) {
    const wasThere = (files.get(path)?.stamp ?? "") !== "";
    const isNewMember = dirname(path) === folder && !wasThere;
    if (!isNewMember || now - writtenAt >= QUIET_MS) continue;
    // A temporary file that was renamed since then is gone, and needs no wait.
    if (readFileStamp(path) !== "") wait = Math.max(wait, QUIET_MS - (now - writtenAt));
  }
  return wait;
}
