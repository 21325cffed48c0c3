// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { DURATION_BOUNDS_MICROS } from "../../../../src/base/layout/counters.ts";
import { HISTOGRAM_WORDS } from "../../../../src/base/layout/gen/counters.ts";
import { addDurations } from "../../../../src/runtime/dataplane/durations.ts";

test("a duration is counted once, in the lowest bucket that holds it, and added to the sum", () => {
  const bounds = DURATION_BOUNDS_MICROS;
  for (const [i, bound] of bounds.entries()) {
    const words = new Float64Array(HISTOGRAM_WORDS + 2);
    addDurations(words, 1, bound / 1000, 3);
    addDurations(words, 1, (bound + 0.5) / 1000, 1);
    const expected = new Float64Array(words.length);
    expected[1 + i] = 3;
    expected[2 + i] = 1;
    assert.deepEqual(words.slice(0, -2), expected.slice(0, -2), `${bound} µs`);
    assert.ok(Math.abs(words[HISTOGRAM_WORDS]! - (4 * bound + 0.5)) < 1e-6);
    assert.equal(words[HISTOGRAM_WORDS + 1], 0);
  }
});
