// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import { listWaitingEndpoints, resumeEndpoints } from "../../../../src/steering/planning/delays.ts";
import { previewForced } from "../../../../src/steering/planning/preview.ts";
import { withStaged } from "../../../../src/steering/resource/staged.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const FRA = "192.0.2.1";
const IAD = "198.51.100.1";

function open(t: Parameters<typeof createFolder>[0], options: string): ControlCore {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("probes: [web]", `probes: [web]\n    ${options}`)
    .replace("kind: tcp,", "kind: tcp, rise: 1,")
    .replace("order: nearest }", "order: nearest, slowStartSecs: 0 }");
  const core = createCore();
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  report(core, 1);
  return core;
}

/** All probes pass, but those of `down`. */
function report(core: ControlCore, now: number, ...down: string[]): readonly ControlEffect[] {
  const outcomes = core.targets.targets.map(({ key, address }) => {
    const passed = !down.includes(address);
    return { key, at: now, passed, rttMs: 1, reason: passed ? "" : "refused" };
  });
  step(core, { kind: "probe-reported", now, outcomes });
  return step(core, { kind: "tick", now });
}

/** POPs that European clients get. */
function europe(core: ControlCore, policy = "nearest"): readonly string[] {
  const { structure } = core.policies.get(policy)!;
  const rows = listPlans(core.policies.get(policy)!.rows);
  const region = structure.regions.findIndex(({ name }) => name !== "NA/US");
  return rows[region]!.entries.map(({ group }) => core.planned.groups[group]!.pop!.id);
}

test("clients leave a dead POP after the failover delay, and return after the failback delay", (t) => {
  const core = open(t, "failoverDelaySecs: 10\n    failbackDelaySecs: 60");
  assert.deepEqual(europe(core), ["fra"]);
  report(core, 1000, FRA);
  assert.deepEqual([europe(core), core.verdicts[0]!.status], [["fra"], "down"]);
  report(core, 10_999, FRA);
  assert.deepEqual(europe(core), ["fra"]);
  const left = report(core, 11_000, FRA);
  assert.deepEqual(europe(core), ["iad"]);
  const notes = left.flatMap((one) => (one.kind === "note" ? one.notes : []));
  assert.ok(notes.some(({ name, to }) => name === "web/fra1" && to === "out of service"));
  report(core, 20_000);
  assert.deepEqual([europe(core), core.verdicts[0]!.status], [["iad"], "draining"]);
  report(core, 79_999);
  assert.deepEqual(europe(core), ["iad"]);
  report(core, 80_000);
  assert.deepEqual(europe(core), ["fra"]);
});

test("a POP that is back within the failover delay never loses its clients", (t) => {
  const core = open(t, "failoverDelaySecs: 10\n    failbackDelaySecs: 60");
  report(core, 1000, FRA);
  report(core, 5000);
  assert.deepEqual([europe(core), core.verdicts[0]!.status], [["fra"], "up"]);
});

test("a waiting endpoint serves at once when nothing else is left", (t) => {
  const core = open(t, "failbackDelaySecs: 3600\n    manualResume: true");
  report(core, 1000, FRA);
  report(core, 2000);
  assert.deepEqual(europe(core), ["iad"]);
  report(core, 3000, IAD);
  assert.deepEqual(europe(core), ["fra"]);
});

test("a dead POP with a failover delay gives way to one that waits when its time is over", (t) => {
  const core = open(t, "failoverDelaySecs: 10\n    manualResume: true");
  report(core, 1000, FRA);
  report(core, 12_000, FRA);
  report(core, 13_000);
  assert.deepEqual(europe(core), ["iad"]);
  report(core, 20_000, IAD);
  assert.deepEqual(europe(core), ["iad"]);
  report(core, 30_000, IAD);
  assert.deepEqual(europe(core), ["fra"]);
});

test("an operator sees what a resume would move, and ends the wait with it", (t) => {
  const core = open(t, "manualResume: true");
  report(core, 1000, FRA);
  report(core, 2000);
  assert.deepEqual(listWaitingEndpoints(core, { scope: "pop", id: "iad" }), []);
  const waiting = listWaitingEndpoints(core, { scope: "pop", id: "fra" });
  assert.deepEqual(waiting, ["web/fra1"]);
  const delays = resumeEndpoints(core.delays, waiting, 3000);
  const { moves } = previewForced(core, [], 3000, delays);
  assert.deepEqual([moves[0]!.from, moves[0]!.to], [["iad"], ["fra"]]);
  assert.deepEqual(europe(core), ["iad"]);
  step(core, { kind: "delays", now: 3000, delays });
  assert.deepEqual(europe(core), ["fra"]);
});

test("an endpoint that waits gets no clients of a staged revision, until an operator resumes it", (t) => {
  const core = open(t, "manualResume: true");
  report(core, 1000, FRA);
  report(core, 2000);
  const before = core.desired;
  const pools = before.pools.map((pool) => ({ ...pool, minUpRatio: 0.1 }));
  const next = { ...before, pools };
  const staged = withStaged(before, { revision: 7, state: next, share: 100 }).state;
  drive(core, { kind: "configured", now: 3000, state: staged, tableInForce: true });
  report(core, 4000);
  assert.deepEqual([europe(core), europe(core, "nearest~7")], [["iad"], ["iad"]]);
  const waiting = listWaitingEndpoints(core, { scope: "endpoint", id: "web/fra1" });
  assert.deepEqual(waiting, ["web/fra1", "web~7/fra1"]);
  // It waits on when the revision comes into force.
  drive(core, { kind: "configured", now: 5000, state: next, tableInForce: true });
  report(core, 6000);
  assert.deepEqual(europe(core), ["iad"]);
});

test("an endpoint that only a staged revision had keeps waiting when the revision takes effect", (t) => {
  const core = open(t, "manualResume: true");
  const before = core.desired;
  const [pool] = before.pools;
  const fra2 = { ...pool!.endpoints[0]!, id: "fra2", v4: "192.0.2.2" };
  const next = { ...before, pools: [{ ...pool!, endpoints: [fra2, pool!.endpoints[1]!] }] };
  const staged = withStaged(before, { revision: 7, state: next, share: 100 }).state;
  drive(core, { kind: "configured", now: 1000, state: staged, tableInForce: true });
  report(core, 2000);
  report(core, 3000, "192.0.2.2");
  report(core, 4000);
  assert.deepEqual([europe(core), europe(core, "nearest~7")], [["fra"], ["iad"]]);
  drive(core, { kind: "configured", now: 5000, state: next, tableInForce: true });
  report(core, 6000);
  assert.deepEqual(europe(core), ["iad"]);
});

test("the map of delays stays the same without a status change, and is empty without delays", (t) => {
  const core = open(t, "manualResume: true");
  const { delays } = core;
  assert.equal(delays.size, 2);
  report(core, 1000);
  assert.equal(core.delays, delays);
  assert.equal(open(t, "minUpRatio: 0").delays.size, 0);
});

test("delays follow the active configuration", (t) => {
  const core = open(t, "manualResume: true");
  report(core, 1000, FRA);
  report(core, 2000);
  const { folder } = createFolder(t);
  const without = desiredState(folder, CONFIG.replace("kind: tcp,", "kind: tcp, rise: 1,"));
  drive(core, { kind: "configured", now: 3000, state: without, tableInForce: true });
  assert.deepEqual([core.verdicts[0]!.status, core.delays.size], ["up", 0]);
});
