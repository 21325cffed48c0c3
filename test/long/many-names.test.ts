// SPDX-License-Identifier: Apache-2.0
/** Servers with so many steered names that they are cut out of the text, packed, and edited in the table. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createCluster, isWhole } from "../support/cluster.ts";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { runVerb } from "../support/verbs.ts";

const COUNT = 20_100;
const PATH = "/api/v1/resources";
const MANY = Object.fromEntries(Array.from({ length: COUNT }, (_, i) => [`n${i}`, "web"]));

const files = (more: object = {}) => ({
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: {
    edge: { endpoints: { one: { pop: "fra", v4: "192.0.2.1" } } },
    spare: { endpoints: { one: { pop: "fra", v4: "192.0.2.2" } } },
  },
  policies: { web: { pool: "edge" }, img: { pool: "spare" } },
  zones: { "example.org": { file: "org", steer: { "@": "img", ...MANY, ...more } } },
});

test("a single server serves and edits very many steered names", async (t) => {
  const site = createSite(t, files());
  site.write("org", zoneText(1));
  let server = await startTestDaemon(site);
  const address = async (label: string) => (await ask(server.v4, `${label}.example.org`)).join();
  const serves = (label: string, v4: string) =>
    until(`${label} has ${v4}`, async () => (await address(label)) === v4);
  const steer = async (label: string, value: string | null) => {
    const changes = [
      { kind: "names", id: `${label}.example.org`, ...(value ? { value } : { delete: true }) },
    ];
    const { status, text } = await server.api(PATH, "POST", { changes });
    assert.equal(status, 200, text);
  };
  const record = (label: string) =>
    server.api(`/api/v1/zones/example.org/records/${label}.example.org./A`, "PUT", {
      ttl: 60,
      data: ["192.0.2.9"],
    });
  /** The table of the edits is the one that is compiled from nothing. */
  const compareWithFresh = async () => {
    const digest = async () => (await server.api("/api/v1/status")).body.digest;
    const edited = await digest();
    await server.stop();
    rmSync(site.path("state/table.azimuth"));
    server = await startTestDaemon(site);
    await serves("n0", "192.0.2.1");
    assert.equal(await digest(), edited);
  };
  await serves(`n${COUNT - 1}`, "192.0.2.1");

  await t.test("edits in the file and by API are served", async () => {
    site.configure(files({ n5: "img", n6: undefined, "a.b": "web" }));
    await serves("n5", "192.0.2.2");
    await steer("api", "img");
    await steer("n7", null);
    const answers = await Promise.all(["n6", "n7", "a.b", "api"].map(address));
    assert.deepEqual(answers, ["", "", "192.0.2.1", "192.0.2.2"]);
    await compareWithFresh();
  });

  await t.test("lists and explain cover all steered names", async () => {
    const { body } = await server.api("/api/v1/zones/example.org");
    assert.equal(body.steered.length, COUNT + 1);
    const { body: zones } = await server.api("/api/v1/zones?steeredMax=3");
    const short = zones.find(({ zone }) => zone === "example.org.");
    assert.deepEqual([short.steered.length, short.steeredCount], [3, COUNT + 1]);
    const part = await server.api(`${PATH}?kind=names&limit=2`);
    assert.deepEqual(
      part.body.map(({ id }) => id),
      ["a.b.example.org.", "api.example.org."],
    );
    const { code, out } = await runVerb(
      site,
      "explain",
      "n9.example.org",
      "--client",
      "192.0.2.77",
    );
    assert.ok(code === 0 && out.includes("web"), out);
  });

  await t.test(
    "steered names coexist with API records, and a hidden record returns when steering ends",
    async () => {
      assert.notEqual((await record("n8")).status, 200);
      for (const label of ["row", "rests"]) assert.equal((await record(label)).status, 200);
      site.configure(files({ rests: "img" }));
      await serves("rests", "192.0.2.2");
      await steer("more.x", "web");
      await steer("n9", null);
      assert.equal((await record("later")).status, 200);
      await steer("more.x", null);
      site.configure(files());
      await serves("rests", "192.0.2.9");
      await steer("last", "web");
      const answers = await Promise.all(["row", "later", "n9", "last"].map(address));
      assert.deepEqual(answers, ["192.0.2.9", "192.0.2.9", "", "192.0.2.1"]);
      await compareWithFresh();
    },
  );

  await t.test("a start with a broken file serves the last edit", async () => {
    site.configure(files({ newest: "img" }));
    await serves("newest", "192.0.2.2");
    await server.stop();
    site.configure(files({ wrong: "none" }));
    rmSync(site.path("state/table.azimuth"));
    server = await startTestDaemon(site);
    await serves("newest", "192.0.2.2");
  });
});

test("a cluster applies revisions with very many steered names", async (t) => {
  const site = createSite(t, files());
  site.write("org", zoneText(1));
  const folder = mkdtempSync(join(tmpdir(), "azimuth-names-"));
  const cluster = await createCluster({ folder, names: ["ns1"], profile: "wan" });
  t.after(() => cluster.endAll());
  cluster.start("ns1");
  await cluster.until("ns1", isWhole);
  for (const [more, v4] of [
    [{}, "192.0.2.1"],
    [{ n77: "img" }, "192.0.2.2"],
  ] as const) {
    site.configure(files(more));
    const { code, err } = await runVerb(
      site,
      "apply",
      "azimuth.yaml",
      "--yes",
      "-c",
      cluster.config("ns1"),
    );
    assert.equal(code, 0, err);
    const server = { host: "127.0.0.1", port: cluster.port("ns1") };
    assert.deepEqual(await ask(server, "n77.example.org."), [v4]);
  }
});
