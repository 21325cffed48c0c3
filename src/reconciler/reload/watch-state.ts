// SPDX-License-Identifier: Apache-2.0
/**
 * What a watcher knows of its files: their stamps as last reported, and the events since then. The
 * invariants and terms are those of watch.ts.
 */

import { closeSync, fstatSync, readSync } from "node:fs";
import { openRegular } from "../../base/system/file.ts";
import type { Stamped } from "../compile/stamp-rows.ts";
import type { FolderEvents, Members } from "./folder-events.ts";
import type { CheckTimers } from "./watch-timers.ts";
import type { WatchedFiles } from "./watched-files.ts";

export type OnChange = (files: readonly string[], members: Members) => void;

/** The stamp of a file that a job is about to read (W7). No real stamp equals it. */
export const AWAITED = "awaited";

/** A file as it was last reported: its stamp, and whether it ended with a newline. */
export type Known = Stamped;

export const AWAITED_FILE: Known = { stamp: AWAITED, endsLine: true };

/** A file that differs from what was reported, and may not be complete yet. */
interface Pending {
  readonly stamp: string;
  /** When this stamp was first seen, or the file was last written to. */
  readonly since: number;
  /** It was written in place, and has been shorter than what was reported (W3). */
  readonly wasShorter: boolean;
}

export interface WatchState {
  readonly onChange: OnChange;
  readonly events: FolderEvents;
  /** If false, there are no events and no timers, and files are checked only on request. */
  readonly active: boolean;
  /** Whether the server writes this path itself, among the received zones (W11). */
  readonly isOwn: (path: string) => boolean;
  readonly timers: CheckTimers;
  readonly files: WatchedFiles;
  /** The changed files that are held back until they are complete (W2, W3). */
  readonly pending: Map<string, Pending>;
  /**
   * The files that a requested check has skipped. Each is checked as soon as its job has reported
   * its stamp (W7).
   */
  readonly awaitingStamp: Set<string>;
  /** Paths that were written to in place, and when last. */
  readonly written: Map<string, number>;
  zoneFolders: ReadonlySet<string>;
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
  loneRenameAt: number;
  /** The last sweep that was requested (W10). */
  sweeping: Promise<void>;
  /** The sweep that has not begun yet, if any. Further requests share it. */
  nextSweep: { careful: boolean } | null;
  /** How long the last check of all files took. Milliseconds. */
  fullCheckMs: number;
  /** Calls of `check` that wait for a sweep. */
  requests: number;
  isClosed: boolean;
}

export function readKnown(file: string, stamp: string, isFolder: boolean): Known {
  return { stamp, endsLine: !isFolder && stamp !== "" && endsLine(file) };
}

/** The ctime of a stamp "mtime-size-ctime-inode", in milliseconds of UNIX time; NaN for a missing file. */
export function changeTimeOf(stamp: string): number {
  return Number(stamp.split("-").at(-2)) / 1e6;
}

/** Whether the last octet of a file is a newline. False if the file cannot be read. */
export function endsLine(file: string): boolean {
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
