// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Epoch } from "../../../../src/base/common/units.ts";
import { COUNTER_STEERED, POLICY_TALLIES_AT } from "../../../../src/base/layout/gen/counters.ts";
import { TALLIES_MAX } from "../../../../src/base/layout/limits.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { counterBlock, createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import {
  allocateTallyRun,
  createTallies,
  reclaimTallies,
  releaseTallies,
  replaceTallies,
  type Tallies,
} from "../../../../src/runtime/dataplane/tallies.ts";
import { findPolicyTally, regionTally } from "../../../../src/runtime/dataplane/tally-layout.ts";
import {
  answersByPart,
  sumAnswersByPolicyAndPop,
  totalsByPop,
  watchTallies,
} from "../../../../src/runtime/dataplane/tally-sums.ts";
import { createWorld, replyOf, setFacts } from "../../../support/world.ts";

const ZONE = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n";

const textOf = (tallies: Tallies): string[] =>
  sumAnswersByPolicyAndPop(tallies, 3)
    .map(({ policy, pop, answers }) => `${policy} ${pop} ${answers}`)
    .sort();

test("the kernel counts each steered answer for its policy and POP", () => {
  const world = createWorld({
    zones: { "t.": ZONE },
    pops: [{ id: "fra" }, { id: "iad" }],
    pools: [
      { id: "a", endpoints: [{ id: "f", pop: "fra", v4: "192.0.2.1" }] },
      { id: "b", endpoints: [{ id: "i", pop: "iad", v4: "192.0.2.2" }] },
    ],
    policies: [
      { id: "one", match: [{ location: "default", pools: ["a", "b"] }] },
      { id: "two", match: [{ location: "default", pools: ["b"] }] },
    ],
    names: ["one", "two"].map((id) => ({
      zone: "t.",
      owner: `${id}.t.`,
      types: ["A", "AAAA"],
      policy: id,
    })),
  });
  const ask = (name: string, type = "A") => replyOf(world, composeQuery({ name, type }));
  const hasNews = watchTallies(world.publisher.tallies, 3);
  const news = () => [hasNews(), hasNews(), hasNews()];
  assert.deepEqual(news(), [true, true, false]);
  ask("ns1.t.");
  assert.equal(hasNews(), false);
  ask("one.t.");
  assert.deepEqual(news(), [true, true, false]);
  ask("two.t.");
  ask("two.t.");
  ask("two.t.", "AAAA");
  ask("ns1.t.");
  assert.deepEqual(textOf(world.publisher.tallies), ["one fra 1", "two iad 2"]);
  setFacts(world, { "a/f": { status: "down" } });
  ask("one.t.");
  assert.deepEqual(textOf(world.publisher.tallies), ["one fra 1", "one iad 1", "two iad 2"]);
});

test("counts outlive the configuration that they were made under", () => {
  const { shared } = createMemory(1);
  const tallies = createTallies(shared);
  const first = allocateTallyRun(
    tallies,
    [
      { id: "p", regions: 1 },
      { id: "q", regions: 1 },
    ],
    ["fra", "iad"],
  )!;
  replaceTallies(tallies, first, 1 as Epoch);
  assert.equal(
    allocateTallyRun(
      tallies,
      [
        { id: "p", regions: 1 },
        { id: "q", regions: 1 },
      ],
      ["fra", "iad"],
    ),
    first,
  );
  const add = (reader: number, at: number, count: number): void => {
    counterBlock(shared, reader)[at]! += count;
    counterBlock(shared, reader)[COUNTER_STEERED]! += count;
  };
  add(0, findPolicyTally(first, "q") + 1, 5);
  add(2, findPolicyTally(first, "q") + 1, 2);
  const second = allocateTallyRun(tallies, [{ id: "q", regions: 1 }], ["ams", "iad"])!;
  replaceTallies(tallies, second, 2 as Epoch);
  // A reader that is still in the old table goes on counting there.
  reclaimTallies(tallies, 1 as Epoch);
  add(0, findPolicyTally(first, "q") + 1, 1);
  add(1, findPolicyTally(second, "q"), 4);
  assert.deepEqual(textOf(tallies), ["q ams 4", "q iad 8"]);
  reclaimTallies(tallies, 2 as Epoch);
  assert.deepEqual(textOf(tallies), ["q ams 4", "q iad 8"]);
  const third = allocateTallyRun(tallies, [{ id: "x", regions: 1 }], ["fra"])!;
  assert.equal(third.first, POLICY_TALLIES_AT, "the old words are given out again, and empty");
  replaceTallies(tallies, third, 3 as Epoch);
  assert.deepEqual(textOf(tallies), ["q ams 4", "q iad 8"]);
});

