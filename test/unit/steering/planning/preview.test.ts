// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { SHARED_DENIAL } from "../../../../src/base/common/scope-text.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import { expandPools } from "../../../../src/steering/discovery/pools.ts";
import { decideForced, type ForcedAction } from "../../../../src/steering/planning/forced-order.ts";
import { previewForced } from "../../../../src/steering/planning/preview.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { foundOf } from "../../../support/steering/hosts.ts";

function created(folder: string, text = CONFIG): ControlCore {
  const core = createCore();
  drive(core, {
    kind: "configured",
    now: 0,
    state: expandPools(desiredState(folder, text), () => foundOf(["192.0.2.7", "192.0.2.8"])),
    tableInForce: false,
  });
  const outcomes = core.targets.targets.map(({ key }) => {
    return { key, at: 1, passed: true, rttMs: 1, reason: "" };
  });
  step(core, { kind: "probe-reported", now: 1, outcomes });
  step(core, { kind: "tick", now: 1 });
  return core;
}

function statesAfter(core: ControlCore, action: ForcedAction, subject: string) {
  const order = { action, subject, forMs: null, reason: "", author: "ops" };
  const decided = decideForced(core.desired, core.forced, order, 0);
  assert.ok("states" in decided);
  return decided.states;
}

const preview = (core: ControlCore, action: ForcedAction, subject: string) =>
  previewForced(core, statesAfter(core, action, subject), 2);

const put = (core: ControlCore, action: ForcedAction, subject: string, now: number) =>
  step(core, { kind: "forced", now, states: statesAfter(core, action, subject), why: "" });

test("a preview lists the regions that would move to another POP, and changes nothing", (t) => {
  const core = created(createFolder(t).folder);
  const { moves, lastLiving } = preview(core, "drain", "fra");
  assert.deepEqual(lastLiving, []);
  assert.deepEqual(
    moves.map(({ policy, from, to }) => [policy, from, to]),
    [["nearest", ["fra"], ["iad"]]],
  );
  assert.deepEqual(moves[0]!.regions, ["default"]);
  assert.deepEqual(core.forced, []);
  assert.equal(core.verdicts[0]!.status, "up");
  assert.deepEqual(preview(core, "up", "web").moves, [], "who is up already moves nobody");
});

test("a preview shows clients that keep their POP but change pool", (t) => {
  const text = CONFIG.replace(
    "\nmaps:",
    "\n  spare: { endpoints: { s1: { pop: fra, v4: 192.0.2.9 } } }\nmaps:",
  ).replace("pool: web", "pools: [web, spare]");
  const core = created(createFolder(t).folder, text);
  put(core, "down", "iad", 2);
  const [move, ...more] = preview(core, "drain", "pool:web").moves;
  assert.deepEqual(more, []);
  assert.deepEqual([move!.from, move!.to], [["fra"], ["fra"]]);
  assert.deepEqual([move!.fromPools, move!.toPools], [["web"], ["spare"]]);
});

test("a return is previewed in its final state, not at the beginning of the slow start", (t) => {
  const core = created(createFolder(t).folder);
  put(core, "drain", "fra", 2);
  const [move] = preview(core, "undrain", "fra").moves;
  assert.deepEqual([move!.from, move!.to], [["iad"], ["fra"]]);
});

const told = (what: string, who = "all clients") => [
  { policy: "nearest", why: `with this change, ${who} get ${what}` },
];
const sides = ({ moves }: ReturnType<typeof preview>) => moves.map(({ from, to }) => [from, to]);

test("the last endpoints in service are named, and what clients get then", (t) => {
  const core = created(createFolder(t).folder);
  const drain = preview(core, "drain", "pool:web");
  assert.deepEqual(drain.lastLiving, told("only draining endpoints"));
  assert.deepEqual(drain.moves, [], "draining endpoints serve while nobody else does");
  const down = preview(core, "down", "pool:web");
  assert.deepEqual(down.lastLiving, told("no endpoint"));
  assert.deepEqual(sides(down), [
    [["iad"], []],
    [["fra"], []],
  ]);
});

