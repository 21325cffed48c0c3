// SPDX-License-Identifier: Apache-2.0
/** Learned results follow a changing world, on one server and in a cluster, and an operator can have them forgotten. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { describeRegion } from "../../../src/base/common/learning-text.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { createForgetOrders } from "../../../src/features/latency/forget-orders.ts";
import { createLearningReporter } from "../../../src/features/latency/learning.ts";
import { createLatencyService } from "../../../src/features/latency/measurements.ts";
import { relearn } from "../../../src/features/latency/relearn.ts";
import { createSharedLatencies } from "../../../src/features/latency/shared.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { tableViews } from "../../../src/serving/table/reader.ts";
import { chooseBrowserTargets } from "../../../src/steering/planning/browser-targets.ts";
import { createLeaseWorld } from "../../support/cluster/lease-store.ts";
import { createFolder } from "../../support/control.ts";
import { isLong } from "../../support/long.ts";
import { range } from "../../support/steering/many-policies.ts";
import { askOctets, createWorldKernel } from "../../support/world.ts";

/** The nearest first. */
const PLACES = {
  fra: [50, 8],
  ams: [52, 4],
  mil: [45, 9],
  par: [48, 0],
  mad: [40, -4],
  lis: [38, -9],
};
const POPS = Object.keys(PLACES);
const NETWORKS = range(250);
const ROUND_MS = 600_000;
const QUERY = composeQuery({ name: "www.a.test.", type: "A" });
const ADDRESS_END = 43;
const HEALTHY = { fra: 50, ams: 12 };

