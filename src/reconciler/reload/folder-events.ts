// SPDX-License-Identifier: Apache-2.0
/**
 * Collects from file system events which files were added to or removed from the
 * watched zone folders. So one new zone file does not make the server list ten thousand others.
 * The watcher passes these names on when it reports a folder as changed.
 *
 * Events can be missing: the queue of the kernel has a limit, and other machines may write to a
 * network file system. So the names are trusted only under these rules.
 *
 * Invariants
 *   M1  After a flood of events, one without a name, or a gap in the watch, any member may have changed.
 *   M2  The same holds if a folder has changed without an event, or was replaced by another folder.
 *   M3  A folder that was reported with names is reported once more after RECHECK_MS without names,
 *       which has it listed in full.
 */
import { dirname } from "node:path";

/** The only paths in folders that may have been added or removed. Null if any may have. */
export type Members = ReadonlySet<string> | null;

export interface FolderEvents {
  /**
   * Must be called for every event. `member` is the path that was added to or removed from a zone
   * folder. Leave it out for any other event, and pass null if any member may have changed.
   */
  note(member?: string | null): void;
  /**
   * Whether events have named members since the folder's last report. A quick change may leave its
   * stamp the same.
   */
  isNamed(folder: string): boolean;
  /** Whether the folder is due for its second report, without names (M3). */
  isRecheck(folder: string, now: number): boolean;
  /** Called just before the folder is reported. Unless `trustsNames`, any member counts as changed. */
  changed(folder: string, trustsNames: boolean, now: number): void;
  /**
   * Returns the members for a report, and starts anew. With `keeps` they stay, because a folder is
   * held back and will need them.
   */
  take(keeps: boolean): Members;
}

/** Linux drops events when 16,384 wait. With far fewer, a listing is already the quicker way. */
const EVENTS_MAX = 1000;
/** The time until a folder is listed in full (M3). */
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
    changed(folder, trustsNames, now) {
      const wasNamed = named.delete(folder);
      if (!wasNamed || !trustsNames || isRecheck(folder, now)) members = null;
      if (members === null) recheckAt.delete(folder);
      else if (!recheckAt.has(folder)) recheckAt.set(folder, now + RECHECK_MS);
    },
    take(keeps) {
      const taken = members && new Set(members);
      if (keeps) return taken;
      members = new Set();
      events = 0;
      return taken;
    },
  };
}

/** Returns the union, or null once `a` is so large that listing the folders is quicker. */
export function joinMembers(a: Members, b: Members): Members {
  return a === null || b === null || a.size > EVENTS_MAX ? null : new Set([...a, ...b]);
}
