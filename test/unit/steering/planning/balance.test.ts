// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import { updateBalance, updateRelief } from "../../../../src/steering/planning/balance.ts";
import { createRowSharer } from "../../../../src/steering/planning/balanced-rows.ts";
import { buildSharedEstimate } from "../../../../src/steering/planning/estimate.ts";
import { sharedEstimateSchema } from "../../../../src/steering/planning/estimate-check.ts";
import { replan } from "../../../../src/steering/planning/plan.ts";
import {
  buildScoreTable,
  listStrategyQuestions,
} from "../../../../src/steering/planning/strategies.ts";
import { listPlans, packPlans, planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { isLong } from "../../../support/long.ts";
import { type LoopCase, runLoop } from "../../../support/steering/load-loop.ts";
import { openLoopCore } from "../../../support/steering/load-loop-core.ts";

test("without load reports there is neither relief nor balance, and a policy stays as it is", () => {
  const core = createCore();
  assert.equal(updateRelief(core, 0), null);
  assert.equal(updateBalance(core, core.planned, [], 0), null);
  const record = {
    ...{
      structure: { policy: { id: "p" } },
      plans: packPlans([]),
      rows: packPlans([]),
      moved: null,
    },
    nextChangeAt: Number.POSITIVE_INFINITY,
  } as never;
  assert.equal(createRowSharer(core.planned, 0)(record, record), record);
});

test("a full POP gives clients to the next one, in the plans that are written", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const text = CONFIG.replaceAll("v4:", "capacity: 100, v4:").replace("    probes: [web]\n", "");
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const plain = listPlans(core.policies.get("nearest")!.rows);
  core.loads = new Map([
    ["web/fra1", { load: 110, capacity: 0 }],
    ["web/iad1", { load: 5, capacity: 0 }],
  ]);
  const { rows } = replan(core, 10_000);
  assert.ok(rows.length > 0);
  assert.ok(
    rows.every(({ regions, rows }) =>
      regions.every((region) => planAt(rows, region).entries.length === 2),
    ),
  );
  assert.deepEqual(replan(core, 10_250).rows, []);
  // The reports end: everybody goes to the nearest again.
  core.loads = new Map();
  replan(core, 20_000);
  assert.deepEqual(listPlans(core.policies.get("nearest")!.rows), plain);
});

test("the TTL falls when a POP fails that only a preset brought in, and rises slowly afterwards", (t) => {
  const core = createCore();
  const text = CONFIG.replace("order: nearest", "preset: spread, slowStartSecs: 0");
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  /** TTLs of all regions, after half a minute of ticks. */
  const ttls = (from: number, isThere: boolean): readonly number[] => {
    for (let now = from; now < from + 30_000; now += 1000) {
      const outcomes = core.targets.targets.map(({ key, address }) => {
        const passed = isThere || address !== "198.51.100.1";
        return { key, at: now, passed, rttMs: 1, reason: "refused" };
      });
      step(core, { kind: "probe-reported", now, outcomes });
      step(core, { kind: "tick", now });
    }
    return listPlans(core.policies.get("nearest")!.rows).map(({ ttlSecs }) => ttlSecs);
  };
  assert.deepEqual(ttls(0, true), [300, 300]);
  assert.deepEqual(ttls(30_000, false), [60, 60]);
  const after = [60, 90, 120, 150, 180, 210, 240, 270].map((secs) => ttls(secs * 1000, true)[0]);
  assert.deepEqual(after, [60, 60, 60, 60, 120, 240, 300, 300]);
});

test("the preset of a policy also applies to the policies that name it", (t) => {
  const core = createCore();
  const text = CONFIG.replace("    probes: [web]\n", "")
    .replace("order: nearest }", "preset: fastest }\n  www: { pool: policy:nearest }")
    .replace("www: nearest", "www: www");
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const { regions } = core.maps.get("world")!;
  const ms = regions.flatMap(({ name }) => [
    [`${name} fra`, 90] as const,
    [`${name} iad`, 5] as const,
  ]);
  const latencies = { browsers: new Map([["world", new Map(ms)]]), agents: new Map() };
  step(core, { kind: "latencies-measured", now: 1, latencies });
  replan(core, 10_000);
  const { groups } = core.planned;
  for (const id of ["nearest", "www"]) {
    const pops = listPlans(core.policies.get(id)!.rows).map(({ entries }) =>
      entries.map(({ group }) => groups[group]!.pop?.id),
    );
    assert.deepEqual(
      pops,
      regions.map(() => ["iad"]),
      id,
    );
  }
});

