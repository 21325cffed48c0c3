// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createPlaces } from "../../../../src/features/transfers/places.ts";

test("P1, P2: a peer waits only for its own jobs, even when all slots are in use", async () => {
  const places = createPlaces(2, 3);
  const entered: string[] = [];
  const enter = (job: string, isUrgent = false) =>
    void places.enter(job[0]!, isUrgent).then(() => entered.push(job));
  for (const job of ["a1", "a2", "a3", "b1", "b2", "c1"]) enter(job);
  enter("a4", true);
  await turn();
  assert.deepEqual(entered.splice(0), ["a1", "a2", "b1", "c1"]);
  assert.deepEqual([places.waiting("a"), places.waiting()], [2, 3]);
  for (const peer of ["c", "b", "a"]) places.leave(peer);
  await turn();
  assert.deepEqual(entered, ["b2", "a4"]);
});
