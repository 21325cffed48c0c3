// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { countRecentQueries, findQueryRise } from "../../../../src/steering/planning/answers.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";

test("recent queries of regions count, and merged neighbours are split by their addresses", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  const { regions } = core.policies.get("nearest")!.structure;
  assert.equal(regions.length, 2);
  const count = (...totals: number[]) =>
    step(core, {
      kind: "answers-counted",
      now: 0,
      answers: new Map([["nearest", Float64Array.from(totals)]]),
    });
  assert.equal(countRecentQueries(core, "nearest", 0), null);
  count(0, 0);
  assert.equal(countRecentQueries(core, "nearest", 0), null);
  count(100, 300);
  assert.deepEqual(
    [countRecentQueries(core, "nearest", 0), countRecentQueries(core, "nearest", 1)],
    [100, 300],
  );
  count(100, 500);
  assert.deepEqual(
    [countRecentQueries(core, "nearest", 0), countRecentQueries(core, "nearest", 1)],
    [92, 476],
  );
  // A new configuration counts both in one word, from 0.
  count(50);
  const both = [0, 1].map((region) => countRecentQueries(core, "nearest", region)!);
  assert.ok(Math.abs(both[0]! + both[1]! - 50) < 1e-9);
  assert.ok(both.every((one) => one > 0));
  assert.equal(countRecentQueries(core, "gone", 0), null);
});

test("a sudden rise of queries is flagged for some steps, but pauses, waves and new servers are not", (t) => {
  const core = createCore();
  const state = desiredState(createFolder(t).folder);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  let [now, total] = [0, 0];
  const count = (more: number, ms = 5000): number => {
    [now, total] = [now + ms, total + more];
    step(core, {
      kind: "answers-counted",
      now,
      answers: new Map([["nearest", Float64Array.of(total, 0)]]),
    });
    return Math.round(findQueryRise(core, "nearest", 0));
  };
  const counts = (steps: number, more: number) => Array.from({ length: steps }, () => count(more));
  assert.deepEqual(
    new Set([...counts(20, 100), count(400, 20_000), ...counts(40, 0), count(100)]),
    new Set([1]),
  );
  assert.deepEqual(counts(6, 200), [2, 2, 2, 2, 1, 1]);
  const gathered = { servers: 1, answers: new Map([["nearest", Float32Array.of(900, 70)]]) };
  step(core, { kind: "answers-gathered", now, gathered });
  assert.deepEqual([count(200), countRecentQueries(core, "nearest", 1)], [1, 70]);
});
