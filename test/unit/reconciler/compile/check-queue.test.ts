// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCheckQueue } from "../../../../src/reconciler/compile/check-queue.ts";

test("small zones that come during other work share a job; each gets its own result", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const jobs = [];
  const start = (zones) => {
    jobs.push(zones.map(({ apex }) => apex));
    for (const { apex, check } of zones) check.done(apex);
  };
  const { add } = createCheckQueue(start, () => jobs.length > 0);
  const sizes = { first: 100, a: 100, large: 100_000, b: 100 };
  const results = Object.entries(sizes).map(([apex, size]) =>
    add({ apex }, { wire: new Uint8Array(size) }),
  );
  assert.deepEqual(jobs, [["first"], ["large"]]);
  t.mock.timers.runAll();
  assert.deepEqual(jobs.slice(2), [["a", "b"]]);
  assert.deepEqual(await Promise.all(results), Object.keys(sizes));
});
