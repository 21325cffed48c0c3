// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isRunning } from "../../../../src/base/system/running.ts";

test("isRunning is true for live processes, and false for an impossible pid", () => {
  assert.ok(isRunning(process.pid) && isRunning(process.ppid));
  // No process has a number above the limit of the system, 2^22.
  assert.equal(isRunning(4_194_305), false);
});
