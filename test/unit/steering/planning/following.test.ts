// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import { findTargetList } from "../../../../src/steering/health/agree.ts";
import { packLoads } from "../../../../src/steering/health/beliefs.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import {
  HEALTH_OLD_MS,
  LOADS_FADE_MS,
  LOADS_FRESH_MS,
} from "../../../../src/steering/planning/followed-table.ts";
import type { Followed, OwnBeliefs } from "../../../../src/steering/planning/state.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";

const COUNT = 10;

function configOf(weight: number): string {
  const endpoints = Array.from(
    { length: COUNT },
    (_, i) => `      e${i}: { pop: fra, v4: 192.0.2.${i + 11}, weight: ${weight} }\n`,
  ).join("");
  return `pops: { fra: { latitude: 50, longitude: 8 } }
probes: { web: { kind: tcp, port: 80 } }
loads: { web: { port: 9100, path: /, format: agent, load: connections } }
pools:
  web:
    probes: [web]
    load: web
    endpoints:
${endpoints}maps: { world: { default: EU } }
policies: { near: { map: world, pool: web } }
zones: { plain.example: { file: plain.example.zone } }
`;
}

/** A server that follows a cluster, with ten endpoints in one pool. */
function follower(t: TestContext, weight = 100): ControlCore {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "followed", now: 0, followed: null });
  const state = desiredState(folder, configOf(weight));
  const effects = drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  assert.deepEqual(probed(effects), [], "W4");
  return core;
}

/** What the prober is to ask, if that is said. */
function probed(effects: readonly ControlEffect[]): readonly string[] | null {
  const last = effects.findLast((one) => one.kind === "probe");
  return last?.targets.map(({ key }) => key) ?? null;
}

const statusOf = ({ verdicts }: ControlCore): string =>
  verdicts.map(({ status }) => status[0]).join("");

function tell(
  core: ControlCore,
  now: number,
  statuses: string,
  revision = 1,
  more: Partial<Followed> = {},
): readonly ControlEffect[] {
  const { digest } = findTargetList(core.probed);
  const beliefs = { digest, statuses, loads: null };
  const followed = { revision, beliefs, at: now, own: null, ...more };
  return drive(core, { kind: "followed", now, followed });
}

const tick = (core: ControlCore, now: number): readonly ControlEffect[] =>
  drive(core, { kind: "tick", now });

test("W1: the health of the cluster counts, and stays without updates", (t) => {
  const core = follower(t);
  assert.equal(statusOf(core), "u".repeat(COUNT), "unknown");
  tell(core, 1, "dduuuuuuuu");
  assert.equal(statusOf(core), "dduuuuuuuu");
  tick(core, 365 * 86_400_000);
  assert.equal(statusOf(core), "dduuuuuuuu");
  assert.equal(core.verdicts[2]!.status, "up");
  // What the cluster does not know stays as it is, too.
  tell(core, 1e12, "-u--------");
  assert.equal(statusOf(core), "duuuuuuuuu");
});

test("a target that is down for one region only is treated the same on a follower", (t) => {
  const core = follower(t);
  const places = ["EU", "default"];
  const down = { EU: { status: "down", servers: ["ns1", "ns2"] } } as const;
  const divided = Array.from({ length: COUNT }, (_, i) => [i, down] as const);
  const { digest } = findTargetList(core.probed);
  const beliefs = { digest, statuses: "u".repeat(COUNT), loads: null };
  const followed = { revision: 1, at: 1, own: null };
  const about = { ...followed, beliefs: { ...beliefs, regions: { places, divided } } };
  drive(core, { kind: "followed", now: 1, followed: about });
  const downFor = () => core.verdicts.map((one) => one.downFor?.["EU"]?.servers.join() ?? "");
  assert.deepEqual(downFor(), Array(COUNT).fill("ns1,ns2"));
  drive(core, { kind: "followed", now: 2, followed: { ...followed, beliefs } });
  assert.deepEqual(downFor(), Array(COUNT).fill(""));
});

