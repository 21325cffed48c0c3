// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import {
  createLatencies,
  LATENCY_MAX_AGE_MS,
  type LatencyTable,
  listKnownLatencies,
  listMeasuredPairs,
  measureLatency,
  PAIRS_MAX,
  settleLatencies,
} from "../../../../src/steering/planning/latencies.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const PAIR = { map: "world", region: "NA/US", pop: "iad", source: "browsers" } as const;

/** Measurements of so many networks, all different. */
function measure(table: LatencyTable, from: number, count: number, ms: number, now = 0): void {
  for (let n = from; n < from + count; n += 1) measureLatency(table, PAIR, n, ms, now);
}

function figure(table: LatencyTable, now = 0): number | undefined {
  settleLatencies(table, now);
  return listKnownLatencies(table)[0]?.ms;
}

test("twenty networks are needed, however many measurements one of them sends", () => {
  const table = createLatencies();
  measure(table, 1, 19, 30);
  for (let i = 0; i < 1000; i += 1) measureLatency(table, PAIR, 1, 30, 0);
  assert.equal(figure(table), undefined);
  assert.deepEqual(listMeasuredPairs(table, 0), [{ ...PAIR, ms: null, networks: 19 }]);
  measure(table, 20, 1, 30);
  assert.equal(figure(table), 30);
  assert.equal(settleLatencies(table, 0), false, "nothing is new");
});

test("forged numbers move no clients, as long as most networks are honest", () => {
  for (const forged of [0.1, 10_000]) {
    const table = createLatencies();
    measure(table, 1, 33, 30);
    for (let i = 0; i < 100; i += 1) measure(table, 34, 31, forged);
    assert.equal(figure(table), 30);
  }
});

test("the slow measurements of each network count", () => {
  const table = createLatencies();
  const prng = createPrng(7);
  // One in ten takes 100 ms instead of 20.
  for (let i = 0; i < 2000; i += 1) measure(table, 1, 40, nextRandom(prng) % 10 === 0 ? 100 : 20);
  const ms = figure(table)!;
  assert.ok(ms > 50 && ms < 100, String(ms));
});

test("day-old measurements are forgotten, also after a restart, and their number is bounded", () => {
  const table = createLatencies([{ ...PAIR, ms: 25, at: 5 }]);
  assert.equal(figure(table, 10), 25);
  measure(table, 1, 3, 90, 10);
  assert.equal(figure(table, 10), 25, "three networks do not replace what was known");
  assert.equal(figure(table, 10 + LATENCY_MAX_AGE_MS), undefined);
  const full = createLatencies();
  for (let i = 0; i <= PAIRS_MAX; i += 1) measureLatency(full, { ...PAIR, pop: `p${i}` }, 1, 9, i);
  settleLatencies(full, PAIRS_MAX);
  assert.equal(full.pairs.size, PAIRS_MAX);
  assert.equal(listMeasuredPairs(full, 0)[0]!.pop, "p1");
});

test("a policy that wants the fastest POP follows what browsers have measured", (t) => {
  const core = createCore();
  const text = CONFIG.replace("order: nearest", "preset: fastest").replace(
    "    probes: [web]\n",
    "",
  );
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const popOf = (): string | undefined => {
    const { structure } = core.policies.get("nearest")!;
    const rows = listPlans(core.policies.get("nearest")!.rows);
    const region = structure.regions.findIndex(({ name }) => name === "NA/US");
    return core.planned.groups[rows[region]!.entries[0]!.group]!.pop?.id;
  };
  assert.equal(popOf(), "iad");
  const learn = (source: "browsers" | "agents", now: number, iad: number, fra: number): void => {
    const rows = [
      ["NA/US iad", iad],
      ["NA/US fra", fra],
    ] as const;
    const latencies = { ...core.measured, [source]: new Map([["world", new Map(rows)]]) };
    step(core, { kind: "latencies-measured", now, latencies });
    step(core, { kind: "tick", now: now + 60_000 });
  };
  learn("agents", 1, 160, 100);
  assert.equal(popOf(), "fra", "agents have measured it");
  learn("browsers", 100_000, 40, 90);
  assert.equal(popOf(), "iad", "browsers win over agents");
});

test("an agent cannot change a figure at once, and one bad minute hardly changes it", () => {
  const table = createLatencies();
  const report = (ms: number, minute: number): number => {
    for (let n = 1; n <= 40; n += 1) {
      measureLatency(table, { ...PAIR, source: "agents" }, n, ms, minute * 60_000);
    }
    return figure(table, minute * 60_000)!;
  };
  assert.equal(report(20, 0), 20);
  assert.equal(report(20_000, 1), 26, "three times as much, of which 15 % count");
  assert.ok(report(20, 2) < 26);
  for (let minute = 3; minute < 40; minute += 1) report(100, minute);
  assert.ok(report(100, 40) > 99, "a lasting change counts");
});

test("the smoothing of a map holds from the next measurement on", () => {
  const table = createLatencies();
  const report = (ms: number, minute: number, smoothing: number): number => {
    for (let n = 1; n <= 40; n += 1) {
      measureLatency(table, { ...PAIR, source: "agents" }, n, ms, minute * 60_000);
    }
    settleLatencies(table, minute * 60_000, () => smoothing);
    return listKnownLatencies(table)[0]!.ms;
  };
  report(20, 0, 0.5);
  assert.equal(report(40, 1, 0.5), 30);
  assert.equal(report(40, 2, 0), 40);
});
