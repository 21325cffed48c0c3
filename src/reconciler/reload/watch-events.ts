// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the events of the operating system for a watcher. An event notes its file and schedules a
 * check. Only a single rename is reported at once. The invariants and terms are those of watch.ts.
 */

import { join } from "node:path";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { inodeOf } from "../compile/stamps.ts";
import { QUIET_MS } from "./half-written.ts";
import { AWAITED, type Known, readKnown, type WatchState } from "./watch-state.ts";
import { QUIET_RENAME_MS } from "./watch-timers.ts";

const WRITTEN_MAX = 1000;

/** A report that does not examine the folders keeps their changed members for a later one. */
const KEEP_MEMBERS = true;

/**
 * Handles an event of the operating system. Writes have their own timer, so however frequent they
 * are, they delay no rename.
 */
export function onEvent(
  state: WatchState,
  place: string,
  event: "rename" | "change",
  name: string | null,
): void {
  const path = name === null ? null : join(place, name);
  if (path !== null && !state.files.has(path) && state.isOwn(path)) return;

  const isMember = event === "rename" && state.folderNames.has(place);
  if (path === null) state.events.note(null);
  else if (isMember) state.events.note(path);
  else state.events.note();

  // A write to an unrelated file is ignored. A rename, or an event without a name, may have made
  // such a file relevant, so none counts as unrelated any more (W6).
  if (event === "change" && path !== null) {
    if (state.unrelated.has(path)) return;
    if (state.unwatchedWrites.size < WRITTEN_MAX && !state.files.has(path))
      state.unwatchedWrites.add(path);
  } else if (path === null || !state.isOwn(path)) state.unrelated.clear();

  const needsFullCheck =
    path === null || (state.touched?.size ?? 0) > state.files.size + WRITTEN_MAX;
  if (needsFullCheck) state.touched = null;
  else state.touched?.add(path);

  const isWriteInPlace = event !== "rename" && path !== null;
  if (!isWriteInPlace) {
    state.timers.soon();
    if (path !== null) reportLoneRename(state, path);
    return;
  }
  if (state.written.size < WRITTEN_MAX || state.written.has(path))
    state.written.set(path, performance.now());
  state.timers.within(QUIET_MS);
}

/**
 * Reports a file in use at once, if it was renamed into place and no other was just before (W5).
 */
function reportLoneRename(state: WatchState, file: string): void {
  const now = performance.now();
  const known = state.files.get(file);
  if (known === undefined || !isInUse(state, file, known) || now - state.aloneAt < QUIET_RENAME_MS)
    return;

  const stamp = readFileStamp(file);
  const isRenamedIntoPlace =
    stamp !== "" && inodeOf(stamp) !== inodeOf(known.stamp) && !state.written.has(file);
  if (!isRenamedIntoPlace) return;

  state.aloneAt = now;
  state.pending.delete(file);
  state.files.set(file, readKnown(file, stamp, false));
  state.onChange([file], state.events.take(KEEP_MEMBERS));
}

/** Whether the file is in use: a job has read it, and it is no folder. */
const isInUse = ({ unread, folderNames }: WatchState, file: string, { stamp }: Known): boolean =>
  stamp !== AWAITED && !unread.has(file) && !folderNames.has(file);
