// SPDX-License-Identifier: Apache-2.0
/** Steering resources over REST, gRPC and commands: served at once, and kept beside the files. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { credentials, loadPackageDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import {
  countryMmdb,
  createSite,
  httpRequest,
  runAzimuth,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";

const PATH = "/api/v1/resources";
const FRA1 = `${PATH}/endpoints/edge/fra1`;

const files = (v4: string, hasSpare = true) => ({
  pops: { fra: { latitude: 50.11, longitude: 8.68, country: "DE" } },
  maps: { world: { default: "EU" } },
  pools: {
    edge: { endpoints: { fra1: { pop: "fra", v4 } } },
    ...(hasSpare && { spare: { endpoints: { one: { pop: "fra", v4: "192.0.2.50" } } } }),
  },
  policies: { web: { pool: "edge" } },
  zones: {
    "example.org": {
      file: "org",
      steer: { www: "web" },
      transferSteered: "flatten",
      allowTransfer: ["127.0.0.1"],
    },
  },
});

test("steering resources can be changed over REST, gRPC and the command line", async (t) => {
  const site = createSite(t, files("192.0.2.1"));
  const zone = (serial: number, ...lines: string[]) =>
    zoneText(serial, "plain A 192.0.2.7", "sub NS ns.example.net.", ...lines);
  site.write("org", zone(1));
  let server = await startTestDaemon(site);
  const address = async (name = "www") => (await ask(server.v4, `${name}.example.org`)).join();
  const change = (changes: object[], query = "") => server.api(PATH + query, "POST", { changes });
  const command = async (...args: string[]) => {
    const run = runAzimuth(site, args);
    return { code: await run.ended, text: run.stdout() + run.stderr() };
  };

  await t.test("the serial rises if secondaries would get other records", async () => {
    const serial = async () =>
      Number((await ask(server.v4, "example.org", "SOA"))[0]!.split(" ")[2]);
    const name = { kind: "names", id: "new.example.org" };
    const fra1 = { kind: "endpoints", id: "edge/fra1" };
    for (const [one, step, ...warnings] of [
      [{ ...name, value: "web" }, 1],
      [{ ...fra1, set: { weight: 7 } }, 0],
      [{ ...fra1, set: { v4: "192.0.2.77" } }, 1],
      [{ ...fra1, reset: true }, 1],
      [{ ...name, reset: true }, 1, "new.example.org.: all clients get no IPv4 address"],
    ] as const) {
      const before = await serial();
      const { status, body } = await change([one]);
      assert.deepEqual([status, body.warnings, await serial()], [200, warnings, before + step]);
    }
  });

  await t.test("a conditional change is already served when the reply arrives", async () => {
    const read = await server.api(FRA1);
    assert.deepEqual(
      [read.body.source, read.body.value],
      ["file", { pop: "fra", v4: "192.0.2.1" }],
    );
    const patch = (v4: string) => server.api(FRA1, "PATCH", { set: { v4 } }, read.headers.etag);
    const done = await patch("192.0.2.2");
    assert.equal(done.status, 200, done.text);
    assert.equal(await address(), "192.0.2.2");
    assert.equal(done.headers.etag, (await server.api(FRA1)).headers.etag);
    assert.equal((await patch("192.0.2.3")).status, 412);
    const [, entry] = (await server.api("/api/v1/audit?limit=2")).body.sort(
      (a: { status: number }, b: { status: number }) => b.status - a.status,
    );
    assert.deepEqual(entry.parameters, {
      pool: "edge",
      endpoint: "fra1",
      set: '{"v4":"192.0.2.2"}',
    });
  });

  await t.test("a refusal names the field and changes nothing", async () => {
    const steer = (id: string) => ({ kind: "names", id, value: "web" });
    const fra1 = { kind: "endpoints", id: "edge/fra1" };
    const rows = [
      [{ ...fra1, set: { weight: -1 } }, 400, "pools.edge.endpoints.fra1.weight"],
      [{ kind: "pools", id: "edge", delete: true }, 422, "policies.web.pool"],
      [{ ...fra1, set: { v4: null, v6: "2001:db8::1" } }, 422, "force"],
      [{ kind: "maps", id: "world", set: { latency: "org" } }, 403, "maps.world.latency"],
      [{ kind: "probes", id: "tcp", value: { kind: "tcp" } }, 403, "probes.tcp"],
      [steer("plain.example.org"), 422, 'zones."example.org.".steer."plain.example.org."'],
      [steer("a.sub.example.org"), 422, 'zones."example.org.".steer."a.sub.example.org."'],
      [steer("www.example.com"), 404, "changes.0.id"],
    ] as const;
    for (const [asked, status, field] of rows) {
      const reply = await change([asked]);
      assert.deepEqual([reply.status, reply.body.errors?.[0].field], [status, field], reply.text);
    }
    assert.equal((await server.api(`${PATH}?changed=true`)).body.length, 2);
    const probe = { value: { kind: "tcp" } };
    const url = `http://localhost${PATH}/probes/tcp`;
    assert.equal((await httpRequest(url, "PUT", site.socket, probe)).status, 200);
  });

  await t.test(
    "several resources are created together, and concurrent changes all apply",
    async () => {
      const done = await change([
        { kind: "names", id: "video.example.org", value: "video", ifNoneMatch: "*" },
        { kind: "policies", id: "video", value: { pool: "spare" } },
      ]);
      assert.equal(done.status, 200, done.text);
      assert.equal(await address("video"), "192.0.2.50");
      const sets = [{ ttlSecs: 77 }, { answers: 2 }, { slowStartSecs: 5 }];
      await Promise.all(sets.map((set) => server.api(`${PATH}/policies/video`, "PATCH", { set })));
      const { value } = (await server.api(`${PATH}/policies/video`)).body;
      assert.deepEqual(value, Object.assign({ map: "world", pool: "spare" }, ...sets));
    },
  );

  await t.test(
    "an endpoint added by API can be drained, and stays drained after a change",
    async () => {
      const path = `${PATH}/endpoints/edge/fra2`;
      await server.api(path, "PUT", { value: { pop: "fra", v4: "192.0.2.20" } });
      assert.equal(
        (await server.api("/api/v1/forced/drain?subject=edge/fra2", "POST")).status,
        200,
      );
      await server.api(path, "PATCH", { set: { v4: "192.0.2.21", weight: 65_535 } });
      assert.equal(await address(), "192.0.2.2");
      assert.equal((await server.api(FRA1, "DELETE")).status, 422);
      assert.equal((await server.api(path, "DELETE")).status, 200);
    },
  );

  await t.test("gRPC carries values as JSON text", async () => {
    const proto = loadSync(join(import.meta.dirname, "../../../docs/reference/gen/azimuth.proto"));
    // biome-ignore lint/suspicious/noExplicitAny: made of the file at run time.
    const { azimuth } = loadPackageDefinition(proto) as any;
    const { host } = new URL(server.daemon.api.find((one) => one.startsWith("http://"))!);
    const client = new azimuth.v1.Azimuth(host, credentials.createInsecure());
    const changes = [{ kind: "pops", id: "fra", set: '{"capacity":9}' }];
    const reply = await promisify(client.ChangeResources.bind(client))({ changes }).finally(() =>
      client.close(),
    );
    assert.equal(JSON.parse(reply.resources[0].value).capacity, 9);
  });

  await t.test("a dry run shows which clients would move", async () => {
    const { code, text } = await command("policy", "set", "web", "pool=spare", "--dry-run");
    assert.equal(code, 0, text);
    assert.match(text, /www\.example\.org\. \(policy web\): 100\.0 % of the clients move/);
    assert.match(text, /^POLICY +FROM +TO +QUERIES\/S +REGIONS$/m);
    assert.equal(await address(), "192.0.2.2");
  });

  await t.test("changes survive a restart with a broken configuration", async () => {
    await server.stop();
    const offline = await command("explain", "video.example.org", "A", "--offline");
    assert.match(offline.text, /192\.0\.2\.50/);
    site.configure({ ...files("192.0.2.1"), unknown: 1 });
    server = await startTestDaemon(site);
    assert.equal(await address(), "192.0.2.2");
    assert.equal((await server.api(FRA1, "PATCH", { set: { v4: "192.0.2.4" } })).status, 200);
    assert.deepEqual([await address(), await address("video")], ["192.0.2.4", "192.0.2.50"]);
  });

  await t.test(
    "a later file edit wins for its resource, and a pool that is still needed is kept",
    async () => {
      site.configure(files("192.0.2.9", false));
      await until("the edit is served", async () => (await address()) === "192.0.2.9");
      assert.equal(await address("video"), "192.0.2.50");
      assert.match((await server.api("/readyz")).text, /pool spare stays as it was/);
      const { text } = await command("check");
      assert.match(text, /warning CONFIG_OVERRIDE.*pool spare stays as it was/);
      site.configure(files("192.0.2.1"));
      await until("the old file is served", async () => (await address()) === "192.0.2.1");
      assert.equal((await server.api(`${PATH}/pools/spare`)).body.source, "file");
    },
  );

  await t.test("later records of the zone win over a name that was steered by API", async () => {
    site.replace("org", zone(2, "video A 192.0.2.8"));
    await until("the record is served", async () => (await address("video")) === "192.0.2.8");
    const { body } = await server.api("/api/v1/zones/example.org");
    assert.match(body.faults.join(), /ZONE_STEERED_LEFT_OUT.*video\.example\.org\. is not steered/);
    assert.equal(await address(), "192.0.2.1");
  });

  await t.test("a repeated change succeeds only if it is served", async () => {
    const again = async (kind: string, id: string) => {
      const { value } = (await server.api(`${PATH}/${kind}/${id}`)).body;
      return change([{ kind, id, value }]);
    };
    const other = { kind: "names", id: "other.example.org", value: "web" };
    assert.equal((await change([other])).status, 200);
    await server.stop();
    server = await startTestDaemon(site);
    assert.equal((await change([other])).status, 200, "the failure of another name is not its own");
    const { status, text } = await again("names", "video.example.org");
    assert.equal(status, 503, text);
  });
});

test("a dry run uses the map that is served, and does not read its database again", async (t) => {
  const maps = { world: { country: "country.mmdb", default: "NA" } };
  const site = createSite(t, { ...files("192.0.2.1"), maps, node: { watch: false } });
  site.write("org", zoneText(1));
  site.write("country.mmdb", countryMmdb({ "44.0.0.0/8": "DE" }));
  const server = await startTestDaemon(site);
  await until("the name is served", async () => (await ask(server.v4, "www.example.org"))[0]);
  rmSync(site.path("country.mmdb"));

  const set = { v4: "192.0.2.2" };
  const { body, text } = await server.api(`${FRA1}?dryRun=true`, "PATCH", { set });
  assert.ok(body.cases?.[0].moves[0].regions.includes("EU/DE"), text);
});
