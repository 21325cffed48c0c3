// SPDX-License-Identifier: Apache-2.0
/** With default settings, nothing is lost without an order, and a removed zone can be brought back. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import {
  assertUnharmed,
  keepAsking,
  startLimitedServer,
} from "../../support/memory/limited-server.ts";
import {
  dynamicContent,
  poolOf,
  remove,
  replace,
} from "../../support/migration/powerdns-client.ts";
import { runVerb, runVerbAt } from "../../support/verbs.ts";
import { dynamicZone, UPDATE_SECRET } from "../../support/zones/dynamic-zone.ts";

const RECORDS = [
  "@ MX 10 mail",
  '@ TXT "v=spf1 mx -all"',
  '@ CAA 0 issue "ca.example"',
  "mail A 192.0.2.25",
  "www A 192.0.2.1",
  "www TXT note",
  '_dmarc TXT "v=DMARC1; p=reject"',
  "_sip._tcp SRV 0 0 5060 mail",
  "_acme-challenge TXT proof",
];
/** 2.4 MB in few records: more than a ring of the history takes. */
const LARGE = Array.from({ length: 600 }, (_, i) => `t${i} TXT${` ${"x".repeat(250)}`.repeat(16)}`);
const SHOP = { file: "zone", allowUpdate: [{ key: "k1" }], allowTransfer: ["127.0.0.1"] };
const PDNS = "/api/v1/servers/localhost/zones";

const sections = (shop = {}) => ({
  node: { watch: false, requireForce: undefined },
  keys: { k1: { secret: UPDATE_SECRET } },
  pops: { fra: { latitude: 50, longitude: 8 } },
  pools: { web: { endpoints: { f1: { pop: "fra", v4: "198.51.100.1" } } } },
  maps: { world: { default: "EU" } },
  policies: { near: { pool: "web" } },
  zones: { "shop.example": { ...SHOP, ...shop } },
});

const runnerAt =
  (site: Site, ...more: string[]) =>
  async (words: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words.split(" "), ...more);
    assert.equal(code, expected, `${words}: ${out}${err}`);
    return out + err;
  };

/** Moves a zone of the API into the files, and adds these lines to its file. */
async function moveIntoFiles(site: Site, zone: string, ...lines: string[]): Promise<void> {
  await runnerAt(site)("export exported --force");
  const file = `exported-zones/${zone}.zone`;
  site.write(file, `${readFileSync(site.path(`exported/${file}`))}\n${lines.join("\n")}\n`);
  site.replace("azimuth.yaml", readFileSync(site.path("exported/azimuth.yaml")));
  await runnerAt(site)("reload");
}

