// SPDX-License-Identifier: Apache-2.0
/** What is believed of the reports of a source. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Target } from "../../../../src/steering/discovery/types.ts";
import {
  applySourceReport,
  createWatch,
  reviewHold,
  type Watch,
  WINDOW_MS,
} from "../../../../src/steering/discovery/watch.ts";

const RULES = { holdBelowRatio: 0.3, holdSecs: 100 };
const GUARD = { ratio: 0.3, isUsable: ({ v4 }: Target) => v4 !== "10.0.0.1" };
const some = (count: number, from = 0): Target[] =>
  Array.from({ length: count }, (_, i) => ({ id: `t${from + i}`, v4: "192.0.2.1" }));

function list(watch: Watch, put: readonly Target[], nowMs = 0): Watch {
  applySourceReport(
    watch,
    { key: "", isWhole: true, put, removed: [], failure: null },
    GUARD,
    nowMs,
  );
  return watch;
}

const ten = () => list(createWatch(null), some(10));

test("W1: a failure removes nothing, and keeps its first time", () => {
  const watch = ten();
  const report = { key: "", isWhole: false, put: [], removed: [] };
  applySourceReport(watch, { ...report, failure: "refused" }, GUARD, 5);
  applySourceReport(watch, { ...report, failure: "timeout" }, GUARD, 9);
  assert.deepEqual(
    [watch.targets.size, watch.state.failure],
    [10, { sinceMs: 5, reason: "timeout" }],
  );
});

test("W2: quick removals are held without reviving a target, and slow ones are accepted", () => {
  const [quick, slow] = [ten(), ten()];
  for (let size = 9; size > 0; size -= 1) {
    list(quick, some(size), 10 - size);
    list(slow, some(size), (10 - size) * WINDOW_MS);
  }
  assert.deepEqual(
    [quick.targets.size, quick.state.hold],
    [3, { sinceMs: 8, before: 10, listed: 1, held: 2 }],
  );
  assert.deepEqual([slow.targets.size, slow.state.hold], [1, undefined]);
  assert.deepEqual([list(quick, some(3), 20).targets.size, quick.state.hold], [3, undefined]);
});

test("W8: the first list after outdated targets is accepted, unless it is empty", () => {
  const outdated = (): Watch => ({ ...createWatch(ten()), isOutdated: true });
  assert.equal(list(outdated(), some(2)).targets.size, 2);
  assert.equal(list(list(outdated(), some(2)), some(1)).targets.size, 1);
  assert.equal(list(list(outdated(), some(10)), some(2)).targets.size, 10);
  assert.equal(list(outdated(), []).targets.size, 10);
});

test("W3: new targets count during a hold, and the hold does not grow", () => {
  const watch = ten();
  for (let i = 0; i < 20; i += 1) list(watch, some(1, 100 + i));
  assert.deepEqual([watch.targets.size, watch.targets.has("t119")], [10, true]);
});

test("W4: targets that become useless count as missing", () => {
  const useless = (all: readonly Target[]) => all.map((one) => ({ ...one, v4: "10.0.0.1" }));
  const usable = ({ targets }: Watch) => [...targets.values()].filter(GUARD.isUsable).length;
  assert.equal(usable(list(ten(), [...useless(some(2)), ...some(8, 2)])), 8);
  assert.equal(usable(list(ten(), useless(some(10, 50)))), 10);
  const watch = list(ten(), useless(some(10)));
  assert.deepEqual([usable(watch), watch.state.hold?.listed], [10, 0]);
  reviewHold(watch, RULES, () => "down", 100_000);
  assert.deepEqual([usable(watch), watch.targets.size], [0, 10]);
});

test("another server takes over the hold and the age of targets", () => {
  const next = list(createWatch(list(ten(), some(1), 7)), some(1), 50);
  assert.deepEqual([next.held.size, next.state.hold?.sinceMs], [9, 7]);
  assert.equal(next.targets.get("t0")!.sinceMs, 0);
});

test("a hold ends by probes or by time, but an empty list keeps the working targets", () => {
  const watch = list(ten(), some(1));
  assert.equal(
    reviewHold(watch, RULES, () => "down", 1),
    false,
  );
  reviewHold(watch, RULES, (id) => (id > "t4" ? "down" : "up"), 1);
  assert.equal(watch.targets.size, 5);
  reviewHold(watch, RULES, () => "up", 100_000);
  assert.deepEqual([watch.targets.size, watch.state.hold], [1, undefined]);
  const empty = list(ten(), []);
  assert.equal(
    reviewHold(empty, RULES, () => "up", 100_000),
    false,
  );
  reviewHold(empty, RULES, () => "down", 100_000);
  assert.equal(empty.targets.size, 0);
});

test("a target that is not ready is failing only if it has been ready at that address", () => {
  const [ready] = some(1);
  const unready = { ...ready!, phase: "starting" } as const;
  const after = (...steps: Target[]) =>
    steps
      .reduce((watch, one) => list(createWatch(watch), [one]), createWatch(null))
      .targets.get("t0")!.phase;
  assert.equal(after(unready, unready), "starting");
  assert.equal(after(ready!, unready, unready), "failing");
  assert.equal(after(ready!, { ...unready, v4: "192.0.2.2" }), "starting");
  assert.equal(after(ready!, { ...unready, phase: "leaving" }, unready), "starting");
});

test("W5: targets that were announced as leaving go at once", () => {
  const leaving = some(8, 2).map((one): Target => ({ ...one, phase: "leaving" }));
  const watch = list(list(ten(), [...some(2), ...leaving]), some(2));
  assert.deepEqual([watch.targets.size, watch.state.hold], [2, undefined]);
  assert.equal(list(watch, some(1)).state.hold, undefined);
  assert.equal(list(watch, []).targets.size, 1);
});

test("W6: a few new targets replace many old ones as soon as they work", () => {
  const starting = some(2, 50).map((one): Target => ({ ...one, phase: "starting" }));
  const watch = list(ten(), starting, 5);
  assert.equal(
    reviewHold(watch, RULES, () => "up", 6),
    false,
  );
  list(watch, some(2, 50), 7);
  assert.equal(
    reviewHold(watch, RULES, (id) => (watch.held.has(id) ? "up" : "down"), 8),
    false,
  );
  reviewHold(watch, RULES, () => "up", 9);
  assert.deepEqual([[...watch.targets.keys()], watch.state.hold], [["t50", "t51"], undefined]);
});
