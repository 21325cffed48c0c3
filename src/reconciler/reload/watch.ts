// SPDX-License-Identifier: Apache-2.0
/**
 * Watches files and folders, and reports each change once the file has come to rest. Events of
 * the operating system trigger a check, which compares stamps (modification time, size, change time
 * and inode) with the known ones. A missing file has the stamp "". A "careful" check holds back
 * files that may be half written. A "full" check covers all files, and a "sweep" is its first pass
 * in the background. A "job" compiles a zone or a map, and reports the stamps of the files that it
 * has read. The "members" of a folder are the files in it.
 *
 * Folders are watched and not files: a file that is replaced by a rename takes its own watch with
 * it. From time to time all stamps are compared, which finds changes without an event, such as on
 * network file systems. watch-events.ts handles the events, and watch-checks.ts compares the stamps.
 *
 * Invariants
 *   W1  A file that was renamed into place (another inode, no write seen) is complete. It is
 *       reported when its folder has not changed for QUIET_RENAME_MS, so that changes that belong
 *       together arrive together.
 *   W2  A file that is written in place is reported when its modification time and size have not
 *       changed for QUIET_MS, since several programs may append to it in turn. If a writer only
 *       pauses, the reading fails and is repeated (src/base/system/writers.ts).
 *   W3  It must rest for CUT_MS instead if its last line is incomplete, or if it has been shorter than
 *       the known version: a script that writes by `>` and then `>>` closes the file in between.
 *   W4  `check` reports everything that differs, without waiting.
 *   W5  A file that is in use and was renamed into place does not wait for W1, if there was no
 *       other such file within QUIET_RENAME_MS: a single edit is served at once, and a thousand
 *       edits arrive together.
 *   W6  After an event with a file name only that file is examined, not ten thousand others. All
 *       files are examined only if the name may stand for others (a link, a folder, an unknown
 *       file). If nothing has changed then, as after a write to a log beside the configuration,
 *       that name is ignored from then on; the regular comparison goes on.
 *   W7  A file that a job is about to read gets its stamp from that job, so that it is not opened
 *       twice. If it changes before that, it counts as changed.
 *   W8  Each report includes the members of folders that may have been added or removed
 *       (folder-events.ts).
 *   W9  The configuration is read before it can be watched. What changes in between counts as changed.
 *   W10 If there are very many files, all of them are first compared in the background (sweep.ts), and
 *       the check looks at those that have differed.
 *   W11 In the folder of received zones, events for unwatched files are ignored, because each
 *       refresh writes timers there.
 */

import { dirname, sep } from "node:path";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { createFolderWatch } from "../../base/system/folder-watch.ts";
import { CLOCK_LAG_MS } from "../../base/system/writers.ts";
import { StampRows, type ZoneColumns } from "../compile/stamp-rows.ts";
import { type FileStamp, inodeOf } from "../compile/stamps.ts";
import { createFolderEvents } from "./folder-events.ts";
import { checkLateStamps, checkOnRequest, checkOnTimer } from "./watch-checks.ts";
import { onEvent } from "./watch-events.ts";
import {
  AWAITED,
  AWAITED_FILE,
  changeTimeOf,
  type OnChange,
  readKnown,
  type WatchState,
} from "./watch-state.ts";
import { createTimers } from "./watch-timers.ts";
import { WatchedFiles } from "./watched-files.ts";

export interface Watcher {
  /**
   * Replaces the set of watched files. `folders` are watched for added and removed members. A new
   * file that comes with a stamp has been read, and counts as changed if its stamp differs by now.
   * Only files that were read are reported at once (W5). The first call may pass the sorted `members`
   * of the folders, which are then AWAITED.
   */
  setFiles(
    files: readonly FileStamp[],
    folders: readonly string[],
    members?: readonly string[],
  ): void;
  /**
   * Like `setFiles`, but keeps the other files. Its cost depends only on the files that are added.
   */
  addFiles(files: readonly FileStamp[]): void;
  /** The same for the files of these zones. */
  addColumns(columns: ZoneColumns): void;
  /**
   * Reports those of these watched files or folders that have changed since `readAt`, a UNIX time
   * in milliseconds (W9).
   */
  recheck(files: readonly string[], readAt: number): void;
  /** Checks now; for SIGHUP. */
  check(): void;
  /** Whether that check still waits for a background sweep (W10). */
  isChecking(): boolean;
  close(): void;
}

/** The slow poll may take this part of the time at most: with very many files it comes less often. */
const POLL_SHARE_MAX = 1 / 100;

/** What the poll is assumed to take for each file until it was measured. Milliseconds. */
const STAMP_MS = 0.003;

/**
 * Calls `onChange` with the files whose stamps have changed. A folder counts as changed when
 * members are added or removed. Unless it is `active`, the watcher checks only on request. `isOwn`
 * returns true for the paths that the server writes itself, those of received zones (W11).
 */
