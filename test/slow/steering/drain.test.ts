// SPDX-License-Identifier: Apache-2.0
/** Sites out of service: the command line, a real server, and answers that move. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import {
  countryMmdb,
  createSite,
  runAzimuth,
  type Sections,
  type Site,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { startWeb, type WebEndpoint } from "../../support/steering/daemon-web.ts";
import { runVerb as azimuth } from "../../support/verbs.ts";

const FRA = "192.0.2.1";
const IAD = "198.51.100.1";
const GERMAN = "203.0.113.0/24";

interface Place {
  readonly site: Site;
  readonly fra: WebEndpoint;
  readonly iad: WebEndpoint;
  readonly sections: (drained?: boolean) => Sections;
}

async function createPlace(t: TestContext, poolOptions: object = {}): Promise<Place> {
  const fra = await startWeb(t);
  const iad = await startWeb(t);
  const sections = (drain = false): Sections => ({
    pops: {
      fra: { latitude: 50.11, longitude: 8.68, drain },
      iad: { latitude: 38.95, longitude: -77.45 },
    },
    // Both web servers live in this process, which may be busy for seconds: only a refusal is a failure.
    probes: { web: { kind: "http", intervalMs: 300, timeoutMs: 10_000, retries: 1, rise: 1 } },
    pools: {
      edge: {
        ...poolOptions,
        probes: ["web"],
        endpoints: {
          fra1: { pop: "fra", v4: FRA, probeAddress: "127.0.0.1", probePort: fra.port },
          iad1: { pop: "iad", v4: IAD, probeAddress: "127.0.0.1", probePort: iad.port },
        },
      },
    },
    maps: { world: { country: "country.mmdb", default: "EU" } },
    policies: { nearest: { pool: "edge", slowStartSecs: 0, ttlHoldSecs: 0 } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
  });
  const site = createSite(t, sections());
  site.write("country.mmdb", countryMmdb({ "203.0.64.0/18": "DE", "18.18.0.0/15": "US" }));
  site.write("example.org.zone", zoneText(1));
  return { site, fra, iad, sections };
}

const german = async (server: TestDaemon): Promise<string | undefined> =>
  (await ask(server.v4, "www.example.org.", "A", GERMAN))[0];

const statusesOf = async (server: TestDaemon): Promise<Record<string, string>> => {
  const { body } = await server.api("/api/v1/endpoints");
  return Object.fromEntries(
    body.map((one: { endpoint: string; status: string }) => [one.endpoint, one.status]),
  );
};

const allUp = (server: TestDaemon) =>
  until("both are up", async () => {
    const statuses = await statusesOf(server);
    return statuses["edge/fra1"] === "up" && statuses["edge/iad1"] === "up";
  });

/** After a restart the saved table serves first: until there are plans, no command moves anybody. */
const planned = (server: TestDaemon) =>
  until("there are plans", async () => {
    const order = "/api/v1/forced/drain?subject=iad&dryRun=true";
    const { warnings } = (await server.api(order, "POST")).body;
    return !warnings.some((one: string) => /still preparing its policies/.test(one));
  });

