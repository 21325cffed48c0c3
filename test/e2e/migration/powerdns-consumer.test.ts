// SPDX-License-Identifier: Apache-2.0
/** A catalog that is made by API, as the kind Consumer of PowerDNS. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { exportFiles } from "../../../src/features/export/export.ts";
import { createSite, startTestDaemon, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { clientOf, KEY } from "../../support/migration/powerdns-client.ts";
import { sendAll } from "../../support/migration/powerdns-requests.ts";
import { UPDATE_SECRET } from "../../support/zones/dynamic-zone.ts";

const CATALOG = "/zones/list.test.";
const SETTINGS = "/api/v1/zones/list.test/settings";
const NAMESERVERS = ["ns.example.net."];

longTest("a Consumer zone acts as a catalog", async (t) => {
  const keys = { xfr: { secret: UPDATE_SECRET } };
  const zoneDefaults = { allowTransfer: [{ key: "xfr" }] };
  const primary = await startTestDaemon(
    createSite(t, { keys, zoneDefaults, catalogs: { "list.test": {} }, zones: {} }),
  );
  await primary.api("/api/v1/zones", "POST", { zone: "one.test", nameservers: NAMESERVERS });
  const rights = [{ zones: ["list.test"], manage: true }];
  const tokens = {
    tools: { role: "operate", sha256: hash("sha256", KEY) },
    customer: { role: "operate", sha256: hash("sha256", "customer"), rights },
  };
  const node = { apiAccess: { tokens }, watch: false };
  const site = createSite(t, { node, keys, zones: {} });
  let server = await startTestDaemon(site);
  const clientWith = (key: string) => clientOf(server.daemon.api[0]!, key);
  const hasMember = async () => (await clientWith(KEY)("GET /zones/one.test.")).status === 200;
  const servesMember = () =>
    until("the member is served", async () => {
      return (await hasMember()) && (await ask(server.v4, "one.test", "NS")).length > 0;
    });
  const masters = [`127.0.0.1:${primary.v4.port}`];
  const zone = { name: "list.test.", kind: "Consumer", masters, slave_tsig_key_ids: ["xfr."] };

  await t.test("it needs masters, and has no records or signatures of its own", async () => {
    for (const wrong of [{ masters: [] }, { nameservers: NAMESERVERS }, { dnssec: true }]) {
      await sendAll(clientWith(KEY), [[422, "POST /zones", { ...zone, ...wrong }]]);
    }
    const alone = { zone: "list.test", nameservers: NAMESERVERS, settings: { catalog: true } };
    assert.match((await server.api("/api/v1/zones", "POST", alone)).text, /needs primaries/);
  });

  await t.test(
    "it fetches its members with its key, and a limited token cannot create or delete it",
    async () => {
      await sendAll(clientWith("customer"), [[403, "POST /zones", zone]]);
      assert.equal((await clientWith(KEY)("POST /zones", zone)).body.kind, "Consumer");
      await servesMember();
      await sendAll(clientWith("customer"), [
        [403, `PUT ${CATALOG}`, { masters: ["127.0.0.1:1"] }],
        [403, `DELETE ${CATALOG}`],
        [204, `PUT ${CATALOG}`, { account: "customer" }],
      ]);
    },
  );

  await t.test("it has members only while its kind is Consumer, also after a restart", async () => {
    await sendAll(clientWith(KEY), [[204, `PUT ${CATALOG}`, { kind: "Slave" }]]);
    await until("the member is gone", async () => !(await hasMember()));
    await sendAll(clientWith(KEY), [[204, `PUT ${CATALOG}`, { kind: "Consumer" }]]);
    await servesMember();
    await server.stop();
    server = await startTestDaemon(site);
    await servesMember();
  });

  await t.test("it passes changed settings on to its members, also after an export", async () => {
    exportFiles(site.configFile, site.path("out"), false);
    const text = readFileSync(site.path("out/azimuth.yaml"), "utf8");
    assert.equal(parse(text).zones["list.test"].catalog, true);
    site.replace("azimuth.yaml", text);
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
    assert.equal((await server.api(SETTINGS)).body.origin, "file");
    await sendAll(clientWith(KEY), [
      [422, `PUT ${CATALOG}`, { kind: "Slave" }],
      [200, `PUT ${CATALOG}/metadata/ALLOW-AXFR-FROM`, { metadata: ["127.0.0.9"] }],
    ]);
    await until("the member has the rule", async () => {
      return (await server.api("/api/v1/zones/one.test/transfers")).text.includes("127.0.0.9");
    });
  });

  await t.test("an edit that removes its members gets a warning", async () => {
    const text = readFileSync(site.configFile, "utf8");
    site.replace("azimuth.yaml", text.replace(/ *catalog: true\n/, ""));
    assert.match(
      (await server.api("/api/v1/reload", "POST")).text,
      /one\.test\S+ the zone is no longer/,
    );
    site.replace("azimuth.yaml", text);
    await server.api("/api/v1/reload", "POST");
    await servesMember();
  });

  await t.test("deleting it also deletes its members, with a warning", async () => {
    const { text } = await server.api("/api/v1/zones/list.test?dryRun=true", "DELETE");
    assert.match(text, /the zones of this catalog are no longer served: 1/);
    await sendAll(clientWith(KEY), [[204, `DELETE ${CATALOG}`]]);
    await until("the member is gone", async () => !(await hasMember()));
  });
});
