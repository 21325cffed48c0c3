// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import { decideForced, type ForcedAction } from "../../../../src/steering/planning/forced-order.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { listPolicyDestinations } from "../../../support/steering/destinations.ts";

/** The two POPs, and clients in the United States and in Europe. */
function created(t: TestContext, text = CONFIG): ControlCore {
  const core = createCore();
  const state = desiredState(createFolder(t).folder, text.replace("default: EU", "default: EU/DE"));
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  probe(core, 1, () => true);
  return core;
}

function probe(core: ControlCore, now: number, passes: (key: string) => boolean): void {
  const outcomes = core.targets.targets.map(({ key }) => {
    return { key, at: now, passed: passes(key), rttMs: 1, reason: "" };
  });
  step(core, { kind: "probe-reported", now, outcomes });
  step(core, { kind: "tick", now });
}

function force(core: ControlCore, action: ForcedAction, subject: string): void {
  const order = { action, subject, forMs: null, reason: "", author: "ops" };
  const decided = decideForced(core.desired, core.forced, order, 0);
  assert.ok("states" in decided);
  step(core, { kind: "forced", now: 2, unixMs: 2, states: decided.states, why: "" });
  step(core, { kind: "tick", now: 2 });
}

/** `default US → iad 1: nearest` */
function lines(core: ControlCore): readonly string[] {
  return listPolicyDestinations(core, "nearest")!
    .map(({ regions, pops, why, detail }) => {
      const to = pops.map(({ pop, part, family }) => `${pop} ${part}${family ?? ""}`);
      const from = regions.map(({ region }) => region);
      return `${from.join(" ")} → ${to.join(" ")}: ${why}${detail === "" ? "" : ` (${detail})`}`;
    })
    .sort();
}

test("each region goes to its nearest POP", (t) => {
  assert.deepEqual(lines(created(t)), ["NA/US → iad 1: nearest", "default → fra 1: nearest"]);
  assert.equal(listPolicyDestinations(created(t), "other"), null);
});

test("with rules by region, the reason names the pool", (t) => {
  const text = CONFIG.replace("pool: web,", "match: { NA: far, default: web },").replace(
    "maps:",
    "  far: { endpoints: { a: { pop: fra, v4: 192.0.2.9 } } }\nmaps:",
  );
  assert.ok(lines(created(t, text)).includes("NA/US → fra 1: nearest (pool far)"));
});

test("a POP that is drained or down is named as the reason", (t) => {
  const core = created(t);
  force(core, "drain", "fra");
  assert.deepEqual(lines(core), [
    "NA/US → iad 1: nearest",
    "default → iad 1: failover (fra is draining)",
  ]);
  force(core, "undrain", "fra");
  for (const now of [3000, 6000, 9000]) probe(core, now, (key) => !key.includes("192.0.2.1"));
  assert.deepEqual(lines(core), [
    "NA/US → iad 1: nearest",
    "default → iad 1: failover (fra is down)",
  ]);
  for (const now of [12000, 15000, 18000]) probe(core, now, () => false);
  assert.deepEqual(lines(core), [
    "NA/US → iad 1: all-down (no endpoint is healthy, so the answer has all of them)",
    "default → fra 1: all-down (no endpoint is healthy, so the answer has all of them)",
  ]);
});

test("the POP or pool that a reason names is also given as a cause", (t) => {
  const listCauses = (core: ControlCore) =>
    listPolicyDestinations(core, "nearest")!.flatMap(({ causes = [] }) => causes);
  const core = created(t);
  assert.deepEqual(listCauses(core), []);
  force(core, "drain", "fra");
  assert.deepEqual(listCauses(core), [{ kind: "pop", id: "fra", state: "passed-over" }]);

  const twoPools = CONFIG.replace("    probes: [web]\n", "    minUpRatio: 0.9\n")
    .replace("pool: web,", "pools: [web, far],")
    .replace("maps:", "  far: { endpoints: { a: { pop: fra, v4: 192.0.2.9 } } }\nmaps:");
  const thin = created(t, twoPools);
  force(thin, "down", "iad");
  assert.deepEqual(listCauses(thin)[0], { kind: "pool", id: "web", state: "passed-over" });
});

test("a pool that falls below minUpRatio also loses the clients of its healthy POPs", (t) => {
  const text = CONFIG.replace("    probes: [web]\n", "    minUpRatio: 0.9\n")
    .replace("pool: web,", "pools: [web, far],")
    .replace("maps:", "  far: { endpoints: { a: { pop: iad, v4: 192.0.2.9 } } }\nmaps:");
  const core = created(t, text);
  const listPops = () =>
    listPolicyDestinations(core, "nearest")!.flatMap(({ regions, pops }) =>
      regions.some(({ region }) => region === "default") ? pops.map(({ pop }) => pop) : [],
    );
  assert.deepEqual(listPops(), ["fra"]);

  const distant = core.endpoints.endpoints.find(
    ({ id, endpoint }) => id.startsWith("web/") && endpoint.pop === "iad",
  );
  force(core, "down", distant!.id);
  assert.deepEqual(listPops(), ["iad"]);
});

