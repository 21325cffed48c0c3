// SPDX-License-Identifier: Apache-2.0
/** The list of troubles of whole servers. test/console/troubles.test.ts has POPs that fail under traffic. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Trouble } from "../../src/features/troubles/schemas.ts";
import { startCdn } from "../console/cdn.ts";
import { newExpiredCertificate } from "../support/certificates.ts";
import { createCluster, isWhole } from "../support/cluster.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { requesterOf, tokensOf } from "../support/limited.ts";
import { longTest } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";

const WAIT_MS = 60_000;
const PATH = "/api/v1/troubles";
type Asker = () => Promise<readonly Trouble[]>;
const askerOf =
  (server: Pick<TestDaemon, "api">): Asker =>
  async () =>
    (await server.api(PATH)).body.troubles;

async function found(ask: Asker, id: string, holds = (_: Trouble) => true): Promise<Trouble> {
  let last: readonly Trouble[] = [];
  const look = async () => (last = await ask()).find((one) => one.id === id && holds(one)) ?? null;
  return until(id, look, WAIT_MS).catch(() =>
    assert.fail(`${id} is not among ${JSON.stringify(last)}`),
  );
}

async function untilCalm(ask: Asker): Promise<void> {
  let last: readonly Trouble[] = [];
  await until("calm", async () =>
    (last = await ask()).every(({ id }) => id === "configuration-warnings"),
  ).catch(() => assert.deepEqual(last, []));
}

test("troubles report stale zones and a refused configuration, and survive a restart", async (t) => {
  const many = Array.from({ length: 200 }, (_, i) => [`z${i}.example`, { file: "many" }]);
  const node = {
    apiAccess: { tokens: tokensOf({ own: [{ zones: ["z7.example", "good.example"] }] }) },
  };
  const zones = { ...Object.fromEntries(many), "good.example": { file: "good" } };
  const site = createSite(t, { node, zones });
  for (const name of ["many", "good"]) site.write(name, zoneText(1));
  let server = await startTestDaemon(site);
  const ask: Asker = () => askerOf(server)();
  await untilCalm(ask);

  await t.test(
    "many stale zones are one trouble, which is recorded without any request",
    async () => {
      site.replace("many", zoneText(2, "www A 192.0.2"));
      await server.api("/api/v1/reload", "POST");
      const file = join(site.socket, "../troubles.json");
      await until("it is saved", () =>
        readFileSync(file, "utf8").includes("zone-stale:z99.example."),
      );
      const askedAt = new Date().toISOString();
      const stale = await found(ask, "zone-stale:*");
      assert.deepEqual(
        [stale.title, stale.examples.length],
        ["200 zones are served in an older version", 5],
      );
      assert.match(stale.examples[0].detail, /many:5:7: A: not an IPv4 address/);
      assert.ok(stale.isSinceKnown && stale.since < askedAt);
      assert.ok((await server.api(PATH)).text.length < 3000);
    },
  );

  await t.test(
    "a refused configuration is reported with file, line and reason, without its secrets",
    async () => {
      const cookies = { secrets: ["hunter2-is-no-hex"] };
      const keys = { k: { secret: "hunter2 is no base64!" } };
      site.configure({ node: { ...node, cookies }, keys, zones });
      await server.api("/api/v1/reload", "POST");
      const { details } = await found(ask, "configuration-refused");
      assert.match(details.join("\n"), /azimuth\.yaml:\d+:\d+: .*secret/);
      assert.doesNotMatch((await server.api(PATH)).text, /hunter2/);
      const { out } = await runVerb(site, "troubles", "--socket", site.socket);
      assert.match(
        out,
        /^warning: The configuration was refused\n {2}since \d.*Z\n.*azimuth\.yaml:\d/,
      );
    },
  );

  await t.test("a limited token sees only the troubles of its own zones", async () => {
    const { body } = await requesterOf(server, "own")("GET", PATH);
    assert.deepEqual(
      body.troubles.map(({ id }) => id),
      ["zone-stale:z7.example."],
    );
    assert.equal(body.version, "");
  });

  await t.test("the start time of a trouble survives a restart", async () => {
    site.configure({ node, zones });
    await server.api("/api/v1/reload", "POST");
    const before = await found(ask, "zone-stale:*");
    await server.stop();
    server = await startTestDaemon(site);
    const after = await found(ask, "zone-stale:*", ({ count }) => count === 200);
    assert.deepEqual([after.since, after.isSinceKnown], [before.since, true]);
    site.replace("many", zoneText(3));
    await untilCalm(ask);
  });
});

test("a secondary zone raises no trouble during its first transfer", async (t) => {
  const sockets: Socket[] = [];
  const slow = createServer((socket) => sockets.push(socket.on("error", () => {})));
  const port = await freePort();
  await once(slow.listen(port, "127.0.0.1"), "listening");
  t.after(() => slow.close());
  const server = await startTestDaemon(
    createSite(t, { node: { resolvers: ["127.0.0.1:9"] }, zones: {} }),
  );
  const settings = { primaries: [`127.0.0.1:${port}`] };
  await server.api("/api/v1/zones", "POST", { zone: "new.example", settings });
  await until("it is being fetched", () => sockets.length > 0);
  await found(askerOf(server), "zones-loading");
  slow.close();
  for (const socket of sockets) socket.destroy();
  const { details } = await found(askerOf(server), "zone-failed:new.example.");
  assert.doesNotMatch(details.join(), /no such file/);
});

test("a trouble found at startup is not assumed to have begun then", async (t) => {
  const site = createSite(t, {
    node: { apiAccess: { certificate: "cert.pem", key: "key.pem" } },
    remotes: { gone: { addresses: [`127.0.0.1:${await freePort()}`] } },
    zones: { "bad.example": { file: "bad" }, "second.example": { primaries: ["gone"] } },
  });
  const { certificate, key } = newExpiredCertificate();
  site.write("cert.pem", certificate);
  site.write("key.pem", key);
  site.write("bad", "no zone");
  const ask = askerOf(await startTestDaemon(site));
  assert.equal((await found(ask, "zone-failed:bad.example.")).isSinceKnown, false);
  await found(ask, "zone-failed:second.example.", ({ details }) =>
    /gone|127\.0\.0\.1/.test(details[0]),
  );
  const expired = await found(ask, `certificate-expired:${site.path("cert.pem")}`);
  assert.ok(Date.parse(expired.since) < Date.now() - 3_600_000);
  assert.match(expired.details[0], /the API/);
});

test("a failing source and a failing ALIAS target each raise a trouble", async (t) => {
  const site = createSite(t, {
    node: { resolvers: [`127.0.0.1:${await freePort()}`] },
    sources: { own: { file: "targets.json" } },
    pools: { www: { discover: ["own"] } },
    zones: { "example.org": { file: "zone" } },
  });
  site.write("targets.json", "{ no JSON");
  site.write("zone", zoneText(1, "@ ALIAS cdn.test."));
  const ask = askerOf(await startTestDaemon(site));
  assert.match((await found(ask, "source-failing:own")).details[0], /targets\.json/);
  assert.match((await found(ask, "alias-failed:example.org.")).details[0], /^cdn\.test\.: /);
  assert.ok((await ask()).every(({ kind }) => kind !== "other"));
});

test("a dead POP of a weighted policy lists the affected regions, even without traffic", async (t) => {
  const policies = { www: { pools: ["video"], order: "weight" }, video: { pools: ["backup"] } };
  const cdn = await startCdn(t, (given) => ({ ...given, policies }));
  await cdn.report("gru", "down");
  const { clients } = await found(askerOf(cdn), "pop-down:gru");
  const { queriesPerSecond, regionCount, names, regions } = clients!;
  assert.deepEqual([queriesPerSecond, regionCount, names], [null, 25, ["www.example.org."]]);
  assert.ok(regions[0].pops.length === 3 && !regions[0].pops.includes("gru"));
});

longTest("a full POP and a policy without healthy endpoints each raise a trouble", async (t) => {
  const tokens = tokensOf({ org: [{ zones: ["example.org"] }], net: [{ zones: ["example.net"] }] });
  const cdn = await startCdn(t, (given) => ({
    ...given,
    node: { ...given.node, apiAccess: { tokens } },
  }));
  const ask = askerOf(cdn);
  cdn.startClients(400).crowds["BR"] = 3;
  const { clients, title } = await found(ask, "pop-full:gru");
  assert.match(title, /^POP gru is full, and passes clients on$/);
  assert.deepEqual(clients!.names, ["www.example.org."]);
  assert.ok(
    clients!.queriesPerSecond! > 0 && clients!.regions.every(({ pops }) => pops.length > 0),
  );
  for (const pool of ["video", "backup"]) {
    await cdn.api(`/api/v1/forced/down?subject=pool:${pool}&force=true`, "POST");
  }
  const down = await found(ask, "policy-down:video");
  assert.deepEqual([down.severity, down.clients!.regions[0].pops], ["critical", []]);
  const idsOf = async (token: string) =>
    (await requesterOf(cdn, token)("GET", PATH)).body.troubles.map(({ id }) => id);
  assert.deepEqual([await idsOf("org"), await idsOf("net")], [["policy-down:video"], []]);
});

longTest(
  "a cluster reports a rollout, a diverging server and lost servers as troubles",
  async (t) => {
    const names = ["ns1", "ns2", "ns3"];
    const port = await freePort();
    const cluster = await createCluster({
      folder: mkdtempSync(join(tmpdir(), "azimuth-troubles-")),
      names,
      profile: "wan",
      api: (name) => (name === "ns1" ? `127.0.0.1:${port}` : "off"),
      more: () => ['resolvers: ["127.0.0.1:9"]'],
    });
    t.after(() => cluster.endAll());
    const writeDatabase = (name: string, country: string): void => {
      const database = countryMmdb(
        { "44.0.0.0/8": country, "2a00::/16": "DE" },
        Math.floor(Date.now() / 1000),
      );
      writeFileSync(join(cluster.folder(name), "country.mmdb"), database);
    };
    for (const name of names) {
      writeDatabase(name, name === "ns3" ? "FR" : "DE");
      cluster.start(name);
    }
    await cluster.until("ns1", isWhole);
    const apply = async (base: number, staged?: object): Promise<void> => {
      const config = {
        pops: { fra: { latitude: 50, longitude: 8 } },
        maps: { world: { country: "country.mmdb", default: "EU" } },
        pools: { web: { endpoints: { one: { pop: "fra", v4: `192.0.2.${base + 1}` } } } },
        policies: { www: { pools: ["web"] } },
        zones: { "example.org": { file: "zone", steer: { www: "www" } } },
      };
      const yaml = Object.entries(config).map(
        ([key, value]) => `${key}: ${JSON.stringify(value)}\n`,
      );
      const contents = [yaml.join(""), zoneText(1)].map((text) => Buffer.from(text));
      const files = ["azimuth.yaml", "zone"].map(
        (path, i) => [path, hash("sha256", contents[i])] as const,
      );
      const change = { base, author: "bob", reason: "new address", files, contents, staged };
      assert.equal((await cluster.ask("ns1", { kind: "change", ...change })).kind, "accepted");
    };
    const ask: Asker = async () =>
      (await httpRequest(`http://127.0.0.1:${port}${PATH}`)).body.troubles;
    await apply(0);
    assert.match((await found(ask, "server-differs:ns3")).details[0], /maps/);
    writeDatabase("ns3", "DE");
    await untilCalm(ask);
    await apply(1, { stages: [20, 100], stageSecs: 3600 });
    const rollout = await found(ask, "rollout:2", ({ title }) => /20 %/.test(title));
    assert.deepEqual([rollout.severity, rollout.details[0]], ["notice", "new address"]);
    await cluster.end("ns3");
    await found(ask, "server-unreachable:ns3");
    await cluster.end("ns2");
    assert.match((await found(ask, "no-leader")).details[0], /revision 1 stays/);
  },
);
