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

/** The most written paths that are remembered, so that a busy folder cannot fill the memory. */
const WRITTEN_MAX = 1000;

/** A report that does not examine the folders keeps their changed members for a later one. */
const KEEP_MEMBERS = true;

export function onEvent(
  state: WatchState,
  folder: string,
  event: "rename" | "change",
  name: string | null,
): void {
  if (name === null) {
    onUnnamedEvent(state);
    return;
  }

  const path = join(folder, name);
  // `isOwn` is true for the files that the server writes itself, at each refresh of a secondary zone.
  if (!state.files.has(path) && state.isOwn(path)) return;
  if (event === "rename") onRename(state, folder, path);
  else onWrite(state, path);
}

/** Any file may have changed. */
function onUnnamedEvent(state: WatchState): void {
  state.events.note(null);
  state.unrelated.clear();
  state.touched = null;
  state.timers.soon();
}

function onRename(state: WatchState, folder: string, path: string): void {
  if (state.zoneFolders.has(folder)) state.events.note(path);
  else state.events.note();
  // Writes to `unrelated` files are ignored (W6), but a watched link may now point to one of them.
  if (!state.isOwn(path)) state.unrelated.clear();

  noteTouched(state, path);
  state.timers.soon();
  reportLoneRename(state, path);
}

function onWrite(state: WatchState, path: string): void {
  const { files, unwatchedWrites, written } = state;
  // This only counts the event, because the kernel may drop some in a flood.
  state.events.note();
  if (state.unrelated.has(path)) return;
  if (unwatchedWrites.size < WRITTEN_MAX && !files.has(path)) unwatchedWrites.add(path);

  noteTouched(state, path);
  if (written.size < WRITTEN_MAX || written.has(path)) written.set(path, performance.now());
  // Writes have their own timer, so however frequent they are, they delay no rename.
  state.timers.within(QUIET_MS);
}

/** With too many paths `touched` becomes null, so the next check examines all files. */
function noteTouched(state: WatchState, path: string): void {
  if (state.touched === null) return;
  if (state.touched.size > state.files.size + WRITTEN_MAX) state.touched = null;
  else state.touched.add(path);
}

/** Reports a file in use at once, if it was renamed into place and no other was just before (W5). */
function reportLoneRename(state: WatchState, file: string): void {
  const now = performance.now();
  const known = state.files.get(file);
  if (known === undefined || !isInUse(state, file, known)) return;
  if (now - state.loneRenameAt < QUIET_RENAME_MS) return;

  const stamp = readFileStamp(file);
  const isRenamedIntoPlace =
    stamp !== "" && inodeOf(stamp) !== inodeOf(known.stamp) && !state.written.has(file);
  if (!isRenamedIntoPlace) return;

  state.loneRenameAt = now;
  state.pending.delete(file);
  state.files.set(file, readKnown(file, stamp, false));
  state.onChange([file], state.events.take(KEEP_MEMBERS));
}

/** Whether the file is in use: a job has read it, and it is no folder. */
const isInUse = ({ unread, zoneFolders }: WatchState, file: string, { stamp }: Known): boolean =>
  stamp !== AWAITED && !unread.has(file) && !zoneFolders.has(file);
