// SPDX-License-Identifier: Apache-2.0
/**
 * Runs probes of the kind `file`: looks up the state of endpoints in a file that another program
 * writes. The file is polled.
 *
 * Invariants
 *   F1  A content counts once it has been the same for SETTLE_MS, even if it was written again
 *       meanwhile. An empty file needs EMPTY_SETTLE_MS, since a shell empties a file long before
 *       the program writes to it.
 *   F2  While the file is missing or wrong, its last good content counts, until `maxAgeSecs` is over.
 *   F3  A server that has never read the file abstains.
 *   F4  The system clock gives the file's age only at the first poll. After that the monotonic
 *       clock counts.
 */
import { statSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { stampText } from "../../base/system/file-stamp.ts";
import { findDecidingVerdict } from "../../steering/health/outside.ts";
import type { ProbeTarget } from "../../steering/health/types.ts";
import { parseVerdicts, type Verdicts } from "./file-text.ts";
import type { Finding, OutsideRunner } from "./finding.ts";

/** Milliseconds. */
export const SETTLE_MS = 500;
export const EMPTY_SETTLE_MS = 10_000;
const POLL_MS = 250;
const SIZE_MAX = 4 * 1024 * 1024;

interface WatchedFile {
  /** Changes with each write. */
  stamp: string;
  /** When the file was last seen to change, by the monotonic clock. */
  changedAt: number;
  /** Content that was read, but has not been stable for long enough. */
  waiting: { readonly octets: Uint8Array; readonly since: number } | null;
  good: { readonly octets: Uint8Array; readonly verdicts: Verdicts; writtenAt: number } | null;
  /** Why the present content does not count; "" if it does, or will. */
  trouble: string;
}

export interface WatchedFiles extends OutsideRunner {
  look(): void;
}

/** Polls on a timer while there are files, unless a test passes a clock. */
export function createWatchedFiles(clock?: () => number): WatchedFiles {
  const now = clock ?? (() => performance.now());
  const files = new Map<string, WatchedFile>();
  const pollAll = (): void => files.forEach((file, path) => void pollFile(path, file, now()));
  let timer: NodeJS.Timeout | undefined;
  return {
    look: pollAll,
    setTargets(targets) {
      const wanted = new Set(targets.map(({ probe }) => probe.file!.path));
      for (const path of files.keys()) if (!wanted.has(path)) files.delete(path);
      for (const path of wanted) if (!files.has(path)) files.set(path, startWatching(path, now()));
      if (files.size === 0) {
        clearInterval(timer);
        timer = undefined;
      } else if (clock === undefined) timer ??= setInterval(pollAll, POLL_MS).unref();
    },
    run: async (target) => judgeTarget(target, files.get(target.probe.file!.path), now()),
  };
}

function startWatching(path: string, now: number): WatchedFile {
  const file: WatchedFile = {
    stamp: "",
    changedAt: now,
    waiting: null,
    good: null,
    trouble: "",
  };
  pollFile(path, file, now, true);
  return file;
}

function pollFile(path: string, file: WatchedFile, now: number, isFirst = false): void {
  try {
    const stats = statSync(path, { bigint: true });
    const stamp = stampText(stats);
    if (stamp !== file.stamp) {
      readContent(
        path,
        file,
        isFirst ? now - Math.max(0, Date.now() - Number(stats.mtimeMs)) : now,
      );
      file.stamp = stamp;
    }
  } catch (error) {
    Object.assign(file, { stamp: "", waiting: null, trouble: reasonOf(error) });
  }
  if (file.waiting === null) return;

  const { octets, since } = file.waiting;
  const settleMs = octets.length === 0 ? EMPTY_SETTLE_MS : SETTLE_MS;
  if (now - since < settleMs) return;

  const verdicts = parseVerdicts(octets);
  file.waiting = null;
  file.trouble = typeof verdicts === "string" ? verdicts : "";
  if (typeof verdicts !== "string") file.good = { octets, verdicts, writtenAt: file.changedAt };
}

/**
 * Reads a file that was written at the time `at`. The last good content only renews its age. Any
 * other content starts to wait (F1), unless the same one waits already.
 */
function readContent(path: string, file: WatchedFile, at: number): void {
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

function judgeTarget(target: ProbeTarget, file: WatchedFile | undefined, now: number): Finding {
  const { written: configuredPath } = target.probe.file!;
  const { good = null, trouble = "" } = file ?? {};
  if (good === null) {
    return {
      state: "abstained",
      reason: `${configuredPath} cannot be read: ${trouble || "it is being written"}`,
    };
  }

  // `otherwise` is the state for a file that is too old, and for a target that the file does not
  // name.
  const { otherwise = "unknown", maxAgeSecs = Number.POSITIVE_INFINITY } = target.probe;
  if (now - good.writtenAt > 1000 * maxAgeSecs) {
    const reason = `${configuredPath} is older than maxAgeSecs${trouble && `: ${trouble}`}`;
    return { state: otherwise, reason, warning: reason };
  }

  const staleWarning = `${configuredPath} cannot be read, so its last verdicts stay: ${trouble}`;
  const warning = trouble === "" ? {} : { warning: staleWarning };
  const verdict = findDecidingVerdict(target, (subject) => good.verdicts.get(subject));
  if (verdict === undefined)
    return { state: otherwise, reason: `no verdict in ${configuredPath}`, ...warning };
  const { state, reason } = verdict;
  return { state, reason: `${state} in ${configuredPath}${reason && `: ${reason}`}`, ...warning };
}
