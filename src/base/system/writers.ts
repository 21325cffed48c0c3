// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out whether a program is still writing a file. Half a zone or list is often a valid, shorter
 * one, and a writer may pause for any time, so only the operating system can know.
 *
 * The addon asks it (native/src/addon/writers.hh). Without the addon /proc is searched, which shows
 * the processes of the same user, and all of them to root.
 */
import { type BigIntStats, constants, fstatSync, lstatSync, readdirSync, statSync } from "node:fs";
import { BEING_WRITTEN, reasonOf } from "../common/reason.ts";
import { locateAddon, openAddon } from "./addon-file.ts";

interface WriterCalls {
  hasWriter(descriptor: number): boolean;
  watchWriters(folder: string): void;
}

/** The times of files come from a clock that moves in steps. Milliseconds. */
export const CLOCK_LAG_MS = 20;

/**
 * Throws a transient error unless what was just read from `fd` is a whole file. `opened` is its
 * status from before the reading.
 */
export function requireWhole(fd: number, opened: BigIntStats): void {
  const hasWriter = loadCalls()?.hasWriter(fd) ?? hasWriterInProc(opened);
  // A writer may have come and gone during the reading.
  const { mtimeNs, size } = fstatSync(fd, { bigint: true });
  if (!hasWriter && mtimeNs === opened.mtimeNs && size === opened.size) return;

  const code = BEING_WRITTEN;
  throw Object.assign(new Error(reasonOf({ code })), { code });
}

/** Call it when the watch of a folder begins, and with each of its events. */
export function watchWriters(folder: string): void {
  loadCalls()?.watchWriters(folder);
}

let calls: WriterCalls | null | undefined;

function loadCalls(): WriterCalls | null {
  if (calls !== undefined) return calls;
  const file = locateAddon();
  const addon = file === null ? null : openAddon(file);
  const isUsable = addon?.kind === "open" && "hasWriter" in addon.exported;
  calls = isUsable ? (addon.exported as WriterCalls) : null;
  return calls;
}

let lastSearch = { atMs: 0, written: new Set<string>() };

/**
 * A file that had no writer at the last search, and has not changed since, is whole. So one search
 * serves all zones of a start.
 */
function hasWriterInProc(file: BigIntStats): boolean {
  const isChanged = Number(file.ctimeMs) >= lastSearch.atMs - CLOCK_LAG_MS;
  if (isChanged || lastSearch.written.has(identify(file)))
    lastSearch = { atMs: Date.now(), written: new Set(listWrittenFiles()) };
  return lastSearch.written.has(identify(file));
}

const identify = ({ dev, ino }: BigIntStats): string => `${dev} ${ino}`;

/** This process is left out, since it may have very many sockets. */
function listWrittenFiles(): string[] {
  const isOther = (name: string): boolean => Number(name) > 0 && Number(name) !== process.pid;
  const processes = listOrNone(() => readdirSync("/proc")).filter(isOther);
  const links = processes.flatMap((pid) =>
    listOrNone(() => readdirSync(`/proc/${pid}/fd`).map((fd) => `/proc/${pid}/fd/${fd}`)),
  );

  // The mode of a link shows how its descriptor was opened (proc(5)).
  const isForWriting = (link: string): boolean => (lstatSync(link).mode & constants.S_IWUSR) !== 0;
  return links.flatMap((link) =>
    listOrNone(() => (isForWriting(link) ? [identify(statSync(link, { bigint: true }))] : [])),
  );
}

/** Processes end, and those of other users cannot be examined. */
function listOrNone(list: () => string[]): string[] {
  try {
    return list();
  } catch {
    return [];
  }
}