test("a table about other targets changes nothing", (t) => {
  const core = follower(t);
  tell(core, 1, "uuuuuuuuuu");
  const beliefs = { digest: "10-0", statuses: "d".repeat(COUNT), loads: null };
  tell(core, 2, "", 2, { beliefs });
  assert.equal(statusOf(core), "u".repeat(COUNT));
});

test("W2, W4: too many failures at once are doubted, probed locally, and accepted if confirmed", (t) => {
  const core = follower(t);
  tell(core, 1, "uuuuuuuuuu");
  const effects = tell(core, 2, "dddddduuuu");
  assert.equal(statusOf(core), "u".repeat(COUNT));
  const asked = probed(effects)!;
  assert.equal(asked.length, 6);
  // Three of them fail here, too; the others may have been a fault of the cluster.
  for (let now = 3; now < 13; now += 1) {
    const outcomes = asked.map((key, i) => ({
      key,
      at: now,
      passed: i >= 3,
      rttMs: 1,
      reason: "",
    }));
    drive(core, { kind: "probe-reported", now, outcomes });
  }
  tick(core, 13);
  assert.equal(statusOf(core), "ddduuuuuuu");
  assert.equal(core.following!.doubted.size, 6);
  const right = tell(core, 14, "ddduuuuuuu");
  assert.deepEqual(probed(right), []);
  assert.equal(core.following!.doubted.size, 0);
  // A late answer does not count any more.
  const late = [{ key: asked[5]!, at: 15, passed: false, rttMs: 1, reason: "" }];
  for (let i = 0; i < 10; i += 1) drive(core, { kind: "probe-reported", now: 15, outcomes: late });
  tick(core, 16);
  assert.equal(statusOf(core), "ddduuuuuuu");
});

test("W8: failures that this server cannot check are accepted", (t) => {
  const core = follower(t);
  tell(core, 1, "uuuuuuuuuu");
  const outcomes = probed(tell(core, 2, "dddddduuuu"))!.map((key) => {
    const about = { key, at: 3, passed: false, rttMs: 0, reason: "no token" };
    return { ...about, abstained: true, holds: true, blocked: true } as const;
  });
  drive(core, { kind: "probe-reported", now: 3, outcomes });
  tick(core, 4);
  assert.equal(statusOf(core), "dddddduuuu");
  assert.equal(core.following!.doubted.size, 0);
});

test("W3: a new revision may take out any number of endpoints, and forced ones do not count", (t) => {
  const core = follower(t);
  tell(core, 1, "uuuuuuuuuu");
  tell(core, 2, "dddddduuuu", 2);
  assert.equal(statusOf(core), "dddddduuuu");
  tell(core, 3, "uuuuuuuuuu", 2);
  tell(core, 4, "dddddddddd", 2);
  assert.equal(statusOf(core), "uuuuuuuuuu");

  const drain = (id: string): ForcedState => ({
    ...{ scope: "endpoint", id, state: "down", source: "verb" },
    ...{ author: "", reason: "", since: 0, until: null },
  });
  const states = Array.from({ length: 8 }, (_, i) => drain(`web/e${i}`));
  drive(core, { kind: "forced", now: 5, states, unixMs: 5, why: null });
  tell(core, 6, "dddddddduu", 2);
  assert.equal(core.following!.doubted.size, 0);
  drive(core, { kind: "forced", now: 7, states: [], unixMs: 7, why: null });
  assert.equal(statusOf(core), "dddddddduu", "they have failed meanwhile");
});

test("W3: endpoints that are new with a revision may be down from the start", (t) => {
  const core = follower(t);
  tell(core, 1, "uuuuuuuuuu");
  const { digest } = findTargetList(core.probed);
  // The revision is known before its targets are.
  tell(core, 2, "uuuuuuuuuu", 2);
  const { folder } = createFolder(t);
  const state = desiredState(folder, configOf(100).replaceAll("192.0.2.", "198.51.100."));
  drive(core, { kind: "configured", now: 3, state, tableInForce: true });
  assert.notEqual(findTargetList(core.probed).digest, digest);
  // The former targets are listed until their successors have a verdict.
  tell(core, 4, "uuuuuuuuuuuuuudddddd", 2);
  assert.equal(statusOf(core), "uuuudddddd");
});