test("a destination is marked if shares decide", (t) => {
  const text = CONFIG.replace("pool: web,", "shares: { web: 90, far: 10 },")
    .replace("    probes: [web]\n", "")
    .replace("maps:", "  far: { endpoints: { a: { pop: fra, v4: 192.0.2.9 } } }\nmaps:");
  const { detail, byShares } = listPolicyDestinations(created(t, text), "nearest")![0]!;
  assert.deepEqual([detail, byShares], ["shares: web 90 %, far 10 %", true]);
});

test("the slow start after a drain is named as the reason", (t) => {
  const core = created(t, CONFIG.replace("    probes: [web]\n", ""));
  force(core, "drain", "fra");
  force(core, "undrain", "fra");
  assert.match(lines(core)[1]!, /^default → iad 0\.\d+ fra 0\.\d+: recovering$/);
  step(core, { kind: "tick", now: 61_000 });
  assert.equal(lines(core)[1], "default → fra 1: nearest");
});

test("clients that are split by weight or by address family are shown", (t) => {
  const byWeight = CONFIG.replace("order: nearest", "order: weight").replace(
    "v4: 198.51.100.1 }",
    "v4: 198.51.100.1, weight: 300 }",
  );
  assert.deepEqual(lines(created(t, byWeight)), ["NA/US default → iad 0.75 fra 0.25: weight"]);
  const mixed = CONFIG.replace("v4: 198.51.100.1", "v6: 2001:db8::1");
  assert.deepEqual(lines(created(t, mixed)), ["NA/US default → fra 1IPv4 iad 1IPv6: nearest"]);
});

test("a full POP is named, with what its clients still get", (t) => {
  const text = CONFIG.replaceAll("v4:", "capacity: 100, v4:").replace("    probes: [web]\n", "");
  const core = created(t, text);
  core.loads = new Map([
    ["web/fra1", { load: 110, capacity: 0 }],
    ["web/iad1", { load: 5, capacity: 0 }],
  ]);
  step(core, { kind: "tick", now: 10_000 });
  const shared = listPolicyDestinations(core, "nearest")!.filter(({ why }) => why === "load");
  assert.deepEqual([...new Set(shared.map(({ detail }) => detail))], ["fra is full"]);
  assert.deepEqual(shared[0]!.causes, [{ kind: "pop", id: "fra", state: "full" }]);
  for (const { pops } of shared)
    assert.deepEqual(pops.map(({ pop }) => pop).sort(), ["fra", "iad"]);
});

test("a POP that is passed over is named first, and equally near ones are not called full", (t) => {
  const text = CONFIG.replace("    probes: [web]\n", "")
    .replace(
      "pops:\n",
      "pops:\n  a: { latitude: 39, longitude: -60 }\n  b: { latitude: 39, longitude: -60 }\n",
    )
    .replace(
      "endpoints:\n",
      "endpoints:\n      a1: { pop: a, v4: 192.0.2.2 }\n      b1: { pop: b, v4: 192.0.2.3 }\n",
    )
    .replaceAll("v4:", "capacity: 100, v4:")
    .replace("pop: b, capacity: 100", "pop: b, capacity: 300");
  const reasonAt = (loads: Record<string, number>): string => {
    const core = created(t, text);
    force(core, "drain", "iad");
    core.loads = new Map(
      Object.entries(loads).map(([id, load]) => [`web/${id}`, { load, capacity: 0 }]),
    );
    step(core, { kind: "tick", now: 10_000 });
    return lines(core).find((line) => line.includes("NA/US"))!;
  };
  assert.match(
    reasonAt({ a1: 20, b1: 20, fra1: 5 }),
    /b 0\.75 a 0\.25: failover \(iad is draining\)$/,
  );
  assert.match(
    reasonAt({ a1: 100, b1: 300, fra1: 5 }),
    /fra .*: load \(iad is draining; b is full; a is full\)$/,
  );
});

test("a POP that has room again is not called full while its clients return", (t) => {
  const text = CONFIG.replaceAll("v4:", "capacity: 100, v4:").replace("    probes: [web]\n", "");
  const core = created(t, text);
  const loadsOf = (fra: number) =>
    new Map([
      ["web/fra1", { load: fra, capacity: 0 }],
      ["web/iad1", { load: 5, capacity: 0 }],
    ]);
  core.loads = loadsOf(110);
  step(core, { kind: "tick", now: 10_000 });
  core.loads = loadsOf(30);
  assert.match(lines(core)[1]!, /load \(fra is filling slowly\)$/);
});

test("equally near POPs are the nearest again when the slow start is over", (t) => {
  const text = CONFIG.replace("pops:\n", "pops:\n  a: { latitude: 50, longitude: 8 }\n").replace(
    "endpoints:\n",
    "endpoints:\n      a1: { pop: a, v4: 192.0.2.2 }\n",
  );
  const core = created(t, text);
  const calm = lines(core);
  assert.match(calm[1]!, /0\.5 .* 0\.5: nearest$/);
  for (const now of [3000, 6000, 9000]) probe(core, now, (key) => !key.includes("192.0.2.2"));
  for (let now = 12_000; now <= 90_000; now += 3000) probe(core, now, () => true);
  assert.deepEqual(lines(core), calm);
});
