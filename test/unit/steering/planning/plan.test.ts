// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { findPlanLimitFault } from "../../../../src/reconciler/core/plan-limits.ts";
import { areMapsComplete } from "../../../../src/reconciler/core/steering-waits.ts";
import { judgeAll } from "../../../../src/steering/planning/judge.ts";
import { planAll, replan } from "../../../../src/steering/planning/plan.ts";
import {
  listGroupContents,
  listPolicyPlans,
} from "../../../../src/steering/planning/plan-contents.ts";
import { computePopStatus } from "../../../../src/steering/planning/transitions.ts";
import { listPlans, planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

function replanByRow(core, now) {
  const changes = replan(core, now);
  const rows = changes.rows.flatMap(({ policy, regions, rows }) =>
    regions.map((region) => ({ policy, content: planAt(rows, region) })),
  );
  return { ...changes, rows };
}

test("policies have plans for every region, and these name existing groups", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const state = desiredState(folder);
  step(core, { kind: "configured", now: 0, state, tableInForce: false });
  assert.equal(areMapsComplete(core), false);
  drive(core, { kind: "files-changed", now: 0, zones: [], maps: ["world"] });
  assert.equal(areMapsComplete(core), true);
  const regions = core.maps.get("world")!.regions.length;
  const { policies, planned } = planAll(core, 0, core, (id) => core.maps.get(id)!.regions);
  const [plans] = listPolicyPlans(policies);
  const groups = listGroupContents(planned);
  assert.equal(listPlans(plans!.rows).length, regions);
  for (const { entries } of listPlans(plans!.rows)) {
    assert.ok(entries.length > 0 && entries.every(({ group }) => groups[group] !== undefined));
  }
  for (const { members, shares } of groups) assert.equal(members.length, shares.length);
});

test("an overload raises the TTLs of policies that allow it, and its end brings them back", (t) => {
  const core = createCore();
  const text = CONFIG.replace("order: nearest", "order: nearest, ttlMaxSecs: 900").replace(
    "    probes: [web]\n",
    "",
  );
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const ttls = (now: number, since: number | null) => {
    step(core, { kind: "overloaded", now, since });
    return replanByRow(core, now).rows.map(({ content }) => content.ttlSecs);
  };
  assert.deepEqual(ttls(1000, 1000), [600, 600]);
  assert.deepEqual(ttls(61_000, 1000), [900, 900]);
  assert.deepEqual(ttls(62_000, null), [300, 300]);
});

test("a POP's health follows its endpoints whose status is known", () => {
  const rows: readonly [readonly HealthStatus[], HealthStatus][] = [
    [["unknown", "unknown"], "unknown"],
    [["unknown", "up"], "up"],
    [["down", "unknown"], "unknown"],
    [["up", "down"], "degraded"],
    [["up", "draining"], "degraded"],
    [["up", "degraded"], "degraded"],
    [["down", "draining"], "down"],
    [["draining", "draining"], "draining"],
  ];
  for (const [endpoints, status] of rows)
    assert.equal(computePopStatus(endpoints), status, `${endpoints}`);
});

test("the same facts change no row, and new facts change only the rows that they affect", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  assert.deepEqual(replanByRow(core, 1).rows, []);
  const outcomes = core.targets.targets.map(({ key, address }) => ({
    key,
    at: 2,
    passed: address !== "192.0.2.1",
    rttMs: 1,
    reason: "",
  }));
  step(core, { kind: "probe-reported", now: 2, outcomes });
  const turned = judgeAll(core, 3);
  assert.deepEqual(
    turned.map((one) => [one.name, one.to]),
    [
      ["web/fra1", "down"],
      ["web/iad1", "up"],
      ["fra", "down"],
      ["iad", "up"],
    ],
  );
  const { rows, groups } = replanByRow(core, 3);
  assert.ok(rows.length > 0 && groups.length > 0);
  const nameOf = (group: number): string[] =>
    core.planned.groups[group]!.endpoints.map((one) => core.endpoints.endpoints[one]!.id);
  for (const { policy, content } of rows) {
    assert.equal(policy, "nearest");
    const served = content.entries.flatMap(({ group }) => nameOf(group));
    assert.ok(served.includes("web/iad1"), "the one that is up");
  }
  assert.deepEqual(replanByRow(core, 3), { rows: [], groups: [], notes: [] });
});

test("a changed TTL rebuilds the plans of one policy, and a changed POP those of all", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const state = desiredState(folder);
  const ids = ["a", "b", "c"];
  const many = { ...state, policies: ids.map((id) => ({ ...state.policies[0]!, id })) };
  const zones = state.zones.filter(({ steered }) => steered.length === 0);
  const configure = (next: typeof many) =>
    drive(core, { kind: "configured", now: 0, state: { ...next, zones }, tableInForce: false });
  const kept = (before: typeof core.policies) =>
    ids.filter((id) => core.policies.get(id) === before.get(id));
  configure(many);
  let before = new Map(core.policies);
  assert.deepEqual([...before.keys()], ids);
  const policies = many.policies.map((one) => (one.id === "b" ? { ...one, ttlSecs: 77 } : one));
  configure(structuredClone({ ...many, policies }));
  assert.deepEqual(kept(before), ["a", "c"]);
  assert.equal(core.policies.get("b")!.structure.policy.ttlSecs, 77);
  before = new Map(core.policies);
  const pops = many.pops.map((one, i) => (i === 0 ? { ...one, latitude: 1 } : one));
  configure(structuredClone({ ...many, policies, pops }));
  assert.deepEqual(kept(before), []);
});

test("an outage is one note per policy, however many regions it moves", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  const report = (now: number, lives: boolean) => {
    const outcomes = core.targets.targets.map(({ key }) => ({
      ...{ key, at: now, passed: lives, rttMs: 1, reason: "refused" },
    }));
    for (let n = 0; n < 5; n += 1) step(core, { kind: "probe-reported", now: now + n, outcomes });
    judgeAll(core, now + 5);
    return replanByRow(core, now + 5);
  };
  report(1, true);
  const { rows, notes } = report(10, false);
  assert.ok(rows.length > 1);
  assert.deepEqual(
    notes.map(({ subject, name, to }) => [subject, name, to]),
    [["policy", "nearest", "all-down"]],
  );
  assert.match(notes[0]!.reason, /^(\d+) of \1 regions: /);
});

test("the TTL falls before a schedule ends, where its endpoint serves", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const ends = new Map([["web/fra1", 1_000_000]]);
  const text = CONFIG.replace("    probes: [web]\n", "");
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, ends, tableInForce: false });
  const ttls = (now: number) => {
    step(core, { kind: "tick", now });
    const rows = listPlans(core.policies.get("nearest")!.rows);
    return rows.map(({ ttlSecs }) => ttlSecs).sort();
  };
  assert.deepEqual(ttls(700_000), [300, 300]);
  assert.deepEqual(ttls(700_001), [150, 300]);
  assert.deepEqual(ttls(999_000), [300, 60]);
});

test("a staged revision is refused if its policies have no number in a plan", () => {
  const plain = Array.from({ length: 65_537 }, () => ({ id: "cdn", map: "world", match: [] }));
  const refused = (first: object) => {
    const policies = [{ ...plain[0], ...first }, ...plain.slice(1)];
    const maps = new Map([["world", { regions: [{}] }]]);
    return findPlanLimitFault({ desired: { policies }, maps } as never)?.detail ?? "";
  };
  assert.equal(refused({}), "");
  assert.match(refused({ staged: { policy: "cdn~2", share: 13 } }), /65537 policies are too many/);
});
