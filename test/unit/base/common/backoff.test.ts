// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { computeBackoff } from "../../../../src/base/common/backoff.ts";

test("the wait doubles up to its limit, and stays there after any number of failures", () => {
  const waits = [1, 2, 3, 4, 5000].map((n) => computeBackoff(n, { min: 100, max: 500 }));
  assert.deepEqual(waits, [100, 200, 400, 500, 500]);
});
