// SPDX-License-Identifier: Apache-2.0
/** `azimuth export`: its files pass `check`, change no answer, and end the changes by API. */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { saveDownload } from "../../src/features/export/download.ts";
import { exportFiles, exportWhenMerged } from "../../src/features/export/export.ts";
import { checkConfig } from "../../src/reconciler/offline/check-config.ts";
import { SAVED_TABLE_NAME } from "../../src/runtime/dataplane/saved/saved-name.ts";
import {
  createSite,
  httpRequest,
  runAzimuth,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";

const SECTIONS = `pops:
  fra: { latitude: 50.11, longitude: 8.68 }
maps:
  world: { default: EU }
pools:
  # The large machines.
  edge:
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.1 } # since May
policies:
  web: { pool: edge }
keys:
  transfer: { secretFile: secret }
zoneFolders: [zones]
zones:
  example.org:
    steer: { www: web, old: web }
`;

test("export", async (t) => {
  const site = createSite(t, {});
  const read = (name: string): string => readFileSync(site.path(name), "utf8");
  site.write("azimuth.yaml", read("azimuth.yaml") + SECTIONS);
  site.write("secret", Buffer.alloc(32, 7).toString("base64"));
  site.write("zones/example.org.zone", zoneText(1, "plain A 192.0.2.7"));
  site.write("zones/example.net.zone", zoneText(1, "* A 192.0.2.8 ; a comment"));
  let server = await startTestDaemon(site);
  const send = async (path: string, method: string, body: object) => {
    const reply = await server.api(`/api/v1/${path}`, method, body);
    assert.ok(reply.status < 300, reply.text);
  };
  const settings = { notify: ["127.0.0.1:9"], key: "transfer" };
  await send("zones", "POST", { zone: "api.example", nameservers: ["ns.example.com."], settings });
  await send("zones/example.org/records/example.org/TXT", "PUT", { ttl: 60, data: ['"new"'] });
  await send("resources?replace=true", "POST", {
    changes: [
      { kind: "endpoints", id: "edge/fra1", set: { v4: "192.0.2.2" } },
      { kind: "maps", id: "second", value: { default: "NA" } },
      { kind: "names", id: "old.example.org", delete: true },
      { kind: "names", id: "plain.example.org", value: { policy: "web", types: "A" } },
      { kind: "names", id: "api.example", value: "web" },
    ],
  });
  // Other types stay open beside a steered address.
  await send("zones/api.example/records/api.example/MX", "PUT", { data: ["1 mx.example.com."] });
  const challenges = ["example.org", "a.example.net"].map((name) => {
    return { fqdn: `_acme-challenge.${name}`, value: "v".repeat(43) };
  });
  for (const one of challenges) await send("acme/present", "POST", one);
  const answers = async () => [
    ...(await ask(server.v4, "example.org", "TXT")),
    ...(await ask(server.v4, "api.example", "NS")),
    ...(await Promise.all(
      ["www.example.org", "old.example.org", "plain.example.org", "api.example"].map(async (name) =>
        (await ask(server.v4, name)).join(),
      ),
    )),
  ];
  const expected = ['"new"', "ns.example.com.", "192.0.2.2", "", "192.0.2.2", "192.0.2.2"];
  assert.deepEqual(await answers(), expected);

  const before = ["zones/example.org.zone", "azimuth.yaml"].map(
    (name) => [name, read(name)] as const,
  );
  const reload = async () => assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);

  await t.test("an export to a new folder passes check and keeps the comments", async () => {
    for (const args of [
      ["export", "out"],
      ["check", "out/azimuth.yaml"],
    ]) {
      const run = runAzimuth(site, args);
      assert.equal(await run.ended, 0, run.stdout() + run.stderr());
    }
    assert.match(read("out/azimuth.yaml"), /# The large machines\..*192\.0\.2\.2 } # since May/s);
    assert.equal(read("out/zones/example.net.zone"), read("zones/example.net.zone"));
    assert.doesNotMatch(read("out/zones/example.org.zone"), /_acme-challenge/);
    assert.ok("error" in exportFiles(site.configFile, site.path("out"), false));
  });

  await t.test("an export by API needs the admin role and omits the node section", async () => {
    assert.equal((await server.api("/api/v1/export", "POST")).status, 403);

    const socket = site.path("state/control.sock");
    const { body } = await httpRequest("http://localhost/api/v1/export", "POST", socket);
    assert.ok("config" in saveDownload(body, site.path("sent")));
    assert.doesNotMatch(read("sent/azimuth.yaml"), /^node:/m);
    assert.equal(read("sent/zones/example.org.zone"), read("out/zones/example.org.zone"));
  });

  await t.test(
    "loading the exported files changes no answer and clears the API changes",
    async () => {
      assert.ok("config" in exportFiles(site.configFile, site.folder, true));
      assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
      assert.deepEqual(await answers(), expected);
      for (const { fqdn, value } of challenges)
        assert.deepEqual(await ask(server.v4, fqdn, "TXT"), [`"${value}"`]);
      assert.deepEqual((await server.api("/api/v1/resources?changed=true")).body, []);
      await until("no row is left", () => {
        const report = exportFiles(site.configFile, site.path("again"), true);
        return "config" in report && report.resources + report.zones === 0;
      });
      assert.equal(read("again/azimuth.yaml"), read("out/azimuth.yaml"));
    },
  );

  const SETTINGS = "zones/api.example/settings";
  const changed = { ...settings, allowTransfer: ["127.0.0.1"] };
  await t.test("the settings of an exported zone can be changed, and are exported", async () => {
    await send(SETTINGS, "PUT", { settings: changed });
    assert.deepEqual((await server.api(`/api/v1/${SETTINGS}`)).body.settings, changed);
    exportFiles(site.configFile, site.path("again"), true);
    assert.match(read("again/azimuth.yaml"), /^# azimuth export: .*allowTransfer/s);
  });

  await t.test(
    "the files from before the export keep all changes, after a restart too",
    async () => {
      await server.stop();
      for (const [name, text] of before) site.write(name, text);
      server = await startTestDaemon(site);
      await reload();
      await send("zones/api.example/records/api.example/TXT", "PUT", { data: ["back"] });
      assert.deepEqual(await answers(), expected);
      const { body } = await server.api(`/api/v1/${SETTINGS}`);
      assert.deepEqual([body.origin, body.settings], ["api", changed]);
    },
  );

  await t.test(
    "an edit of the files from before the export keeps its zones, after a restart too",
    async () => {
      exportFiles(site.configFile, site.folder, true);
      await reload();
      await exportWhenMerged(site.configFile, site.path("again"), true);
      const exported = read("azimuth.yaml");
      site.replace("azimuth.yaml", `${new Map(before).get("azimuth.yaml")}# edited\n`);
      const isRefused = async () =>
        /CONFIG_EXPORT_LINE_LOST.*: zone api\.example.*name api\.example/.test(
          (await server.api("/api/v1/status")).text,
        );
      await until("the edit is refused", isRefused);
      const { error } = await exportWhenMerged(site.configFile, site.path("again"), true);
      assert.match(error, /has refused .*azimuth\.yaml/);
      const { faults } = await checkConfig(site.configFile);
      assert.ok(faults.some(({ detail }) => detail.includes("lacks its first line")));
      await server.stop();
      rmSync(site.path(`state/${SAVED_TABLE_NAME}`));
      server = await startTestDaemon(site);
      assert.deepEqual(await answers(), expected);
      assert.ok(await isRefused());
      site.replace("azimuth.yaml", exported);
      await reload();
    },
  );

  await t.test("an exported zone can be deleted, and made again", async () => {
    const deleted = await server.api("/api/v1/zones/api.example", "DELETE");
    assert.ok(deleted.status < 300, deleted.text);
    const reloaded = await server.api("/api/v1/reload", "POST");
    assert.match(reloaded.text, /api\.example\.: its file and settings are ignored/);
    assert.deepEqual(await ask(server.v4, "api.example", "NS"), []);
    exportFiles(site.configFile, site.path("again"), true);
    assert.doesNotMatch(read("again/azimuth.yaml"), /api\.example/);
    await send("zones", "POST", { zone: "api.example", nameservers: ["new.example.com."] });
    assert.deepEqual(await ask(server.v4, "api.example", "NS"), ["new.example.com."]);
    assert.deepEqual(await ask(server.v4, "api.example", "MX"), []);
    assert.match((await server.api("/api/v1/reload", "POST")).text, /the zone is managed by API/);
  });
});

longTest(
  "a suspended change survives an export, and is served when the files allow it again",
  async (t) => {
    const endpoint = (last: number) => ({ pop: "fra", v4: `192.0.2.${last}` });
    const sections = (policies: object) => ({
      pops: { fra: { latitude: 50, longitude: 8 } },
      maps: { world: { default: "EU" } },
      pools: { edge: { endpoints: { a: endpoint(1) } }, old: { endpoints: { a: endpoint(2) } } },
      policies: { web: { pool: "edge" }, ...policies },
      zones: { "example.org": { file: "zone", steer: { www: "web" } } },
    });
    const site = createSite(t, sections({}));
    site.write("zone", zoneText(1));
    const { api, v4 } = await startTestDaemon(site);
    const changes = [
      { kind: "pools", id: "old", delete: true },
      { kind: "endpoints", id: "edge/a", set: { v4: "192.0.2.3" } },
    ];
    assert.equal((await api("/api/v1/resources", "POST", { changes })).status, 200);
    const reload = async (text: string) => {
      site.replace("azimuth.yaml", text);
      assert.equal((await api("/api/v1/reload", "POST")).status, 200);
      return (await api("/readyz")).body.warnings.join("\n");
    };
    site.configure(sections({ other: { pool: "old" } }));
    const suspended = /the change of pool old by API is not served/;
    assert.match(await reload(readFileSync(site.configFile, "utf8")), suspended);
    const report = await exportWhenMerged(site.configFile, site.path("out"), false);
    assert.match(report.warnings.join(), suspended);
    const exported = readFileSync(report.config, "utf8");
    assert.match(await reload(exported), suspended);
    assert.doesNotMatch(await reload(exported.replace("pool: old", "pool: edge")), suspended);
    assert.equal((await api("/api/v1/resources/pools/old")).status, 404);
    assert.equal((await api("/api/v1/resources/pools/edge")).status, 200);
    assert.deepEqual(await ask(v4, "www.example.org"), ["192.0.2.3"]);
  },
);
