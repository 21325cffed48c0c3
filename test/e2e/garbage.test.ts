// SPDX-License-Identifier: Apache-2.0
/** Flags of the engine are shared by all threads, and some must not change while it works with them. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

/** Rests until the engine has collected its idle heap once, and then asks for a collection. */
const SCRIPT = `
import { constants, PerformanceObserver } from "node:perf_hooks";
import { collectGarbage } from "${new URL("../../src/base/system/garbage.ts", import.meta.url)}";
globalThis.kept = Array.from({ length: 300_000 }, (_, i) => ({ i }));
const awake = setInterval(() => {}, 100);
const isMajor = ({ detail, startTime }) =>
  detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR && startTime > 7900;
const observer = new PerformanceObserver((list) => {
  if (!list.getEntries().some(isMajor)) return;
  observer.disconnect();
  collectGarbage();
  clearInterval(awake);
  console.log("alive");
});
observer.observe({ entryTypes: ["gc"] });
setTimeout(() => clearInterval(awake), 60_000).unref();
`;

test("a late first garbage collection does not end the process", async () => {
  // Without this flag the engine may wait for minutes.
  const args = ["--optimize-for-size", "--input-type=module", "--eval", SCRIPT];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  assert.equal(stdout, "alive\n");
});
