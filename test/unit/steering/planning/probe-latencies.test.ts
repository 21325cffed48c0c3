// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { listComparedLatencies } from "../../../../src/steering/planning/balance.ts";
import {
  findProbedMs,
  listProbeLatencies,
  listProbeLatencyDocuments,
  measureProbeLatencies,
} from "../../../../src/steering/planning/probe-latencies.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

test("a server's probes count for its region, and for those above and below it", () => {
  const all = [
    { location: "EU/DE", ms: { fra: 1, iad: 92 } },
    { location: "NA/US/VA", ms: { iad: 1 } },
    { location: "NA/US/CA", ms: { iad: 60 } },
  ];
  assert.equal(findProbedMs(all, "EU/DE", "iad"), 92);
  assert.equal(findProbedMs(all, "EU/DE/BE/Berlin", "iad"), 92);
  assert.equal(findProbedMs(all, "EU/FR", "iad"), null);
  assert.equal(findProbedMs(all, "NA/US", "iad"), 1, "of several servers the nearest");
  assert.equal(findProbedMs(all, "NA/US", "fra"), null);
  assert.equal(findProbedMs(all, "", "iad"), null);
});

test("where no client has measured, a policy follows the probes of this server and of others", (t) => {
  const core = createCore();
  const text = CONFIG.replace("order: nearest", "preset: fastest, slowStartSecs: 0");
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const popOf = (): string | undefined => {
    const { structure } = core.policies.get("nearest")!;
    const rows = listPlans(core.policies.get("nearest")!.rows);
    const region = structure.regions.findIndex(({ name }) => name === "NA/US");
    return core.planned.groups[rows[region]!.entries[0]!.group]!.pop?.id;
  };
  const probe = (now: number): void => {
    const outcomes = core.targets.targets.map(({ key, address }) => {
      return {
        key,
        at: now,
        passed: true,
        rttMs: address === "198.51.100.1" ? 180 : 90.4,
        reason: "",
      };
    });
    step(core, { kind: "probe-reported", now, outcomes });
  };
  for (let now = 0; now < 10_000; now += 1000) probe(now);
  step(core, { kind: "tick", now: 10_000 });
  assert.equal(popOf(), "iad");

  const probes = measureProbeLatencies(core, "NA/US");
  assert.deepEqual(probes, { location: "NA/US", ms: { fra: 90, iad: 180 } });
  const latencies = { browsers: new Map(), agents: new Map(), probes };
  step(core, { kind: "latencies-measured", now: 10_000, latencies });
  for (let now = 10_000; now < 20_000; now += 1000) probe(now);
  step(core, { kind: "tick", now: 20_000 });
  assert.equal(popOf(), "fra");
  const region = core.policies
    .get("nearest")!
    .structure.regions.findIndex(({ name }) => name === "NA/US");
  assert.deepEqual(Object.fromEntries(listComparedLatencies(core, "nearest", region)), {
    fra: { latencyMs: 95, latencyBy: "probes" },
    iad: { latencyMs: 185, latencyBy: "probes" },
  });
  assert.equal(listComparedLatencies(core, "nearest", -1).size, 0, "an unknown region");
  const row = { map: "world", region: "NA/US", source: "probes", networks: 0 };
  assert.deepEqual(listProbeLatencyDocuments(core), [
    { ...row, pop: "fra", ms: 90 },
    { ...row, pop: "iad", ms: 180 },
  ]);

  step(core, {
    kind: "latencies-measured",
    now: 70_000,
    latencies: { ...latencies, probes: null },
  });
  const reports = [{ digest: "", statuses: "", latencies: probes }];
  step(core, { kind: "vantages", now: 70_000, vantages: { servers: 3, reports } });
  assert.deepEqual(listProbeLatencies(core), [probes], "another server is there");

  step(core, { kind: "vantages", now: 70_000, vantages: null });
  assert.deepEqual(listProbeLatencies(core), []);
  const beliefs = { digest: "", statuses: "", loads: null };
  const follow = (latencies: object) => {
    const followed = { revision: 1, beliefs: { ...beliefs, ...latencies }, at: 70_000, own: null };
    step(core, { kind: "followed", now: 70_000, followed });
  };
  follow({ latencies: [probes] });
  assert.deepEqual(listProbeLatencies(core), [probes], "a cluster that is followed has measured");
  // One with an older version does not send any.
  follow({});
  assert.deepEqual(listProbeLatencies(core), []);
});
