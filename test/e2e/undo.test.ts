// SPDX-License-Identifier: Apache-2.0
/** The review of changes and their undo, as an operator meets them on one server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { requesterOf, tokensOf } from "../support/limited.ts";
import { runVerb } from "../support/verbs.ts";
import { dynamicZone, UPDATE_SECRET } from "../support/zones/dynamic-zone.ts";

const SHOPS = { file: "zone", allowUpdate: [{ key: "k1" }], allowTransfer: ["127.0.0.1"] };
const tokens = tokensOf({ customer: [{ zones: ["*.shops.example"], manage: true }] });
const sections = (node = {}, zones = {}) => ({
  node: { watch: false, apiAccess: { tokens }, ...node },
  keys: { k1: { secret: UPDATE_SECRET } },
  pops: { fra: { latitude: 50, longitude: 8 } },
  pools: { web: { endpoints: { f1: { pop: "fra", v4: "198.51.100.1" } } } },
  maps: { world: { default: "EU" } },
  policies: { near: { pool: "web" } },
  zones: { "shops.example": SHOPS, ...zones },
});

test("changes are reviewed and can be undone", async (t) => {
  const site = createSite(t, sections());
  site.write(
    "zone",
    zoneText(1, "www A 192.0.2.1", "www AAAA 2001:db8::1", "a.b TXT x", "cut NS ns.invalid."),
  );
  let server = await startTestDaemon(site);
  const run = async (words: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words.split(" "));
    assert.equal(code, expected, out + err);
    return out + err;
  };
  const www = async (name = "www.shops.example.") =>
    [await ask(server.v4, name), await ask(server.v4, name, "AAAA")].flat().join(" ");
  const latest = async () => JSON.parse(await run("changes --json"))[0];
  const FIRST = await www();

  await t.test("a drain is listed, and undo names its command", async () => {
    await run("drain fra --force --reason works");
    assert.match(
      await run("changes"),
      /forced:pop:fra .* drained pop:fra: works +azimuth undrain pop:fra\n/,
    );
    assert.match(await run("undo --yes", 1), /Take it back with `azimuth undrain pop:fra`/);
    await run("undrain pop:fra");
  });

  await t.test("undos go back step by step, also over a restart", async () => {
    assert.match(await run("undo --yes", 1), /nothing to undo/);
    assert.equal(await dynamicZone(server.v4, "shops").update("www 60 A 192.0.2.2"), 0);
    assert.match(
      await run("record remove shops.example www AAAA"),
      /warning: www.* no IPv6 address/,
    );
    assert.match(await run("audit --json"), /no IPv6 address/);
    assert.match(
      await run("changes"),
      /deleted www.shops.example. AAAA.*\n.*key k1.* changed www.shops.example. A/,
    );
    await server.stop();
    server = await startTestDaemon(site);
    assert.match(
      await run("undo", 1),
      /set www.shops.example. AAAA to 2001:db8::1[\s\S]*use --yes/,
    );
    await run("undo --dry-run");
    assert.doesNotMatch(await www(), /db8/);
    await run("undo --yes");
    assert.match(await www(), /192.0.2.2.*db8/);
    await run("undo --yes");
    assert.equal(await www(), FIRST);
    await run("undo --yes", 1);
  });

  await t.test(
    "later-changes-stay: undo overrides a later change only with --force, and can be undone",
    async () => {
      await run("record set shops.example www A 192.0.2.3");
      const { id } = await latest();
      await run("record set shops.example www A 192.0.2.4");
      assert.match(await run(`undo ${id} --yes`, 1), /later change/);
      await run(`undo ${id} --yes --force`);
      assert.equal(await www(), FIRST);
      await run(`undo ${(await latest()).id} --yes`);
      assert.match(await www(), /^192.0.2.4/);
      for (let i = 0; i < 2; i += 1) await run("undo --yes");
      assert.equal(await www(), FIRST);
    },
  );

  await t.test("changes that share a transaction are undone separately", async () => {
    const zone = dynamicZone(server.v4, "shops");
    const names = ["h1", "h2", "h3", "h4", "h5", "h6"];
    await Promise.all(names.map((name) => zone.update(`${name} 60 A 192.0.2.9`)));
    const { id } = JSON.parse(await run("changes --json")).find(({ summary }) =>
      summary.includes("h4."),
    );
    await run(`undo ${id} --yes`);
    const counts = await Promise.all(names.map(async (name) => (await zone.ask(name)).length));
    assert.deepEqual(counts, [1, 1, 1, 0, 1, 1]);
  });

  await t.test(
    "steering a name shows what is lost, and its undo restores the records",
    async () => {
      const steer = "steer add www.shops.example policy=near --replace";
      assert.match(await run(steer, 1), /no IPv6 address/);
      assert.match(await run(`${steer} --force`), /secondaries are refused[\s\S]*deleted: .*AAAA/);
      await run("endpoint set web/f1 v4=198.51.100.2");
      await run("undo --yes");
      assert.equal(await www(), "198.51.100.1");
      await run("undo --yes");
      assert.equal(await www(), FIRST);
    },
  );

  await t.test("a deleted zone returns with records, settings and steered names", async () => {
    await run("zone add new.example --file zone --allow-transfer 192.0.2.7");
    const created = await latest();
    assert.doesNotMatch(await run("zone set new.example --allow-transfer 192.0.2.0/24"), /warning/);
    assert.match(await run("undo --yes"), /no longer allowed to 192.0.2.0\/24/);
    await run("steer add app.new.example policy=near");
    assert.match(await run("zone remove new.example --json"), /no longer served/);
    await run("undo --yes");
    assert.deepEqual(
      [await www("www.new.example."), await www("app.new.example.")],
      [FIRST, "198.51.100.1"],
    );
    assert.match(await run("zone settings new.example"), /192.0.2.7/);
    assert.match(await run(`undo ${created.id} --yes`, 1), /has changed the zone since/);
    for (let i = 0; i < 2; i += 1) await run("undo --yes");
    await run("zone settings new.example", 1);
  });

  await t.test("comments of the PowerDNS API are undone, and later ones stay", async () => {
    const path = "/api/v1/servers/localhost/zones/shops.example.";
    const ids = [];
    for (const content of ["first note", "second note"]) {
      const rrsets = [
        {
          name: "www.shops.example.",
          type: "A",
          changetype: "REPLACE",
          comments: [{ content, account: "" }],
        },
      ];
      assert.equal((await server.api(path, "PATCH", { rrsets })).status, 204);
      ids.push((await latest()).id);
    }
    assert.match(await run(`undo ${ids[0]} --yes`, 1), /comments/);
    await run("undo --yes");
    assert.match((await server.api(path)).text, /first note/);
  });

  await t.test(
    "undoing the change to a secondary restores the records, and later ones are protected",
    async () => {
      await run("zone add role.example --file zone");
      await run(`zone set role.example --primaries 127.0.0.1:${server.v4.port}`);
      await run("undo --yes");
      const promotion = await latest();
      assert.equal(await www("www.role.example."), FIRST);
      await run("record set role.example new A 192.0.2.8");
      assert.match(await run(`undo ${promotion.id} --yes`, 1), /has changed the zone since/);
    },
  );

  await t.test("a new zone hides names only for a caller that may change them", async () => {
    const request = requesterOf(server, "customer");
    const nameservers = ["ns.invalid."];
    const statuses = [];
    for (const name of ["www", "b", "cut", "free"])
      statuses.push(
        (await request("POST", "/api/v1/zones", { zone: `${name}.shops.example`, nameservers }))
          .status,
      );
    assert.deepEqual(statuses, [403, 403, 201, 201]);
    const zone = { name: "www.shops.example.", kind: "Native", nameservers };
    assert.equal((await request("POST", "/api/v1/servers/localhost/zones", zone)).status, 403);
    assert.equal((await request("POST", "/api/v1/changes/latest/undo")).status, 403);
    assert.equal(await www(), FIRST);
  });

  await t.test("a command and an edit of the file get the same finding", async () => {
    const finding = /a.b.shops.example.: hidden in shops.example. by the new zone b.shops.example./;
    assert.match(await run("zone add b.shops.example --file zone --dry-run"), finding);
    site.configure(sections({}, { "b.shops.example": { file: "zone" } }));
    assert.match(await run("reload"), finding);
    assert.doesNotMatch(await run("reload"), finding);
  });

  await t.test("with requireForce a harmful change is refused", async () => {
    site.configure(sections({ requireForce: true }));
    assert.match(await run("reload"), /b.shops.example.: the zone is no longer served/);
    await run("record set shops.example www A 192.0.2.5");
    for (const words of [
      "record remove shops.example www AAAA",
      "zone remove free.shops.example",
      "steer add app.shops.example policy=near",
      "steer remove app.shops.example",
    ]) {
      assert.match(await run(words, 1), /would remove or break something/);
      assert.match(await run(`${words} --force --json`), /"warnings": \[\s+"/);
    }
  });

  await t.test("a reload names the changes that a file overrides", async () => {
    site.write("zone", zoneText(2, "www A 192.0.2.6", "www AAAA 2001:db8::1"));
    assert.match(await run("reload"), /override .*: www.shops.example. A\n/);
  });
});