test("a drain of a POP survives a restart, and ends on time or by command", async (t) => {
  const { site, fra } = await createPlace(t);
  let server = await startTestDaemon(site);
  await allUp(server);
  await until("fra serves", async () => (await german(server)) === FRA);

  await t.test("a dry run shows what would move, and moves nothing", async () => {
    const { code, out } = await azimuth(site, "drain", "fra", "--dry-run");
    assert.equal(code, 0, out);
    assert.match(out, /^pop:fra would be draining/);
    assert.match(out, /^nearest +fra +iad +.*EU/m);
    assert.match(out, /^POLICY +FROM +TO +QUERIES\/S +REGIONS$/m);
    assert.equal(await german(server), FRA);
    assert.deepEqual((await server.api("/api/v1/forced")).body, []);
  });

  await t.test("the answers have changed when the command returns", async () => {
    const reason = "kernel \u00fcpdate";
    const done = runAzimuth(site, ["drain", "fra", "--for", "2h", "--reason", reason]);
    assert.deepEqual([await done.ended, done.stderr()], [0, ""]);
    assert.match(
      done.stdout(),
      /^pop:fra is draining \(kernel \u00fcpdate, until .* UTC, by \S+\)\.$/m,
    );
    assert.equal(await german(server), IAD);
    assert.equal((await statusesOf(server))["edge/fra1"], "draining");
    assert.match((await azimuth(site, "status")).out, /^pop:fra +draining +(2 h|1 h 59 min) /m);
    const endpoints = await azimuth(site, "endpoints");
    assert.match(endpoints.out, /^fra +edge +0 of 1 up, 1 draining$/m);
    assert.match(endpoints.out, /^pop:fra +draining \(kernel .*, until .*, by .*\)/m);
    const why = await azimuth(site, "explain", "www.example.org", "--subnet", GERMAN);
    assert.match(
      why.out,
      /draining: pop:fra, kernel .*, until \d{4}-.*; according to its probes up\n/,
    );
    const metrics = await server.metrics();
    const labels = 'endpoint="edge/fra1",pool="edge",pop="fra"';
    assert.equal(metrics.get(`azimuth_endpoint_status{${labels},status="draining"}`), 1);
    assert.equal(metrics.get(`azimuth_endpoint_status{${labels},status="up"}`), 0);
    assert.equal(metrics.get(`azimuth_endpoint_forced{${labels},state="draining"}`), 1);
    assert.ok(
      metrics.get(`azimuth_endpoint_probe_rtt_seconds{${labels},address="127.0.0.1"}`)! > 0,
    );
    assert.equal(metrics.get('azimuth_endpoint_up{endpoint="edge/fra1",pool="edge",pop="fra"}'), 0);
  });

  await t.test("probing continues, and its results are shown", async () => {
    const before = fra.seen();
    await until("it is probed", () => fra.seen() > before);
    const { body } = await server.api("/api/v1/endpoints");
    assert.equal(body[0].probed, "up");
    assert.equal(body[0].addresses[0].status, "up");
  });

  await t.test("the drain survives a restart", async () => {
    await server.stop();
    server = await startTestDaemon(site);
    assert.equal((await statusesOf(server))["edge/fra1"], "draining");
    // Steering waits for the first outcomes of all.
    await until("both are probed", async () => {
      const { body } = await server.api("/api/v1/endpoints");
      return body.every(({ probed }: { probed: string }) => probed === "up");
    });
    await planned(server);
    assert.equal(await german(server), IAD);
  });

  await t.test("an endpoint that is forced up wins over the drain of its POP", async () => {
    assert.equal((await azimuth(site, "force", "up", "edge/fra1")).code, 0);
    assert.equal(await german(server), FRA);
    const ended = await azimuth(site, "force", "auto", "edge/fra1");
    assert.equal(ended.code, 0);
    assert.match(ended.out, /^edge\/fra1 is draining, because of the drain of pop:fra\.\n/);
    assert.equal(await german(server), IAD);
  });

  await t.test("the POP returns to service when the drain ends", async () => {
    assert.equal((await azimuth(site, "undrain", "fra")).code, 0);
    assert.equal(await german(server), FRA);
    assert.equal((await azimuth(site, "drain", "fra", "--for", "1s")).code, 0);
    await until("the time is over", async () => (await german(server)) === FRA);
    const turned = (await server.api("/api/v1/transitions?kinds=forced,rollout")).body.filter(
      (one: { kind: string; subject: string }) =>
        one.kind !== "forced" || one.subject === "pop:fra",
    );
    assert.deepEqual(
      turned.map((one: { from: string; to: string }) => `${one.from} ${one.to}`),
      ["auto draining", "draining auto", "auto draining", "draining auto"],
      "the first was before the restart",
    );
    assert.match(turned[1].reason, /^ended by \S+$/);
    assert.equal(turned[3].reason, "it has expired");
  });
});

