// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { runOf, runStart } from "../../../../src/base/common/runs.ts";

test("every item lies between the start of its run and that of the next", () => {
  for (let count = 1; count <= 40; count += 1) {
    for (let runs = 1; runs <= count; runs += 1) {
      for (let i = 0; i < count; i += 1) {
        const run = runOf(i, count, runs);
        assert.ok(runStart(run, count, runs) <= i && i < runStart(run + 1, count, runs));
      }
      assert.equal(runStart(runs, count, runs), count);
    }
  }
});
