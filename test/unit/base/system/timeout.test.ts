// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { withTimeout } from "../../../../src/base/system/timeout.ts";

const countTimers = () =>
  process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;

test("a result or an error in time is passed on, and leaves no timer", async () => {
  const before = countTimers();
  assert.equal(await withTimeout(Promise.resolve(7), 60_000), 7);
  await assert.rejects(withTimeout(Promise.reject(new Error("broken")), 60_000), /broken/);
  assert.equal(countTimers(), before);
});

test("late work gives null, and its failure is no unhandled rejection", async () => {
  const work = Promise.withResolvers();
  assert.equal(await withTimeout(work.promise, 1), null);
  work.reject(new Error("late"));
});

test("the wait keeps the thread alive unless `ref` is false", async () => {
  const work = Promise.withResolvers<void>();
  const before = countTimers();
  const waits = [true, true, false].map((ref) => withTimeout(work.promise, 60_000, { ref }));
  assert.equal(countTimers() - before, 2);
  work.resolve();
  await Promise.all(waits);
});
