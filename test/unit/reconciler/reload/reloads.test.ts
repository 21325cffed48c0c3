// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createReloads } from "../../../../src/reconciler/reload/reloads.ts";

test("the first reload begins at once, and requests during it are merged into one", async () => {
  let edits = 0;
  const read: number[] = [];
  const reload = createReloads(async () => {
    const until = performance.now() + 20;
    while (performance.now() < until);
    read.push(edits);
    return edits;
  });
  const first = reload();
  assert.deepEqual(read, [0]);
  const others = Array.from({ length: 50 }, () => {
    edits += 1;
    return reload();
  });
  assert.equal(await first, 0);
  assert.deepEqual(await Promise.all(others), Array(50).fill(50));
  assert.deepEqual(read, [0, 50]);
});
