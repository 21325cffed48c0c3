// SPDX-License-Identifier: Apache-2.0
/**
 * Targets from files in the format of Prometheus's `file_sd_configs`.
 *
 * Folders are watched, not files: tools replace a file by a rename, and Kubernetes swaps a link beside
 * it. Some file systems report nothing, so the files are also examined at an interval.
 *
 * Invariants
 *   F1  A file that is unreadable or wrong keeps its last targets. Changes of other files still count.
 *   F2  Valid JSON is complete, and counts at once. All else may be a step of a writer: YAML, an
 *       error, a missing file. It counts when it has not changed for SETTLE_MS.
 */

import { type FSWatcher, readdirSync, realpathSync, statSync, watch } from "node:fs";
import { basename, dirname, join, matchesGlob } from "node:path";
import { severityOf } from "../../base/common/faults.ts";
import { isTransientCode, reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import { tryReadRegular } from "../../base/system/file.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import type { Sink, Source, Target } from "../../steering/discovery/types.ts";
import type { FileLookup } from "../../steering/resource/listings.ts";
import { DOCUMENT_SIZE_MAX, parseJson, ShapeError } from "./shapes.ts";
import { targetsOfGroups } from "./target-groups.ts";

/** Events of this time lead to one look. */
const GATHER_MS = 50;
const SETTLE_MS = 300;
/** A file that has not settled for so long is reported. */
const RESTLESS_MS = 10_000;
const FILES_MAX = 2000;
const GLOB = /[*?[{]/;

/** What one version of a file says. With an error, `targets` is not given. */
interface Reading {
  readonly stamp: string;
  readonly targets?: readonly Target[];
  readonly error?: string;
  /** The error may pass while the file stays as it is. */
  readonly isTransient?: boolean;
  /** F2. */
  readonly isComplete?: boolean;
}

interface FileState {
  accepted: Reading;
  /** The last good ones. */
  targets: readonly Target[];
  waiting: { readonly reading: Reading; readonly atMs: number; readonly firstMs: number } | null;
}

/** Of a file that a glob does not find any more. */
const GONE: Reading = { stamp: "gone", targets: [] };

export const watchFiles: Source<FileLookup> = (lookup, sink, signal) => {
  if (signal.aborted) return;
  const files = new Map<string, FileState>();
  const report = createReport(sink);
  let timer: NodeJS.Timeout | null = null;
  const lookSoon = (): void => {
    timer ??= setTimeout(look, GATHER_MS);
  };
  const folders = createFolderWatch(lookSoon);
  let hasChanged = true;
  let hasReplaced = false;
  let lastProblem: string | undefined;

  function look(): void {
    timer = null;
    const nowMs = performance.now();
    folders.set(
      lookup.paths.map((path) => dirname(path)),
      [...files.keys()],
    );
    const { names, error } = listFiles(lookup.paths);
    for (const name of names) {
      if (!files.has(name)) files.set(name, { accepted: GONE, targets: [], waiting: null });
    }
    for (const [name, file] of files) {
      // A folder that cannot be listed does not prove that its files are gone.
      if (error !== undefined && !names.has(name)) file.waiting = null;
      else if (update(file, names.has(name) ? name : null, lookup.labels, nowMs)) hasChanged = true;
      if (file.accepted === GONE && file.waiting === null) files.delete(name);
    }
    const isWaiting = files.values().some((file) => file.waiting !== null);
    if (isWaiting) lookSoon();
    const problem = error ?? firstProblem(files);
    // The first whole list must not lack a file that is still waited for.
    if (isWaiting && !hasReplaced && problem === undefined) return;
    if (hasChanged || problem !== lastProblem) report(files, problem);
    hasChanged = false;
    hasReplaced ||= problem === undefined;
    lastProblem = problem;
  }

  const poll = setInterval(lookSoon, lookup.intervalMs);
  signal.addEventListener("abort", () => {
    clearInterval(poll);
    if (timer !== null) clearTimeout(timer);
    folders.set([], []);
  });
  look();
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
      else for (const name of matchesIn(folder, pattern)) names.add(join(folder, name));
    } catch (thrown) {
      error ??= `${folder}: ${reasonOf(thrown)}`;
    }
  }
  return { names, ...(error && { error }) };
}

function matchesIn(folder: string, pattern: string): readonly string[] {
  const names = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => !entry.isDirectory() && matchesGlob(entry.name, pattern))
    .map((entry) => entry.name);
  if (names.length > FILES_MAX) throw new Error(`more than ${FILES_MAX} files match`);
  return names;
}