test("a restarted server begins with its previous health statuses", (t) => {
  const core = follower(t);
  const own: OwnBeliefs = {
    revision: 1,
    digest: findTargetList(core.probed).digest,
    statuses: "dddduuuuuu",
  };
  // Some of the last table were in doubt, and still are.
  tell(core, 1, "dddddddddu", 1, { own });
  assert.equal(statusOf(core), "dddduuuuuu");
  assert.equal(core.following!.doubted.size, 5);
});

/** Ten rounds of own probes with these results, from `now` on. */
function probeHere(core: ControlCore, now: number, results: string): void {
  for (let at = now; at < now + 10; at += 1) {
    const outcomes = findTargetList(core.probed).keys.map((key, i) => {
      return { key, at, passed: results[i] === "u", rttMs: 1, reason: "" };
    });
    drive(core, { kind: "probe-reported", now: at, outcomes });
  }
  tick(core, now + 10);
}

test("W5: local probes decide while the cluster's health is stale, and the cluster again afterwards", (t) => {
  const core = follower(t);
  tell(core, 1, "duuuuuuuuu");
  assert.equal(probed(tick(core, HEALTH_OLD_MS)), null);
  assert.equal(probed(tick(core, HEALTH_OLD_MS + 2))?.length, 2 * COUNT);
  probeHere(core, 20_000, "udduuuuuuu");
  assert.equal(statusOf(core), "udduuuuuuu");
  // A cluster thread that starts again announces the table on its disk.
  tell(core, 21_000, "duuuuuuuuu", 1, { at: 1 });
  assert.equal(statusOf(core), "udduuuuuuu");
  const key = findTargetList(core.probed).keys[9]!;
  const outcomes = [{ key, at: 22_000, passed: false, rttMs: 1, reason: "" }];
  drive(core, { kind: "probe-reported", now: 22_000, outcomes });
  assert.deepEqual(probed(tell(core, 23_000, "uduuuuuuuu")), []);
  assert.equal(statusOf(core), "uduuuuuuuu");
  assert.ok(core.verdicts.every(({ suspect }) => !suspect));
});

test("W5: local probes also decide without a table, with tables for other targets, and after a start", (t) => {
  assert.equal(probed(tick(follower(t), HEALTH_OLD_MS + 1))?.length, 2 * COUNT);

  const behind = follower(t);
  tell(behind, 1, "uuuuuuuuuu");
  const beliefs = { digest: "10-0", statuses: "u".repeat(COUNT), loads: null };
  assert.equal(probed(tell(behind, HEALTH_OLD_MS + 2, "", 2, { beliefs }))?.length, 2 * COUNT);

  const started = follower(t);
  const own = {
    revision: 1,
    digest: findTargetList(started.probed).digest,
    statuses: "duuuuuuuuu",
  };
  tell(started, 1, "uduuuuuuuu", 1, { own, at: -60_000 });
  assert.equal(statusOf(started), "duuuuuuuuu");
});

test("W5: statuses from before a start do not override later probes", (t) => {
  const core = follower(t);
  const own = { revision: 1, digest: findTargetList(core.probed).digest, statuses: "duuuuuuuuu" };
  tell(core, 1, "", 2, { own, beliefs: { digest: "10-0", statuses: own.statuses, loads: null } });
  tick(core, HEALTH_OLD_MS + 2);
  probeHere(core, 20_000, "uduuuuuuuu");
  assert.equal(statusOf(core), "uduuuuuuuu");
});

test("W6: a server that reaches no endpoint keeps the health of the cluster", (t) => {
  const core = follower(t);
  tell(core, 1, "duuuuuuuuu");
  tick(core, 20_000);
  probeHere(core, 20_000, "dddddddddd");
  assert.equal(statusOf(core), "duuuuuuuuu");
  probeHere(core, 21_000, "dddddddddu");
  probeHere(core, 22_000, "dddddddddd");
  assert.equal(statusOf(core), "dddddddddd");
});