function writeConfig(write, policy) {
  write("a.zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  const endpoints = Object.fromEntries(POPS.map((pop, i) => [pop, { pop, v4: `192.0.2.${i}` }]));
  const networks = { de: { prefixes: ["10.0.0.0/8"], location: "EU/DE" } };
  const config = {
    node: { state: "state", limits: { tableMiB: 16 } },
    pops: Object.fromEntries(
      Object.entries(PLACES).map(([pop, [latitude, longitude]]) => [pop, { latitude, longitude }]),
    ),
    maps: { world: { default: "EU", networks } },
    pools: { web: { endpoints }, small: { endpoints: { fra: endpoints.fra } } },
    policies: { www: { pool: "web", ...policy }, small: { pool: "small" } },
    zones: { "a.test": { file: "a.zone", steer: { www: "www" } } },
  };
  return write("azimuth.yaml", JSON.stringify(config));
}

/** `isLeader` is not given for a server without a cluster. */
function createServer(store, configFile, stateFolder, isLeader) {
  mkdirSync(stateFolder);
  const loop = compileAll(configFile).compiled;
  loop.core.loadTable.users = new Map(POPS.map((pop) => [pop, [`web/${pop}`]]));
  const world = {
    kernel: createWorldKernel(loop.memory, 1232, 0),
    slab: tableViews(new ArrayBuffer(1 << 17)),
  };

  let running = null;
  store.readers.push((changes) => {
    running?.orders.onStore(changes);
    running?.shared?.onStore(changes);
  });
  const server = {
    start() {
      const shared = isLeader ? createSharedLatencies(store.host, () => service.publish()) : null;
      const orders = createForgetOrders(store.host, () => service.forget(orders.list()));
      const cluster = shared ? { shared, isLeader, passOn() {} } : undefined;
      const options = { ...store.host, loop, stateFolder, cluster, orders: orders.list() };
      const service = createLatencyService(options);
      service.publish();
      running = { service, orders, shared };
    },
    stop() {
      running.service.close();
      running = null;
    },
    restart() {
      server.stop();
      server.start();
    },
    service: () => running?.service,
    plan: () => loop.feed({ kind: "tick", now: store.host.now() }),
    relearn: (request) =>
      relearn({ ...running, core: loop.core, store: store.host.store }, request),
    findPop: (i, block = 0) =>
      POPS[askOctets(world, QUERY, { client: `10.${block}.${i}.1` })[ADDRESS_END]],
    countAt: (pop) => NETWORKS.filter((i) => server.findPop(i) === pop).length,
    listTargets(tag) {
      const { regions } = loop.core.policies.get("www").structure;
      const region = regions.findIndex(({ name }) => name === "net/de");
      return chooseBrowserTargets(loop.core, "www", region, tag);
    },
    learned() {
      const traffic = { byRegion: () => null };
      const report = createLearningReporter(loop.core, traffic, running.service.progress());
      return report("www").regions[0];
    },
  };
  server.start();
  return server;
}

/** Builds one or more servers that learn from simulated latency reports, with a mock clock. */
function start(t, { source = "agents", policy = { learn: "on" }, voters = 0 } = {}) {
  t.mock.timers.enable({ apis: ["Date"] });
  const store = createLeaseWorld((unixMs) => t.mock.timers.setTime(unixMs));
  const { folder, write } = createFolder(t);
  const configFile = writeConfig(write, policy);
  const servers = range(voters || 1).map((i) =>
    createServer(store, configFile, join(folder, `ns${i}`), voters && (() => world.leader === i)),
  );

  /** A `block` of other networks stands for clients that do not come back. */
  const report = (latencies, block) => {
    const clients = Object.groupBy(NETWORKS, (i) => servers[world.leader].findPop(i, block));
    for (const service of servers.flatMap((server) => server.service() ?? [])) {
      for (const i of source === "browsers" ? NETWORKS : []) {
        const list = Object.entries(latencies).map(([pop, ms]) => ({ pop, ms: ms + (i % 3) }));
        service.measured(`10.${block}.${i}.1`, list);
      }
      for (const [key, ms] of source === "agents" ? Object.entries(latencies) : []) {
        const networks = (clients[key] ?? []).map((i) => [`10.${block}.${i}.0/24`, ms + (i % 3)]);
        service.reported([{ key, figures: { latencies: { at: Date.now(), networks } } }]);
      }
    }
  };
  const world = {
    servers,
    store,
    leader: 0,
    roundMs: ROUND_MS,
    async live(rounds, latencies, block = 0) {
      for (const _ of range(rounds)) {
        report(latencies, block);
        store.pass(world.roundMs);
        for (const server of servers) server.service()?.tick();
        await new Promise(setImmediate);
        for (const server of servers) server.plan();
      }
    },
    async learn() {
      await world.live(12, HEALTHY);
      for (const server of servers) assert.equal(server.countAt("ams"), NETWORKS.length);
    },
  };
  return world;
}

/** All but the few that try another POP. */
function assertMostAt(server, pop) {
  assert.ok(server.countAt(pop) > 235, `${server.countAt(pop)} networks get ${pop}`);
}

/** Amsterdam goes from 12 to 150 ms. The reports must be true at each step. */
async function slowDown(world, factor, { latencies = HEALTHY, hasNewClients = false } = {}) {
  const history = [HEALTHY.ams];
  while (history.at(-1) < 150 || history.at(-3) < 150) {
    const ms = Math.min(150, history.at(-1) * factor);
    history.push(ms);
    await world.live(1, { ...latencies, ams: ms }, hasNewClients ? history.length : 0);

    // A figure follows within two rounds, and a tenth of it counts as noise.
    const trueGainMs = Math.max(0, HEALTHY.fra - (history.at(-3) ?? HEALTHY.ams));
    for (const { gainMs, isSlow } of world.servers.map((server) => server.learned())) {
      assert.ok(gainMs <= trueGainMs + 10, `a gain of ${gainMs} ms with Amsterdam at ${ms}`);
      assert.equal(isSlow, false);
    }
  }
  for (const server of world.servers) assertMostAt(server, "fra");
}

for (const source of ["agents", "browsers"]) {
  for (const percent of isLong ? [3, 15, 100] : [15]) {
    for (const when of ["at once", "after a restart", "under a new leader"]) {
      test(`by ${source}, a POP that slows down by ${percent} % a round loses its clients ${when}`, async (t) => {
        const world = start(t, { source, voters: when === "under a new leader" ? 2 : 0 });
        await world.learn();

        if (when !== "at once") world.servers.at(-1).restart();
        world.leader = world.servers.length - 1;
        // Browsers that go on measuring both POPs would compare them anew.
        const latencies = source === "browsers" ? {} : HEALTHY;
        await slowDown(world, 1 + percent / 100, { latencies });
      });
    }
  }
}

test("a POP that slows down loses its clients even if no network is seen twice", async (t) => {
  const world = start(t);
  await world.learn();
  await slowDown(world, 1.15, { hasNewClients: true });
});

test("no clients move when browsers find all POPs slower", async (t) => {
  const world = start(t, { source: "browsers" });
  await world.learn();
  for (const ms of range(20).map((i) => 10 * i)) {
    await world.live(1, { ...Object.fromEntries(POPS.map((pop) => [pop, 50 + ms])), ams: 12 + ms });
    assert.equal(world.servers[0].countAt("ams"), NETWORKS.length);
  }
  const { gainMs, isSlow } = world.servers[0].learned();
  assert.deepEqual([gainMs, isSlow], [38, true]);
});

test("a preview claims no gain once the nearest POP has become as fast", async (t) => {
  const world = start(t, { policy: { learn: "preview" } });
  const [server] = world.servers;
  await world.live(12, HEALTHY);
  assert.equal(server.learned().gainMs, 38);

  server.restart();
  await world.live(4, { fra: 12, ams: 12 });
  assert.equal(server.learned().gainMs, 0);
});

test("a region with one slow POP is not marked slow on the basis of an unmeasured POP", async (t) => {
  const world = start(t);
  await world.live(2, { fra: 150 });
  const { bestMs, isSlow } = world.servers[0].learned();
  assert.deepEqual([bestMs, isSlow], [151, false]);
});

for (const [slowRounds, restarts] of [
  [2, false],
  [2, true],
  [40, false],
]) {
  test(`a winner that was slow for ${slowRounds} rounds is tried within an hour${restarts ? ", across a restart" : ""}`, async (t) => {
    const world = start(t);
    const [server] = world.servers;
    await world.learn();
    await world.live(slowRounds, { fra: 50, ams: 120 });
    assertMostAt(server, "fra");
    if (restarts) server.restart();

    let tried = 0;
    for (const _ of range(6)) {
      await world.live(1, HEALTHY);
      tried += server.countAt("ams");
    }
    assert.ok(tried > 0);

    await world.live(6, HEALTHY);
    assertMostAt(server, "ams");
  });
}

test("a former winner that lost by a tie is also retried within an hour", async (t) => {
  const world = start(t);
  const [server] = world.servers;
  await world.learn();
  for (const ams of [14, 17, 20, 24, 28, 33, 38, 43, 49, 49]) await world.live(1, { fra: 50, ams });
  assertMostAt(server, "fra");

  await world.live(12, HEALTHY);
  assertMostAt(server, "ams");
});

test("after a sudden slowdown, the POP that takes over is shown with its own latency", async (t) => {
  const world = start(t);
  const [server] = world.servers;
  await world.learn();

  world.roundMs = 60_000;
  await world.live(6, { fra: 50, ams: 120 });
  assertMostAt(server, "fra");
  const { bestMs } = server.learned();
  assert.ok(Math.abs(bestMs - 51) <= 6, `${bestMs} ms`);
});

test("a POP that has always been slower is not retried", async (t) => {
  const world = start(t);
  await world.learn();
  for (const _ of range(24)) {
    await world.live(1, HEALTHY);
    assert.equal(world.servers[0].countAt("fra"), 0);
  }
});

const FAR_WINNER = { fra: 90, ams: 100, mil: 100, par: 100, mad: 100, lis: 40 };

test("agents find a faster POP beyond the nearest four", async (t) => {
  const world = start(t);
  await world.live(16, FAR_WINNER);
  assertMostAt(world.servers[0], "lis");
});

test("browsers measure the farther POPs after the nearest four, and then all in turn", async (t) => {
  const world = start(t, { source: "browsers" });
  const [server] = world.servers;
  const measureTargets = () =>
    world.live(1, Object.fromEntries(server.listTargets(1).map((pop) => [pop, FAR_WINNER[pop]])));
  assert.deepEqual(server.listTargets(1), POPS.slice(0, 4));

  await measureTargets();
  assert.deepEqual(server.listTargets(1).slice(2), ["mad", "lis"]);
  await measureTargets();
  assertMostAt(server, "lis");

  const lists = range(64).map(server.listTargets);
  assert.ok(lists.every(([served, nearest]) => served === "lis" && nearest === "fra"));
  assert.ok(["ams", "mil", "par"].every((pop) => lists.flat().includes(pop)));
});

test("all servers show how many networks a trial has compared", async (t) => {
  const world = start(t, { voters: 2 });
  const [leader, other] = world.servers;
  await world.live(1, HEALTHY);
  assert.equal(describeRegion(leader.learned(), true), "tries ams (0 of 8 networks)");

  const tried = leader.countAt("ams");
  assert.ok(tried > 0 && tried < 8, `${tried}`);
  other.stop();
  await world.live(1, HEALTHY);
  other.start();
  other.plan();
  for (const server of world.servers)
    assert.equal(describeRegion(server.learned(), true), `tries ams (${tried} of 8 networks)`);
});

const listForgotten = ({ forgotten }) =>
  forgotten.results.map(({ region, pop, ms }) => `${region} ${pop} ${ms}`);

for (const source of ["agents", "browsers"]) {
  test(`a result of ${source} stays forgotten after a restart, and is learned anew`, async (t) => {
    const world = start(t, { source });
    const [server] = world.servers;
    await world.learn();

    assert.deepEqual(listForgotten(await server.relearn({ pop: "ams" })), ["net/de ams 13"]);
    await world.live(1, {});
    assertMostAt(server, "fra");
    server.restart();
    await world.live(1, {});
    assertMostAt(server, "fra");
    assert.equal((await server.relearn({ pop: "ams" })).forgotten.count, 0);

    await world.learn();
    server.restart();
    await world.live(1, {});
    assertMostAt(server, "ams");
  });
}

test("a voter that was down also forgets the result, and does not restore it as leader", async (t) => {
  const world = start(t, { voters: 3 });
  const [leader, other, absent] = world.servers;
  await world.learn();

  absent.stop();
  const reply = await other.relearn({ policy: "www", region: "net/de" });
  assert.deepEqual(listForgotten(reply), ["net/de ams 13", "net/de fra 51"]);
  await world.live(1, {});
  assertMostAt(leader, "fra");

  absent.start();
  for (world.leader of [0, 2]) {
    await world.live(1, {});
    for (const server of world.servers) assert.equal(server.countAt("fra"), NETWORKS.length);
  }
});

test("relearn forgets only the selected results, and nothing if it is refused", async (t) => {
  const world = start(t);
  const [server] = world.servers;
  await world.learn();

  for (const request of [
    { policy: "none" },
    { pop: "none" },
    { region: "net/d" },
    { policy: "small", pop: "ams" },
  ])
    assert.equal((await server.relearn(request)).status, 404, JSON.stringify(request));
  world.store.isWritable = false;
  assert.equal((await server.relearn({ pop: "ams" })).status, 503);
  world.store.isWritable = true;

  assert.deepEqual(listForgotten(await server.relearn({ region: "default" })), []);
  assert.deepEqual(listForgotten(await server.relearn({ policy: "small" })), ["net/de fra 51"]);
  assert.deepEqual(listForgotten(await server.relearn({ region: "net" })), ["net/de ams 13"]);
});