test("a preview reports the removal of draining endpoints that still serve", (t) => {
  const core = created(createFolder(t).folder);
  put(core, "drain", "fra", 2);
  put(core, "down", "iad", 3);
  const none = preview(core, "down", "fra");
  assert.deepEqual([none.lastLiving, sides(none)], [told("no endpoint"), [[["fra"], []]]]);
  put(core, "down", "fra", 4);
  assert.deepEqual(preview(core, "down", "pool:web").lastLiving, [], "nobody was left before");
});

test("dead endpoints count as far as the all-down rule gives them", (t) => {
  const { folder } = createFolder(t);
  for (const [allDown, what, to] of [
    ["all", "only endpoints that are down", ["iad"]],
    ["none", "no endpoint", []],
    ["servfail", "no endpoint", []],
  ] as const) {
    const text = CONFIG.replace("pool: web,", `pool: web, allDown: ${allDown},`);
    const core = created(folder, text);
    const { key } = core.targets.targets.find(({ address }) => address === "198.51.100.1")!;
    for (const now of [2, 3, 4, 5]) {
      const failed = { key, at: now, passed: false, rttMs: null, reason: "" };
      step(core, { kind: "probe-reported", now, outcomes: [failed] });
    }
    step(core, { kind: "tick", now: 5 });
    put(core, "drain", "fra", 6);
    const lost = preview(core, "down", "fra");
    assert.deepEqual([lost.lastLiving, sides(lost)], [told(what), [[["fra"], to]]]);
    put(core, "down", "fra", 7);
    assert.equal(preview(core, "down", "iad").lastLiving.length, allDown === "all" ? 1 : 0);
  }
});

test("losses of clients with only one address family are shown", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("v4: 198.51.100.1", 'v6: "2001:db8::1"');
  const core = created(folder, text);
  const withRecords = created(folder, text.replaceAll("pop: ", "records: { TXT: a }, pop: "));
  for (const action of ["drain", "down"] as const) {
    const left = (family: string) =>
      told(action === "down" ? `no ${family} address` : `only draining endpoints for ${family}`);
    assert.deepEqual(preview(core, action, "fra").lastLiving, left("IPv4"));
    assert.deepEqual(preview(core, action, "iad").lastLiving, left("IPv6"));
    // Records are no substitute for an address.
    assert.deepEqual(preview(withRecords, action, "fra").lastLiving, left("IPv4"));
  }
  const both = CONFIG.replace("v4: 192.0.2.1 ", 'v4: 192.0.2.1, v6: "2001:db8::1" ');
  assert.deepEqual(preview(created(folder, both), "drain", "iad").lastLiving, []);
});

test("with a fence, a row's clients have no other pools, so its last endpoint counts alone", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace(
    "      iad1: { pop: iad, v4: 198.51.100.1 }\n",
    "  west: { endpoints: { iad1: { pop: iad, v4: 198.51.100.1 } } }\n",
  ).replace("pool: web,", "match: { default: west, EU: web },");
  assert.deepEqual(preview(created(folder, text), "drain", "fra").lastLiving, []);
  const core = created(folder, text.replace("match: {", "fence: true, match: {"));
  const drained = "only draining endpoints";
  assert.deepEqual(preview(core, "drain", "fra").lastLiving, told(drained, "the clients of EU"));
  const others = "all other clients (`match` rule `default`)";
  assert.deepEqual(preview(core, "drain", "iad").lastLiving, told(drained, others));
  assert.deepEqual(
    preview(core, "down", "fra").lastLiving,
    told(
      `no endpoint. ${SHARED_DENIAL}. To avoid that, use a drain: drained endpoints stay in the answers if no others are left`,
      "the clients of EU",
    ),
  );
});

