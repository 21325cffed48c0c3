// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { paceWork } from "../../../../src/cluster/publish/paced.ts";

test("calls are coalesced, and long work is followed by a pause", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "setImmediate"] });
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const work = t.mock.fn(() => {
    now += 10;
  });
  const call = paceWork(work);
  const runsAfter = (ms: number): number => {
    call();
    t.mock.timers.tick(ms);
    return work.mock.callCount();
  };
  call();
  assert.deepEqual([runsAfter(0), runsAfter(29), runsAfter(1)], [1, 1, 2]);
});
