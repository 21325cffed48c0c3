// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the names that events give for the members of watched folders. So one new zone file does not
 * make the server list ten thousand others.
 *
 * Events can be missing: the queue of the kernel has a limit, and other machines may write to a network
 * file system. So names count only under these rules.
 *
 * Invariants
 *   M1  After a flood of events, one without a name, or a gap in the watch, any member may have changed.
 *   M2  So it is if a folder has changed without an event, or is another folder now.
 *   M3  A folder that was reported with names is reported once more after RECHECK_MS, without.
 */
import { dirname } from "node:path";

/** The only paths in folders that may have come or gone; null if any may have. */
export type Members = ReadonlySet<string> | null;

export interface FolderEvents {
  /** Any event. `member`: what has come or gone in a watched folder; null if that is not known. */
  note(member?: string | null): void;
  /** Events have named members since its last report; a quick change may leave its stamp the same. */
  isNamed(folder: string): boolean;
  /** M3. */
  isRecheck(folder: string, now: number): boolean;
  /** The folder is about to be reported. `isSame`: it has the same inode. */
  changed(folder: string, isSame: boolean, now: number): void;
  /** What goes with a report. `keeps`: a folder is held back, and will need it again. */
  take(keeps: boolean): Members;
}

/** Linux drops events when 16,384 wait. With far fewer, a listing is already the quicker way. */
const EVENTS_MAX = 1000;
/** M3. Milliseconds. */
export const RECHECK_MS = 60_000;

export function createFolderEvents(): FolderEvents {
  let members: Set<string> | null = new Set();
  let events = 0;
  const named = new Set<string>();
  const recheckAt = new Map<string, number>();
  const isRecheck = (folder: string, now: number): boolean =>
    now >= (recheckAt.get(folder) ?? Number.POSITIVE_INFINITY);
  return {
    note(member) {
      events += 1;
      if (events > EVENTS_MAX || member === null) members = null;
      if (typeof member !== "string") return;
      members?.add(member);
      named.add(dirname(member));
    },
    isNamed: (folder) => named.has(folder),
    isRecheck,
    changed(folder, isSame, now) {
      if (!named.delete(folder) || !isSame || isRecheck(folder, now)) members = null;
      if (members === null) recheckAt.delete(folder);
      else if (!recheckAt.has(folder)) recheckAt.set(folder, now + RECHECK_MS);
    },
    take(keeps) {
      const taken = members && new Set(members);
      if (!keeps) [members, events] = [new Set(), 0];
      return taken;
    },
  };
}

export function joinMembers(a: Members, b: Members): Members {
  return a === null || b === null || a.size > EVENTS_MAX ? null : new Set([...a, ...b]);
}
