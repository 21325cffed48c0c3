// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { everySecond } from "../../../../src/cluster/thread/pulse.ts";

test("all once-a-second tasks run together, until they are stopped", (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const done: string[] = [];
  const endFirst = everySecond(() => done.push("first"));
  t.mock.timers.tick(600);
  const endSecond = everySecond(() => done.push("second"));
  t.mock.timers.tick(400);
  assert.deepEqual(done, ["first", "second"]);
  endFirst();
  t.mock.timers.tick(1000);
  assert.deepEqual(done, ["first", "second", "second"]);
  endSecond();
  t.mock.timers.tick(5000);
  assert.equal(done.length, 3);
});