test("clients leave gradually, also across a restart, and the status shows the end time", async (t) => {
  const { site } = await createPlace(t);
  let server = await startTestDaemon(site);
  await allUp(server);
  const drained = await azimuth(site, "drain", "fra", "--rate", "1%/min", "--for", "3h");
  assert.match(drained.out, /^pop:fra is draining \(empty at .* UTC, until .* UTC, by \S+\)\.$/m);
  assert.match(drained.out, /^Clients of \d+ regions? move from fra to iad/m);
  assert.equal(await german(server), FRA);
  await server.stop();
  server = await startTestDaemon(site);
  await until("both are probed", async () => {
    const { body } = await server.api("/api/v1/endpoints");
    return body.every(({ probed }: { probed: string }) => probed === "up");
  });
  await planned(server);
  assert.equal((await statusesOf(server))["edge/fra1"], "draining");
  assert.equal(await german(server), FRA);
  assert.match((await azimuth(site, "status")).out, /^pop:fra +draining .* empty at /m);
  assert.equal((await azimuth(site, "drain", "fra", "--rate", "5%")).code, 2);

  // As if the drain had begun two hours ago: the last client left after 100 minutes.
  await server.stop();
  const file = site.path("state/forced.json");
  const began = new Date(Date.now() - 2 * 3_600_000).toISOString();
  const kept = readFileSync(file, "utf8");
  writeFileSync(file, kept.replace(/("leavingSince": )"[^"]+"/, `$1"${began}"`));
  server = await startTestDaemon(site);
  await until("all have left", async () => (await german(server)) === IAD);
});

test("with manualResume a failed POP stays out until it is resumed, also after a restart", async (t) => {
  const { site, fra } = await createPlace(t, { manualResume: true });
  let server = await startTestDaemon(site);
  await allUp(server);
  await fra.become("gone");
  await until("the answers moved", async () => (await german(server)) === IAD);
  await fra.become("well");
  const waits = () =>
    until("it waits", async () => (await statusesOf(server))["edge/fra1"] === "draining");
  await waits();
  await server.stop();
  server = await startTestDaemon(site);
  await waits();
  await planned(server);
  assert.equal(await german(server), IAD);
  const told = /^edge\/fra1 +draining \(healthy again, gets clients on `azimuth resume`\)$/m;
  assert.match((await azimuth(site, "endpoints")).out, told);
  assert.match(
    (await azimuth(site, "status")).out,
    /; 1 healthy again, but not yet in answers \(see azimuth resume\)$/m,
  );
  const why = await azimuth(site, "explain", "www.example.org", "--subnet", GERMAN);
  assert.match(why.out, /draining: healthy again, gets clients on `azimuth resume`/);
  assert.match((await azimuth(site, "undrain", "fra")).out, /`azimuth resume pop:fra` ends that/);

  const resumed = await azimuth(site, "resume", "fra");
  assert.equal(resumed.code, 0, resumed.err);
  assert.match(resumed.out, /^1 endpoint of pop:fra gets clients again\.$/m);
  assert.match(resumed.out, /^Clients of \d+ regions? move from iad to fra/m);
  assert.equal(await german(server), FRA);
  const nothing = await azimuth(site, "resume", "fra");
  assert.match(
    nothing.out,
    /^there is nothing to resume: no endpoint of pop:fra is being kept out of service after a recovery\.$/m,
  );
});

longTest("a forced state that expires while the server is stopped is removed", async (t) => {
  const { site } = await createPlace(t);
  let server = await startTestDaemon(site);
  await allUp(server);
  assert.equal((await server.api("/api/v1/forced/drain?subject=fra&for=2h", "POST")).status, 200);
  await server.stop();
  const file = site.path("state/forced.json");
  const kept = JSON.parse(readFileSync(file, "utf8"));
  assert.equal(kept.forced[0].author, "127.0.0.1");
  const past = (time: string) => new Date(Date.parse(time) - 3 * 3_600_000).toISOString();
  const { since, until: end } = kept.forced[0];
  Object.assign(kept.forced[0], { since: past(since), until: past(end) });
  writeFileSync(file, JSON.stringify(kept));
  server = await startTestDaemon(site);
  assert.deepEqual((await server.api("/api/v1/forced")).body, []);
  await until("fra serves", async () => (await german(server)) === FRA);
  await server.stop();

  // A file that was cut in the middle is set aside, and keeps nobody from starting.
  writeFileSync(file, '{"version": 1, "forced": [{"subj');
  server = await startTestDaemon(site);
  const { body } = await server.api("/api/v1/transitions");
  assert.ok(body.some((one: { to: string }) => one.to === "damaged"));
  assert.ok(readFileSync(`${file}.damaged`, "utf8").endsWith("subj"));
});

test("the preview of a forced change matches the answers that clients get", async (t) => {
  const { site } = await createPlace(t);
  const server = await startTestDaemon(site);
  await allUp(server);
  assert.equal((await azimuth(site, "drain", "fra")).code, 0);
  const drained = await azimuth(site, "drain", "iad", "--force");
  assert.match(drained.out, /^Clients of \d+ regions? move from iad to fra \(1 policy\)\.$/m);
  assert.equal(await german(server), FRA);
  assert.equal((await azimuth(site, "force", "down", "iad")).code, 0, "fra still serves");

  const refused = await azimuth(site, "force", "down", "fra");
  assert.deepEqual([refused.code, refused.out], [1, ""]);
  assert.match(refused.err, /clients of \d+ regions? would move from fra to nobody/);
  assert.equal(await german(server), FRA);
  const down = await azimuth(site, "force", "down", "fra", "--force");
  assert.equal(down.code, 0);
  assert.match(down.out, /^Clients of \d+ regions? move from fra to nobody \(1 policy\)\.$/m);
  assert.equal(await german(server), undefined);
});

test("a dead endpoint can be forced up, and the last healthy one stays in service", async (t) => {
  const { site, fra, sections } = await createPlace(t);
  const server = await startTestDaemon(site);
  await allUp(server);
  await fra.become("gone");
  await until("the answers moved", async () => (await german(server)) === IAD);

  await t.test("draining the last healthy POP is refused without --force", async () => {
    const refused = await azimuth(site, "drain", "iad");
    assert.equal(refused.code, 1);
    assert.match(
      refused.err,
      /^azimuth: pop:iad was not changed: some clients would have no endpoint in service/,
    );
    assert.match(refused.err, /policy nearest: with this change, all clients get only draining/);
    assert.equal((await statusesOf(server))["edge/iad1"], "up");
    const tried = await azimuth(site, "drain", "iad", "--dry-run");
    assert.deepEqual([tried.code, tried.err], [1, ""]);
    assert.match(tried.out, /Without --force this is refused\./);
    assert.equal((await azimuth(site, "drain", "iad", "--force")).code, 0);
    assert.equal((await statusesOf(server))["edge/iad1"], "draining");
    assert.equal((await azimuth(site, "undrain", "iad")).code, 0);
  });

  await t.test("forced up and forced down override the probes", async () => {
    assert.equal((await azimuth(site, "force", "up", "edge/fra1")).code, 0);
    assert.equal(await german(server), FRA);
    await fra.become("well");
    assert.equal((await azimuth(site, "force", "auto", "edge/fra1")).code, 0);
    await until("its probes see it up", async () => (await german(server)) === FRA);
    assert.equal((await azimuth(site, "force", "down", "edge/fra1")).code, 0);
    assert.equal(await german(server), IAD);
    assert.equal((await azimuth(site, "force", "auto", "edge/fra1")).code, 0);
  });

  await t.test("unknown and malformed subjects are refused", async () => {
    const unknown = await azimuth(site, "drain", "fraa");
    assert.deepEqual([unknown.code, unknown.out], [1, ""]);
    assert.match(unknown.err, /there is no POP, pool or endpoint fraa; did you mean fra\?/);
    assert.match((await azimuth(site, "drain", "iad1")).err, /did you mean edge\/iad1\?/);
    assert.equal((await azimuth(site, "drain", "fra", "--for", "2")).code, 2);
    assert.equal((await azimuth(site, "drain", "a b")).code, 2);
  });

  await t.test(
    "drain: true in the configuration applies, and a command can override it",
    async () => {
      await until("fra serves", async () => (await german(server)) === FRA);
      site.configure(sections(true));
      await until("it is drained", async () => (await german(server)) === IAD);
      const [listed] = (await server.api("/api/v1/forced")).body;
      assert.deepEqual([listed.subject, listed.source], ["pop:fra", "configuration"]);
      const kept = await azimuth(site, "undrain", "fra");
      assert.equal(kept.code, 1);
      assert.match(kept.err, /drained by the configuration/);
      assert.equal((await azimuth(site, "force", "up", "fra")).code, 0);
      assert.equal(await german(server), FRA);
      assert.equal((await azimuth(site, "force", "auto", "fra")).code, 1, "it is still drained");
      assert.equal(await german(server), IAD);
      site.configure(sections());
      await until("it is back", async () => (await german(server)) === FRA);
    },
  );
});
