// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage } from "../../../src/system/garbage.ts";

test("unused memory is returned to the system", () => {
  const size = 64 * 1024 * 1024;
  // Garbage of other tests in this process must not be freed between two measurements.
  collectGarbage();
  const before = process.memoryUsage().arrayBuffers;
  let held: Uint8Array | null = new Uint8Array(size);
  assert.ok(process.memoryUsage().arrayBuffers >= before + held.length / 2);
  held = null;
  collectGarbage();
  assert.ok(process.memoryUsage().arrayBuffers < before + size / 2);
});
