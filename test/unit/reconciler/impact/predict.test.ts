// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { compileMap } from "../../../../src/reconciler/compile/map.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { createImpactJob } from "../../../../src/reconciler/impact/job.ts";
import { prepareMaps } from "../../../../src/reconciler/impact/maps.ts";
import { predictImpact } from "../../../../src/reconciler/impact/predict.ts";
import { formatImpact } from "../../../../src/reconciler/impact/text.ts";
import type { Impact } from "../../../../src/state/documents/documents.ts";
import { decideForced } from "../../../../src/steering/planning/forced-order.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";
import { countryMmdb } from "../../../support/daemon.ts";
import { listPolicyDestinations } from "../../../support/steering/destinations.ts";

const CONFIG = `
pops:
  lhr: { latitude: 51.5, longitude: -0.5 }
  fra: { latitude: 50, longitude: 8.7 }
  iad: { latitude: 39, longitude: -77 }
pools:
  web:
    endpoints:
      lhr1: { pop: lhr, v4: 192.0.2.1, capacity: 100 }
      fra1: { pop: fra, v4: 192.0.2.2, capacity: 50 }
      fra2: { pop: fra, v4: 192.0.2.3, capacity: 50 }
      iad1: { pop: iad, v4: 192.0.2.4, capacity: 400 }
maps:
  world: { country: country.mmdb, granularity: country, default: NA/US }
policies:
  www: { map: world, pool: web, order: nearest, slowStartSecs: 0 }
  even: { map: world, pool: web, order: weight }
zones:
  example.org: { file: example.org.zone, steer: { www: www } }
`;

const RATES = { "EU/GB": 5, "EU/IE": 15, "EU/DE": 20, "NA/US": 10 };
/** Two units for each query. */
const LOADS = { lhr1: 40, fra1: 20, fra2: 20, iad1: 20 };

function created(t: TestContext, { text = CONFIG, rates = RATES, loads = LOADS } = {}) {
  const { folder, write } = createFolder(t);
  const networks = { "44.0.0.0/12": "GB", "44.16.0.0/16": "IE", "45.0.0.0/9": "DE" };
  write("country.mmdb", countryMmdb({ ...networks, "46.0.0.0/9": "US" }));
  const core = createCore();
  const stateOf = (given: string) => desiredState(folder, given);
  drive(core, { kind: "configured", now: 0, state: stateOf(text), tableInForce: false });
  const { regions } = core.policies.get("www").structure;
  const own = Float64Array.from(regions, ({ name }) => rates[name] ?? 0);
  core.loads = new Map(
    Object.entries(loads).map(([id, load]) => [`web/${id}`, { load, capacity: 0 }]),
  );
  for (let i = 1; i <= 30; i += 1) {
    const answers = new Map([["www", own.map((one) => 5 * i * one)]]);
    step(core, { kind: "answers-counted", now: 5000 * i, answers });
    step(core, { kind: "tick", now: 5000 * i });
  }
  const traffic = { byRegion: (id: string) => (id === "www" ? own : null), ofPolicy: () => null };
  const sources = { core, publisher: { image: { maps: [] } }, compile: compileMap };
  const of = async (change) => {
    const maps = await prepareMaps(sources, change.states ?? [core.desired, core.desired]);
    const plans = structuredClone([...core.policies.values()].map(({ rows }) => rows));
    const impact = predictImpact(
      createImpactJob(core, change, { server: "ns1", traffic, now: 150_000, maps }),
    );
    assert.deepEqual(structuredClone([...core.policies.values()].map(({ rows }) => rows)), plans);
    return impact;
  };
  const statesOf = (subject: string, action = "drain") => {
    const order = { action, subject, forMs: null, reason: "", author: "ops" };
    return decideForced(core.desired, core.forced, order, 0).states;
  };
  return {
    core,
    statesOf,
    force: (subject, action?) => of({ forced: statesOf(subject, action), delays: core.delays }),
    change: (next: string) => of({ states: [core.desired, stateOf(next)] }),
  };
}

