// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAbsences } from "../../../../src/cluster/publish/absences.ts";

const edge = (name: string) => ({
  name,
  follows: "ns1",
  revision: 3,
  sinceMs: 0,
  generation: "",
  reasons: [],
});

test("a follower is absent until it is connected anywhere, and for a day at most", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.UTC(2026, 0, 1) });
  const [here, there] = [createAbsences(), createAbsences()];
  here.seen([edge("c"), edge("b")]);
  there.seen([edge("a"), edge("b")]);
  here.learn(there.absent([]));
  const absent = () => here.absent([edge("c")]).map(({ name }) => name);
  assert.deepEqual(absent(), ["a", "b"]);
  t.mock.timers.tick(25 * 3600 * 1000);
  assert.deepEqual(absent(), []);
});
