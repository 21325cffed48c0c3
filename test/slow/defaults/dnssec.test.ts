// SPDX-License-Identifier: Apache-2.0
/** With default settings, nothing that a server does makes a signed zone bogus. BIND's `delv` is the judge. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { noSigner, signZone } from "../../support/dnssec/sign.ts";
import { run } from "../../support/dnssec/signed-site.ts";
import { askSigned } from "../../support/dnssec/validate.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const WWW = "www A 192.0.2.1";

test("signed zones stay valid", { skip: noSigner }, async (t) => {
  const zones: Record<string, object> = {
    "example.org": { file: "parent", dnssec: "on" },
    "file.example.org": { file: "zone" },
    "signed.example.org": { file: "zone", dnssec: "on" },
    "example.net": { file: "zone" },
    "kid.example.net": { file: "zone" },
    "foreign.test": { file: "foreign" },
    "catalog.test": { file: "catalog", catalog: { members: { primaries: ["silent"] } } },
  };
  const silent = `127.0.0.1:${await freePort()}`;
  const sections = {
    node: { watch: false, requireForce: true },
    remotes: { silent: { addresses: [silent] } },
    signing: { far: { parents: [silent] } },
    zones,
  };
  const site = createSite(t, sections);
  const signForeign = (serial: number, ...times: string[]) =>
    signZone(site.path("bind"), "foreign.test.", zoneText(serial, WWW), { nsec3: false }, times)
      .text;
  site.write("parent", zoneText(1));
  site.write("zone", zoneText(1, WWW));
  site.write("foreign", signForeign(1));
  site.write("catalog", zoneText(1, 'version TXT "2"', "one.zones PTR member.example.org."));
  const { v4, api } = await startTestDaemon(site);

  const verb = async (line: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "));
    assert.equal(code, expected, `${line}: ${out}${err}`);
    return out + err;
  };
  const configure = (more: object) => site.configure({ ...sections, zones: { ...zones, ...more } });
  const rcodeOf = async (name: string) => (await askSigned(v4, name, "SOA")).rcode;
  const delegationOf = async (parent: string, label: string) =>
    new RegExp(`^${label}\\.${parent}\\.\\s.*\\sNS\\s+(\\S+)`, "m").exec(
      await verb(`zone dump ${parent}`),
    )?.[1];
  const assertAccepted = async (parent: string, label: string): Promise<void> => {
    const [key] = await ask(v4, parent, "DNSKEY");
    const anchor = `${parent}. static-key ${key!.replace(/\S+$/, '"$&"')};`;
    site.write("anchor", `trust-anchors { ${anchor} };\n`);
    const words = ["@127.0.0.1", "-p", `${v4.port}`, "-a", site.path("anchor"), `+root=${parent}`];
    const { stdout, stderr } = await run("delv", [...words, `www.${label}.${parent}`]);
    assert.match(stdout, /192\.0\.2\.1/, stderr);
  };

  await t.test("children of the files and of catalogs get a delegation", async () => {
    for (const label of ["file", "signed", "member"])
      await until(`${label} is delegated`, () => delegationOf("example.org", label));
    await assertAccepted("example.org", "file");
    await assertAccepted("example.org", "signed");
    assert.doesNotMatch(await verb("check"), /DNSSEC_/);
  });

  await t.test("a child by command is delegated at once, and until it is removed", async () => {
    assert.doesNotMatch(await verb("zone add eu.example.org --file zone"), /warning/);
    assert.equal(await delegationOf("example.org", "eu"), "ns1.example.org.");
    await assertAccepted("example.org", "eu");
    await verb("zone remove eu.example.org --force");
    await until("it is gone", async () => (await rcodeOf("eu.example.org")) === "NXDOMAIN");
  });

  await t.test("delegations follow the parent's servers, unless they were changed", async () => {
    await verb("record set example.org file NS own.invalid. --force");
    await verb("record set example.org @ NS new.invalid. --force");
    await until(
      "it follows",
      async () => (await delegationOf("example.org", "signed")) === "new.invalid.",
    );
    assert.equal(await delegationOf("example.org", "file"), "own.invalid.");
  });

  await t.test("a parent that is signed later delegates its child", async () => {
    zones["example.net"] = { file: "zone", dnssec: "on" };
    configure({});
    await verb("reload");
    await until("it is delegated", () => delegationOf("example.net", "kid"));
    await assertAccepted("example.net", "kid");
  });

  await t.test("a child that cannot be delegated is refused", async () => {
    assert.match(await verb("zone add kid.foreign.test --file zone", 1), /signed elsewhere/);
    const settings = { allowQuery: ["10.0.0.0/8"] };
    const added = await api("/api/v1/zones", "POST", {
      zone: "corp.example.org",
      text: zoneText(1),
      settings,
    });
    assert.match(added.text, /name of a private zone/);
    assert.equal(await rcodeOf("corp.example.org"), "NXDOMAIN");
  });

  await t.test("secondaries stop answering before their signatures expire", async () => {
    assert.match(`${await ask(v4, "example.org", "SOA")}`, / 7200 1800 864000 300$/);
    await verb("zone add new.test --nameservers ns.invalid");
    assert.match(`${await ask(v4, "new.test", "SOA")}`, / 14400 3600 604800 300$/);
  });

  await t.test("a file that validators would reject replaces no valid version", async () => {
    const serial = async () => (await askSigned(v4, "foreign.test", "SOA")).answers[0].data.serial;
    const good = signForeign(2);
    const files = [
      [signForeign(2, "-s", "20200101000000", "-e", "20200201000000"), /ended 2020/],
      [good.replace(/^www\S+\s.*RRSIG\s+A .*\n/m, ""), /has no RRSIG/],
      [good.replace(/^ns1\S+\s.*\sNSEC\s.*\n/gm, ""), /has no NSEC/],
      [zoneText(2, WWW), /is not signed/],
    ] as const;
    for (const [text, cause] of files) {
      site.write("foreign", text);
      const output = await verb("reload", 1);
      assert.match(/error ZONE_BOGUS .*/s.exec(output)?.[0] ?? output, cause);
      assert.equal(await serial(), 1);
    }

    site.write("foreign", good);
    await verb("reload");
    assert.equal(await serial(), 2);
    site.write("foreign", zoneText(3, WWW));
    await verb("reload", 1);
    zones["foreign.test"] = { file: "foreign", dnssec: "off" };
    configure({});
    await verb("reload");
    assert.equal(await serial(), 3);
  });

  await t.test("a new zone is not served unsigned while its parent has a DS", async () => {
    await verb("record set example.net lost NS ns1.example.net.");
    await api("/api/v1/zones/example.net/records/lost.example.net/DS", "PUT", {
      data: [`1 13 2 ${"AB".repeat(32)}`],
    });
    assert.match(await verb("zone add lost.example.net --file zone", 1), /its parent has a DS/);
    await verb("zone add lost.example.net --file zone --dnssec on", 1);
    assert.equal(await rcodeOf("www.lost.example.net"), "SERVFAIL");
  });

  await t.test("a silent parent delays the first keys until it is confirmed", async () => {
    assert.match(await verb("zone add far.test --file zone --dnssec far", 1), /confirm no-ds/);
    assert.equal(await rcodeOf("far.test"), "SERVFAIL");
    await verb("dnssec confirm no-ds far.test");
    await until("it is signed", async () => (await ask(v4, "far.test", "DNSKEY")).length === 1);
  });
});