test("nothing is lost without an order", async (t) => {
  const site = createSite(t, sections());
  site.write("zone", zoneText(1, ...RECORDS));
  site.write("large", zoneText(1, "www A 192.0.2.1", ...LARGE));
  let server = await startTestDaemon(site);
  const run = runnerAt(site);
  const dig = async (name: string, type = "A") => (await ask(server.v4, name, type)).join();
  const readRecords = async (zone: string) =>
    (await run(`zone dump ${zone}`))
      .split("\n")
      .filter((line) => !/\sSOA\s/.test(line))
      .sort();

  await t.test("the end of a service or a protection needs force", async () => {
    for (const [words, harm] of [
      ["remove shop.example @ MX", /mail no longer reaches/],
      ["remove shop.example @ TXT", /SPF/],
      ["set shop.example @ TXT verification", /SPF/],
      ["remove shop.example @ CAA", /certificates/],
      ["remove shop.example _sip._tcp SRV", /no records are left/],
      ["remove shop.example _dmarc TXT", /no records are left/],
      ["remove shop.example www A", /no IPv4 address/],
    ] as const)
      assert.match(await run(`record ${words}`, 1), harm);

    const path = "/api/v1/zones/shop.example/records/shop.example/MX";
    assert.equal((await server.api(path, "DELETE")).status, 422);
    assert.match(await dig("shop.example.", "MX"), /mail/);
    assert.equal((await server.api(`${path}?force=true`, "DELETE")).status, 200);
    await run("undo --yes");
  });

  await t.test("a routine change needs no force, and asks nothing at a terminal", async () => {
    const terminal = { errIsTerminal: true, ask: async () => assert.fail("it asks") };
    for (const words of [
      "set shop.example www A 192.0.2.2",
      "add shop.example @ TXT verification",
      "remove shop.example @ TXT verification",
      "remove shop.example www TXT",
      "remove shop.example _acme-challenge TXT",
      // This one gets a warning.
      "set shop.example new CNAME missing.shop.example.",
    ]) {
      const { code, err } = await runVerbAt(site, terminal, ["record", ...words.split(" ")]);
      assert.equal(code, 0, words + err);
    }
  });

  await t.test("no way of steering a name ends the transfers as a side effect", async () => {
    const advice = /transferSteered: flatten/;
    assert.match(await run("steer add app.shop.example 192.0.2.9@FRA --yes", 1), advice);

    const content = dynamicContent("A", { all: poolOf("192.0.2.9") }, [{ pool: "all" }]);
    const rrsets = [replace("app.shop.example.", "LUA", content)];
    assert.match((await server.api(`${PDNS}/shop.example.`, "PATCH", { rrsets })).text, advice);

    site.configure(sections({ steer: { app: "near" } }));
    for (const verb of ["reload", "check"])
      assert.match(await run(verb, 1), /CONFIG_ENDS_TRANSFERS/);
    await server.stop();
    server = await startTestDaemon(site);
    assert.match(await run("reload", 1), /CONFIG_ENDS_TRANSFERS/);
    assert.equal(await dig("app.shop.example."), "");

    site.configure(sections({ steer: { app: "near" }, transferSteered: "flatten" }));
    await run("reload");
    assert.equal(await dig("app.shop.example."), "198.51.100.1");
  });

  await t.test("a deletion by UPDATE, PowerDNS or file is an order", async () => {
    assert.equal(await dynamicZone(server.v4, "shop").update("www 0 ANY A"), 0);
    const rrsets = [remove("shop.example.", "MX")];
    assert.equal((await server.api(`${PDNS}/shop.example.`, "PATCH", { rrsets })).status, 204);
    assert.equal((await dig("www.shop.example.")) + (await dig("shop.example.", "MX")), "");
    await run("undo --yes");
    await run("undo --yes");
    assert.equal(await dig("www.shop.example."), "192.0.2.2");

    site.write("zone", zoneText(100, ...RECORDS.map((line) => line.replace("v=spf1", "typo"))));
    assert.match(await run("reload"), /without the SPF record/);
  });

  await run("zone add large.example --file large");
  const before = await readRecords("large.example");

  await t.test("a large zone returns, however it was removed", async () => {
    const demotion = "zone set large.example --primaries 127.0.0.1:9";
    for (const words of ["zone remove large.example", demotion]) await run(words, 1);

    for (const takeAway of [
      () => run("zone remove large.example --force"),
      () => run(`${demotion} --force`),
      () => server.api(`${PDNS}/large.example.`, "DELETE"),
      () => run("zone import large.example zone --force"),
    ]) {
      await takeAway();
      assert.equal(await dig("t1.large.example.", "TXT"), "");
      await run("undo --yes");
      assert.deepEqual(await readRecords("large.example"), before);
    }
  });

  await t.test("so does one that was exported, with its keys", async () => {
    await moveIntoFiles(site, "large.example");
    await run("zone set large.example --dnssec on");
    const keys = await until("it is signed", () => dig("large.example.", "DNSKEY"));

    await run("zone remove large.example --force");
    await run("undo --yes");
    assert.equal(await until("it is signed", () => dig("large.example.", "DNSKEY")), keys);
    assert.match(await run("record get large.example t599 TXT"), /xxx/);
    assert.equal(await dig("www.large.example."), "192.0.2.1");
  });
});

longTest("in a cluster, apply needs force, and any voter brings a large zone back", async (t) => {
  const names = ["one", "two"];
  const more = () => ["requireForce: true"];
  const { site, cluster, verb, apply } = await createRecordCluster(t, { names, more }, []);
  for (const name of names) cluster.start(name);
  await cluster.until("one", isWhole);
  await apply("one", 1, "@ MX 10 mail.invalid.");

  site.write("zone", zoneText(2));
  const refused = await verb("one", "apply", "azimuth.yaml", "--yes");
  assert.match(`${refused.code} ${refused.err}`, /^1 .*without an MX/s);

  const [one, two] = names.map((name) => runnerAt(site, "-c", cluster.config(name)));
  site.write("large", zoneText(1, ...LARGE));
  await one("zone add large.example --file large");
  await one("zone remove large.example --force");
  await two("undo --yes");
  for (const run of [one, two]) assert.match(await run("record get large.example t599 TXT"), /xxx/);
});

longTest("a zone of 300,000 names returns within 512 MiB", { skip: lacksCgroups() }, async (t) => {
  const server = await startLimitedServer(t, 512);
  const run = runnerAt(server.site);
  const countLost = await keepAsking(server);
  await run("zone add large.example --nameservers ns.invalid");
  const lines = [..."abcde"].map(
    (letter) => `$GENERATE 1-60000 ${letter}$.large.example. 60 A 192.0.2.1`,
  );
  await moveIntoFiles(server.site, "large.example", ...lines);

  // The records come from the file at first, and then from the store.
  for (let i = 0; i < 2; i += 1) {
    assert.ok(await server.isServed("e60000.large.example."));
    await run("zone remove large.example --force");
    assert.ok(!(await server.isServed("e60000.large.example.")));
    await run("undo --yes");
  }
  assert.ok(await server.isServed("e60000.large.example."));
  assert.equal(await countLost(), 0);
  assertUnharmed(server.process.stderr(), server.cgroup);
});
