// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers endpoints (targets) from files in the format of Prometheus's `file_sd_configs`, and
 * follows their changes.
 *
 * Invariants
 *   F1  A file that is unreadable or wrong keeps its last targets. Changes of other files still count.
 *   F2  Valid JSON is known to be complete, and applies at once. Anything else (YAML, an error, a
 *       missing file) may be an intermediate state of a writer, and applies once it has not changed
 *       for SETTLE_MS.
 */

import { readdirSync, realpathSync } from "node:fs";
import { basename, dirname, join, matchesGlob } from "node:path";
import { severityOf } from "../../base/common/faults.ts";
import { isTransientCode, reasonOf } from "../../base/common/reason.ts";
import { decodeText, textOf } from "../../base/common/text.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import { tryReadRegular } from "../../base/system/file.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { createFolderWatch } from "../../base/system/folder-watch.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import type { Sink, Source, Target } from "../../steering/discovery/types.ts";
import type { FileLookup } from "../../steering/resource/listings.ts";
import { DOCUMENT_SIZE_MAX, parseJson, ShapeError } from "./shapes.ts";
import { parseTargetGroups } from "./target-groups.ts";

/** Events within this time cause a single scan. */
const GATHER_MS = 50;
const SETTLE_MS = 300;
/** A file that has not settled for so long is reported. */
const RESTLESS_MS = 10_000;
const FILES_MAX = 2000;
const GLOB = /[*?[{]/;

/** The result of reading one version of a file: either `targets` or an `error`. */
interface Reading {
  /** Identifies the version. It is "" for a missing file. */
  readonly stamp: string;
  readonly targets?: readonly Target[];
  readonly error?: string;
  /** The error may go away without a change of the file. */
  readonly isTransient?: boolean;
  /** Valid JSON, which need not settle (F2). */
  readonly isComplete?: boolean;
}

interface FileState {
  /** The last version that has settled, which may be an error. */
  accepted: Reading;
  /** The targets of the last valid version. */
  targets: readonly Target[];
  /**
   * A version that has not settled yet. `atMs` is when it was read, and `firstMs` since when the
   * file has been changing.
   */
  waiting: { readonly reading: Reading; readonly atMs: number; readonly firstMs: number } | null;
}

/** The reading of a file that no glob matches any more. */
const GONE: Reading = { stamp: "gone", targets: [] };

export const watchFiles: Source<FileLookup> = (lookup, sink, signal) => {
  if (signal.aborted) return;
  const files = new Map<string, FileState>();
  const report = createReporter(sink);
  let timer: NodeJS.Timeout | null = null;
  const scanSoon = (): void => {
    timer ??= setTimeout(scan, GATHER_MS);
  };
  const folders = createFolderWatch(true, scanSoon, () => {});
  // A version of a file was accepted since the last report.
  let hasChanged = true;
  // A complete list of targets has been reported, with `sink.replace`.
  let hasReplaced = false;
  let lastProblem: string | undefined;

  function scan(): void {
    timer = null;
    const nowMs = performance.now();
    const watched = listWatchedFolders(lookup.paths, [...files.keys()]);
    folders.retain(watched);
    folders.add(watched);

    const { names, error } = listFiles(lookup.paths);
    for (const name of names) {
      if (!files.has(name)) files.set(name, { accepted: GONE, targets: [], waiting: null });
    }

    for (const [name, file] of files) {
      // A folder that cannot be listed does not prove that its files are gone.
      if (error !== undefined && !names.has(name)) file.waiting = null;
      else if (updateFileState(file, names.has(name) ? name : null, lookup.labels, nowMs))
        hasChanged = true;
      // A file is forgotten once its absence has settled.
      if (file.accepted === GONE && file.waiting === null) files.delete(name);
    }

    const isWaiting = files.values().some((file) => file.waiting !== null);
    if (isWaiting) scanSoon();

    const problem = error ?? findFirstProblem(files);
    // Delay the first complete list until every file has settled.
    if (isWaiting && !hasReplaced && problem === undefined) return;
    if (hasChanged || problem !== lastProblem) report(files, problem);
    hasChanged = false;
    hasReplaced ||= problem === undefined;
    lastProblem = problem;
  }

  const poll = setInterval(() => {
    // No event shows that a parent of a folder was replaced, so the scan watches all of them anew.
    folders.close();
    scanSoon();
  }, lookup.intervalMs);
  signal.addEventListener("abort", () => {
    clearInterval(poll);
    if (timer !== null) clearTimeout(timer);
    folders.close();
  });
  scan();
};

export function listFiles(paths: readonly string[]): {
  names: ReadonlySet<string>;
  error?: string;
} {
  const names = new Set<string>();
  let error: string | undefined;
  for (const path of paths) {
    const [folder, pattern] = [dirname(path), basename(path)];
    try {
      if (!GLOB.test(pattern)) names.add(path);
      // Not `globSync`, for which an unreadable folder is an empty one.
      else for (const name of listMatches(folder, pattern)) names.add(join(folder, name));
    } catch (thrown) {
      error ??= `${folder}: ${reasonOf(thrown)}`;
    }
  }
  return { names, ...(error && { error }) };
}

function listMatches(folder: string, pattern: string): readonly string[] {
  const names = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => !entry.isDirectory() && matchesGlob(entry.name, pattern))
    .map((entry) => entry.name);
  if (names.length > FILES_MAX) throw new Error(`more than ${FILES_MAX} files match`);
  return names;
}

/**
 * Reads a changed file, and returns true when a new version is accepted. `name` is null if the file
 * is gone.
 */
function updateFileState(
  file: FileState,
  name: string | null,
  labels: readonly string[],
  nowMs: number,
): boolean {
  const stamp = name === null ? GONE.stamp : readFileStamp(name);
  if (stamp === file.accepted.stamp) {
    file.waiting = null;
    return false;
  }

  if (stamp !== file.waiting?.reading.stamp) {
    const reading = name === null ? GONE : { stamp, ...readTargets(name, labels) };
    file.waiting = { reading, atMs: nowMs, firstMs: file.waiting?.firstMs ?? nowMs };
  }

  const { reading, atMs } = file.waiting;
  if (!reading.isComplete && nowMs - atMs < SETTLE_MS) return false;

  // A stamp that no file has makes the next scan read the file again after a transient error.
  file.accepted = reading.isTransient ? { ...reading, stamp: "retry" } : reading;
  file.targets = reading.targets ?? file.targets;
  file.waiting = null;
  return true;
}

function readTargets(name: string, labels: readonly string[]): Omit<Reading, "stamp"> {
  const octets = tryReadRegular(name, DOCUMENT_SIZE_MAX);
  if ("reason" in octets)
    return { error: `${name}: ${octets.reason}`, isTransient: isTransientCode(octets.code) };

  const text = decodeText(octets);
  if (typeof text !== "string") return { error: `${name}: ${text.reason}` };
  if (text.trim() === "") return { error: `${name}: the file is empty; write [] for no targets` };

  let value: unknown;
  try {
    value = parseJson(text);
    return { targets: parseTargetGroups(value, labels), isComplete: true };
  } catch (error) {
    // No `value` means that the text is not JSON. It is then tried as YAML, unless the name ends in
    // .json.
    if (value === undefined && !/\.json$/i.test(name)) return readYaml(name, octets, labels);
    return { error: `${name}: ${reasonOf(error)}` };
  }
}

function readYaml(name: string, octets: Uint8Array, labels: readonly string[]) {
  const { value, faults, placeOf } = parseYaml(name, octets);
  const firstError = faults.find((fault) => severityOf(fault) === "error");
  if (firstError !== undefined) {
    // The fault's own text is not used, because it may quote the file.
    const complaint =
      firstError.key === "CONFIG_TOO_LARGE" ? "too large or too deep for" : "not valid";
    const { line } = firstError.place;
    const hasOddSpace = /[\t\u00a0]/.test(textOf(octets).split("\n", line)[line - 1] ?? "");
    const hint = hasOddSpace ? "; the line has a tab or a no-break space" : "";
    return { error: `${name}${line > 0 ? `:${line}` : ""}: ${complaint} YAML${hint}` };
  }

  try {
    return { targets: parseTargetGroups(value, labels) };
  } catch (error) {
    const line = error instanceof ShapeError ? `:${placeOf(error.path).line}` : "";
    return { error: `${name}${line}: ${reasonOf(error)}` };
  }
}

function findFirstProblem(files: ReadonlyMap<string, FileState>): string | undefined {
  for (const [name, { accepted, waiting }] of files) {
    if (accepted.error !== undefined) return accepted.error;
    if (waiting !== null && performance.now() - waiting.firstMs > RESTLESS_MS) {
      return `${name}: the file changes too often to be read; write it as JSON, or less often`;
    }
  }
  return undefined;
}

/**
 * Returns the function that reports to the sink. While any file has a problem it reports only
 * differences, so that targets it cannot see are kept (F1).
 */
function createReporter(sink: Sink) {
  let reported: ReadonlyMap<string, Target> = new Map();
  return (files: ReadonlyMap<string, FileState>, problem: string | undefined): void => {
    const targetsById = new Map<string, Target>();
    for (const name of [...files.keys()].sort()) {
      for (const target of files.get(name)!.targets) {
        if (!targetsById.has(target.id)) targetsById.set(target.id, target);
      }
    }

    if (targetsById.size > ENDPOINTS_MAX) {
      sink.fail(`the files have more than ${ENDPOINTS_MAX} targets`);
      return;
    }

    if (problem === undefined) sink.replace([...targetsById.values()]);
    else {
      const put = [...targetsById.values()].filter((target) => reported.get(target.id) !== target);
      const removed = [...reported.keys()].filter((id) => !targetsById.has(id));
      if (put.length + removed.length > 0) sink.change(put, removed);
      sink.fail(problem);
    }
    reported = targetsById;
  };
}

/**
 * Returns the folders of the paths, and those that the links among `files` lead to. A path that
 * cannot be resolved is still polled.
 */
function listWatchedFolders(paths: readonly string[], files: readonly string[]): Set<string> {
  const follow = (path: string): string[] => {
    try {
      return [realpathSync.native(path)];
    } catch {
      return [];
    }
  };
  return new Set([...paths.map(dirname).flatMap(follow), ...files.flatMap(follow).map(dirname)]);
}
