// SPDX-License-Identifier: Apache-2.0
/**
 * Notices changed files. Events of the operating system trigger a check, and stamps show what has
 * changed.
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
 *   W7  A job that is about to read a file reports its stamp, so that the file is not opened twice.
 *       If it changes before, it counts as changed.
 *   W8  With each report go the members of folders that may have come or gone (folder-events.ts).
 *   W9  The configuration is read before it can be watched. What changes in between counts as changed.
 *   W10 If there are very many files, all of them are first compared in the background (sweep.ts), and
 *       the check looks at those that have differed.
 *   W11 No name among received zones stands for another one: each refresh writes timers there.
 */
import { closeSync, fstatSync, lstatSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import { openRegular } from "../../base/system/file.ts";
import { type FileStamp, stampOf } from "../compile/zone.ts";
import { createFolderEvents, type FolderEvents, type Members } from "./folder-events.ts";
import { SLICE_FILES, sweep } from "./sweep.ts";
import { createPlaces, placesOf } from "./watched-places.ts";

export type OnChange = (files: readonly string[], members: Members) => void;

export interface Watcher {
  /**
   * Replaces the set of watched files; `folders` matter as a whole: members come and go. A file
   * that is new here and was read before, so that it has a stamp, counts as changed if it is
   * another one by now; what somebody has read, W5 is for.
   */
  setFiles(files: readonly FileStamp[], folders: readonly string[]): void;
  /** The same for files that are to be watched beside the others: it costs what they are, not all. */
  addFiles(files: readonly FileStamp[]): void;
  /** W9: these watched files or folders were read at `readAt`, in milliseconds of UNIX time. */
  recheck(files: readonly string[], readAt: number): void;
  /** Checks now; for SIGHUP. */
  check(): void;
  /** W10: that check has not ended yet. */
  isChecking(): boolean;
  close(): void;
}

/** Stamp of a file that a job is about to read (W7); no real one is like it. */
export const AWAITED = "awaited";

/** A rename is one step; what follows at once belongs to it. Milliseconds. */
const QUIET_RENAME_MS = 5;
/** W2. A copy from a slow disk or a network pauses for less. Milliseconds. */
const QUIET_MS = 500;
/** W3. Some editors leave the last line without an end on purpose. Milliseconds. */
const CUT_MS = 5000;
/** Nor may a busy neighbour in the folder hold changes back for ever. Milliseconds. */
const WAIT_MS_MAX = 2000;
const POLL_INTERVAL_MS = 5000;
/** The slow poll may take this part of the time at most: with very many files it comes less often. */
const POLL_SHARE_MAX = 1 / 100;
/** What the poll is assumed to take for each file until it was measured. Milliseconds. */
const STAMP_MS = 0.003;
/** The times of files come from a clock that moves in steps. Milliseconds. */
const CLOCK_LAG_MS = 20;
/** Names that are being written and not watched: more are forgotten, as nothing depends on them. */
const WRITTEN_MAX = 1000;

/** A file as it was reported last. For most it is the object that their job has given. */
type Known = Pick<FileStamp, "stamp" | "endsLine">;

const UNREAD: Known = { stamp: AWAITED, endsLine: true };

/** A file that differs from what was reported, and may not be whole yet. */
interface Pending {
  readonly stamp: string;
  /** When it was first seen so, or written to last. */
  readonly since: number;
}

/** What a watcher knows. */
interface WatchState {
  readonly onChange: OnChange;
  readonly events: FolderEvents;
  readonly active: boolean;
  readonly isOwn: (path: string) => boolean;
  readonly timers: CheckTimers;
  readonly files: Map<string, Known>;
  readonly pending: Map<string, Pending>;
  /** W7: to be looked at as soon as the job has said what it was. */
  readonly unsaid: Set<string>;
  /** Paths that were written to in place, and when last. */
  readonly written: Map<string, number>;
  /** Those among `files` that are folders. */
  folderNames: ReadonlySet<string>;
  /** W6: the files of the next check, beside those that wait; null for everything. */
  touched: Set<string> | null;
  /** W6: unwatched files that were written since the last full check. */
  readonly strangers: Set<string>;
  /** W6: strangers that are behind no name of ours. */
  readonly unrelated: Set<string>;
  /** Files that were given without a stamp, and that no job has read since. */
  readonly unread: Set<string>;
  /** When a file was last reported by itself (W5). */
  aloneAt: number;
  /** W10: the last sweep that was asked for, and the one that has not begun yet. */
  sweeping: Promise<void>;
  nextSweep: { careful: boolean } | null;
  /** How long the last check of all files took. Milliseconds. */
  wholeMs: number;
  /** Calls of `check` that wait for a sweep. */
  requests: number;
  isClosed: boolean;
}

/**
 * Calls `onChange` with the files whose stamps changed; a folder counts as changed by its members.
 * Unless it is `active`, it checks only on request. `isOwn`: whether W11 holds for a path.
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
    unsaid: new Set(),
    written: new Map(),
    folderNames: new Set(),
    touched: new Set(),
    unread: new Set(),
    strangers: new Set(),
    unrelated: new Set(),
    aloneAt: Number.NEGATIVE_INFINITY,
    sweeping: Promise.resolve(),
    nextSweep: null,
    wholeMs: 0,
    requests: 0,
    isClosed: false,
  };
  const places = createPlaces(
    active,
    (place, event, name) => onEvent(state, place, event, name),
    (place) => state.folderNames.has(place) && state.events.note(null),
  );
  const addFiles = (list: readonly FileStamp[]): void => {
    for (const one of list) addFile(state, one);
    places.add(placesOf(list));
    checkUnsaid(state, list);
  };
  return {
    setFiles(list, folders) {
      if (state.files.size > 0)
        retain(state, new Set([...list.map((one) => one.file), ...folders]));
      state.unrelated.clear();
      state.folderNames = new Set(folders);
      for (const file of folders) {
        if (!state.files.has(file)) state.files.set(file, knownAs(file, stampOf(file), true));
      }
      addFiles(list);
      places.retain(new Set([...placesOf(list), ...folders]));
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

async function checkOnRequest(s: WatchState): Promise<void> {
  const done = checkAll(s, false);
  if (done === null) return;
  s.requests += 1;
  await done;
  s.requests -= 1;
}

/** W9. */
function recheck(s: WatchState, files: readonly string[], readAt: number): void {
  for (const file of files) {
    const known = s.files.get(file);
    if (known === undefined || !(changeTimeOf(known.stamp) >= readAt - CLOCK_LAG_MS)) continue;
    // With its inode, so that a writer who has not finished is waited for (W2).
    s.files.set(file, { ...known, stamp: `unread-${inodeOf(known.stamp)}` });
    s.touched?.add(file);
    s.timers.soon();
  }
}

/** Forgets all files but these. */
function retain({ files, pending, unsaid, unread }: WatchState, wanted: ReadonlySet<string>): void {
  for (const names of [files, pending, unsaid, unread]) {
    for (const file of names.keys()) if (!wanted.has(file)) names.delete(file);
  }
}

/** W6. A file that was written aside is gone by now, and that of a new zone is known after the first check. */
function checkOnTimer(s: WatchState, isSlow: boolean): void {
  if (s.touched !== null && !isSlow) {
    const named = [...s.touched];
    check(s, true);
    if (named.every((path) => s.files.has(path) || isGone(path))) return;
  }
  void checkAll(s, true);
}

/** Null if it is done at once. W10: requests share a sweep that has not begun yet. */
function checkAll(s: WatchState, careful: boolean): Promise<void> | null {
  if (s.files.size <= SLICE_FILES) {
    const startedAt = performance.now();
    if (careful) s.touched = null;
    check(s, careful, null, [...s.files.keys()]);
    s.wholeMs = performance.now() - startedAt;
    return null;
  }
  if (s.nextSweep !== null) {
    s.nextSweep.careful &&= careful;
    return s.sweeping;
  }
  const next = { careful };
  s.nextSweep = next;
  s.touched ??= new Set();
  s.sweeping = s.sweeping.then(async () => {
    s.nextSweep = null;
    const { suspects, tookMs } = await sweep(s.files, AWAITED);
    s.wholeMs = tookMs;
    if (s.isClosed) return;
    // Events have come meanwhile, and the sweep may have passed their files before.
    const isFlooded = s.touched === null;
    if (!isFlooded) check(s, next.careful);
    s.touched = null;
    check(s, next.careful, null, new Set([...suspects, ...candidates(s)]));
    if (isFlooded) void checkAll(s, true);
  });
  return s.sweeping;
}

/**
 * Looks at `only` these; else at `all` that may differ, or at those of events. `careful`: at what may be
 * half written, later.
 */
function check(
  s: WatchState,
  careful: boolean,
  only: Iterable<string> | null = null,
  all?: Iterable<string>,
): void {
  const { events, files, pending, written } = s;
  const now = performance.now();
  const wanted = only ?? all ?? candidates(s);
  const named = s.touched;
  const wasWhole = only === null && named === null;
  if (only === null) s.touched = new Set();
  const changed: string[] = [];
  let wait = Number.POSITIVE_INFINITY;
  let leftOut = 0;
  // Such a check does not see the folders.
  let holdsFolder = only !== null;
  for (const file of wanted) {
    const known = files.get(file);
    if (known === undefined) continue;
    if (known.stamp === AWAITED && !named?.has(file) && !written.has(file)) {
      // The slow poll comes again by itself.
      if (!careful) s.unsaid.add(file);
      leftOut += 1;
      continue;
    }
    const stamp = stampOf(file);
    const isFolder = s.folderNames.has(file);
    if (stamp === known.stamp && !(isFolder && isDue(s, file, now))) {
      pending.delete(file);
      continue;
    }
    const left = careful ? waitFor(s, file, known, stamp, now) : 0;
    if (left > 0) {
      wait = Math.min(wait, left);
      holdsFolder ||= isFolder;
      continue;
    }
    if (isFolder) events.changed(file, careful && inodeOf(stamp) === inodeOf(known.stamp), now);
    pending.delete(file);
    files.set(file, knownAs(file, stamp, isFolder));
    changed.push(file);
  }
  for (const [path, at] of written) if (now - at >= CUT_MS) written.delete(path);
  for (const file of changed) written.delete(file);
  if (wasWhole) {
    const isFound = changed.length + pending.size + leftOut > 0 || Number.isFinite(wait);
    if (!isFound) for (const path of s.strangers) s.unrelated.add(path);
    s.strangers.clear();
  }
  if (wait < Number.POSITIVE_INFINITY) s.timers.within(wait);
  if (changed.length > 0) s.onChange(changed, events.take(holdsFolder));
}

/** W8. A report has the configuration read, so one that can wait does not come while a file is written. */
function isDue({ events, files, written }: WatchState, folder: string, now: number): boolean {
  if (events.isNamed(folder)) return true;
  return events.isRecheck(folder, now) && ![...written.keys()].some((path) => files.has(path));
}

/** W6. */
function candidates(s: WatchState): Iterable<string> {
  return new Set([
    ...(s.touched ?? []),
    ...s.pending.keys(),
    ...s.written.keys(),
    ...s.folderNames,
  ]);
}

/** How long a file that differs is still to be left alone; zero if it is whole. Milliseconds. */
function waitFor(s: WatchState, file: string, known: Known, stamp: string, now: number): number {
  if (stamp === "") return 0;
  if (s.folderNames.has(file)) return waitForMember(s, file, now);
  const sameFile = inodeOf(stamp) === inodeOf(known.stamp);
  const writtenAt = s.written.get(file);
  if (!sameFile && writtenAt === undefined) return 0;
  const before = s.pending.get(file);
  const seenAt = before?.stamp === stamp ? before.since : (writtenAt ?? now);
  const since = Math.max(seenAt, writtenAt ?? 0);
  s.pending.set(file, { stamp, since });
  const quiet = now - since;
  if (quiet < QUIET_MS) return QUIET_MS - quiet;
  const isCut = known.endsLine && quiet < CUT_MS && !endsLine(file);
  return isCut ? CUT_MS - quiet : 0;
}

/** A member that is new and being written would be read half. */
function waitForMember({ files, written }: WatchState, folder: string, now: number): number {
  let wait = 0;
  for (const [path, at] of written) {
    const wasThere = (files.get(path)?.stamp ?? "") !== "";
    if (dirname(path) !== folder || wasThere || now - at >= QUIET_MS) continue;
    // Written aside and renamed: that one is gone.
    if (stampOf(path) !== "") wait = Math.max(wait, QUIET_MS - (now - at));
  }
  return wait;
}

/** A write is waited for on its own: however often it happens, it delays no rename. */
function onEvent(
  s: WatchState,
  place: string,
  event: "rename" | "change",
  name: string | null,
): void {
  const path = name === null ? null : join(place, name);
  if (path !== null && !s.files.has(path) && s.isOwn(path)) return;
  const isMember = event === "rename" && s.folderNames.has(place);
  s.events.note(isMember || path === null ? path : undefined);
  if (event === "change" && path !== null) {
    if (s.unrelated.has(path)) return;
    if (s.strangers.size < WRITTEN_MAX && !s.files.has(path)) s.strangers.add(path);
  } else if (path === null || !s.isOwn(path)) s.unrelated.clear();
  if (path === null || (s.touched?.size ?? 0) > s.files.size + WRITTEN_MAX) s.touched = null;
  else s.touched?.add(path);
  if (event === "rename" || path === null) {
    s.timers.soon();
    if (path !== null) checkOne(s, path);
    return;
  }
  if (s.written.size < WRITTEN_MAX || s.written.has(path)) s.written.set(path, performance.now());
  s.timers.within(QUIET_MS);
}

/** W5. */
function checkOne(s: WatchState, file: string): void {
  const now = performance.now();
  const known = s.files.get(file);
  if (known === undefined || !isRead(s, file, known) || now - s.aloneAt < QUIET_RENAME_MS) return;
  const stamp = stampOf(file);
  if (stamp === "" || inodeOf(stamp) === inodeOf(known.stamp) || s.written.has(file)) return;
  s.aloneAt = now;
  s.pending.delete(file);
  s.files.set(file, knownAs(file, stamp, false));
  s.onChange([file], s.events.take(true));
}

const isRead = ({ unread, folderNames }: WatchState, file: string, { stamp }: Known): boolean =>
  stamp !== AWAITED && !unread.has(file) && !folderNames.has(file);

function addFile(s: WatchState, given: FileStamp): void {
  const { file, stamp } = given;
  const { files } = s;
  const before = files.get(file);
  // It may be one of these, or a link to one.
  if (before === undefined && s.unrelated.size + s.strangers.size > 0 && !s.isOwn(file)) {
    for (const names of [s.unrelated, s.strangers]) names.clear();
  }
  if (stamp === AWAITED) {
    if (before !== undefined) return;
    // Without events only a stamp tells of a repair while the job is under way.
    files.set(file, s.active ? UNREAD : knownAs(file, stampOf(file), false));
    return;
  }
  if (stamp === "") s.unread.add(file);
  else s.unread.delete(file);
  if (before?.stamp === AWAITED && stamp !== "" && given.endsLine !== undefined) {
    files.set(file, given);
    return;
  }
  if (before !== undefined && before.stamp !== AWAITED) return;
  const known = knownAs(file, stampOf(file), false);
  // For a job "" means that there was no file; one that has come since is a change.
  const isOther = stamp !== known.stamp && (stamp !== "" || before !== undefined);
  files.set(file, isOther ? { ...known, stamp } : known);
  if (!isOther) return;
  s.touched?.add(file);
  s.timers.soon();
}

/** W7: a requested check must report it, because there may be no second one. */
function checkUnsaid(s: WatchState, list: readonly FileStamp[]): void {
  if (s.unsaid.size === 0) return;
  const late = list.filter(({ file, stamp }) => stamp !== AWAITED && s.unsaid.delete(file));
  const files = late.map(({ file }) => file);
  if (files.length > 0) check(s, false, files);
}

/** When to check next. */
interface CheckTimers {
  /** When an event is followed by none for QUIET_RENAME_MS. */
  soon(): void;
  /** For what waits; the earliest request counts. */
  within(waitMs: number): void;
  close(): void;
}

/** Calls `onTime` for each request, and for the slow poll, which waits `pollMs`; never if it is not `active`. */
function createTimers(
  active: boolean,
  onTime: (isSlow: boolean) => void,
  pollMs: () => number,
): CheckTimers {
  if (!active) return { soon() {}, within() {}, close() {} };
  let timer: NodeJS.Timeout | null = null;
  let waitingSince = 0;
  let later: NodeJS.Timeout | null = null;
  let laterAt = Number.POSITIVE_INFINITY;
  let polledAt = performance.now();
  const slow = setInterval(() => {
    if (performance.now() - polledAt < pollMs()) return;
    onTime(true);
    polledAt = performance.now();
  }, POLL_INTERVAL_MS).unref();
  return {
    soon() {
      if (timer === null) waitingSince = performance.now();
      else clearTimeout(timer);
      const leftMs = WAIT_MS_MAX - (performance.now() - waitingSince);
      const waitMs = Math.max(0, Math.min(QUIET_RENAME_MS, leftMs));
      timer = setTimeout(() => {
        timer = null;
        onTime(false);
      }, waitMs);
    },
    within(waitMs) {
      const at = performance.now() + waitMs;
      if (at >= laterAt) return;
      if (later !== null) clearTimeout(later);
      laterAt = at;
      later = setTimeout(() => {
        later = null;
        laterAt = Number.POSITIVE_INFINITY;
        onTime(false);
      }, Math.ceil(waitMs));
    },
    close() {
      clearInterval(slow);
      if (timer !== null) clearTimeout(timer);
      if (later !== null) clearTimeout(later);
    },
  };
}

function knownAs(file: string, stamp: string, isFolder: boolean): Known {
  return { stamp, endsLine: !isFolder && stamp !== "" && endsLine(file) };
}

function isGone(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) === undefined;
}

function inodeOf(stamp: string): string {
  return stamp.slice(stamp.lastIndexOf("-") + 1);
}

/** Milliseconds of UNIX time; NaN for a file that is not there. */
function changeTimeOf(stamp: string): number {
  return Number(stamp.split("-").at(-2)) / 1e6;
}

/** Whether the last octet of a file is a newline; not so for what cannot be read. */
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