const ONE_POLICY = CONFIG.replace(/ {2}even.*\n/, "");

const sides = (rows: Impact["pops"] | Impact["endpoints"]) =>
  rows.map(({ endpoint, pop, before, after }) => {
    const [from, to] = [before, after].map((one) => `${one.queriesPerSecond} ${one.fullRatio}`);
    return `${endpoint ?? pop}: ${from} > ${to}`;
  });

const ways = ({ moves }: Impact, of = "www") =>
  moves
    .filter(({ policy }) => policy === of)
    .map(({ from, to, regions, queriesPerSecond }) => {
      const [a, b] = [from, to].map((all) => all.map(({ pop }) => pop).join());
      return `${regions.map(({ region }) => region).join()} ${a}>${b} ${queriesPerSecond && Math.round(queriesPerSecond)}`;
    });

test("a drain is predicted with its moves by traffic, and the overflow that the plans then have", async (t) => {
  const { core, force, statesOf } = created(t, { text: ONE_POLICY });
  const impact = await force("lhr");
  assert.deepEqual(impact.moved, { regions: 3, queriesPerSecond: 25 });
  assert.deepEqual(ways(impact), ["EU/IE,EU/GB lhr>fra 20", "EU/DE fra>iad 5"]);
  assert.deepEqual(sides(impact.pops).slice(0, 2), ["lhr: 20 0.4 > 0 0", "fra: 20 0.4 > 35 0.7"]);
  assert.match(
    formatImpact(impact, false),
    /^www +fra 25 % +iad 25 % \(by load\) +5[.\d]* +EU\/DE$/m,
  );
  step(core, { kind: "forced", now: 150_001, unixMs: 0, states: statesOf("lhr"), why: "" });
  const real = { lhr: 0, fra: 0, iad: 0 };
  for (const { pops, regions } of listPolicyDestinations(core, "www")) {
    const rate = regions.reduce((sum, { region }) => sum + (RATES[region] ?? 0), 0);
    for (const { pop, part } of pops) real[pop] += part * rate;
  }
  const predicted = impact.pops.map(({ pop, after }) => [pop, after.queriesPerSecond]);
  assert.deepEqual(Object.fromEntries(predicted), real);
  // The reports have not followed yet.
  assert.match(sides((await force("lhr", "auto")).pops)[0], /^lhr: 0 0 > 20 0\.4$/);
});

test("losing one endpoint moves clients within its POP, and losing the last leaves them no answer", async (t) => {
  const text = ONE_POLICY.replaceAll("capacity: 50", "capacity: 80");
  const { force } = created(t, { text });
  const inside = await force("web/fra1");
  assert.deepEqual([inside.moves, sides(inside.pops)], [[], ["fra: 20 0.25 > 20 0.5"]]);
  assert.deepEqual(sides(inside.endpoints), [
    "web/fra1: 10 0.25 > 0 0",
    "web/fra2: 10 0.25 > 20 0.5",
  ]);
  const all = await force("pool:web");
  assert.equal(all.lost.queriesPerSecond, 50);
  assert.deepEqual([...new Set(all.moves.map(({ left }) => left))], ["draining"]);
});

test("without traffic and reports the largest region is first, and figures are unknown", async (t) => {
  const impact = await created(t, { rates: {}, loads: {} }).force("lhr");
  assert.deepEqual(ways(impact), ["EU/GB,EU/IE lhr>fra null"]);
  assert.deepEqual([impact.queriesPerSecond, impact.pops[0].after.fullRatio], [null, null]);
  const { from, to } = impact.moves.find(({ policy }) => policy === "even");
  const parts = [...from, ...to].map(({ pop, part }) => `${pop} ${part}`);
  assert.deepEqual(parts, ["lhr 0.25", "fra 0.167", "iad 0.0833"]);
});

