// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { replan } from "../../../../src/steering/planning/plan.ts";
import {
  buildScoreTable,
  listStrategyQuestions,
} from "../../../../src/steering/planning/strategies.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

test("a strategy is asked for the regions of its policy, and its scores decide", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const text = CONFIG.replace("pool: web,", "strategy: own, pool: web,").replace(
    "    probes: [web]\n",
    "",
  );
  drive(core, {
    kind: "configured",
    now: 0,
    state: desiredState(folder, text),
    tableInForce: false,
  });
  const questions = listStrategyQuestions(core);
  const [first] = questions;
  assert.deepEqual([first!.strategy, first!.region.policy], ["own", "nearest"]);
  assert.deepEqual(first!.sites.map(({ pop }) => pop).sort(), ["fra", "iad"]);
  const popsNow = (): string[] => {
    const rows = listPlans(core.policies.get("nearest")!.rows);
    const groups = rows.map(({ entries }) => core.planned.groups[entries[0]!.group]!.pop!.id);
    return [...new Set(groups)].sort();
  };
  assert.deepEqual(popsNow(), ["fra", "iad"]);
  const scores = questions.map(({ sites }) => sites.map(({ pop }) => (pop === "iad" ? 1 : null)));
  step(core, { kind: "scored", now: 1, scores: buildScoreTable(questions, scores) });
  replan(core, 10_000);
  assert.deepEqual(popsNow(), ["iad"]);
  // What is not known of a site leaves the region to its distance.
  step(core, { kind: "scored", now: 1, scores: new Map() });
  replan(core, 20_000);
  assert.deepEqual(popsNow(), ["fra", "iad"]);
});
