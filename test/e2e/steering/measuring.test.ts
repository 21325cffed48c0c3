// SPDX-License-Identifier: Apache-2.0
/** Sources of latencies that yield nothing, with a clock that the test sets. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createEstimator } from "../../../src/features/latency/estimator.ts";
import { createUserLocator } from "../../../src/features/latency/users.ts";
import { createMeasuringService } from "../../../src/features/measuring/service.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { eventOfReport } from "../../../src/runtime/failover/runner.ts";
import { chooseBrowserTargets } from "../../../src/steering/planning/browser-targets.ts";
import { readFigures } from "../../../src/steering/plugins/load-http/read.ts";
import { createFolder } from "../../support/control.ts";
import { range } from "../../support/steering/many-policies.ts";

const STEP_MS = 30_000;
const BOTH = [
  { pop: "fra", ms: 20 },
  { pop: "iad", ms: 100 },
];

/** Builds a measuring service for a small configuration, with a mock clock. */
function start(t: TestContext, given = {}) {
  const { policy = { learn: "on" }, map = {}, pool = { load: "agent" }, iad = {} } = given;
  const { seesAllReports = true, format = "agent", other = {} } = given;
  t.mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
  const { write } = createFolder(t);
  write("a.zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  write(
    "own.csv",
    range(25).reduce((text, i) => `${text}85.214.${i}.1,fra,12\n`, ""),
  );
  const endpoints = {
    fra: { pop: "fra", v4: "192.0.2.1" },
    iad: { pop: "iad", v4: "192.0.2.2", ...iad },
  };
  const networks = { de: { prefixes: ["85.214.0.0/16"], location: "EU/DE" } };
  const config = {
    node: { state: "state", limits: { tableMiB: 16 } },
    pops: {
      fra: { latitude: 50, longitude: 8 },
      iad: { latitude: 39, longitude: -77 },
      sin: { latitude: 1, longitude: 103 },
    },
    maps: { world: { default: "EU", networks, ...map } },
    loads: { agent: { format, load: "connections", intervalMs: STEP_MS } },
    pools: {
      web: { endpoints, ...pool },
      asia: { endpoints: { sin: { pop: "sin", v4: "192.0.2.3" } } },
    },
    policies: { www: { pool: "web", ...policy }, other: { pool: "asia", ...other } },
    zones: { "a.test": { file: "a.zone", steer: { www: "www", other: "other" } } },
  };
  const loop = compileAll(write("azimuth.yaml", JSON.stringify(config))).compiled;
  const { core } = loop;
  const { regions } = core.policies.get("www").structure;

  let now = 0;
  /** Queries per second of each region. All are sent to fra. */
  const world = { rate: 10 };
  const estimator = createEstimator(loop, { latencies: [], compared: [] }, () => now);
  const locateUser = createUserLocator(loop.publisher);
  const service = createMeasuringService({
    loop,
    now: () => now,
    traffic: () => ({ byRegion: () => new Float64Array(regions.length).fill(world.rate) }),
    measured: (client, { latencies }) => estimator.take(locateUser(client), latencies),
    targets: (_, id) => chooseBrowserTargets(core, id, 0),
    seesAllReports,
  });
  service.tick();

  /** `agents` gives what each one reports besides its load. */
  const live = (minutes: number, agents = {}): void => {
    for (const _ of range((minutes * 60_000) / STEP_MS)) {
      const readings = Object.entries(agents).map(([name, measure]) => {
        const { key } = core.loadTable.plan.endpoints.get(`web/${name}`);
        const page = JSON.stringify({ at: Date.now(), load: { connections: 5 }, ...measure() });
        const query = { format: "agent", load: "connections", capacity: "" };
        return { key, at: now, figures: readFigures(query, page, Date.now(), null), reason: "" };
      });
      loop.feed(eventOfReport({ kind: "loads", readings }, now));
      service.onProbes({ kind: "loads", readings });

      t.mock.timers.tick(STEP_MS);
      now += STEP_MS;
      loop.feed({ kind: "tick", now });
      service.tick();
    }
  };
  const troubles = (): string =>
    service
      .symptoms()
      .map(({ kind, subject, details }) => `${kind} ${subject}: ${details.join(" | ")}`)
      .join("\n");
  const report = (count: number, latencies = BOTH, more = {}): void => {
    for (const i of range(count)) service.takeReport(`85.214.${i % 256}.1`, { latencies, ...more });
  };
  return { service, world, live, troubles, report };
}

