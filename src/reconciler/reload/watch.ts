// SPDX-License-Identifier: Apache-2.0
/**
 * Watches files and folders, and reports each change once the file is completely written. Events of
 * the operating system trigger a check, which compares stamps (modification time, size, change time
 * and inode) with the known ones. A missing file has the stamp "". A "careful" check holds back
 * files that may be half written. A "full" check covers all files, and a "sweep" is its first pass
 * in the background. A "job" compiles a zone or a map, and reports the stamps of the files that it
 * has read. The "members" of a folder are the files in it.
 *
 * Folders are watched and not files: a file that is replaced by a rename takes its own watch with
 * it. From time to time all stamps are compared, which finds changes without an event, such as on
 * network file systems.
 *
 * Invariants
 *   W1  A file that was renamed into place (another inode, no write seen) is complete. It is
 *       reported when its folder has not changed for QUIET_RENAME_MS, so that changes that belong
 *       together arrive together.
 *   W2  A file that is written in place is complete only when its writer has finished, which no
 *       event shows, and half a zone is often a valid, shorter zone. So it is reported when its
 *       modification time and size have not changed for QUIET_MS.
 *   W3  A text with an incomplete last line is held back until it changes again, or for CUT_MS.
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
import { closeSync, fstatSync, lstatSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import { openRegular } from "../../base/system/file.ts";
import { type FileStamp, readFileStamp } from "../compile/stamps.ts";
import { createFolderEvents, type FolderEvents, type Members } from "./folder-events.ts";
import { SLICE_FILES, sweepFileStamps } from "./sweep.ts";
import { createWatchedPlaces, listParentFolders } from "./watched-places.ts";

/**
 * `members` are the files that may have been added to or removed from folders; null if any may
 * have.
 */
export type OnChange = (files: readonly string[], members: Members) => void;

export interface Watcher {
  /**
   * Replaces the set of watched files. `folders` are watched for added and removed members. A new
   * file that comes with a stamp has been read, and counts as changed if its stamp differs by now.
   * Only files that were read are reported at once (W5).
   */
  setFiles(files: readonly FileStamp[], folders: readonly string[]): void;
  /**
   * Like `setFiles`, but keeps the other files. Its cost depends only on the files that are added.
   */
  addFiles(files: readonly FileStamp[]): void;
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

/** The stamp of a file that a job is about to read (W7). No real stamp equals it. */
export const AWAITED = "awaited";

/** How long to wait after a rename for others that belong to it (W1). */
const QUIET_RENAME_MS = 5;
/**
 * How long a file that is written in place must stay unchanged (W2). A copy from a slow disk or a
 * network pauses for less.
 */
const QUIET_MS = 500;
/**
 * How long a file with an incomplete last line is held back (W3). Some editors leave out the last
 * line end on purpose.
 */
const CUT_MS = 5000;
/**
 * The longest wait for a quiet folder, so that a busy neighbour cannot hold changes back for ever.
 */
const WAIT_MS_MAX = 2000;
const POLL_INTERVAL_MS = 5000;
/** The slow poll may take this part of the time at most: with very many files it comes less often. */
const POLL_SHARE_MAX = 1 / 100;
/** What the poll is assumed to take for each file until it was measured. Milliseconds. */
const STAMP_MS = 0.003;
/** The times of files come from a clock that moves in steps. Milliseconds. */
const CLOCK_LAG_MS = 20;
/** The most paths that are tracked as being written. Further ones are not recorded. */
const WRITTEN_MAX = 1000;

/**
 * A file as it was last reported: its stamp, and whether it ended with a newline. For most files
 * this is the object that their job has passed.
 */
type Known = Pick<FileStamp, "stamp" | "endsLine">;

/** The entry of a file while its stamp is AWAITED. */
const AWAITED_FILE: Known = { stamp: AWAITED, endsLine: true };

/** A file that differs from what was reported, and may not be complete yet. */
interface Pending {
  readonly stamp: string;
  /** When this stamp was first seen, or the file was last written to. */
  readonly since: number;
}

interface WatchState {
  readonly onChange: OnChange;
  /** Collects the members of folders that events have named. */
  readonly events: FolderEvents;
  /** If false, there are no events and no timers, and files are checked only on request. */
  readonly active: boolean;
  /** Whether the server writes this path itself, among the received zones (W11). */
  readonly isOwn: (path: string) => boolean;
  readonly timers: CheckTimers;
  /** The watched files and folders, as they were last reported. */
  readonly files: Map<string, Known>;
  /** The changed files that are held back until they are complete (W2, W3). */
  readonly pending: Map<string, Pending>;
  /**
   * The files that a requested check has skipped. Each is checked as soon as its job has reported
   * its stamp (W7).
   */
  readonly awaitingStamp: Set<string>;
  /** Paths that were written to in place, and when last. */
  readonly written: Map<string, number>;
  /** Those among `files` that are folders. */
  folderNames: ReadonlySet<string>;
  /**
   * The files that events have named for the next check, in addition to the pending ones. Null
   * means that they are unknown, so the next check is a full one (W6).
   */
  touched: Set<string> | null;
  /** Unwatched files that were written since the last full check (W6). */
  readonly unwatchedWrites: Set<string>;
  /** Unwatched files whose writes have changed no watched file. Their events are ignored (W6). */
  readonly unrelated: Set<string>;
  /**
   * Files that were given with the stamp "", and that no job has read since. They are not "in use"
   * (W5). Unlike an AWAITED file, they have a real stamp in `files`.
   */
  readonly unread: Set<string>;
  /** When a renamed file was last reported at once (W5). */
  aloneAt: number;
  /** The last sweep that was requested (W10). */
  sweeping: Promise<void>;
  /** The sweep that has not begun yet, if any. Further requests share it. */
  nextSweep: { careful: boolean } | null;
  /** How long the last check of all files took. Milliseconds. */
  wholeMs: number;
  /** Calls of `check` that wait for a sweep. */
  requests: number;
  isClosed: boolean;
}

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
    files: new Map(),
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

