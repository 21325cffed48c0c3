// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOverview } from "../../../../src/features/overview/overview.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

test("the overview lists POPs with health, load and traffic", (t) => {
  const core = createCore();
  const text = CONFIG.replace("    probes: [web]\n", "").replace(
    "v4: 192",
    "capacity: 200, v4: 192",
  );
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  core.loads = new Map([["web/fra1", { load: 50, capacity: 0 }]]);
  let answers = 0;
  const overview = createOverview({
    ...{ core, queries: () => 2 * answers, durations: () => [answers] },
    answers: () => [
      { pop: "fra", answers },
      { pop: "fra", answers },
      { pop: "~alias", answers },
    ],
  });
  assert.deepEqual(
    overview.pops().map(({ pop, answersPerSecond }) => [pop, answersPerSecond]),
    [
      ["fra", null],
      ["iad", null],
    ],
  );
  overview.sample(0);
  overview.sample(4999);
  answers = 100;
  overview.sample(10_000);
  const [fra, iad] = overview.pops();
  assert.deepEqual([fra!.answersPerSecond, iad!.answersPerSecond], [20, 0]);
  assert.deepEqual([fra!.fullRatio, iad!.fullRatio], [0.25, null]);
  assert.deepEqual([fra!.endpoints.total, fra!.endpoints.up, fra!.latitude], [1, 1, 50]);
  assert.deepEqual(overview.history("hour"), [
    {
      ...{ at: "1970-01-01T00:00:10.000Z", queriesPerSecond: 20 },
      ...{ p50Micros: 3, p99Micros: 5 },
    },
  ]);
  const { verdicts } = core;
  core.verdicts = verdicts.map((one) => ({ ...one, status: "down" }));
  assert.equal(overview.pops()[0]!.fullRatio, null, "an endpoint that is down has no capacity");
  core.verdicts = verdicts;
  assert.deepEqual(Object.keys(overview.breakdowns(8).hour.columns), ["pop:fra"]);
  const [policy] = overview.policies();
  assert.deepEqual([policy!.policy, policy!.regions], ["nearest", 2]);
  assert.equal(overview.destinations("nearest")!.length, 2);
});
