// SPDX-License-Identifier: Apache-2.0
/**
 * The kind of probe `file`: looks endpoints up in a file that another program writes.
 *
 * Invariants
 *   F1  A content counts when it has been the same for SETTLE_MS, also if it was written again meanwhile.
 *       An empty file needs EMPTY_SETTLE_MS: a shell empties a file long before the program writes to it.
 *   F2  While the file is missing or wrong, its last good content counts, until `maxAgeSecs` is over.
 *   F3  A server that has never read the file abstains.
 *   F4  The system clock only gives the age at the first look. After that the monotonic clock counts.
 */
import { statSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { verdictOn } from "../../steering/health/outside.ts";
import type { ProbeTarget } from "../../steering/health/types.ts";
import { parseVerdicts, type Verdicts } from "./file-text.ts";
import type { Finding, OutsideRunner } from "./finding.ts";

/** Milliseconds. */
export const SETTLE_MS = 500;
export const EMPTY_SETTLE_MS = 10_000;
const LOOK_MS = 250;
const SIZE_MAX = 4 * 1024 * 1024;

interface Watched {
  /** Changes with each write. */
  stamp: string;
  changedAt: number;
  /** What was read, and does not count yet. */
  waiting: { readonly octets: Uint8Array; readonly since: number } | null;
  good: { readonly octets: Uint8Array; readonly verdicts: Verdicts; writtenAt: number } | null;
  /** Why the present content does not count; "" if it does, or will. */
  trouble: string;
}

export interface WatchedFiles extends OutsideRunner {
  /** Looks at all files. */
  look(): void;
}

/** Looks at the files by itself while there are any, unless a test gives the clock. */
export function createWatchedFiles(clock?: () => number): WatchedFiles {
  const now = clock ?? (() => performance.now());
  const files = new Map<string, Watched>();
  const lookAtAll = (): void => files.forEach((file, path) => void look(path, file, now()));
  let timer: NodeJS.Timeout | undefined;
  return {
    look: lookAtAll,
    setTargets(targets) {
      const wanted = new Set(targets.map(({ probe }) => probe.file!.path));
      for (const path of files.keys()) if (!wanted.has(path)) files.delete(path);
      for (const path of wanted) if (!files.has(path)) files.set(path, firstLook(path, now()));
      if (files.size === 0) {
        clearInterval(timer);
        timer = undefined;
      } else if (clock === undefined) timer ??= setInterval(lookAtAll, LOOK_MS).unref();
    },
    run: async (target) => findingOf(target, files.get(target.probe.file!.path), now()),
  };
}

function firstLook(path: string, now: number): Watched {
  const file: Watched = {
    stamp: "",
    changedAt: now,
    waiting: null,
    good: null,
    trouble: "",
  };
  look(path, file, now, true);
  return file;
}

function look(path: string, file: Watched, now: number, isFirst = false): void {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(path);
    const stamp = `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
    if (stamp !== file.stamp) {
      // F4.
      read(path, file, isFirst ? now - Math.max(0, Date.now() - mtimeMs) : now);
      file.stamp = stamp;
    }
  } catch (error) {
    Object.assign(file, { stamp: "", waiting: null, trouble: reasonOf(error) });
  }
  if (file.waiting === null) return;
  // F1.
  const { octets, since } = file.waiting;
  const settleMs = octets.length === 0 ? EMPTY_SETTLE_MS : SETTLE_MS;
  if (now - since < settleMs) return;
  const verdicts = parseVerdicts(octets);
  file.waiting = null;
  file.trouble = typeof verdicts === "string" ? verdicts : "";
  if (typeof verdicts !== "string") file.good = { octets, verdicts, writtenAt: file.changedAt };
}

function read(path: string, file: Watched, at: number): void {
  const octets = readRegular(path, SIZE_MAX);
  if (typeof octets === "string") throw new Error(octets);
  const isSame = (other: Uint8Array): boolean => Buffer.compare(octets, other) === 0;
  file.changedAt = at;
  if (file.good !== null && isSame(file.good.octets)) {
    file.good.writtenAt = at;
    file.waiting = null;
    file.trouble = "";
  } else if (file.waiting === null || !isSame(file.waiting.octets)) {
    file.waiting = { octets, since: at };
  }
}

function findingOf(target: ProbeTarget, file: Watched | undefined, now: number): Finding {
  const { written } = target.probe.file!;
  const { good = null, trouble = "" } = file ?? {};
  if (good === null) {
    return {
      state: "abstained",
      reason: `${written} cannot be read: ${trouble || "it is being written"}`,
    };
  }
  const { otherwise = "unknown", maxAgeSecs = Number.POSITIVE_INFINITY } = target.probe;
  if (now - good.writtenAt > 1000 * maxAgeSecs) {
    const reason = `${written} is older than maxAgeSecs${trouble && `: ${trouble}`}`;
    return { state: otherwise, reason, warning: reason };
  }
  const kept = `${written} cannot be read, so its last verdicts stay: ${trouble}`;
  const warning = trouble === "" ? {} : { warning: kept };
  const verdict = verdictOn(target, (subject) => good.verdicts.get(subject));
  if (verdict === undefined)
    return { state: otherwise, reason: `no verdict in ${written}`, ...warning };
  const { state, reason } = verdict;
  return { state, reason: `${state} in ${written}${reason && `: ${reason}`}`, ...warning };
}