test("taking out more POPs at once than the policy allows is a reason to refuse, and fewer is not", (t) => {
  const text = CONFIG.replace("pool: web", "popsOutMax: 1, pool: web")
    .replace("pops:", "pops:\n  lhr: { latitude: 51, longitude: 0 }")
    .replace("fra1: {", "lhr1: { pop: lhr, v4: 192.0.2.3 }\n      fra1: {");
  const core = created(createFolder(t).folder, text);
  assert.deepEqual(preview(core, "drain", "fra").lastLiving, []);
  put(core, "drain", "fra", 2);
  const [rule, ...more] = preview(core, "drain", "lhr").lastLiving;
  assert.deepEqual(more, []);
  assert.deepEqual([rule!.isRule, rule!.policy], [true, "nearest"]);
  assert.match(rule!.why, /fra, lhr would be out of service together; popsOutMax is 1/);
  assert.deepEqual(preview(core, "undrain", "fra").lastLiving, []);
});

test("a POP is out of service with the last member of its host endpoint", (t) => {
  const text = CONFIG.replace("pool: web", "popsOutMax: 1, pool: web")
    .replace("pops:", "pops:\n  lhr: { latitude: 51, longitude: 0 }")
    .replace("fra1: {", "cdn: { pop: lhr, host: cdn.example }\n      fra1: {");
  const core = created(createFolder(t).folder, text);
  put(core, "drain", "fra", 2);
  assert.equal(preview(core, "drain", "web/cdn").lastLiving[0]?.isRule, true);
  assert.deepEqual(preview(core, "drain", "web/cdn@192.0.2.7").lastLiving, []);
  put(core, "drain", "web/cdn@192.0.2.7", 2);
  assert.equal(preview(core, "drain", "web/cdn@192.0.2.8").lastLiving[0]?.isRule, true);
});

test("clients of a policy that is only nested are counted under the policies that name it", (t) => {
  const text = CONFIG.replace(
    "\nmaps:",
    "\n  spare: { endpoints: { s1: { pop: fra, v4: 192.0.2.9 } } }\nmaps:",
  ).replace(/nearest: (\{.*\})/, "own: $1\n  nearest: { pools: [policy:own, spare] }");
  const core = created(createFolder(t).folder, text);
  const { moves, lastLiving } = preview(core, "down", "pool:web");
  assert.deepEqual(lastLiving, [], "own has nothing left, but no name has own");
  const found = moves.map(({ policy, from, toPools }) => [policy, from, toPools]);
  assert.deepEqual(found.sort(), [
    ["nearest", ["fra"], ["spare"]],
    ["nearest", ["iad"], ["spare"]],
  ]);
});

test("a second name may lose its last POP, because its clients still have the first name", (t) => {
  const policies =
    "nearest: { map: world, pool: web }\n  second: { pool: policy:nearest, skip: 1 }";
  const text = CONFIG.replace(/nearest: \{.*\}/, policies).replace(
    "{ www: nearest }",
    "{ www: nearest, www2: second }",
  );
  const core = created(createFolder(t).folder, text);
  const { moves, lastLiving } = preview(core, "down", "iad");
  assert.deepEqual(lastLiving, []);
  assert.ok(moves.some(({ policy, to }) => policy === "second" && to.length === 0));
});

test("clients that latency has moved are previewed where they are", (t) => {
  const text = CONFIG.replace("order: nearest", "learn: on").replace("    probes: [web]\n", "");
  const core = created(createFolder(t).folder, text);
  const ms = ["default", "NA/US"].flatMap((region) => [
    [`${region} fra`, 90],
    [`${region} iad`, 70],
  ]);
  const latencies = { browsers: new Map([["world", new Map(ms)]]), agents: new Map() };
  step(core, { kind: "latencies-measured", now: 1, latencies });
  step(core, { kind: "tick", now: 60_000 });
  const before = structuredClone(core.planned.balance.demand);

  const list = (subject: string) =>
    previewForced(core, statesAfter(core, "drain", subject), 120_000).moves.map(
      ({ regions, from, to }) => `${regions.toSorted()}: ${from} to ${to}`,
    );
  assert.deepEqual(list("fra"), []);
  assert.deepEqual(list("iad"), ["NA/US,default: iad to fra"]);
  assert.deepEqual(core.planned.balance.demand, before);
});