/** True if another version is accepted. `name` is null if the file is gone. */
function update(
  file: FileState,
  name: string | null,
  labels: readonly string[],
  nowMs: number,
): boolean {
  const stamp = name === null ? GONE.stamp : stampOf(name);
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
  // Without a stamp it is read again at the next look: the cause may pass while the file stays as it is.
  file.accepted = reading.isTransient ? { ...reading, stamp: "" } : reading;
  file.targets = reading.targets ?? file.targets;
  file.waiting = null;
  return true;
}

function stampOf(name: string): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(name);
    return `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
  } catch (error) {
    return reasonOf(error);
  }
}

function readTargets(name: string, labels: readonly string[]): Omit<Reading, "stamp"> {
  const octets = tryReadRegular(name, DOCUMENT_SIZE_MAX);
  if ("reason" in octets)
    return { error: `${name}: ${octets.reason}`, isTransient: isTransientCode(octets.code) };
  const text = textOf(octets);
  if (text.trim() === "") return { error: `${name}: the file is empty; write [] for no targets` };
  let value: unknown;
  try {
    value = parseJson(text);
    return { targets: targetsOfGroups(value, labels), isComplete: true };
  } catch (error) {
    if (value === undefined && !/\.json$/i.test(name)) return readYaml(name, octets, labels);
    return { error: `${name}: ${reasonOf(error)}` };
  }
}

function readYaml(name: string, octets: Uint8Array, labels: readonly string[]) {
  const { value, faults, placeOf } = parseYaml(name, octets);
  const wrong = faults.find((fault) => severityOf(fault) === "error");
  if (wrong !== undefined) {
    // Not the text of the fault, which may quote the file.
    const words = wrong.key === "CONFIG_TOO_LARGE" ? "too large or too deep for" : "not valid";
    const { line } = wrong.place;
    const hasOddSpace = /[\t\u00a0]/.test(textOf(octets).split("\n", line)[line - 1] ?? "");
    const hint = hasOddSpace ? "; the line has a tab or a no-break space" : "";
    return { error: `${name}${line > 0 ? `:${line}` : ""}: ${words} YAML${hint}` };
  }
  try {
    return { targets: targetsOfGroups(value, labels) };
  } catch (error) {
    const line = error instanceof ShapeError ? `:${placeOf(error.path).line}` : "";
    return { error: `${name}${line}: ${reasonOf(error)}` };
  }
}

function firstProblem(files: ReadonlyMap<string, FileState>): string | undefined {
  for (const [name, { accepted, waiting }] of files) {
    if (accepted.error !== undefined) return accepted.error;
    if (waiting !== null && performance.now() - waiting.firstMs > RESTLESS_MS) {
      return `${name}: the file changes too often to be read; write it as JSON, or less often`;
    }
  }
  return undefined;
}

/** F1. While something is wrong only differences are reported, which leave unknown targets alone. */
function createReport(sink: Sink) {
  let reported: ReadonlyMap<string, Target> = new Map();
  return (files: ReadonlyMap<string, FileState>, problem: string | undefined): void => {
    const all = new Map<string, Target>();
    for (const name of [...files.keys()].sort()) {
      for (const target of files.get(name)!.targets) {
        if (!all.has(target.id)) all.set(target.id, target);
      }
    }
    if (all.size > ENDPOINTS_MAX) {
      sink.fail(`the files have more than ${ENDPOINTS_MAX} targets`);
      return;
    }
    if (problem === undefined) sink.replace([...all.values()]);
    else {
      const put = [...all.values()].filter((target) => reported.get(target.id) !== target);
      const removed = [...reported.keys()].filter((id) => !all.has(id));
      if (put.length + removed.length > 0) sink.change(put, removed);
      sink.fail(problem);
    }
    reported = all;
  };
}

/** Watches folders, and those that the links among `files` lead to. */
function createFolderWatch(onEvent: () => void) {
  /** By inode and path, so that a folder that was made anew is watched anew. */
  const watchers = new Map<string, FSWatcher>();
  return {
    set(folders: readonly string[], files: readonly string[]): void {
      const linked = files.flatMap(
        (file) => attempt(() => dirname(realpathSync.native(file))) ?? [],
      );
      const wanted = new Set<string>();
      for (const folder of new Set([...folders, ...linked])) {
        attempt(() => {
          const { ino, birthtimeMs } = statSync(folder);
          const key = `${ino} ${birthtimeMs} ${folder}`;
          wanted.add(key);
          if (!watchers.has(key)) watchers.set(key, watch(folder, onEvent).on("error", onEvent));
        });
      }
      for (const [key, watcher] of watchers) {
        if (wanted.has(key)) continue;
        watcher.close();
        watchers.delete(key);
      }
    },
  };
}

/** What cannot be watched is still examined at the interval. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
