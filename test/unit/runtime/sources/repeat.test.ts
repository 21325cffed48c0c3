// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { backoffMs, RefusalError } from "../../../../src/runtime/sources/repeat.ts";

test("the pause doubles up to a limit, and half of it is random", () => {
  assert.deepEqual(
    [1, 2, 3, 5000].map((n) => backoffMs(n, 1)),
    [500, 1000, 2000, 15_000],
  );
  assert.equal(backoffMs(5000, 0), 7500);
});

test("a server can ask for a longer pause, within a limit", () => {
  const asked = ["2", "1e9", "-1", "soon", undefined];
  const pauses = asked.map((text) => new RefusalError("", text).retryAfterMs);
  assert.deepEqual(pauses, [2000, 300_000, 0, 0, 0]);
});
