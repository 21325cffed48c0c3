// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import { listTargetsToRemember } from "../../../../src/steering/planning/earlier.ts";
import { snapshotLearned } from "../../../../src/steering/planning/learned.ts";
import {
  buildScoreTable,
  listStrategyQuestions,
} from "../../../../src/steering/planning/strategies.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const FRA = "192.0.2.1";
const WITH_LOAD = CONFIG.replace("pools:", "loads:\n  agent: { load: requests }\npools:").replace(
  "probes: [web]",
  "probes: [web]\n    load: agent",
);

/** A server whose clock begins anew with each start. */
function createServer(t: TestContext, text = CONFIG) {
  const state = desiredState(createFolder(t).folder, text);
  const server = {
    core: createCore(),
    now: 0,
    restart(ageMs: number, earlier = listTargetsToRemember(server.core, server.now)) {
      const learned = JSON.parse(JSON.stringify(snapshotLearned(server.core, server.now)));
      server.core = createCore();
      server.now = 0;
      const kept = { earlier, recalled: { learned, ageMs } };
      drive(server.core, { kind: "configured", now: 0, state, tableInForce: true, ...kept });
    },
    tick(ms = 0) {
      server.now += ms;
      drive(server.core, { kind: "tick", now: server.now });
    },
    /** One round of probes, three seconds after the last. */
    probe(fraPasses = true) {
      const at = server.now + 3000;
      const outcomes = server.core.targets.targets.map(({ key, address }) => {
        return { key, at, passed: fraPasses || address !== FRA, rttMs: 1, reason: "" };
      });
      step(server.core, { kind: "probe-reported", now: at, outcomes });
      server.tick(3000);
    },
    /** `fra` null: its agent is silent. */
    report(fra: number | null, iad: number, draining = false) {
      const { core, now } = server;
      const readings = [...core.loadTable.plan.targets.values()].flatMap(({ key, address }) => {
        const load = address === FRA ? fra : iad;
        const figures = { load, capacity: 100, draining: draining && address === FRA, ageMs: null };
        return load === null ? [] : [{ key, at: now, figures, reason: "" }];
      });
      step(core, { kind: "load-reported", now, readings });
    },
    fra: () => server.core.verdicts[0]!,
  };
  drive(server.core, { kind: "configured", now: 0, state, tableInForce: false });
  return server;
}

/** TTLs and entries of all regions. */
function plansOf({ policies }: ControlCore) {
  const record = policies.get("nearest");
  return record && listPlans(record.rows).map(({ ttlSecs, entries }) => ({ ttlSecs, entries }));
}

test("R1: after a short gap one odd probe changes nothing; after a long one it decides", (t) => {
  for (const isUp of [true, false]) {
    const server = createServer(t, CONFIG.replace("retries: 2", "rise: 3, fall: 3"));
    server.probe(isUp);
    const [status, plans] = [server.fra().status, plansOf(server.core)];
    server.restart(2000);
    assert.deepEqual([server.fra().status, plansOf(server.core)], [status, plans]);
    server.probe(!isUp);
    assert.equal(server.fra().status, status);

    server.restart(60_000);
    assert.deepEqual([server.fra().status, plansOf(server.core)], [status, undefined]);
    server.probe(!isUp);
    assert.notEqual(server.fra().status, status);
  }
});

test("R2, R3: a status that is old, or that the list of failures contradicts, is not used", (t) => {
  const server = createServer(t);
  server.probe();
  server.restart(3_600_000);
  assert.equal(server.fra().status, "unknown");
  server.probe();
  const { key } = server.core.targets.targets.find(({ address }) => address === FRA)!;
  server.restart(1000, [{ target: key, down: true, recoveredAt: null }]);
  assert.equal(server.fra().status, "down");
});

test("a grown TTL and the slow start after a drain continue after a restart", (t) => {
  const server = createServer(t, CONFIG.replace("order: nearest", "ttlMaxSecs: 3600"));
  server.probe();
  server.now += 7_200_000;
  server.probe();
  const grown = plansOf(server.core);
  assert.equal(grown![0]!.ttlSecs, 1200);
  server.restart(1000);
  assert.deepEqual(plansOf(server.core), grown);

  const drain: ForcedState = {
    scope: "pop",
    id: "fra",
    state: "draining",
    source: "verb",
    author: "",
    reason: "",
    since: 0,
    until: null,
  };
  for (const states of [[drain], []]) {
    step(server.core, { kind: "forced", now: 0, unixMs: 0, states, why: null });
  }
  for (let i = 0; i < 5; i += 1) server.probe();
  const returning = plansOf(server.core);
  assert.ok(returning!.some(({ entries }) => entries.length === 2));
  server.restart(0);
  assert.deepEqual(plansOf(server.core), returning);
});

test("R4: shares hold before the first report, and the capacity of a silent agent stays", (t) => {
  const server = createServer(t, WITH_LOAD);
  const rounds = (count: number, fra: number | null, iad: number): void => {
    for (let i = 0; i < count; i += 1) {
      server.report(fra, iad);
      server.probe();
    }
  };
  const isShared = () => plansOf(server.core)!.some(({ entries }) => entries.length === 2);
  rounds(3, 120, 5);
  assert.ok(isShared());
  const plans = plansOf(server.core);
  server.restart(2000);
  assert.deepEqual(plansOf(server.core), plans);
  // After a long gap there are no plans until the first probes.
  server.restart(60_000);
  server.tick(250);
  server.tick(250);
  server.probe();
  assert.ok(isShared());
  rounds(10, null, 30);
  assert.deepEqual([server.core.loads.has("web/fra1"), isShared()], [false, true]);
  server.restart(2000);
  rounds(3, null, 30);
  assert.ok(isShared());
});

test("R2: scores, and a drain by an agent, are kept however long the gap", (t) => {
  const server = createServer(t, WITH_LOAD.replace("order: nearest", "strategy: own"));
  server.probe();
  const questions = listStrategyQuestions(server.core);
  const scores = questions.map(({ sites }) => sites.map(({ pop }) => +(pop === "iad")));
  step(server.core, { kind: "scored", now: 0, scores: buildScoreTable(questions, scores) });
  server.probe();
  server.probe();
  const plans = plansOf(server.core)!;
  assert.deepEqual(plans[0], plans[1]);
  server.restart(86_400_000);
  server.probe();
  assert.deepEqual(plansOf(server.core), plans);

  server.report(1, 1, true);
  server.restart(86_400_000);
  server.probe();
  assert.deepEqual([server.fra().status, server.core.loads.size], ["draining", 0]);
});
