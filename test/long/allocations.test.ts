// SPDX-License-Identifier: Apache-2.0
/** E2 of src/serving/answer/answer.ts: millions of answers, in a process with little room for garbage. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

async function collections(more: Record<string, string>): Promise<Record<string, number>> {
  const script = join(import.meta.dirname, "../support/kernel/allocations.ts");
  const env = { ...process.env, NODE_OPTIONS: "", ...more };
  // Unoptimised code allocates numbers, and on a busy machine a compiler thread may be seconds late.
  const args = ["--max-semi-space-size=1", "--no-concurrent-recompilation", script];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env });
  return JSON.parse(stdout);
}

test("E2: no query allocates memory", async () => {
  const found = await collections({});
  assert.ok(Object.keys(found).length >= 25);
  for (const [kind, count] of Object.entries(found)) assert.equal(count, 0, kind);
});

test("E2 can fail: one allocation per answer is detected", async () => {
  const found = await collections({ PLANT: "1", KIND: "hit" });
  assert.deepEqual(Object.keys(found), ["hit"]);
  assert.ok(found["hit"]! >= 2, `${found["hit"]} collections`);
});
