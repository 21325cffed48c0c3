// SPDX-License-Identifier: Apache-2.0
/** Zone data with which other signers have made bogus answers, before real validators. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../support/daemon.ts";
import { run } from "../../support/dnssec/signed-site.ts";
import { quickZone, startSigning } from "../../support/dnssec/signing-server.ts";
import { dsOf } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator } from "../../support/dnssec/validators.ts";
import { isLong } from "../../support/long.ts";

const ZONE = quickZone(
  1,
  // Duplicates, also by case, and several TTLs in one RRset.
  ...["twice MX 1 Mail", "twice MX 1 mail", "twice MX 1 ZZ", "twice MX 1 b"],
  ...["ttls 1 A 192.0.2.1", "ttls 3 A 192.0.2.2"],
  // Names in data that are signed in lower case, and others that are not.
  ...["Mail A 192.0.2.3", "case SRV 1 1 1 Mail", "case HTTPS 1 Mail", "case RP Ab Cd"],
  ...[
    'case NAPTR 1 1 "U" "E2U" "" Mail',
    'case CAA 0 Issue "CA.example"',
    "case TYPE65280 \\# 1 41",
  ],
  // Empty non-terminals beside wildcards.
  ...["*.wild A 192.0.2.4", "_443._tcp.www.wild TXT tlsa", "*.alias CNAME x.wild"],
  ...["a.*.star TXT below", "\\000.odd TXT zero", "a\\.b.odd TXT dot", "\\200.odd TXT high"],
  ...["moved DNAME wild", "far CNAME www.child", "gone CNAME nothing.child"],
  ...["child NS ns1", "plain NS ns1", "away NS a.ns.away", "a.ns.away A 127.0.0.1"],
  ...["deep.er.away NS ns1", "host.later A 192.0.2.5"],
);

const QUESTIONS = [
  ...["twice MX", "ttls A", "mail A", "MAIL CAA", "No._Such.NaMe TXT"],
  ...["SRV", "HTTPS", "RP", "NAPTR", "CAA", "UNKNOWN_65280", "HINFO"].map((type) => `case ${type}`),
  ...["wild A", "wild DS", "www.wild A", "x.www.wild A", "x.wild A", "x.wild CAA", "*.wild A"],
  ...["x.alias A", "x.alias CAA", "x.star A", "b.odd A", "x.moved A", "www.moved A", "moved A"],
  ...["far A", "gone A", "child DS", "www.child A", "plain DS", "away DS", "host.later A"],
].map((line) => line.split(" ") as [string, string]);

for (const dnssec of isLong ? ["own", "hashed"] : ["hashed"]) {
  test(`unusual data validates, with the policy ${dnssec}`, { skip: noValidators }, async (t) => {
    const child = { file: "child", dnssec };
    const zones = {
      "a.test": { file: "zone", dnssec, allowUpdate: [{ key: "editor" }] },
      "child.a.test": child,
      "plain.a.test": { file: "child" },
      "lost.a.test": { file: "child" },
    };
    const secret = "c2VjcmV0".repeat(6);
    const files = { zone: ZONE, child: quickZone(1, "www A 192.0.2.6") };
    const own = await startSigning(t, { zones, keys: { editor: { secret } } }, files);
    const update = async (...lines: string[]) => {
      const head = [`server 127.0.0.1 ${own.server.v4.port}`, "zone a.test"];
      own.site.write("update/text", [...head, ...lines, "send", ""].join("\n"));
      await run("nsupdate", ["-y", `hmac-sha256:editor:${secret}`, own.site.path("update/text")]);
      return own.verified("a.test");
    };
    await own.reaches("child.a.test", "secure");
    await until("the child without NS records is delegated", async () =>
      /^lost\.a\.test\.\s.*\sNS\s/m.test(await own.run("zone dump a.test")),
    );
    const anchor = { zone: "a.test", ds: dsOf("a.test", (await own.keys("a.test"))[0]) };
    const ports = [own.server.v4.port];
    const served = Object.fromEntries(Object.keys(zones).map((apex) => [apex, ports]));
    for (const kind of ["unbound", "named"] as const) {
      const validator = await startValidator(kind, own.site.folder, { zones: served, anchor });
      own.site.atEnd(validator.stop);
      for (const [name, type] of QUESTIONS) {
        const { verdict } = await validator.ask(`${name}.a.test`, type);
        assert.equal(verdict, "secure", `${kind}: ${name} ${type}`);
      }
      assert.equal((await validator.ask("www.plain.a.test", "A")).verdict, "insecure");
      assert.equal((await validator.ask("www.lost.a.test", "A")).verdict, "insecure");
    }
    assert.doesNotMatch(await own.run("check"), /DNSSEC_NO_DELEGATION/);

    await t.test("a referral proves its DS, or that there is none", async () => {
      const proof = async () => {
        const { authorities } = await own.ask("x.away.a.test", "A");
        return [
          ...new Set(authorities.map(({ type, data }) => data.typeCovered ?? `+${type}`)),
        ].sort();
      };
      const denial = dnssec === "own" ? "NSEC" : "NSEC3";
      assert.deepEqual(await proof(), ["+NS", `+${denial}`, denial]);
      await update(`add away.a.test 1 DS 1 13 2 ${"AB".repeat(32)}`);
      assert.deepEqual(await proof(), ["+DS", "+NS", "DS"]);
    });

    await t.test("a new delegation hides the names below it, until it is removed", async () => {
      const isSigned = /^host\.later\S+\s.*RRSIG\s+A /m;
      assert.doesNotMatch(await update("add later.a.test 1 NS host.later.a.test"), isSigned);
      assert.match(await update("delete later.a.test NS"), isSigned);
    });

    await t.test("an UPDATE cannot remove the keys, or add proofs", async () => {
      assert.match(await update("delete a.test DNSKEY"), /\sDNSKEY\s+257/);
      await assert.rejects(update("add x.a.test 1 NSEC y.a.test A"), /REFUSED/);
    });

    await t.test("an SOA in an UPDATE has the serial that is served", async () => {
      await own.reaches("a.test", "awaiting-ds");
      const soa = (serial: number) =>
        `SOA ns1.a.test hostmaster.a.test ${serial} 7200 1800 604800 1`;
      const before = await own.serial("a.test");
      const lines = [`prereq yxrrset a.test ${soa(before)}`, `add a.test 1 ${soa(before + 5)}`];
      await update(...lines);
      assert.equal(await own.serial("a.test"), before + 5);
      await assert.rejects(update(...lines), /NXRRSET/);
    });

    await t.test("a file that is edited while the server is down is signed", async () => {
      const before = await own.serial("child.a.test");
      await own.restart(() => own.site.write("child", quickZone(2, "www A 192.0.2.7")));
      await own.serves("child.a.test", "www.child.a.test", "192.0.2.7");
      assert.ok((await own.serial("child.a.test")) > before);
    });
  });
}
