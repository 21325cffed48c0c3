// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import {
  isAlive,
  startSpareThread,
  threadEntries,
} from "../../../../src/runtime/threads/entries.ts";

test("every thread entry point exists", () => {
  for (const entry of Object.values(threadEntries())) assert.ok(existsSync(entry), entry.href);
});

test("a spare thread waits, and a dead one is detected", async () => {
  const spare = startSpareThread(threadEntries().udp, "udp-0");
  await new Promise((resolve) => spare.once("online", resolve));
  assert.ok(isAlive(spare));
  await spare.terminate();
  assert.ok(!isAlive(spare));
  // An entry that throws must not end the process, which did not ask for it yet.
  const broken = startSpareThread(
    new URL("data:text/javascript,throw new Error('broken')"),
    "broken",
  );
  await new Promise((resolve) => broken.once("exit", resolve));
  assert.ok(!isAlive(broken));
});