test("other weights of geo-latency-inverse are in force with the reload that brings them", (t) => {
  const core = createCore();
  const { folder } = createFolder(t);
  /** Part of the clients in the United States that go to fra, which is far away and fast here. */
  const partOfFra = (now: number, options: string): number => {
    const text = CONFIG.replace("    probes: [web]\n", "").replace(
      "order: nearest",
      `preset: spread, ${options}`,
    );
    const state = desiredState(folder, text);
    drive(core, { kind: "configured", now, state, tableInForce: now > 0 });
    const { structure } = core.policies.get("nearest")!;
    const rows = listPlans(core.policies.get("nearest")!.rows);
    const region = structure.regions.findIndex(({ name }) => name === "NA/US");
    const parts = rows[region]!.entries.map(({ group, part }) => {
      return [core.planned.groups[group]!.pop?.id, part] as const;
    });
    const all = parts.reduce((sum, [, part]) => sum + part, 0);
    return (parts.find(([pop]) => pop === "fra")?.[1] ?? 0) / all;
  };
  const rows = [
    ["NA/US fra", 10],
    ["NA/US iad", 100],
  ] as const;
  const latencies = { browsers: new Map([["world", new Map(rows)]]), agents: new Map() };
  step(core, { kind: "latencies-measured", now: 0, latencies });
  const usual = partOfFra(0, "slowStartSecs: 0");
  const byDistance = partOfFra(1, "distanceWeight: 1, latencyWeight: 0");
  const byLatency = partOfFra(2, "distanceWeight: 0, latencyWeight: 1");
  const raw = partOfFra(3, "raw: true");
  assert.ok(byDistance < usual && usual < byLatency, `${byDistance} ${usual} ${byLatency}`);
  assert.ok(Math.abs(raw - 10 / 11) < 0.02, `raw: milliseconds decide, ${raw}`);
});

test("B4: other policies, a late prober and a restart do not change the course of load sharing", async (t) => {
  const run = (one: LoopCase) =>
    runLoop(one, (machines) => openLoopCore(one, createFolder(t).folder, machines));
  const troubles = [{ mailTtlSecs: 3600, probesLate: true }, { idleTtlSecs: 3600 }, {}];
  const cases = !isLong ? [Object.assign({}, ...troubles)] : troubles;
  for (const one of cases) {
    const course = await run({ ...one, restartSecs: 45 });
    const { loss, crowd, restart } = course;
    const text = JSON.stringify([one, course]);
    assert.ok(loss!.peak < 0.85 && crowd.end < 0.85 && crowd.overSecs <= 30, text);
    assert.ok(restart!.peak < crowd.end + 0.03, text);
  }
});

test("a POP that reports 0 is not overloaded, and a surge is seen from queries before its report", async (t) => {
  const one = { lie: "zero", crowdAsks: true, reportSecs: 30 } as const;
  const course = await runLoop(one, (all) => openLoopCore(one, createFolder(t).folder, all));
  const { steady, loss, crowd } = course;
  assert.ok(steady.moved === 0 && loss!.end < 0.85 && crowd.overSecs <= 30, JSON.stringify(course));
});

/** Percent of the clients of the default region, by pool and POP. */
function sharesOf({ planned }: ControlCore, policy = 0): Record<string, number> {
  const { rows, shares } = planned.balance!;
  return Object.fromEntries(
    shares[rows.first[policy + 1]! - 1]!.map(({ group, part }) => {
      const { pool, pop } = rows.sites.sites[group]!;
      return [`${pool}@${pop.id}`, Math.round(100 * part)];
    }),
  );
}

const OWN_AND_RENTED = CONFIG.replace(
  /pools:.*maps:/s,
  `pools:
  own: { endpoints: { fra1: { pop: fra, v4: 192.0.2.1, capacity: 100 } } }
  rented:
    endpoints:
      fra2: { pop: fra, v4: 192.0.2.2, capacity: 1000 }
      iad2: { pop: iad, v4: 192.0.2.3, capacity: 1000 }
maps:`,
);

