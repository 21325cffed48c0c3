// SPDX-License-Identifier: Apache-2.0
/** From the reports of agents to the answers of the kernel, with a clock that the test sets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { createLearningReporter } from "../../../src/features/latency/learning.ts";
import { createLatencyService } from "../../../src/features/latency/measurements.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { createLog } from "../../../src/runtime/telemetry/log.ts";
import { explain } from "../../../src/serving/answer/explain.ts";
import { tableViews } from "../../../src/serving/table/reader.ts";
import { chooseBrowserTargets } from "../../../src/steering/planning/browser-targets.ts";
import { createFolder } from "../../support/control.ts";
import { range } from "../../support/steering/many-policies.ts";
import { askOctets, createWorldKernel } from "../../support/world.ts";

const POPS = ["fra", "lhr", "iad"];
const NETWORKS = range(250);
const ROUND_MS = 600_000;

/** Builds a latency service and a kernel for three POPs, with a mock clock. */
function start(t, policy, london = {}, { backup = {}, hasSecond = false } = {}) {
  t.mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
  const { folder, write } = createFolder(t);
  write("a.zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  const endpoints = Object.fromEntries(POPS.map((pop, i) => [pop, { pop, v4: `192.0.2.${i}` }]));
  if (hasSecond) endpoints.lhr2 = { pop: "lhr", v4: "192.0.3.1" };
  const config = {
    node: { state: "state", limits: { tableMiB: 16 } },
    pops: {
      fra: { latitude: 50, longitude: 8 },
      lhr: { latitude: 51, longitude: 0, ...london },
      iad: { latitude: 39, longitude: -77 },
    },
    maps: {
      world: { default: "EU", networks: { de: { prefixes: ["10.0.0.0/16"], location: "EU/DE" } } },
    },
    pools: {
      web: { endpoints },
      backup: { endpoints: { b: { pop: "iad", v4: "192.0.2.2", ...backup } } },
    },
    policies: { www: { pools: ["web", "backup"], ...policy } },
    zones: { "a.test": { file: "a.zone", steer: { www: "www" } } },
  };
  const loop = compileAll(write("azimuth.yaml", JSON.stringify(config))).compiled;
  loop.core.loadTable.users = new Map(
    Object.keys(endpoints).map((agent) => [agent, [`web/${agent}`]]),
  );
  // The same machine, after a change of the settings in `loads`.
  loop.core.loadTable.users.set("lhr again", ["web/lhr"]);

  let now = 0;
  const log = createLog({ thread: "test", level: "silent" });
  const open = () => createLatencyService({ loop, stateFolder: folder, log, now: () => now });
  let service = open();
  const world = {
    kernel: createWorldKernel(loop.memory, 1232, 0),
    slab: tableViews(new ArrayBuffer(1 << 17)),
  };
  const query = composeQuery({ name: "www.a.test.", type: "A" });
  const ADDRESS_END = 43;
  const clientsOf = (pop) =>
    NETWORKS.filter(
      (i) => POPS[askOctets(world, query, { client: `10.0.${i}.1` })[ADDRESS_END]] === pop,
    );

  const wait = (ms = ROUND_MS) => {
    t.mock.timers.tick(ms);
    now += ms;
    service.tick();
    loop.feed({ kind: "tick", now });
  };
  const report = (key, clients, ms) => {
    const networks = clients.map((i) => [`10.0.${i}.0/24`, ms + (i % 9)]);
    service.reported([{ key, figures: { latencies: { at: Date.now(), networks } } }]);
  };
  const live = (rounds, latencies) =>
    range(rounds).map(() => {
      for (const pop in latencies) report(pop, clientsOf(pop), latencies[pop]);
      wait();
      return clientsOf("lhr");
    });
  const restart = () => {
    service.close();
    service = open();
  };
  const learned = () =>
    createLearningReporter(loop.core, { byRegion: () => null })("www").regions[0];
  const explainTo = (i) => explain(world.kernel, query, Uint8Array.of(10, 0, i, 1), "udp").steering;
  return { explainTo, core: loop.core, clientsOf, wait, report, live, restart, learned };
}

test("a region learns the faster POP, keeps it across a restart, and leaves it when it slows down", (t) => {
  const { live, restart, wait, clientsOf, learned } = start(t, { learn: "on" });
  assert.deepEqual(live(8, { fra: 90, lhr: 20 }).at(-1), NETWORKS);
  assert.equal(learned().gainMs, 70);

  restart();
  assert.deepEqual(live(2, { fra: 90, lhr: 20 }), [NETWORKS, NETWORKS]);
  live(12, { fra: 90, lhr: 150 });
  assert.ok(clientsOf("fra").length > 235, "all but those that try London again");

  assert.ok(live(12, { fra: 250, lhr: 150 }).at(-1).length > 235);
  wait(86_400_000);
  assert.deepEqual(clientsOf("fra"), NETWORKS, "without reports the map decides");
});

test("preview mode runs trials on a few changing networks, then stops, and moves no region", (t) => {
  const { live, learned } = start(t, { learn: "preview" });
  const rounds = live(8, { fra: 90, lhr: 20 });
  const tried = rounds.flat();
  assert.ok(tried.length >= 8 && tried.length < 20, `${tried}`);
  assert.equal(new Set(tried).size, tried.length);
  assert.deepEqual([rounds.at(-1), learned().bestPop], [[], "lhr"]);
});

for (const [reason, policy, london, latencies] of [
  ["without learn", { preset: "fastest" }, {}, { fra: 90, lhr: 20 }],
  ["if it has no agent", { learn: "on" }, {}, { fra: 90 }],
  ["if it costs more than it can gain", { learn: "on" }, { costKm: 10_000 }, { fra: 90, lhr: 20 }],
]) {
  test(`no trial uses a POP ${reason}`, (t) => {
    assert.deepEqual(start(t, policy, london).live(4, latencies).flat(), []);
  });
}

const [MOST, REST] = [NETWORKS.slice(0, 200), NETWORKS.slice(200)];
for (const [name, reports, expected, london] of [
  ["a clear gain", [["lhr", MOST, 25]], "lhr"],
  [
    "other settings of one agent",
    [
      ["lhr", REST, 25],
      ["lhr again", MOST, 25],
    ],
    "lhr",
  ],
  ["a small gain", [["lhr", MOST, 33]], "fra"],
  ["a gain below the cost", [["lhr", MOST, 25]], "fra", { costKm: 1000 }],
  ["other networks", [["lhr", REST, 5]], "fra"],
  ["a few networks", [["lhr", MOST.slice(0, 7), 5]], "fra"],
  ["impossible times", [["iad", MOST, 5]], "fra"],
  ["a guess", [["iad", MOST, 115]], "fra"],
  [
    "one of two agents",
    [
      ["lhr", MOST, 5],
      ["lhr2", MOST.slice(0, 20), 50],
    ],
    "fra",
  ],
]) {
  test(`after ${name} the region gets ${expected}`, (t) => {
    const { report, wait, clientsOf } = start(t, { preset: "fastest" }, london, {
      hasSecond: name === "one of two agents",
    });
    for (const sent of [["fra", MOST, 35], ...reports]) report(...sent);
    wait();
    assert.deepEqual(clientsOf(expected), NETWORKS);
  });
}

test("browsers measure the POP that serves them, and the next ones", (t) => {
  const { core } = start(t, { learn: "on" });
  const region = core.policies
    .get("www")
    .structure.regions.findIndex(({ name }) => name === "net/de");
  assert.deepEqual(chooseBrowserTargets(core, "www", region, 0), POPS);
});

test("a trial ends after a few networks if all of them are clearly slower", (t) => {
  const { report, wait, learned } = start(t, { learn: "on" });
  report("fra", NETWORKS, 20);
  for (const [networks, triedPop] of [
    [[0, 1], "lhr"],
    [[2], null],
  ]) {
    report("lhr", networks, 90);
    wait();
    assert.equal(learned().triedPop, triedPop);
  }
});

test("explain lists the endpoints of the trial POP for a client in a trial", (t) => {
  const { live, explainTo } = start(t, { learn: "on" });
  const [[client]] = live(1, { fra: 90, lhr: 20 });
  assert.deepEqual(
    explainTo(client).candidates.map(({ pop }) => pop),
    ["lhr"],
  );
});

test("the IPv6 of a backup pool does not prevent trials", (t) => {
  const { live } = start(t, { learn: "on" }, {}, { backup: { v6: "2001:db8::1" } });
  assert.notEqual(live(1, { fra: 90, lhr: 20 })[0].length, 0);
});
