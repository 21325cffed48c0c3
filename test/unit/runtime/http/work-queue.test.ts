// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { inSlices, queueWork } from "../../../../src/runtime/http/work-queue.ts";

/** Blocks the thread for longer than one slice. */
function block(ms = 12): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

test("Q1, Q2: timers and other kinds run between costly requests", async () => {
  const order: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  for (let i = 0; i < 5; i += 1) {
    queueWork("costly", () => {
      order.push("costly");
      setTimeout(() => order.push("timer"), 1);
      block();
      if (i === 4) resolve();
    });
  }
  queueWork("drain", () => order.push("drain"));
  await promise;
  assert.ok(order.indexOf("drain") < order.lastIndexOf("costly"), order.join());
  assert.ok(order.indexOf("timer") < order.lastIndexOf("costly"), order.join());
});

test("a kind of work with a full queue is refused, and others are not", async () => {
  queueWork("flood", block);
  const taken = Array.from({ length: 2000 }, () => queueWork("flood", () => {}));
  assert.deepEqual([taken[0], taken.at(-1)], [true, false]);
  await new Promise<void>((resolve) => assert.ok(queueWork("other", resolve)));
});

test("a long loop lets timers run, and passes its error on", async () => {
  let ticks = 0;
  const seen: number[] = [];
  await inSlices([1, 2, 3], () => {
    seen.push(ticks);
    setTimeout(() => (ticks += 1), 1);
    block();
  });
  assert.ok(seen.length === 3 && seen[2]! > 0, seen.join());
  await assert.rejects(
    inSlices([1], () => assert.fail("broken")),
    /broken/,
  );
});

test("Q3: after very costly work the next request waits for a timer", async () => {
  let hasFired = false;
  queueWork("huge", () => {
    block(110);
    setTimeout(() => (hasFired = true), 20);
  });
  assert.ok(await new Promise((resolve) => queueWork("huge", () => resolve(hasFired))));
});
