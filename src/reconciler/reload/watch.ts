// SPDX-License-Identifier: Apache-2.0
/**
 * Watches files and folders, and reports each change once the file has come to rest. An event of
 * the operating system triggers a check, which compares stamps with the known ones. A missing file
 * has the stamp "".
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
   * Replaces the set of watched files; `addFile` explains their stamps. `folders` are watched for added
   * and removed members. The first call may pass their sorted `members`, which are then AWAITED.
   */
  setFiles(
    files: readonly FileStamp[],
    folders: readonly string[],
    members?: readonly string[],
  ): void;
  /** Like `setFiles`, but keeps the other files. Its cost depends only on the added ones. */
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

/** Calls `onChange` with the files whose stamps have changed, and the folders whose members have. */
export function createWatcher(
  onChange: OnChange,
  active = true,
  isOwn: (path: string) => boolean = () => false,
): Watcher {
  const pollMs = (): number =>
    Math.max(state.fullCheckMs, state.files.size * STAMP_MS) / POLL_SHARE_MAX;
  const timers = createTimers(active, (isPoll) => checkOnTimer(state, isPoll), pollMs);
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
    zoneFolders: new Set(),
    touched: new Set(),
    unread: new Set(),
    unwatchedWrites: new Set(),
    unrelated: new Set(),
    loneRenameAt: Number.NEGATIVE_INFINITY,
    sweeping: Promise.resolve(),
    nextSweep: null,
    fullCheckMs: 0,
    requests: 0,
    isClosed: false,
  };

  // Any member may have changed if the watch of a folder has ended, or began after a change.
  const onGap = (folder: string, hasEnded: boolean): void => {
    if (!state.zoneFolders.has(folder)) return;
    if (hasEnded || readFileStamp(folder) !== state.files.get(folder)?.stamp)
      state.events.note(null);
  };
  const folderWatch = createFolderWatch(
    active,
    (folder, event, name) => onEvent(state, folder, event, name),
    onGap,
  );
  const addFiles = (list: readonly FileStamp[]): void => {
    for (const stamp of list) addFile(state, stamp);
    folderWatch.add(listParentFolders(list));
    checkLateStamps(state, list);
  };

  return {
    setFiles(list, folders, members) {
      if (state.files.size > 0)
        retain(state, new Set([...list.map((stamp) => stamp.file), ...folders]));
      if (members) state.files.members = new StampRows(members, AWAITED);
      state.unrelated.clear();
      state.zoneFolders = new Set(folders);
      for (const file of folders) {
        if (!state.files.has(file))
          state.files.set(file, readKnown(file, readFileStamp(file), true));
      }
      addFiles(list);
      folderWatch.retain(new Set([...listParentFolders(list), ...folders]));
      folderWatch.add(folders);
    },
    addFiles,
    addColumns: (columns) => addFiles(stampAwaitedMembers(state, columns)),
    recheck: (files, readAt) => recheck(state, files, readAt),
    check: () => void checkOnRequest(state),
    isChecking: () => state.requests > 0,
    close() {
      state.isClosed = true;
      timers.close();
      folderWatch.close();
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
    // While a check waits for stamps, -1 (no row) sends all files to `addFiles`, which resumes it.
    const row = awaitingStamp.size === 0 ? members.rowOf(file) : -1;
    if (members.stampAt(row) === AWAITED) members.put(row, stamps[i]!, endsLine[i]!);
    else others.push({ file, stamp: stamps[i]!, endsLine: endsLine[i] });
  });
  return others;
}

function recheck(state: WatchState, files: readonly string[], readAt: number): void {
  for (const file of files) {
    const known = state.files.get(file);
    if (known === undefined) continue;
    const mayBeNewer = changeTimeOf(known.stamp) >= readAt - CLOCK_LAG_MS;
    if (!mayBeNewer) continue;

    // The made-up stamp differs from any real one. It keeps the inode, so that an unfinished writer
    // is still waited for (W2).
    state.files.set(file, { ...known, stamp: `unread-${inodeOf(known.stamp)}` });
    if (state.zoneFolders.has(file)) state.events.note(null);
    checkSoon(state, file);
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
 * Adds one file to the watched ones, unless it has a real stamp there already. `reported.stamp` is:
 *   AWAITED  A job is about to read the file, and will report its stamp (W7).
 *   ""       No stamp is known, so the present one is taken. From an awaited job: the file was missing.
 *   other    A job has read the file. It counts as changed if its stamp differs by now.
 */
function addFile(state: WatchState, reported: FileStamp): void {
  const { file, stamp } = reported;
  const { files, unrelated, unwatchedWrites } = state;
  const before = files.get(file);
  const isNew = before === undefined;
  // A new file may be one whose writes were ignored, or a link to one (W6).
  if (isNew && unrelated.size + unwatchedWrites.size > 0 && !state.isOwn(file)) {
    unrelated.clear();
    unwatchedWrites.clear();
  }

  if (stamp === AWAITED) {
    if (!isNew) return;
    // Without events, only a real stamp can reveal a repair while the job is running.
    files.set(file, state.active ? AWAITED_FILE : readKnown(file, readFileStamp(file), false));
    return;
  }

  if (stamp === "") state.unread.add(file);
  else state.unread.delete(file);
  const wasAwaited = before?.stamp === AWAITED;
  if (!isNew && !wasAwaited) return;

  // The job has reported all that is needed, so the file is not opened again (W7).
  if (wasAwaited && stamp !== "" && reported.endsLine !== undefined) {
    files.set(file, reported);
    return;
  }

  const present = readKnown(file, readFileStamp(file), false);
  const isFromJob = stamp !== "" || wasAwaited;
  const hasChanged = isFromJob && stamp !== present.stamp;
  // A changed file keeps the job's stamp, so that the next check finds the difference.
  files.set(file, hasChanged ? { ...present, stamp } : present);
  if (hasChanged) checkSoon(state, file);
}

function checkSoon({ touched, timers }: WatchState, file: string): void {
  touched?.add(file);
  timers.soon();
}

function listParentFolders(list: readonly FileStamp[]): ReadonlySet<string> {
  const folders = new Set<string>();
  // Consecutive files are mostly in the same folder, which is then not computed again.
  let prefix = "";
  for (const { file } of list) {
    if (prefix !== "" && file.startsWith(prefix) && !file.includes(sep, prefix.length)) continue;
    const folder = dirname(file);
    folders.add(folder);
    prefix = folder.endsWith(sep) ? folder : `${folder}${sep}`;
  }
  return folders;
}
