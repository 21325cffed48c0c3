// SPDX-License-Identifier: Apache-2.0
/** A real PowerDNS on SQLite: it is the reference for the statuses of the API, and is imported. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { createSite, runAzimuth, startTestDaemon, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { sameAnswers } from "../../support/migration/imported.ts";
import { skipPowerDns, startPowerDns } from "../../support/migration/powerdns.ts";
import {
  type Ask,
  clientOf,
  dynamicContent,
  KEY,
  poolOf,
  replace,
  rrsetsOf,
} from "../../support/migration/powerdns-client.ts";
import { refusedHere, requests, sendAll } from "../../support/migration/powerdns-requests.ts";
import { clientScenes } from "../../support/migration/powerdns-scenes.ts";

const skip = skipPowerDns();

test("the same requests give the same statuses and records", { skip }, async (t) => {
  const site = createSite(t, { zones: {} });
  const theirs = await startPowerDns(site);
  const server = await startTestDaemon(site);
  const ours = clientOf(server.daemon.api[0]!);
  const results = [];
  for (const pdns of [theirs.ask, ours]) {
    await sendAll(pdns, requests);
    const { rrsets: _, ...zone } = (await pdns("GET /zones/list.test.")).body;
    const rrsets = [...(await rrsetsOf(pdns, "list.test.")).values()].map((one) => {
      const contents = one.records.map(({ content }) => content.toLowerCase()).sort();
      const text = one.type === "SOA" ? contents[0]!.replace(/ \d+/, "") : contents;
      return `${one.name} ${one.ttl} ${one.type} ${text} ; ${one.comments.map((c) => c.content)}`;
    });
    results.push({
      ...zone,
      serial: 0,
      edited_serial: 0,
      notified_serial: 0,
      rrsets: rrsets.sort(),
    });
  }
  assert.deepEqual(results[1], results[0]);
  await sendAll(theirs.ask, refusedHere);
  const dns = { ...server.v4, port: theirs.port };
  for (const [name, scene] of Object.entries(clientScenes)) {
    await t.test(`PowerDNS takes the requests of ${name}`, () => scene(theirs.ask, dns));
  }
});

test("an import serves what PowerDNS serves, and reports the rest", { skip }, async (t) => {
  const site = createSite(t, {});
  const theirs = await startPowerDns(site, {
    "dnssec-key-cache-ttl": "0",
    "enable-lua-records": "yes",
  });
  const dynamic = dynamicContent("A", { lab: poolOf("192.0.2.5"), rest: poolOf("192.0.2.6") }, [
    { pool: "lab", subnets: ["81.0.0.0/8"] },
    { pool: "rest" },
  ]);
  const rrsets = [
    replace("a.test.", "MX", "10 mail.a.test."),
    replace("a.test.", "TXT", '"v=spf1\\; -all"', `"${"k".repeat(400)}"`),
    replace("mail.a.test.", "A", "192.0.2.1", "192.0.2.2"),
    replace("*.a.test.", "CNAME", "mail.a.test."),
    { ...replace("off.b.a.test.", "A"), records: [{ content: "192.0.2.3", disabled: true }] },
    replace("alias.b.a.test.", "ALIAS", "mail.a.test."),
    replace("lua.b.a.test.", "LUA", "A \"pickrandom({'192.0.2.4'})\""),
    replace("geo.b.a.test.", "LUA", dynamic),
  ];
  const zone = { kind: "Native", nameservers: ["ns1.example.net."] };
  await sendAll(theirs.ask, [
    [201, "POST /tsigkeys", { name: "xfr", algorithm: "hmac-sha256" }],
    [201, "POST /zones", { ...zone, name: "a.test.", rrsets, master_tsig_key_ids: ["xfr."] }],
    [201, "POST /zones", { ...zone, name: "0/25.2.0.192.in-addr.arpa." }],
    [201, "POST /zones", { ...zone, name: "signed.test.", dnssec: true }],
    [201, "POST /zones", { name: "copy.test.", kind: "Slave", masters: ["127.0.0.1:1"] }],
    [201, "POST /zones", { ...zone, name: "out.test.", kind: "Producer" }],
    [201, "POST /zones", { ...zone, name: "listed.test.", kind: "Master", catalog: "out.test." }],
    [201, "POST /zones", { name: "in.test.", kind: "Consumer", masters: ["127.0.0.1:1"] }],
    [200, "PUT /zones/a.test./metadata/ALLOW-AXFR-FROM", { metadata: ["192.0.2.0/24"] }],
  ]);
  site.write("key", `${KEY}\n`);
  const done = runAzimuth(site, [
    "import",
    "powerdns",
    theirs.url,
    "--key-file",
    "key",
    "--accept-differences",
  ]);
  assert.equal(await done.ended, 0, done.stderr());
  for (const note of [/off\.b.* disabled/, /signed.test: it is signed/]) {
    assert.match(done.stderr(), note);
  }
  const { node, ...sections } = parse(done.stdout());
  assert.deepEqual(node.listen, [`127.0.0.1:${theirs.port}`]);
  assert.equal(sections.keys.xfr.secret, (await theirs.ask("GET /tsigkeys/xfr.")).body.key);
  const allowed = ["127.0.0.0/8", "::1", "192.0.2.0/24", { key: "xfr" }];
  assert.deepEqual(sections.zones["a.test"].allowTransfer, allowed);
  assert.deepEqual(sections.remotes[sections.zones["copy.test"].primaries[0]].addresses, [
    "127.0.0.1:1",
  ]);
  assert.match(
    readFileSync(site.path(sections.zones["a.test"].file), "utf8"),
    /left out: .*192\.0\.2\.3/,
  );

  site.configure(sections);
  const command = /azimuth (dnssec import .*)/.exec(done.stderr())![1]!.split(" ");
  assert.equal(await runAzimuth(site, command).ended, 0);
  const server = await startTestDaemon(site);
  await until("the zone is served", async () => (await ask(server.v4, "a.test", "SOA")).length > 0);
  const names = [
    "a.test.",
    "mail.a.test.",
    "x.a.test.",
    "lua.b.a.test.",
    "0/25.2.0.192.in-addr.arpa.",
  ];
  await sameAnswers(server.v4, theirs.port, names, [Type.SOA, Type.NS, Type.A, Type.MX, Type.TXT]);
  await sameAnswers(server.v4, theirs.port, ["signed.test."], [Type.NS, Type.DNSKEY]);
  assert.deepEqual(await ask(server.v4, "geo.b.a.test", "A", "81.0.0.0/24"), ["192.0.2.5"]);
  assert.deepEqual(await ask(server.v4, "alias.b.a.test"), ["192.0.2.1", "192.0.2.2"]);
  // The next run of octoDNS sends the dynamic record again, and from then on reads it back.
  const ours = clientOf(server.daemon.api[0]!);
  await sendAll(ours, [[204, "PATCH /zones/a.test.", { rrsets: rrsets.slice(-1) }]]);
  assert.ok((await rrsetsOf(ours, "a.test.")).has("geo.b.a.test. LUA"));
  await until("the catalog lists its member", async () =>
    (await ours("GET /zones/out.test.")).text.includes("listed.test."),
  );
  const kindOf = async (name: string) => (await ours(`GET /zones/${name}`)).body.kind;
  assert.deepEqual([await kindOf("out.test."), await kindOf("in.test.")], ["Producer", "Consumer"]);
  await t.test("zones imported into a server can still be managed by PowerDNS clients", (t) =>
    copyInto(t, theirs),
  );
});

/** Imports a running PowerDNS into a server, and checks the copy and repeated imports. */
async function copyInto(t: TestContext, theirs: Awaited<ReturnType<typeof startPowerDns>>) {
  const site = createSite(t, { zones: {}, signing: { "from-powerdns": { imported: true } } });
  const ZONE = "/zones/a.test.";
  const comments = [{ account: "ops", content: "ours", modified_at: 5 }];
  await sendAll(theirs.ask, [
    [204, `PUT ${ZONE}`, { account: "ops" }],
    // Its first addresses would raise the serial.
    [204, `PATCH ${ZONE}`, { rrsets: [replace("alias.b.a.test.", "ALIAS")] }],
    [
      204,
      `PATCH ${ZONE}`,
      { rrsets: [{ ...replace("c.a.test.", "A", "192.0.2.9", "192.0.2.10"), comments }] },
    ],
  ]);
  site.write("key", KEY);
  const server = await startTestDaemon(site);
  const ours = clientOf(server.daemon.api[0]!);
  const args = ["import", "powerdns", theirs.url, "--key-file", "key", "--into", site.configFile];
  const done = runAzimuth(site, args);
  assert.deepEqual(
    [await done.ended, done.stdout()],
    [1, "Zones copied: 5, not copied: 2\n"],
    done.stderr(),
  );
  assert.match(done.stderr(), /lua\.b.* left out.*runs no Lua/);
  const again = runAzimuth(site, args);
  assert.deepEqual([await again.ended, again.stdout()], [1, "Zones copied: 0, not copied: 2\n"]);
  assert.match(again.stderr(), /lua\.b.* left out.*runs no Lua/);
  assert.doesNotMatch(again.stderr(), /zone a\.test: its serial/);
  const read = async (pdns: Ask) => {
    const rrsets = new Map(await rrsetsOf(pdns, "a.test."));
    rrsets.delete("lua.b.a.test. LUA");
    const allowed = (await pdns(`GET ${ZONE}/metadata/ALLOW-AXFR-FROM`)).body;
    return { ...(await pdns(`GET ${ZONE}`)).body, rrsets, allowed };
  };
  assert.deepEqual(await read(ours), await read(theirs.ask));
  assert.deepEqual(await ask(server.v4, "geo.b.a.test"), ["192.0.2.6"]);
  await sendAll(ours, [[204, `PATCH ${ZONE}`, { rrsets: [replace("geo.b.a.test.", "LUA")] }]]);
  assert.ok(!(await ask(server.v4, "geo.b.a.test")).includes("192.0.2.6"));
  const later = runAzimuth(site, args);
  await later.ended;
  assert.match(later.stderr(), /zone a\.test: its serial is \d+ in PowerDNS and \d+ in Azimuth/);
  await sendAll(ours, [[204, `DELETE ${ZONE}`]]);

  assert.deepEqual(await ask(server.v4, "signed.test", "SOA"), []);
  const command = /azimuth (dnssec import .*)/.exec(done.stderr())![1]!.split(" ");
  const keys = runAzimuth(site, command);
  assert.equal(await keys.ended, 0, keys.stderr());
  await until("it is signed", async () => (await ask(server.v4, "signed.test", "SOA")).length > 0);
  await sameAnswers(server.v4, theirs.port, ["signed.test."], [Type.NS, Type.DNSKEY]);
}
