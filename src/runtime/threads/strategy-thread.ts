// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the thread that runs the operator's own steering strategies (script files), defines its
 * messages, and lists those files. A server keeps one thread running for each file
 * (src/features/strategies/strategy-file.ts). Commands that try out a configuration use one thread
 * for all files, for a few requests (strategies.ts).
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { sizeHeap } from "../../base/system/heap.ts";
import type { StrategyAnswer } from "../../steering/plugins/strategy.ts";

/**
 * The time allowed for loading and one round of scores. It is generous, so that a busy machine does
 * not get a good file refused.
 */
export const STRATEGY_ANSWER_MS = 10_000;
const HEAP_MIB = 128;

export interface StrategyData {
  /** Absolute paths. */
  readonly files: readonly string[];
}

export type StrategyReport =
  | { readonly kind: "loaded"; readonly names: readonly string[] }
  | { readonly kind: "scored"; readonly answers: readonly StrategyAnswer[] }
  | { readonly kind: "failed"; readonly error: string };

/**
 * The thread loads the files, reports that, and then answers each list of inputs with its scores.
 */
export function startStrategyThread(entry: URL, files: readonly string[]): Worker {
  return new Worker(entry, {
    name: "strategy",
    workerData: { files } satisfies StrategyData,
    resourceLimits: { ...sizeHeap("light"), maxOldGenerationSizeMb: HEAP_MIB },
  });
}

/** Lists the strategy files of a folder, with a stamp that changes when any of them does. */
export function listStrategyFiles(folder: string): {
  readonly files: readonly string[];
  readonly stamp: string;
} {
  try {
    const names = readdirSync(folder).filter((name) => /^[^.].*\.m?[jt]s$/.test(name));
    const files = names.sort().map((name) => join(folder, name));
    // A dangling link is kept in the list, and fails when it is loaded.
    const stamps = files.map((file) => {
      const stats = statSync(file, { throwIfNoEntry: false });
      return [file, stats?.mtimeMs, stats?.size, stats?.ino];
    });
    return { files, stamp: JSON.stringify(stamps) };
  } catch {
    return { files: [], stamp: "" };
  }
}