  // A "place" is a watched folder. The last callback is for a gap in its watch, after which any
  // member may have changed.
  const places = createWatchedPlaces(
    active,
    (place, event, name) => onEvent(state, place, event, name),
    (place) => state.folderNames.has(place) && state.events.note(null),
  );
  const addFiles = (list: readonly FileStamp[]): void => {
    for (const stamp of list) addFile(state, stamp);
    places.add(listParentFolders(list));
    checkLateStamps(state, list);
  };

  return {
    setFiles(list, folders) {
      if (state.files.size > 0)
        retain(state, new Set([...list.map((stamp) => stamp.file), ...folders]));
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

/**
 * Checks all files without waiting for writers (W4). It counts as a request while its sweep runs.
 */
async function checkOnRequest(state: WatchState): Promise<void> {
  const done = checkAll(state, false);
  if (done === null) return;
  state.requests += 1;
  await done;
  state.requests -= 1;
}

/**
 * Marks the files that have changed since they were read, so that the next check reports them (W9).
 */
function recheck(state: WatchState, files: readonly string[], readAt: number): void {
  for (const file of files) {
    const known = state.files.get(file);
    // The test is negated so that a missing file, whose time is NaN, is skipped too.
    if (known === undefined || !(changeTimeOf(known.stamp) >= readAt - CLOCK_LAG_MS)) continue;
    // The made-up stamp differs from any real one. It keeps the inode, so that an unfinished writer
    // is still waited for (W2).
    state.files.set(file, { ...known, stamp: `unread-${inodeOf(known.stamp)}` });
    state.touched?.add(file);
    state.timers.soon();
  }
}

/** Forgets all files but these. */
function retain(
  { files, pending, awaitingStamp, unread }: WatchState,
  wanted: ReadonlySet<string>,
): void {
  for (const names of [files, pending, awaitingStamp, unread]) {
    for (const file of names.keys()) if (!wanted.has(file)) names.delete(file);
  }
}

/**
 * Checks the files that events have named, and all files only if a name remains unexplained (W6). A
 * temporary file is gone by now, and the file of a new zone is known after the first check. The
 * slow poll (`isSlow`) always checks all. Both checks are careful (`true`).
 */
function checkOnTimer(state: WatchState, isSlow: boolean): void {
  if (state.touched !== null && !isSlow) {
    const named = [...state.touched];
    checkFiles(state, true);
    if (named.every((path) => state.files.has(path) || isGone(path))) return;
  }
  void checkAll(state, true);
}

/**
 * Checks all files. Returns null if that is done at once, or else the promise of a sweep. Requests
 * share a sweep that has not begun yet (W10).
 */
function checkAll(state: WatchState, careful: boolean): Promise<void> | null {
  if (state.files.size <= SLICE_FILES) {
    const startedAt = performance.now();
    // Null marks the check as a full one, which also sorts out the unrelated files (W6).
    if (careful) state.touched = null;
    checkFiles(state, careful, null, [...state.files.keys()]);
    state.wholeMs = performance.now() - startedAt;
    return null;
  }

  if (state.nextSweep !== null) {
    // The shared sweep is careful only if all its requests are.
    state.nextSweep.careful &&= careful;
    return state.sweeping;
  }

  const sweep = { careful };
  state.nextSweep = sweep;
  // The sweep covers the events so far, so names are collected anew from here on.
  state.touched ??= new Set();
  state.sweeping = state.sweeping.then(async () => {
    state.nextSweep = null;
    const { suspects, tookMs } = await sweepFileStamps(state.files, AWAITED);
    state.wholeMs = tookMs;
    if (state.isClosed) return;

    // Events may have come during the sweep, for files that it had already passed. The files that
    // they name are checked first. Then the suspects, whose stamps have differed, are checked as a
    // full check. If the events were too many to name files (`isFlooded`), another sweep follows.
    const isFlooded = state.touched === null;
    if (!isFlooded) checkFiles(state, sweep.careful);
    state.touched = null;
    checkFiles(state, sweep.careful, null, new Set([...suspects, ...listCandidates(state)]));
    if (isFlooded) void checkAll(state, true);
  });
  return state.sweeping;
}

/**
 * Compares stamps, and reports the changed files. With `careful`, files that may be half written
 * are left for a later check. It examines `onlyFiles`, or else `givenFiles`, or else those of
 * `listCandidates`. A call with `onlyFiles` is a side check, which leaves `state.touched` alone.
 * Any other empties `state.touched`, and counts as a full check if that was null.
 */
function checkFiles(
  state: WatchState,
  careful: boolean,
  onlyFiles: Iterable<string> | null = null,
  givenFiles?: Iterable<string>,
): void {
  const { events, written } = state;
  const now = performance.now();
  const wanted = onlyFiles ?? givenFiles ?? listCandidates(state);
  const named = state.touched;
  const isFullCheck = onlyFiles === null && named === null;
  if (onlyFiles === null) state.touched = new Set();

  const check: FileCheck = {
    careful,
    now,
    named,
    changed: [],
    waitMs: Number.POSITIVE_INFINITY,
    skippedCount: 0,
    // A side check does not examine the folders, so their changed members must be kept.
    holdsFolder: onlyFiles !== null,
  };
  for (const file of wanted) checkFile(state, check, file);
  const { changed, waitMs, holdsFolder } = check;

  // A write is forgotten when no wait can depend on it any more, or when its file is reported.
  for (const [path, writtenAt] of written) if (now - writtenAt >= CUT_MS) written.delete(path);
  for (const file of changed) written.delete(file);
  if (isFullCheck) noteUnrelatedWrites(state, check);

  if (waitMs < Number.POSITIVE_INFINITY) state.timers.within(waitMs);
  if (changed.length > 0) state.onChange(changed, events.take(holdsFolder));
}

/** One run of `checkFiles`, and what it has found so far. */
interface FileCheck {
  readonly careful: boolean;
  readonly now: number;
  /** The files that events have named; null if they are unknown. */
  readonly named: ReadonlySet<string> | null;
  readonly changed: string[];
  /** The time until the first file that is held back may be complete. */
  waitMs: number;
  /** The number of files whose job has not reported a stamp yet (W7). */
  skippedCount: number;
  /** Whether the changed members of folders are kept for a later report. */
  holdsFolder: boolean;
}

/** Compares the stamp of one file, and records in `check` whether it is skipped, held back or changed. */
function checkFile(state: WatchState, check: FileCheck, file: string): void {
  const { events, files, pending, written } = state;
  const { careful, now, named } = check;
  const known = files.get(file);
  if (known === undefined) return;
  // A file whose job has not reported a stamp yet is skipped, unless an event shows that it has
  // changed (W7).
  if (known.stamp === AWAITED && !named?.has(file) && !written.has(file)) {
    // Only a requested check needs a follow-up, because the slow poll repeats by itself.
    if (!careful) state.awaitingStamp.add(file);
    check.skippedCount += 1;
    return;
  }

  const stamp = readFileStamp(file);
  const isFolder = state.folderNames.has(file);
  if (stamp === known.stamp && !(isFolder && isFolderDue(state, file, now))) {
    pending.delete(file);
    return;
  }

  const leftMs = careful ? computeWaitMs(state, file, known, stamp, now) : 0;
  if (leftMs > 0) {
    check.waitMs = Math.min(check.waitMs, leftMs);
    check.holdsFolder ||= isFolder;
    return;
  }

  // The members that events have named are trusted only in a careful check, and if the folder has
  // the same inode. Otherwise any member counts as changed.
  if (isFolder) events.changed(file, careful && inodeOf(stamp) === inodeOf(known.stamp), now);
  pending.delete(file);
  files.set(file, readKnown(file, stamp, isFolder));
  check.changed.push(file);
}

/** If a full check finds nothing, the unwatched files that were written are unrelated (W6). */
function noteUnrelatedWrites(
  state: WatchState,
  { changed, skippedCount, waitMs }: FileCheck,
): void {
  const mayHaveChanges =
    changed.length + state.pending.size + skippedCount > 0 || Number.isFinite(waitMs);
  if (!mayHaveChanges) for (const path of state.unwatchedWrites) state.unrelated.add(path);
  state.unwatchedWrites.clear();
}

/**
 * Whether a folder with an unchanged stamp must be reported anyway (W8). Either events have named
 * members, or the full listing is due that follows a while after each report with names
 * (`isRecheck`). A report causes a reload, so that listing waits while a watched file is being
 * written.
 */
function isFolderDue({ events, files, written }: WatchState, folder: string, now: number): boolean {
  if (events.isNamed(folder)) return true;
  return events.isRecheck(folder, now) && ![...written.keys()].some((path) => files.has(path));
}

/**
 * The files that a partial check examines: those that events have named, those that wait, and all
 * folders (W6).
 */
function listCandidates(state: WatchState): Iterable<string> {
  return new Set([
    ...(state.touched ?? []),
    ...state.pending.keys(),
    ...state.written.keys(),
    ...state.folderNames,
  ]);
}

/**
 * How long to wait before a changed file is reported; zero if it is complete. A deleted file, or
 * one that was renamed into place, is complete (W1). One that is written in place must be quiet for
 * QUIET_MS (W2), or for CUT_MS if it has lost its last line end (W3).
 */
function computeWaitMs(
  state: WatchState,
  file: string,
  known: Known,
  stamp: string,
  now: number,
): number {
  if (stamp === "") return 0;
  if (state.folderNames.has(file)) return waitForMember(state, file, now);

  const isSameInode = inodeOf(stamp) === inodeOf(known.stamp);
  const writtenAt = state.written.get(file);
  if (!isSameInode && writtenAt === undefined) return 0;

  // The quiet time begins when this stamp was first seen, or at the last write if that is later.
  const before = state.pending.get(file);
  const seenAt = before?.stamp === stamp ? before.since : (writtenAt ?? now);
  const since = Math.max(seenAt, writtenAt ?? 0);
  state.pending.set(file, { stamp, since });

  const quietMs = now - since;
  if (quietMs < QUIET_MS) return QUIET_MS - quietMs;
  const isCut = known.endsLine && quietMs < CUT_MS && !endsLine(file);
  return isCut ? CUT_MS - quietMs : 0;
}

/**
 * How long to wait before a folder is reported, so that a new member is not read while it is half
 * written.
 */
function waitForMember({ files, written }: WatchState, folder: string, now: number): number {
  let wait = 0;
  for (const [path, writtenAt] of written) {
    const wasThere = (files.get(path)?.stamp ?? "") !== "";
    // Only a new file of this folder counts, and only if it was written a moment ago.
    if (dirname(path) !== folder || wasThere || now - writtenAt >= QUIET_MS) continue;
    // A temporary file that was renamed since then is gone, and needs no wait.
    if (readFileStamp(path) !== "") wait = Math.max(wait, QUIET_MS - (now - writtenAt));
  }
  return wait;
}

/**
 * Handles an event of the operating system. Writes have their own timer, so however frequent they
 * are, they delay no rename.
 */
function onEvent(
  state: WatchState,
  place: string,
  event: "rename" | "change",
  name: string | null,
): void {
  const path = name === null ? null : join(place, name);
  if (path !== null && !state.files.has(path) && state.isOwn(path)) return;

  const isMember = event === "rename" && state.folderNames.has(place);
  // `note` gets the path of a member that was added or removed, null for an event without a name,
  // and undefined for any other event.
  state.events.note(isMember || path === null ? path : undefined);

  // A write to an unrelated file is ignored. A rename, or an event without a name, may have made
  // such a file relevant, so none counts as unrelated any more (W6).
  if (event === "change" && path !== null) {
    if (state.unrelated.has(path)) return;
    if (state.unwatchedWrites.size < WRITTEN_MAX && !state.files.has(path))
      state.unwatchedWrites.add(path);
  } else if (path === null || !state.isOwn(path)) state.unrelated.clear();

  // Without a name, or after too many, the next check is a full one.
  if (path === null || (state.touched?.size ?? 0) > state.files.size + WRITTEN_MAX)
    state.touched = null;
  else state.touched?.add(path);
  // A rename, or an event without a name, is checked soon. A write in place is recorded, and
  // checked after QUIET_MS.
  if (event === "rename" || path === null) {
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
  // The file was not renamed into place if it is gone, has the same inode, or was written to.
  if (stamp === "" || inodeOf(stamp) === inodeOf(known.stamp) || state.written.has(file)) return;

  state.aloneAt = now;
  state.pending.delete(file);
  state.files.set(file, readKnown(file, stamp, false));
  // `true` keeps the changed members of folders for a later report.
  state.onChange([file], state.events.take(true));
}

/** Whether the file is in use: a job has read it, and it is no folder. */
const isInUse = ({ unread, folderNames }: WatchState, file: string, { stamp }: Known): boolean =>
  stamp !== AWAITED && !unread.has(file) && !folderNames.has(file);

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
 * Checks the files that a requested check has skipped, once their stamps have arrived. There may be
 * no second request (W7).
 */
function checkLateStamps(state: WatchState, list: readonly FileStamp[]): void {
  if (state.awaitingStamp.size === 0) return;
  const late = list.filter(
    ({ file, stamp }) => stamp !== AWAITED && state.awaitingStamp.delete(file),
  );
  const files = late.map(({ file }) => file);
  // The check is not careful, like the requested one that it completes.
  if (files.length > 0) checkFiles(state, false, files);
}

/** The timers that schedule the next check. */
interface CheckTimers {
  /** Checks once no further event has come for QUIET_RENAME_MS. */
  soon(): void;
  /** Checks after `waitMs`, for pending files. The earliest request counts. */
  within(waitMs: number): void;
  close(): void;
}

/**
 * Creates the timers, which call `onTime`. The slow poll passes true, and runs when `pollMs()` has
 * passed since the last one, at most every POLL_INTERVAL_MS. Without `active` there are no timers.
 */
function createTimers(
  active: boolean,
  onTime: (isSlow: boolean) => void,
  pollMs: () => number,
): CheckTimers {
  if (!active) return { soon() {}, within() {}, close() {} };

  // Each of `soon` and `within` has its own timer.
  let soonTimer: NodeJS.Timeout | null = null;
  let waitingSince = 0;
  let withinTimer: NodeJS.Timeout | null = null;
  let withinDueAt = Number.POSITIVE_INFINITY;
  let polledAt = performance.now();
  const pollTimer = setInterval(() => {
    if (performance.now() - polledAt < pollMs()) return;
    onTime(true);
    polledAt = performance.now();
  }, POLL_INTERVAL_MS).unref();

  return {
    soon() {
      if (soonTimer === null) waitingSince = performance.now();
      else clearTimeout(soonTimer);
      const leftMs = WAIT_MS_MAX - (performance.now() - waitingSince);
      const waitMs = Math.max(0, Math.min(QUIET_RENAME_MS, leftMs));
      soonTimer = setTimeout(() => {
        soonTimer = null;
        onTime(false);
      }, waitMs);
    },
    within(waitMs) {
      const dueAt = performance.now() + waitMs;
      if (dueAt >= withinDueAt) return;
      if (withinTimer !== null) clearTimeout(withinTimer);
      withinDueAt = dueAt;
      withinTimer = setTimeout(() => {
        withinTimer = null;
        withinDueAt = Number.POSITIVE_INFINITY;
        onTime(false);
      }, Math.ceil(waitMs));
    },
    close() {
      clearInterval(pollTimer);
      if (soonTimer !== null) clearTimeout(soonTimer);
      if (withinTimer !== null) clearTimeout(withinTimer);
    },
  };
}

function readKnown(file: string, stamp: string, isFolder: boolean): Known {
  return { stamp, endsLine: !isFolder && stamp !== "" && endsLine(file) };
}

function isGone(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) === undefined;
}

/** A stamp is "mtime-size-ctime-inode", with times in nanoseconds. */
function inodeOf(stamp: string): string {
  return stamp.slice(stamp.lastIndexOf("-") + 1);
}

/** Milliseconds of UNIX time; NaN for a file that is not there. */
function changeTimeOf(stamp: string): number {
  return Number(stamp.split("-").at(-2)) / 1e6;
}

/** Whether the last octet of a file is a newline. False if the file cannot be read. */
function endsLine(file: string): boolean {
  try {
    const fd = openRegular(file);
    try {
      const octet = new Uint8Array(1);
      const { size } = fstatSync(fd);
      return size > 0 && readSync(fd, octet, 0, 1, size - 1) === 1 && octet[0] === 0x0a;
    } finally {
      closeSync(fd);
    }
  } catch {
    return false;
  }
}