const measure =
  (count: number, ms: number, offsetMs = 0) =>
  () => ({
    latencies: {
      at: Date.now() + offsetMs,
      ms: Object.fromEntries(range(count).map((i) => [`85.214.${i}.0/24`, ms])),
    },
  });
const complain = (reason: string, mayBeIdle: boolean) => () => ({
  latencyProblem: { at: Date.now(), reason, mayBeIdle },
});
const [sound, empty, onlyLoad] = [measure(20, 100), measure(0, 0), () => ({})];

for (const [name, agents, cause] of [
  [
    "sees no connections",
    { fra: empty },
    /web\/fra: clients are sent there, but its list .* empty/,
  ],
  ["has a silent log", { fra: complain("the log is old", true) }, /fra: .* but the log is old/],
  ["sees only a proxy", { fra: measure(2, 20) }, /web\/fra: .* hardly any networks/],
  ["cannot measure", { iad: complain("no\u001b[2Jss", false) }, /web\/iad: no \[2Jss$/],
  ["reports impossible times", { iad: measure(20, 3) }, /web\/iad: .* travel time of light/],
  ["has a wrong clock", { iad: measure(20, 100, 3_600_000) }, /iad: .* 60 minutes ahead/],
  ["reports only its load", { iad: onlyLoad }, /web\/iad: .* add `latencies: ss`/],
]) {
  test(`an agent that ${name} raises a trouble within ten minutes, until it measures`, (t) => {
    const { live, troubles } = start(t);
    const all = { fra: sound, iad: sound };
    live(20, all);
    live(0.5, { ...all, ...agents });
    assert.equal(troubles(), "", "once is no trouble");

    live(9, { ...all, ...agents });
    assert.match(troubles(), /^endpoint-latencies [^\n]*$/);
    assert.match(troubles(), cause);

    live(0.5, all);
    assert.equal(troubles(), "");
  });
}

test("an agent without connections raises no trouble while its POP gets no clients", (t) => {
  const { live, troubles, world } = start(t);
  live(30, { fra: sound, iad: empty });
  assert.equal(troubles(), "");

  world.rate = 0.01;
  live(30, { fra: empty, iad: empty });
  world.rate = 10;
  live(2, { fra: empty, iad: empty });
  assert.equal(troubles(), "");
});

test("a broken agent raises no trouble if its endpoint is draining", (t) => {
  const { live, troubles } = start(t);
  live(30, { fra: () => ({ ...complain("no ss", false)(), draining: true }), iad: sound });
  assert.equal(troubles(), "");
});

test("a broken agent raises no trouble if its policy uses no latencies", (t) => {
  const { live, troubles } = start(t, { policy: {}, other: { preset: "fastest" } });
  live(30, { fra: empty, iad: complain("no ss", false) });
  assert.equal(troubles(), "");
});

test("the agents of one policy do not count for another", (t) => {
  const { live, troubles } = start(t, { other: { learn: "on" } });
  live(9, { fra: sound, iad: sound });
  assert.match(troubles(), /^learning-unmeasured other: no browser [^\n]*$/);
});

test("one agent for two POPs raises a trouble", (t) => {
  const { live, troubles } = start(t, { iad: { v4: "192.0.2.1" } });
  live(3, { fra: sound });
  assert.match(troubles(), /one agent answers for endpoints at fra and iad/);
});

test("a pushed fault is kept although other servers relay the load without it", (t) => {
  const { live, troubles } = start(t, { format: "push" });
  for (const _ of range(3)) {
    live(0.5, { iad: complain("no ss", false) });
    live(0.5, { iad: onlyLoad });
  }
  assert.equal(troubles(), "endpoint-latencies web/iad: no ss");
});

for (const [name, given, agents, cause] of [
  ["no source", { pool: {} }, {}, /no browser has measured its POPs, and its pools have no agent/],
  ["agents that do not answer", {}, {}, /none of its agents answers/],
  ["agents without latencies", {}, { fra: onlyLoad }, /report only their load/],
]) {
  test(`learning with ${name} raises a trouble, which one report clears for a day`, (t) => {
    const { live, troubles, report } = start(t, given);
    live(7, agents);
    assert.equal(troubles(), "");
    live(2, agents);
    assert.match(troubles(), /^learning-unmeasured www: /);
    assert.match(troubles(), cause);

    report(1);
    live(23 * 60, agents);
    assert.equal(troubles(), "");
    live(2 * 60, agents);
    assert.match(troubles(), cause);
  });
}

test("learning needs no reports on a follower, or with a file", async (t) => {
  for (const given of [{ seesAllReports: false }, { map: { latency: "own.csv" } }]) {
    await t.test(Object.keys(given)[0], (t) => {
      const { live, troubles } = start(t, given);
      live(30);
      assert.equal(troubles(), "");
    });
  }
});

test("reports received by another server are counted", (t) => {
  const { live, troubles, service } = start(t, { map: { reachability: {} } });
  live(9);
  assert.match(troubles(), /^learning-unmeasured .*\nreachability-unmeasured : map world/);
  service.onCommand({ kind: "load-news", reports: [{ tag: 1, regions: [], latencies: BOTH }] });
  assert.equal(troubles(), "");
});

test("a trouble is raised when frequent reports stop", (t) => {
  const { live, troubles, report } = start(t);
  report(100);
  live(9);
  assert.match(troubles(), /^learning-unmeasured www: the reports of browsers have stopped/);
  report(1);
  assert.equal(troubles(), "");
});

test("a single refusal raises no trouble, but explains why nothing is learned", (t) => {
  const { live, troubles, service } = start(t);
  service.noteRequest({ part: "script", status: 401, refusal: "credentials", peer: "192.0.2.1" });
  assert.equal(troubles(), "");
  live(9);
  assert.match(troubles(), /^learning-unmeasured www: requests for the script from 192.0.2.1 get/);
});

const TOO_FAST = [BOTH[0], { pop: "iad", ms: 2 }];
for (const [name, latencies, cause] of [
  ["an unknown POP beside a known one", [BOTH[0], { pop: "ams", ms: 9 }], /"ams".* are fra, iad/],
  ["only unknown POPs", [{ pop: "ams", ms: 9 }], /name "ams", which does not exist/],
  ["impossible times", TOO_FAST, /travel time of light/],
  ["always the same POP", [BOTH[0]], /measure only "fra"/],
]) {
  test(`reports with ${name} raise a trouble, which good reports clear`, (t) => {
    const { troubles, report } = start(t);
    report(4, latencies);
    assert.equal(troubles(), "");
    report(16, latencies);
    assert.match(troubles(), cause);
    report(10);
    assert.equal(troubles(), "");
  });
}

test("a trouble about browsers clears when requests stop", (t) => {
  const { troubles, report, live } = start(t, { policy: {} });
  report(20, TOO_FAST);
  live(9);
  assert.notEqual(troubles(), "");
  live(1);
  assert.equal(troubles(), "");
});

test("one misconfigured web server of three raises a trouble, but a few VPN users do not", (t) => {
  const { troubles, report, service } = start(t);
  const request = { part: "report", peer: "192.0.2.1", client: "85.214.0.1" };
  for (const _ of range(30)) {
    report(3);
    report(1, TOO_FAST);
    service.noteRequest({ ...request, status: 403, refusal: "role" });
    for (const _ of range(2)) service.noteRequest({ ...request, status: 200 });
  }
  assert.match(troubles(), /^browser-reports : reports from 192.0.2.1 get status 403[^|]*$/);
});

test("a trouble is raised when all reports have the same client", (t) => {
  const { troubles, service } = start(t);
  for (const _ of range(20)) service.takeReport("10.0.0.1", { latencies: BOTH });
  assert.match(troubles(), /all reports come from one network/);
});

test("a trouble is raised when browsers get no POPs to measure", (t) => {
  const { troubles, service } = start(t, { policy: { order: "weight" } });
  const request = { part: "targets", status: 200, peer: "", client: "10.0.0.1", policy: "www" };
  for (const _ of range(5)) service.noteRequest(request);
  assert.match(troubles(), /get no POPs to measure/);
});

test("a trouble is raised when reachability is used but reports list no failures", (t) => {
  const { troubles, report } = start(t, { map: { reachability: {} } });
  report(20);
  assert.match(troubles(), /add data-failures/);
  report(2, BOTH, { failed: [] });
  assert.equal(troubles(), "");
});

test("whatever browsers send, the text is short and harmless, and old requests are dropped", (t) => {
  const { troubles, report } = start(t);
  const nasty = (i: number) => ({ pop: `${i}\u001b<b>\n${"x".repeat(240)}`, ms: 9 });
  report(1000, range(16).map(nasty));
  assert.equal(troubles().split(" | ").length, 5);
  assert.match(troubles(), /^[ -;=?-~…]{1,700}$/);

  for (const i of range(100)) report(1, [nasty(100 + i)]);
  assert.doesNotMatch(troubles(), /does not exist/);
});