test("the impact of a changed capacity, a new POP and another policy for a name is predicted", async (t) => {
  const { change } = created(t, { text: ONE_POLICY });
  assert.deepEqual((await change(ONE_POLICY)).pops, []);
  const smaller = await change(ONE_POLICY.replace("capacity: 100", "capacity: 40"));
  assert.deepEqual([ways(smaller)[0], smaller.moves[0].isByLoad], ["EU/GB lhr>fra 5", true]);
  const dublin = ONE_POLICY.replace("pops:", "pops:\n  dub: { latitude: 53.3, longitude: -7 }");
  const added = await change(
    dublin.replace(
      "endpoints:",
      "endpoints:\n      dub1: { pop: dub, v4: 192.0.2.5, capacity: 60 }",
    ),
  );
  assert.ok(sides(added.pops).some((one) => /^dub: 0 null > (15 0.5|20 0.67)$/.test(one)));
  const other = await change(CONFIG.replace("www: www", "www: even"));
  assert.deepEqual(sides(other.pops), [
    "lhr: 20 0.4 > 12.5 0.25",
    "fra: 20 0.4 > 25 0.5",
    "iad: 10 0.05 > 12.5 0.06",
  ]);
});

test("clients move when a pool keeps its total weight, but divides it otherwise among its POPs", async (t) => {
  const weigh = (lhr: number, iad: number) =>
    CONFIG.replace("www: www", "www: even")
      .replace("192.0.2.1,", `192.0.2.1, weight: ${lhr},`)
      .replace("192.0.2.4,", `192.0.2.4, weight: ${iad},`);
  const { change } = created(t, { text: weigh(190, 10) });
  const listMoves = async (next: string) =>
    (await change(next)).moves
      .filter(({ policy }) => policy === "even")
      .map(({ from, to }) => `${from[0].pop}>${to[0].pop}`);

  assert.deepEqual(await listMoves(weigh(10, 190)), ["lhr>iad"]);
  const relocated = weigh(190, 10).replace("fra2: { pop: fra", "fra2: { pop: iad");
  assert.deepEqual(await listMoves(relocated), ["fra>iad"]);
});

test("a policy that shares by weight has the load that its POPs report", async (t) => {
  const text = ONE_POLICY.replace("order: nearest", "order: weight");
  const loads = { lhr1: 15, fra1: 15, fra2: 15, iad1: 15 };
  assert.ok(
    sides((await created(t, { text, loads }).force("lhr")).pops).includes("fra: 25 0.3 > 33.3 0.4"),
  );
});

test("an endpoint that is down keeps its verdict only while it is probed in the same way", async (t) => {
  const probes = "probes:\n  a: { kind: http, path: /wrong }\n  b: { kind: tcp, port: 80 }\n";
  const text = probes + ONE_POLICY.replace("lhr1: {", "lhr1: { probes: [a],");
  const { core, change } = created(t, { text });
  const [{ key }] = core.targets.targets;
  const now = 150_001;
  const outcomes = [{ key, passed: false, reason: "status 404", at: now, rttMs: 1 }];
  step(core, { kind: "probe-reported", now, outcomes });

  const predict = (from: string, to: string) => change(text.replace(from, to));
  const isBack = ({ pops }: Impact) => sides(pops).some((one) => /^lhr: 0 .* > 20 /.test(one));
  assert.ok(!isBack(await predict("port: 80", "port: 81")));
  assert.ok(!isBack(await predict("probes: [a],", "probes: [a], weight: 50,")));
  assert.ok(isBack(await predict("probes: [a]", "probes: []")));
  assert.ok(isBack(await predict("probes: [a]", "probes: [b]")));
  assert.ok(isBack(await predict("probes: [a]", "probes: [a], probe: { path: /right }")));
  const mended = await predict("/wrong", "/right");
  assert.ok(isBack(mended));
  assert.ok(mended.notes.includes("New and changed endpoints count as healthy."));
});
