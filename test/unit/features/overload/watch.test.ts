// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { CALM_MS, watchOverload } from "../../../../src/features/overload/watch.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { putQueries } from "../../../support/kernel/samples.ts";

test("an overload lasts from a dropped packet until drops stop, and counts its threads' queries", () => {
  const memory = createMemory(1);
  // Counted by the program before an upgrade.
  putQueries(memory, 0, "192.0.2.1", { dropped: 5 });
  const watch = watchOverload(memory, [0, 1], 0);
  putQueries(memory, 1, "192.0.2.1", { answered: 10 });
  assert.equal(watch.tick(1000)?.samples.length, 10);
  assert.equal(watch.last(), null);

  for (const now of [2000, 3000]) {
    putQueries(memory, 0, "203.0.113.1", { answered: 100, dropped: 200 });
    putQueries(memory, 1, "192.0.2.1", { answered: 50 });
    assert.equal(watch.tick(now), null);
  }
  assert.deepEqual(watch.last(), { since: 2000, lastDropAt: 3000, dropped: 400 });
  assert.deepEqual(watch.causes().networks, [{ name: "203.0.113.0/24", queriesPerSecond: 300 }]);

  putQueries(memory, 0, "203.0.113.1", { answered: 100 });
  assert.equal(watch.tick(2000 + CALM_MS), null);
  assert.deepEqual(watch.tick(3000 + CALM_MS), { samples: [], secs: 1 });
  assert.equal(watch.isActive(), false);

  putQueries(memory, 1, "198.51.100.1", { dropped: 7 });
  watch.tick(4000 + CALM_MS);
  assert.deepEqual([watch.last()?.since, watch.last()?.dropped], [4000 + CALM_MS, 7]);
  assert.deepEqual(watch.causes().networks, [{ name: "198.51.100.0/24", queriesPerSecond: 7 }]);
});