test("policies that do not fit are counted together, and a refused change frees its counters", () => {
  const tallies = createTallies(createMemory(1).shared);
  const pops = Array.from({ length: 256 }, (_, i) => `pop${i}`);
  const many = Array.from({ length: TALLIES_MAX / 256 }, (_, i) => ({ id: `p${i}`, regions: 1 }));
  const run = allocateTallyRun(tallies, many, pops)!;
  assert.equal(run.others.size, many.length / 2 + 1);
  assert.equal(findPolicyTally(run, "p1"), run.first + 256);
  assert.equal(findPolicyTally(run, many.at(-1)!.id), run.first + run.policies.get("*")!.at);

  assert.ok(allocateTallyRun(tallies, many, pops) !== null, "the next configuration has room");
  assert.equal(allocateTallyRun(tallies, [{ id: "x", regions: 1 }], ["fra"]), null);
  assert.equal(findPolicyTally(null, "p1"), 0);
  releaseTallies(tallies, run);
  assert.ok(allocateTallyRun(tallies, [{ id: "x", regions: 1 }], ["fra"]) !== null);
});

test("deleted policies and POPs lose their series, and the totals of POPs go on", () => {
  const tallies = createTallies(createMemory(1).shared);
  const words = counterBlock(tallies.shared, 0);
  for (let i = 1; i <= 50; i += 1) {
    const policies = ["kept", `p${i}`].map((id) => ({ id, regions: 1 }));
    const run = allocateTallyRun(tallies, policies, ["fra", `pop${i}`])!;
    replaceTallies(tallies, run, i as Epoch);
    reclaimTallies(tallies, i as Epoch);
    words.fill(1, run.first, run.first + run.size)[COUNTER_STEERED] += run.size;
  }
  assert.deepEqual(textOf(tallies), ["kept fra 50", "kept pop50 1", "p50 fra 1", "p50 pop50 1"]);
  assert.deepEqual(totalsByPop(tallies, 1), [
    { pop: "fra", answers: 100 },
    { pop: "pop50", answers: 2 },
  ]);
});

test("regions are counted separately while there is room, and otherwise with their neighbours", () => {
  const tallies = createTallies(createMemory(1).shared);
  const few = allocateTallyRun(tallies, [{ id: "p", regions: 4 }], ["fra", "iad"])!;
  replaceTallies(tallies, few, 1 as Epoch);
  const count = (run: typeof few, region: number, regions: number, pop: number): void => {
    counterBlock(tallies.shared, 1)[
      regionTally(run, findPolicyTally(run, "p"), region, regions) + pop
    ]! += 1;
  };
  counterBlock(tallies.shared, 1)[COUNTER_STEERED] = 3;
  count(few, 0, 4, 0);
  count(few, 3, 4, 1);
  count(few, 3, 4, 0);
  assert.deepEqual([...answersByPart(tallies, 2).get("p")!], [1, 0, 0, 2]);
  assert.deepEqual(textOf(tallies), ["p fra 2", "p iad 1"]);
  const pops = Array.from({ length: 500 }, (_, i) => `pop${i}`);
  const many = allocateTallyRun(tallies, [{ id: "p", regions: 5000 }], pops)!;
  replaceTallies(tallies, many, 2 as Epoch);
  count(many, 4999, 5000, 499);
  assert.equal(many.parts, 65);
  assert.deepEqual([...answersByPart(tallies, 2).get("p")!].indexOf(1), 64);
});

test("policies with one region do not merge the regions of another one", () => {
  const tallies = createTallies(createMemory(1).shared);
  const small = Array.from({ length: 5000 }, (_, i) => ({ id: `s${i}`, regions: 1 }));
  const run = allocateTallyRun(tallies, [...small, { id: "p", regions: 4 }], ["fra", "iad"])!;
  replaceTallies(tallies, run, 1 as Epoch);
  const words = counterBlock(tallies.shared, 1);
  words[COUNTER_STEERED] = 4;
  words[regionTally(run, findPolicyTally(run, "p"), 2, 4) + 1]! += 3;
  words[regionTally(run, findPolicyTally(run, "s4999"), 0, 1)]! += 1;
  assert.deepEqual([...answersByPart(tallies, 2).get("p")!], [0, 0, 3, 0]);
  assert.deepEqual(textOf(tallies), ["p iad 3", "s4999 fra 1"]);
});
