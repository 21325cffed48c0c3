// SPDX-License-Identifier: Apache-2.0
/** Exports of providers into new and existing zones, by command and by API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";
import { EXPORTS, route53List, route53Set, shortRecords } from "../../support/migration/exports.ts";
import { runVerb } from "../../support/verbs.ts";

const ZONE = "/api/v1/zones/a.test";
const list = (sets: Record<string, string>): string =>
  route53List(
    ...Object.entries(sets).map(([name, address]) => route53Set(`${name}.`, "A", address)),
  );

test("zones are imported, and imported again", async (t) => {
  const tokens = tokensOf({ web: [{ zones: ["a.test"], names: ["www"] }] });
  const site = createSite(t, {
    node: { apiAccess: { tokens }, requireForce: true },
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80" } } } },
    maps: { world: { default: "EU" } },
    policies: { near: { pool: "web" } },
    zones: { "file.test": { file: "file" } },
  });
  site.write("file", zoneText(1, "old A 192.0.2.1"));
  const server = await startTestDaemon(site);
  const run = async (line: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "), "--socket", site.socket);
    assert.equal(code, expected, `${line}: ${out}${err}`);
    return out + err;
  };
  const again = (sets: Record<string, string>, flags = "", expected = 0): Promise<string> => {
    site.write("export", list(sets));
    return run(`zone import a.test export ${flags}`.trim(), expected);
  };
  const serial = async () => (await server.api(ZONE)).body.serial;
  const address = (name: string) => ask(server.v4, `${name}.a.test`);

  await t.test("command and API give the same records and notes for each format", async () => {
    for (const { format, text, records } of Object.values(EXPORTS)) {
      const { body } = await server.api("/api/v1/zones?dryRun=true", "POST", {
        zone: "a.test",
        text,
        acceptDifferences: true,
      });
      assert.deepEqual(
        [body.imported.format, shortRecords(body.contents.lines)],
        [format, records.toSorted()],
      );
      site.write("export", text);
      const printed = await run("zone add a.test --file export --dry-run --accept-differences");
      for (const line of [
        `Format: ${format}`,
        ...body.imported.notes.flatMap((one) => [one.reason, ...one.records]),
      ])
        assert.ok(printed.includes(line), `${line} in ${printed}`);
    }
  });

  await t.test("a truncated export changes nothing", async () => {
    site.write("export", EXPORTS.route53.text.slice(0, 500));
    assert.equal(
      await run("zone add a.test --file export", 1),
      "azimuth: The file is JSON that is truncated or damaged.\n",
    );
    assert.match(await again({}, "", 1), /There is no zone a\.test/);
  });

  const first = { www: "192.0.2.1", old: "192.0.2.2", shop: "192.0.2.3" };
  await t.test(
    "a new zone gets its own name servers, and the same file changes nothing",
    async () => {
      site.write("export", list(first));
      await run("zone add a.test --file export --nameservers ns.a.test");
      await run("record set a.test ns A 192.0.2.53");
      assert.match(
        await again(first),
        /keeps its own SOA.*Kept.*ns\.a\.test\. A\n.*already has these records/s,
      );
      assert.deepEqual([await ask(server.v4, "a.test", "NS"), await serial()], [["ns.a.test."], 8]);
    },
  );

  const second = { www: "192.0.2.9", new: "192.0.2.4", shop: "192.0.2.3" };
  await t.test("the differences are one change, with dry run, review, audit and undo", async () => {
    const dry = await again(second, "--dry-run");
    assert.match(dry, /warning: old\.a\.test\.: no records are left/);
    assert.equal(dry.match(/^[-+] /gm)!.length, 4);
    assert.match(await again(second, "", 1), /use --force/);
    assert.equal(await serial(), 8);
    assert.match(await again(second, "--force"), /served with serial 9/);
    assert.deepEqual([await address("www"), await address("old")], [["192.0.2.9"], []]);
    const { body } = await server.api("/api/v1/audit?limit=1");
    assert.deepEqual([body[0].operation, body[0].status], ["importRecords", 200]);
    await run("undo --yes");
    assert.deepEqual([await address("old"), await address("new")], [["192.0.2.2"], []]);
  });

  await t.test("a token needs rights only for the records that differ", async () => {
    const send = (sets: Record<string, string>) =>
      requesterOf(server, "web")("POST", `${ZONE}/import`, { text: list(sets) });
    assert.equal((await send({ ...first, new: "192.0.2.4" })).status, 403);
    assert.equal((await send({ ...first, www: "192.0.2.7" })).status, 200);
  });

  await t.test("own-parts-stay: an import keeps steered names and active challenges", async () => {
    await run("steer add shop.a.test policy=near --replace --force");
    const value = "x".repeat(43);
    await server.api("/api/v1/acme/present", "POST", { fqdn: "_acme-challenge.a.test", value });
    assert.match(await again(first), /a policy steers these names:\n {2}shop\.a\.test\. A/);
    assert.deepEqual(
      [await address("www"), await address("shop")],
      [["192.0.2.1"], ["192.0.2.80"]],
    );
    assert.equal((await ask(server.v4, "_acme-challenge.a.test", "TXT")).length, 1);
  });

  await t.test("concurrent imports leave the records of exactly one of them", async () => {
    const send = (name: string) =>
      server.api(`${ZONE}/import?force=true`, "POST", { text: list({ [name]: "192.0.2.1" }) });
    const names = ["p", "q", "r"];
    for (const { status, text } of await Promise.all(names.map(send)))
      assert.equal(status, 200, text);
    assert.equal((await Promise.all(names.map(address))).flat().length, 1);
  });

  await t.test("name servers are replaced on request, also in a zone of the files", async () => {
    site.write("export", "new 60 A 192.0.2.5\n");
    await run("zone import file.test export --nameservers n.test --force");
    assert.deepEqual(await ask(server.v4, "file.test", "NS"), ["n.test."]);
    assert.match((await ask(server.v4, "file.test", "SOA"))[0]!, /^n\.test\. \S+ 2 /);
    assert.deepEqual(await ask(server.v4, "old.file.test"), []);
  });

  await t.test("a large signed zone with an ALIAS gets only its differences", async () => {
    const write = (address: string) =>
      site.write("export", `$TTL 60\n@ ALIAS www\nwww A ${address}\n$GENERATE 1-2000 h$ TXT x\n`);
    write("192.0.2.1");
    await run("zone add signed.test --file export --nameservers n.test --dnssec on");
    assert.match(
      await run("zone import signed.test export"),
      /^The zone already has these records/,
    );
    write("192.0.2.2");
    assert.equal(
      (await run("zone import signed.test export --dry-run")).match(/^[-+] /gm)!.length,
      2,
    );
    await run("zone import signed.test export");
    assert.deepEqual(await ask(server.v4, "www.signed.test"), ["192.0.2.2"]);
    assert.deepEqual(await ask(server.v4, "signed.test"), ["192.0.2.2"]);
    assert.notDeepEqual(await ask(server.v4, "signed.test", "DNSKEY"), []);
  });

  await t.test("each reply in a series of changes waits for the ALIAS", async () => {
    // More than are applied without a pause.
    for (let i = 11; i <= 17; i += 1) {
      const data = [`192.0.2.${i}`];
      await server.api("/api/v1/zones/signed.test/records/www.signed.test/A", "PUT", { data });
      assert.deepEqual(await ask(server.v4, "signed.test"), data);
    }
  });

  await t.test("a file without records of the zone does not empty it", async () => {
    site.write("export", "; nothing\n");
    assert.match(await run("zone import a.test export --force", 1), /has no records/);
    site.write("export", list(first));
    assert.match(await run("zone import file.test export --force", 1), /for another zone/);
  });
});
