// SPDX-License-Identifier: Apache-2.0
/**
 * The thread of the operator's own strategies: how it is started, and its messages. A server keeps
 * one running for each file (src/features/strategies/strategy-file.ts). Commands that try a configuration use
 * one for all files, for a few requests (strategies.ts).
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { sizeHeap } from "../../base/system/heap.ts";
import type { StrategyAnswer } from "../../steering/plugins/strategy.ts";

/** Loading and one round of scores. A busy machine must not cost an honest file its place. */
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

/** It loads the files, reports that, and then answers each list of inputs with its scores. */
export function startStrategyThread(entry: URL, files: readonly string[]): Worker {
  return new Worker(entry, {
    name: "strategy",
    workerData: { files } satisfies StrategyData,
    resourceLimits: { ...sizeHeap("light"), maxOldGenerationSizeMb: HEAP_MIB },
  });
}

/** The files of strategies, and what changes when one of them does. */
export function strategyFiles(folder: string): {
  readonly files: readonly string[];
  readonly stamp: string;
} {
  try {
    const names = readdirSync(folder).filter((name) => /^[^.].*\.m?[jt]s$/.test(name));
    const files = names.sort().map((name) => join(folder, name));
    // A link that leads nowhere fails by itself when it is loaded.
    const stamps = files.map((file) => {
      const found = statSync(file, { throwIfNoEntry: false });
      return [file, found?.mtimeMs, found?.size, found?.ino];
    });
    return { files, stamp: JSON.stringify(stamps) };
  } catch {
    // A folder that is not there has no strategies.
    return { files: [], stamp: "" };
  }
}
