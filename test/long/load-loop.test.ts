// SPDX-License-Identifier: Apache-2.0
/** The closed loop of load sharing in simulated time, with several sets of resolvers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFolder } from "../support/control.ts";
import { LOOP_CASES, runLoop, ttlSecsOf } from "../support/steering/load-loop.ts";
import { openLoopCore } from "../support/steering/load-loop-core.ts";

for (const [name, one] of Object.entries(LOOP_CASES)) {
  if (one.reports === false) continue;
  test(name, async (t) => {
    for (const seed of one.defaultTtls ? [2] : [2, 3, 4, 5]) {
      const own = { ...one, seed };
      const course = await runLoop(own, (all) => openLoopCore(own, createFolder(t).folder, all));
      const { steady, loss, crowd, restart } = course;
      const text = JSON.stringify({ seed, ...course });
      const ttlSecs = ttlSecsOf(one);
      if (one.rented !== undefined) {
        // The TTL is as short as the time between two looks, and further looks may be needed.
        assert.ok(crowd.overSecs <= (one.crowd === undefined ? 5 : 9) * ttlSecs, text);
        assert.ok(crowd.end < 1 && (loss?.overSecs ?? 0) <= 3 * ttlSecs, text);
        continue;
      }
      assert.ok(crowd.overSecs <= 3 * ttlSecs, text);
      assert.equal(steady.moved, 0, text);
      assert.ok(loss!.peak < 0.9 && crowd.end < 0.87 && crowd.moved < 0.05, text);
      assert.ok(restart === null || restart.peak < crowd.end + 0.04, text);
    }
  });
}