export function createWatcher(
  onChange: OnChange,
  active = true,
  isOwn: (path: string) => boolean = () => false,
): Watcher {
  const pollMs = (): number =>
    Math.max(state.wholeMs, state.files.size * STAMP_MS) / POLL_SHARE_MAX;
  const timers = createTimers(active, (isSlow) => checkOnTimer(state, isSlow), pollMs);
  const state: WatchState = {
    onChange,
    events: createFolderEvents(),
    active,
    isOwn,
    timers,
    files: new WatchedFiles(),
    pending: new Map(),
    awaitingStamp: new Set(),
    written: new Map(),
    folderNames: new Set(),
    touched: new Set(),
    unread: new Set(),
    unwatchedWrites: new Set(),
    unrelated: new Set(),
    aloneAt: Number.NEGATIVE_INFINITY,
    sweeping: Promise.resolve(),
    nextSweep: null,
    wholeMs: 0,
    requests: 0,
    isClosed: false,
  };

  // A "place" is a watched folder. Any member may have changed if its watch has ended, or if the
  // folder has changed before its watch began.
  const onGap = (place: string, hasEnded: boolean): void => {
    if (!state.folderNames.has(place)) return;
    if (hasEnded || readFileStamp(place) !== state.files.get(place)?.stamp) state.events.note(null);
  };
  const places = createFolderWatch(
    active,
    (place, event, name) => onEvent(state, place, event, name),
    onGap,
  );
  const addFiles = (list: readonly FileStamp[]): void => {
    for (const stamp of list) addFile(state, stamp);
    places.add(listParentFolders(list));
    checkLateStamps(state, list);
  };

  return {
    setFiles(list, folders, members) {
      if (state.files.size > 0)
        retain(state, new Set([...list.map((stamp) => stamp.file), ...folders]));
      if (members) state.files.members = new StampRows(members, AWAITED);
      state.unrelated.clear();
      state.folderNames = new Set(folders);
      for (const file of folders) {
        if (!state.files.has(file))
          state.files.set(file, readKnown(file, readFileStamp(file), true));
      }
      addFiles(list);
      places.retain(new Set([...listParentFolders(list), ...folders]));
      places.add(folders);
    },
    addFiles,
    addColumns: (columns) => addFiles(stampAwaitedMembers(state, columns)),
    recheck: (files, readAt) => recheck(state, files, readAt),
    check: () => void checkOnRequest(state),
    isChecking: () => state.requests > 0,
    close() {
      state.isClosed = true;
      timers.close();
      places.close();
    },
  };
}

/** Gives the awaited members their stamps (W7). Returns the other files, and those that a check waits for. */
function stampAwaitedMembers(
  { files: { members }, awaitingStamp }: WatchState,
  { zones, stamps, endsLine }: ZoneColumns,
): readonly FileStamp[] {
  const others: FileStamp[] = [];
  zones.forEach(({ file }, i) => {
    const row = awaitingStamp.size === 0 ? members.rowOf(file) : -1;
    if (members.stampAt(row) === AWAITED) members.put(row, stamps[i]!, endsLine[i]!);
    else others.push({ file, stamp: stamps[i]!, endsLine: endsLine[i] });
  });
  return others;
}

/**
 * Marks the files that have changed since they were read, so that the next check reports them (W9).
 */
function recheck(state: WatchState, files: readonly string[], readAt: number): void {
  for (const file of files) {
    const known = state.files.get(file);
    if (known === undefined) continue;
    const mayBeNewer = changeTimeOf(known.stamp) >= readAt - CLOCK_LAG_MS;
    if (!mayBeNewer) continue;

    // The made-up stamp differs from any real one. It keeps the inode, so that an unfinished writer
    // is still waited for (W2).
    state.files.set(file, { ...known, stamp: `unread-${inodeOf(known.stamp)}` });
    if (state.folderNames.has(file)) state.events.note(null);
    state.touched?.add(file);
    state.timers.soon();
  }
}

function retain(
  { files, pending, awaitingStamp, unread }: WatchState,
  wanted: ReadonlySet<string>,
): void {
  for (const names of [files, pending, awaitingStamp, unread]) {
    for (const file of names.keys()) if (!wanted.has(file)) names.delete(file);
  }
}

/**
 * Adds one file to the watched ones. `reported.stamp` is AWAITED if a job is about to read the
 * file, "" if there is no stamp, and otherwise the stamp that a job has seen. A file that has a
 * real stamp already keeps it.
 */
function addFile(state: WatchState, reported: FileStamp): void {
  const { file, stamp } = reported;
  const { files } = state;
  const before = files.get(file);
  // A newly watched file may be one whose writes were ignored, or a link to one, so none is ignored
  // any more (W6).
  if (
    before === undefined &&
    state.unrelated.size + state.unwatchedWrites.size > 0 &&
    !state.isOwn(file)
  ) {
    for (const names of [state.unrelated, state.unwatchedWrites]) names.clear();
  }

  if (stamp === AWAITED) {
    if (before !== undefined) return;
    // Without events, only a real stamp can reveal a repair while the job is running.
    files.set(file, state.active ? AWAITED_FILE : readKnown(file, readFileStamp(file), false));
    return;
  }

  if (stamp === "") state.unread.add(file);
  else state.unread.delete(file);
  // The awaited job has reported all that is needed, so the file is not opened again (W7).
  if (before?.stamp === AWAITED && stamp !== "" && reported.endsLine !== undefined) {
    files.set(file, reported);
    return;
  }

  if (before !== undefined && before.stamp !== AWAITED) return;
  const known = readKnown(file, readFileStamp(file), false);
  // Without a stamp from a job there is nothing to compare: "" for a new file only means that none
  // is known. From an awaited job, "" means that there was no file. A file whose stamp differs from
  // the reported one keeps that one, so that the next check finds the change.
  const hasChanged = stamp !== known.stamp && (stamp !== "" || before !== undefined);
  files.set(file, hasChanged ? { ...known, stamp } : known);
  if (!hasChanged) return;
  state.touched?.add(file);
  state.timers.soon();
}

/**
 * The folders of these files. Consecutive files are mostly in the same folder, which is then not
 * computed again.
 */
function listParentFolders(list: readonly FileStamp[]): ReadonlySet<string> {
  const places = new Set<string>();
  let last = "";
  for (const { file } of list) {
    if (last !== "" && file.startsWith(last) && file.indexOf(sep, last.length) < 0) continue;
    const place = dirname(file);
    places.add(place);
    last = place.endsWith(sep) ? place : `${place}${sep}`;
  }
  return places;
}
