// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeProgress, estimateDuration } from "../../../../src/features/compare/progress.ts";

test("the estimate advises a higher rate only for a long run", () => {
  assert.match(estimateDuration(24, 4500, 100), / 45 s at 100 per second\. [^.]*\.$/);
  assert.match(
    estimateDuration(9000, 5_400_000, 100),
    / 15\.0 h at 100 per second\..* Raise --rate/,
  );
});

test("the remaining time is estimated from the progress", () => {
  assert.equal(describeProgress(0, 1000), "0 %");
  assert.equal(describeProgress(0.25, 60_000), "25 %, about 3 min left");
});
