// SPDX-License-Identifier: Apache-2.0
/** Runs many files of tests in this process. */
import { join } from "node:path";
import { afterEach, beforeEach, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import fc from "fast-check";
import { collectGarbage } from "../../src/base/system/garbage.ts";
import { readProcessorSecs } from "./processor-time.mjs";
import { TIME_MARK } from "./report.ts";

/**
 * A table reserves 1 GiB, which the collector does not count. Linux joins such mappings, and refuses to
 * start a program from a process in which one is larger than the memory of the machine.
 */
const RESERVED_MAX = 3 * 2 ** 30;

/** `files` are below `test`. Properties get the same inputs at each run, or those of SEED. */
export async function runTogether(files: readonly string[]): Promise<void> {
  fc.configureGlobal({ seed: Number(process.env["SEED"] ?? 20_261_219) });
  const reserved = (): number => process.memoryUsage().arrayBuffers;
  // What is still in use does not count, or every later test would pay for a collection.
  let kept = 0;
  afterEach(() => {
    kept = Math.min(kept, reserved());
    if (reserved() - kept <= RESERVED_MAX) return;
    collectGarbage();
    kept = reserved();
  });

  // An import can block the process for longer than the timeouts of a server that a test has started.
  const imports = Promise.withResolvers<void>();
  beforeEach(() => imports.promise);
  reportTimes();

  try {
    for (const file of files.toSorted()) {
      await import(pathToFileURL(join(import.meta.dirname, "..", file)).href);
    }
  } finally {
    imports.resolve();
  }
}

/** The runner knows the file of each diagnostic, and adds these up. */
function reportTimes(): void {
  const readTimes = (): number[] => [readProcessorSecs(), process.uptime()];
  const starts = new WeakMap<object, number[]>();

  beforeEach((t) => void starts.set(t, readTimes()));
  afterEach((t) => {
    const spent = readTimes().map((now, i) => now - (starts.get(t)?.[i] ?? now));
    (t as TestContext).diagnostic(TIME_MARK + JSON.stringify(spent));
  });
}
