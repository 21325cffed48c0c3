// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { groupIntoBatches, isOneBatch } from "../../../../src/reconciler/compile/batches.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";
import { createFolder, desiredState } from "../../../support/control.ts";

test("small zones share batches, which end at 64 files or half a MiB", (t) => {
  const { folder, write } = createFolder(t);
  const [zone] = desiredState(folder).zones;
  const file = write("small", "x".repeat(100));
  const large = write("large", "x".repeat(600 * 1024));
  const zones: Zone[] = Array.from({ length: 70 }, (_, i) => ({ ...zone!, apex: `z${i}.`, file }));
  zones[2] = { ...zones[2]!, file: large };
  const sizes = [...groupIntoBatches(zones.map((zone) => ({ zone })))].map((batch) => [
    batch.builds.length,
    batch.size,
  ]);
  assert.deepEqual(sizes, [
    [3, 200 + 600 * 1024],
    [64, 6400],
    [3, 300],
  ]);
  assert.equal(isOneBatch(zones.slice(3, 67), 6400), true);
  assert.equal(isOneBatch(zones.slice(3, 67), 6399), false);
  assert.equal(isOneBatch(zones.slice(3, 68), 1e9), false);
  assert.equal(isOneBatch([], 0), true);
});