test("the next pool takes the overflow, whichever scorer is used", (t) => {
  const { folder } = createFolder(t);
  const sharesWith = (options: string, score?: (pop: string) => number | null) => {
    const core = createCore();
    const text = OWN_AND_RENTED.replace(
      "pool: web, order: nearest",
      `pools: [own, rented], ${options}`,
    );
    drive(core, {
      kind: "configured",
      now: 0,
      state: desiredState(folder, text),
      tableInForce: false,
    });
    const questions = listStrategyQuestions(core);
    const scores = questions.map(({ sites }) =>
      sites.map(({ pool, pop }) => (pool === "own" ? 0 : score!(pop))),
    );
    core.scores = buildScoreTable(questions, scores);
    core.answered = new Map([
      ["nearest", { totals: null, recent: Float64Array.of(0, 1), isAsked: true }],
    ]);
    core.loads = new Map([["own/fra1", { load: 300, capacity: 0 }]]);
    replan(core, 10_000);
    return sharesOf(core);
  };
  const nearest = sharesWith("preset: nearest");
  assert.deepEqual(nearest, { "own@fra": 30, "rented@fra": 70 });
  assert.deepEqual(sharesWith("preset: fastest"), nearest);
  const west = sharesWith("strategy: own", (pop) => +(pop === "iad"));
  assert.deepEqual(west, { "own@fra": 30, "rented@iad": 70 });
  assert.deepEqual(
    sharesWith("strategy: own", () => null),
    { "own@fra": 100 },
  );
});

test("B4: a policy without load is not modelled", (t) => {
  const core = createCore();
  const text = OWN_AND_RENTED.replace(
    "pool: web, order: nearest }",
    "pool: own }\n  other: { pool: rented }",
  );
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  core.loads = new Map([["own/fra1", { load: 50, capacity: 0 }]]);
  replan(core, 10_000);
  assert.deepEqual([sharesOf(core, 1), core.planned.balance!.rowCount], [{}, 2]);
});

test("B5: a server serves the shares of the estimating server until it has better information", (t) => {
  const text = CONFIG.replaceAll("v4:", "capacity: 100, v4:").replace("    probes: [web]\n", "");
  const state = desiredState(createFolder(t).folder, text);
  const [first, other] = [110, 125].map((load) => {
    const core = createCore();
    drive(core, { kind: "configured", now: 0, state, tableInForce: false });
    core.loads = new Map([["web/fra1", { load, capacity: 0 }]]);
    replan(core, 10_000);
    return core;
  }) as [ControlCore, ControlCore];
  const plans = (core: ControlCore) =>
    listPlans(core.policies.get("nearest")!.rows).map(({ entries }) => entries);
  assert.notDeepEqual(plans(other), plans(first));
  const estimate = sharedEstimateSchema().parse(
    JSON.parse(JSON.stringify(buildSharedEstimate(first, "ns1"))),
  );
  step(other, { kind: "estimate-shared", now: 10_100, estimate });
  for (const now of [10_250, 20_000]) {
    replan(other, now);
    assert.deepEqual(plans(other), plans(first));
  }
  // An endpoint comes: the estimate is not even copied.
  const { demand } = other.planned.balance!;
  const [pool] = state.pools;
  const added = { ...pool!.endpoints[1]!, id: "new", v4: "198.51.100.9" };
  const pools = [{ ...pool!, endpoints: [...pool!.endpoints, added] }];
  drive(other, { kind: "configured", now: 21_000, state: { ...state, pools }, tableInForce: true });
  assert.equal(other.planned.endpoints.endpoints.length, 3);
  assert.equal(other.planned.balance!.demand, demand);
  const by = { source: "verb", author: "", reason: "", since: null, until: null } as const;
  const states = [{ scope: "pop", id: "iad", state: "down", ...by } as const];
  step(other, { kind: "forced", now: 22_000, unixMs: 0, states, why: null });
  assert.deepEqual(sharesOf(other), { "web@fra": 100 });
});
