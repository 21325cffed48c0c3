// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { checkZone } from "../../../../src/dns/zone/check.ts";
import { indexZone } from "../../../../src/dns/zone/owner-index.ts";
import { zoneOfRRsets } from "../../../../src/dns/zone/records.ts";
import { buildZone } from "../../../../src/serving/table/build/build-zone.ts";
import { readZoneRRsets } from "../../../../src/serving/table/zone-records.ts";
import {
  ALL_KINDS,
  keysOf,
  linesOf,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";
import { digest } from "../../../support/table/tables.ts";

const table = signedTable();
const sign = (text: string, denial: "nsec" | "nsec3" = "nsec") =>
  table.sign({ source: sourceWith(text), spec: specWith({ denial }) });

const DELEGATIONS = `$TTL 300
safe NS ns.safe
safe DS 1 13 2 00
ns.safe A 192.0.2.3
plain NS plain
plain A 192.0.2.4
*.w.e TXT "wild"
old DNAME example.net.
under.old A 192.0.2.5
`;

test("N1: a cut proves its DS or that it has none; glue and occluded names are not signed", () => {
  sign(DELEGATIONS);
  assert.deepEqual(linesOf(table, "NSEC").sort(), [
    "*.w.e 120 old TXT RRSIG NSEC",
    "@ 120 *.w.e NS SOA RRSIG NSEC DNSKEY",
    "old 120 plain DNAME RRSIG NSEC",
    "plain 120 safe NS RRSIG NSEC",
    "safe 120 @ NS DS RRSIG NSEC",
  ]);
  // Owner, type and labels.
  const signed = linesOf(table, "RRSIG")
    .map((line) => line.split(" "))
    .map((one) => `${one[0]} ${one[2]} ${one[4]}`);
  const below = signed.filter((one) => !one.startsWith("@")).sort();
  assert.deepEqual(below, [
    "*.w.e NSEC 4",
    "*.w.e TXT 4",
    "old DNAME 3",
    "old NSEC 3",
    "plain NSEC 3",
    "safe DS 3",
    "safe NSEC 3",
  ]);
});

test("NSEC3 has links for empty non-terminals and for cuts without DS", () => {
  sign(DELEGATIONS, "nsec3");
  const links = linesOf(table, "NSEC3").map((line) =>
    line.replace(/^\w{32} 120 1 0 0 - \w{32} ?/, ""),
  );
  assert.deepEqual(links.sort(), [
    "",
    "",
    "DNAME RRSIG",
    "NS",
    "NS DS RRSIG",
    "NS SOA RRSIG DNSKEY NSEC3PARAM",
    "TXT RRSIG",
  ]);
  assert.deepEqual(linesOf(table, "NSEC"), []);
});

test("a secondary that loads the signed records finds no gap, and builds the same segments", () => {
  for (const denial of ["nsec", "nsec3"] as const) {
    const signed = sign(ALL_KINDS, denial).value!;
    const zone = zoneOfRRsets(
      signed.apex,
      readZoneRRsets(table.image.views, table.inForce()!.header),
    );
    const index = indexZone(zone);
    assert.deepEqual(
      checkZone(zone, index).filter(({ key }) => /RRSIG|DENIAL|NSEC/.test(key)),
      [],
    );
    const built = buildZone({ zone, index, steered: [], digest }).value!;
    const digests = ({ shards, denial, negativeSoa }: typeof built) =>
      [shards.digests, negativeSoa, ...denial.segments.map((one) => one.digest)].map((one) => [
        ...one,
      ]);
    assert.deepEqual(digests(signed), digests(built));
  }
});

test("a source with signatures or proofs is refused, and nothing of it is served", () => {
  sign("www 60 A 192.0.2.1\n");
  const before = table.digest();
  const rrsig = (type: string) =>
    `RRSIG ${type} 13 2 60 20300101000000 20200101000000 1 example.org. AAAA`;
  for (const text of [
    `@ 60 ${rrsig("SOA")}`,
    `w 60 A 192.0.2.1\nw 60 ${rrsig("A")}`,
    "@ 60 NSEC w A",
    "w 60 NSEC w A",
  ]) {
    const result = sign(`${text}\n`);
    assert.deepEqual(keysOf(result), ["DNSSEC_SOURCE_SIGNED"]);
    assert.match(result.faults[0]!.detail, /remove these records/);
  }
  assert.equal(table.digest(), before);
});

test("a REFLECT record is a finding, and other data of its type is not", () => {
  assert.deepEqual(keysOf(sign("who 10 REFLECT client\n")), ["DNSSEC_REFLECT"]);
  assert.deepEqual(keysOf(sign("who 10 TYPE65453 \\# 1 00\n")), []);
});

test("an RRset without room for its signatures is a finding, and all of its records are signed", () => {
  const texts = (last: string) =>
    Array.from(
      { length: 250 },
      (_, i) => `big 60 TXT "${i + 100}${(i < 249 ? "x" : last).repeat(252)}"\n`,
    ).join("");
  assert.deepEqual(keysOf(sign(texts("x"))), ["DNSSEC_RRSET_TOO_LARGE"]);
  // No answer has that record.
  sign(texts("y"));
  assert.equal(table.signed, 1);
  const all = [...readZoneRRsets(table.image.views, table.inForce()!.header)];
  assert.equal(
    all
      .find(({ type }) => type === Type.TXT)!
      .rdatas.at(-1)!
      .at(-1),
    "y".charCodeAt(0),
  );
});
