// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Family } from "../../../../src/runtime/telemetry/metrics.ts";
import { createTicks } from "../../../../workers/control/ticks.ts";

const sumOf = (family: Family): number =>
  family.samples.find(({ suffix }) => suffix === "_sum")!.value;

test("each tick is measured, and blocking the thread makes the next tick late", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const begun = performance.now();
  let count = 0;
  const ticks = createTicks();
  ticks.start(5, () => {
    count += 1;
    // Work of at least 20 ms, which is as real as that of a large publication.
    for (const end = performance.now() + 20; performance.now() < end; );
    if (count === 2) resolve();
  });
  await promise;
  const [taken, late] = ticks.families();
  ticks.stop();
  const elapsedSecs = (performance.now() - begun) / 1000;
  assert.ok(sumOf(taken!) >= 0.02 && sumOf(taken!) <= elapsedSecs);
  assert.ok(sumOf(late!) > 0.01, `late by ${sumOf(late!)} s`);
});