test("W1: loads are kept for a while, and then fade", (t) => {
  const core = follower(t);
  const ids = core.loadTable.plan.endpoints.keys();
  const facts = new Map([["web/e1", { load: 64, capacity: 128 }]]);
  const loads = packLoads(ids, facts, new Set(["web/e2"]));
  const { digest } = findTargetList(core.probed);
  const beliefs = { digest, statuses: "u".repeat(COUNT), loads };
  tell(core, 0, "", 1, { beliefs });
  const load = (): number | undefined => core.loads.get("web/e1")?.load;
  assert.equal(load(), 64);
  assert.ok(core.drains.has("web/e2"));
  tick(core, LOADS_FRESH_MS);
  assert.equal(load(), 64);
  tick(core, LOADS_FRESH_MS + LOADS_FADE_MS / 2);
  assert.equal(load(), 32);
  tick(core, LOADS_FRESH_MS + LOADS_FADE_MS);
  assert.equal(load(), undefined);
  assert.ok(core.drains.has("web/e2"), "it is part of the health");
});

test("W5: without the cluster a follower polls loads itself, and keeps those that it cannot get", (t) => {
  const core = follower(t);
  const { plan } = core.loadTable;
  const facts = new Map(["web/e1", "web/e2"].map((id) => [id, { load: 64, capacity: 128 }]));
  const loads = packLoads(plan.endpoints.keys(), facts, new Set(["web/e2"]));
  const beliefs = {
    digest: findTargetList(core.probed).digest,
    statuses: "u".repeat(COUNT),
    loads,
  };
  tell(core, 0, "", 1, { beliefs });
  let now = HEALTH_OLD_MS + 1;
  const [first, second] = [...facts.keys()].map((id) => plan.endpoints.get(id)!.key!);
  assert.ok(probed(tick(core, now))!.includes(first!));
  const figures = { load: 200, capacity: 128, ageMs: null, draining: true };
  const readings = [
    { key: first!, at: now, figures, reason: "" },
    { key: second!, at: now, figures: null, reason: "timeout" },
  ];
  drive(core, { kind: "load-reported", now, readings });
  const seen = () => [
    [...facts.keys()].map((id) => core.loads.get(id)?.load),
    [...core.drains].sort(),
  ];
  tick(core, now);
  assert.deepEqual(seen(), [
    [200, 64],
    ["web/e1", "web/e2"],
  ]);
  now += 60_000;
  tick(core, now);
  tick(core, now);
  assert.deepEqual(seen()[0], [undefined, 64], "an older load does not return");
  assert.deepEqual(probed(tell(core, now, "", 1, { beliefs })), []);
  assert.deepEqual(seen(), [[64, 64], ["web/e2"]]);
});

/** Takes away the endpoints from `count` on, as discovery does: without a revision. */
function shrink(core: ControlCore, now: number, count: number): void {
  const pools = core.desired.pools.map((one) => ({
    ...one,
    endpoints: one.endpoints.slice(0, count),
  }));
  drive(core, { kind: "configured", now, state: { ...core.desired, pools }, tableInForce: true });
}

test("health and loads for the previous list of endpoints still count", (t) => {
  const core = follower(t);
  const { digest } = findTargetList(core.probed);
  const facts = new Map([["web/e1", { load: 8, capacity: 16 }]]);
  const loads = packLoads(core.loadTable.plan.endpoints.keys(), facts, new Set());
  tell(core, 1, "", 1, { beliefs: { digest, statuses: "uuuuuuuuuu", loads } });
  shrink(core, 2, 9);
  tick(core, 2);
  assert.deepEqual(core.loads, facts);
  tell(core, 3, "", 1, { beliefs: { digest, statuses: "duuuuuuuud", loads } });
  assert.equal(statusOf(core), "duuuuuuuu");
});

test("W2: too many failures are doubted also while endpoints come and go", (t) => {
  const core = follower(t);
  tell(core, 1, "uuuuuuuuuu");
  shrink(core, 2, 9);
  assert.equal(probed(tell(core, 3, "dddddduuu"))?.length, 6);
  assert.equal(statusOf(core), "u".repeat(9));
});
