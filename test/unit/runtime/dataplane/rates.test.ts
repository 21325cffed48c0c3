// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Epoch } from "../../../../src/base/common/units.ts";
import { COUNTER_STEERED } from "../../../../src/base/layout/gen/counters.ts";
import { counterBlock, createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createRates } from "../../../../src/runtime/dataplane/rates.ts";
import {
  allocateTallyRun,
  createTallies,
  replaceTallies,
} from "../../../../src/runtime/dataplane/tallies.ts";
import { findPolicyTally, regionTally } from "../../../../src/runtime/dataplane/tally-layout.ts";

test("rates cover the last half minute, at the first reading and across a change", () => {
  const { shared } = createMemory(1);
  const tallies = createTallies(shared);
  const configure = (...ids: string[]) => {
    const policies = ids.map((id) => ({ id, regions: 2 }));
    replaceTallies(tallies, allocateTallyRun(tallies, policies, ["fra", "iad"]), 1 as Epoch);
  };
  configure("a", "b");
  const rates = createRates(tallies, 2);
  let now = 0;
  /** Region 1 of policy b asks, and gets both POPs from both readers. */
  const pass = (secs: number, perSecond: number) => {
    const { present } = tallies;
    const word = regionTally(present, findPolicyTally(present, "b"), 1, 2);
    for (let i = 0; i < secs; i += 1) {
      rates.tick(now);
      const words = counterBlock(shared, i % 2);
      words[word + (i % 2)] += perSecond;
      words[COUNTER_STEERED] += perSecond;
      now += 1000;
    }
  };
  const read = (id: string) => [...(rates.read(now).get(id)?.perSecond ?? [])];
  pass(25, 0);
  assert.deepEqual(read("b"), [0, 0]);
  pass(3, 50);
  assert.deepEqual(read("b"), [0, 50]);
  pass(3600, 1000);
  pass(45, 7);
  assert.deepEqual([...read("a"), ...read("b")], [0, 0, 0, 7]);
  configure("b", "c");
  assert.deepEqual([read("b"), read("c"), read("a")], [[0, 7], [], []]);
  pass(6, 9);
  assert.deepEqual(read("b"), [0, 9]);
  pass(45, 0);
  assert.deepEqual(read("b"), [0, 0]);
});
