// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the stamps of watched files with the known ones, and reports the files that have
 * changed. The invariants and terms are those of watch.ts.
 */

import { lstatSync } from "node:fs";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { type FileStamp, inodeOf } from "../compile/stamps.ts";
import { CUT_MS, computeWaitMs } from "./half-written.ts";
import { SLICE_FILES, sweepFileStamps } from "./sweep.ts";
import { AWAITED, readKnown, type WatchState } from "./watch-state.ts";

/** The values of `careful`: whether a check holds back files that may be half written. */
const CAREFUL = true;
const WITHOUT_WAITING = false;

/** Checks all files without waiting for writers (W4). */
export async function checkOnRequest(state: WatchState): Promise<void> {
  const done = checkAll(state, WITHOUT_WAITING);
  if (done === null) return;
  state.requests += 1;
  await done;
  state.requests -= 1;
}

/**
 * Checks the files that events have named, and all files only if a name remains unexplained (W6). A
 * temporary file is gone by now, and the file of a new zone is known after the first check. The
 * regular poll always checks all.
 */
export function checkOnTimer(state: WatchState, isPoll: boolean): void {
  if (state.touched !== null && !isPoll) {
    const named = [...state.touched];
    checkFiles(state, CAREFUL, listCandidates(state));
    if (named.every((path) => state.files.has(path) || isGone(path))) return;
  }
  void checkAll(state, CAREFUL);
}

/**
 * Checks the files that a requested check has skipped, once their stamps have arrived. There may be
 * no second request (W7).
 */
export function checkLateStamps(state: WatchState, list: readonly FileStamp[]): void {
  if (state.awaitingStamp.size === 0) return;
  const late = list.filter(
    ({ file, stamp }) => stamp !== AWAITED && state.awaitingStamp.delete(file),
  );
  const files = late.map(({ file }) => file);
  if (files.length === 0) return;

  const check = examineFiles(state, WITHOUT_WAITING, state.touched, files);
  // The folders were not examined, so their changed members are kept.
  reportChanges(state, { ...check, keepsMembers: true });
}

/**
 * Checks all files. Returns null if that is done at once, or else the promise of a sweep. Requests
 * share a sweep that has not begun yet (W10).
 */
function checkAll(state: WatchState, careful: boolean): Promise<void> | null {
  if (state.files.size <= SLICE_FILES) {
    const startedAt = performance.now();
    // With null, the check also finds the unrelated writes (W6). A requested check keeps the names,
    // so that it examines the AWAITED files among them.
    if (careful) state.touched = null;
    checkFiles(state, careful, [...state.files.keys()]);
    state.fullCheckMs = performance.now() - startedAt;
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
    const { suspects, tookMs } = await sweepFileStamps(state.files);
    state.fullCheckMs = tookMs;
    if (!state.isClosed) checkAfterSweep(state, sweep.careful, suspects);
  });
  return state.sweeping;
}

function checkAfterSweep(state: WatchState, careful: boolean, suspects: readonly string[]): void {
  // Events may have come for files that the sweep had passed. If they are unknown, another follows.
  const areEventsKnown = state.touched !== null;
  if (areEventsKnown) checkFiles(state, careful, listCandidates(state));

  state.touched = null;
  checkFiles(state, careful, new Set([...suspects, ...listCandidates(state)]));
  if (!areEventsKnown) void checkAll(state, CAREFUL);
}

/** Reports those of `files` that have changed, and empties `touched`. If that is null, this is a full check. */
function checkFiles(state: WatchState, careful: boolean, files: Iterable<string>): void {
  const named = state.touched;
  state.touched = new Set();

  const check = examineFiles(state, careful, named, files);
  if (named === null) noteUnrelatedWrites(state, check);
  reportChanges(state, check);
}

function examineFiles(
  state: WatchState,
  careful: boolean,
  named: FileCheck["named"],
  files: Iterable<string>,
): FileCheck {
  const now = performance.now();
  const check: FileCheck = {
    careful,
    now,
    named,
    changed: [],
    waitMs: Number.POSITIVE_INFINITY,
    skippedCount: 0,
    keepsMembers: false,
  };
  for (const file of files) examineFile(state, check, file);

  // A write is forgotten when no wait can depend on it any more, or when its file is reported.
  const { written } = state;
  for (const [path, writtenAt] of written) if (now - writtenAt >= CUT_MS) written.delete(path);
  for (const file of check.changed) written.delete(file);
  return check;
}

function reportChanges(state: WatchState, { changed, waitMs, keepsMembers }: FileCheck): void {
  if (waitMs < Number.POSITIVE_INFINITY) state.timers.within(waitMs);
  if (changed.length > 0) state.onChange(changed, state.events.take(keepsMembers));
}

interface FileCheck {
  readonly careful: boolean;
  readonly now: number;
  /** The files that events have named; null if they are unknown. */
  readonly named: ReadonlySet<string> | null;
  readonly changed: string[];
  /** The time until the first file that is held back may be complete. */
  waitMs: number;
  /** The number of files without an event whose job has not reported a stamp yet (W7). */
  skippedCount: number;
  /** Whether the changed members of folders are kept for a later report. */
  keepsMembers: boolean;
}

function examineFile(state: WatchState, check: FileCheck, file: string): void {
  const { events, files, pending, written } = state;
  const { careful, now, named } = check;
  const known = files.get(file);
  if (known === undefined) return;
  const isLeftToJob = known.stamp === AWAITED && !named?.has(file) && !written.has(file);
  if (isLeftToJob) {
    // Only a requested check needs a follow-up, because the slow poll repeats by itself.
    if (!careful) state.awaitingStamp.add(file);
    check.skippedCount += 1;
    return;
  }

  const stamp = readFileStamp(file);
  const isFolder = state.zoneFolders.has(file);
  if (stamp === known.stamp && !(isFolder && isFolderDue(state, file, now))) {
    pending.delete(file);
    return;
  }

  const leftMs = careful ? computeWaitMs(state, file, known, stamp, now) : 0;
  if (leftMs > 0) {
    check.waitMs = Math.min(check.waitMs, leftMs);
    check.keepsMembers ||= isFolder;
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
 * Whether a folder with an unchanged stamp must be reported anyway (W8). A report causes a reload, so
 * the one that only has the folder listed in full waits while a watched file is being written.
 */
function isFolderDue({ events, files, written }: WatchState, folder: string, now: number): boolean {
  if (events.isNamed(folder)) return true;
  return events.isRecheck(folder, now) && ![...written.keys()].some((path) => files.has(path));
}

function listCandidates(state: WatchState): Iterable<string> {
  return new Set([
    ...(state.touched ?? []),
    ...state.pending.keys(),
    ...state.written.keys(),
    ...state.zoneFolders,
  ]);
}

function isGone(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) === undefined;
}
