// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { checkZone } from "../../../../src/dns/zone/check.ts";
import { faultTexts, HEAD, scan } from "./zones.ts";

/** The findings of a zone that has what a zone must have, and the lines given from line 5 on. */
function check(lines: string): string[] {
  const { value, faults } = scan(HEAD + lines);
  assert.deepEqual(faults, []);
  return faultTexts(checkZone(value));
}

test("a valid zone has no findings", () => {
  assert.deepEqual(check("www CNAME a\na A 192.0.2.1\n"), []);
});

test("a REFLECT record without effect is a warning, and other data of its type is not", () => {
  assert.deepEqual(check("a REFLECT client\na TXT a\nb TYPE65453 \\# 1 00\nb A 192.0.2.1\n"), []);
  assert.deepEqual(check("a REFLECT client\na REFLECT both\nb REFLECT both A TXT\nb TXT b\n"), [
    "zone:5:1 ~ZONE_REFLECT_UNUSED a.example.org. REFLECT has several records, so none is used; keep one",
    "zone:7:1 ~ZONE_REFLECT_UNUSED b.example.org. REFLECT is not used for TXT, which the name has already; remove those or the REFLECT record",
  ]);

  const signature = "@ RRSIG SOA 13 2 60 20370101000000 20200101000000 1 example.org. AAAA\n";
  assert.match(check(`${signature}a REFLECT client\n`).join(), /REFLECT is in a signed zone/);
});

test("RFC 1034 §4.2.1: the apex needs SOA and NS records", () => {
  assert.deepEqual(faultTexts(checkZone(scan("").value)), [
    "zone:0:0 ZONE_NO_SOA example.org. has no SOA",
    "zone:0:0 ~ZONE_NO_NS example.org. has no NS",
  ]);
  assert.deepEqual(check("@ SOA ns1 hostmaster 2 7200 1800 259200 120\n"), [
    "zone:5:1 ZONE_SOA_MANY example.org. SOA is the second record of this type",
  ]);
  assert.deepEqual(check("a SOA ns1 hostmaster 2 7200 1800 259200 120\n"), [
    "zone:5:1 ZONE_SOA_NOT_AT_APEX a.example.org. SOA is below the apex",
  ]);
});

test("RFC 2181 §10.1: a CNAME allows no other data, except DNSSEC records", () => {
  assert.deepEqual(check("a CNAME b\na A 192.0.2.1\n"), [
    "zone:5:1 ZONE_CNAME_NOT_ALONE a.example.org. has a CNAME here and A at line 6",
  ]);
  assert.deepEqual(check("a CNAME b\na CNAME c\n"), [
    "zone:6:1 ZONE_CNAME_MANY a.example.org. CNAME is the second record of this type",
  ]);
  assert.deepEqual(
    check(
      "a CNAME b\na NSEC b CNAME\na RRSIG CNAME 5 3 60 20300101000000 20200101000000 1 @ AA==\n",
    ),
    [
      "zone:6:1 ~ZONE_UNSIGNED a.example.org. NSEC is present, but the SOA of example.org. is not signed",
    ],
  );
  assert.deepEqual(
    check("a CNAME b\na NS c.\n").filter((text) => text.includes("ZONE_CNAME")).length,
    1,
  );
});

test("RFC 6672 §2.4: a name may have only one DNAME", () => {
  assert.deepEqual(check("a DNAME b.\na DNAME c.\n"), [
    "zone:6:1 ZONE_DNAME_MANY a.example.org. DNAME is the second record of this type",
  ]);
});

test("RFC 2181 §5, §8: duplicate records and irregular TTLs are reported", () => {
  assert.deepEqual(check("a A 192.0.2.1\na A 192.0.2.1\n"), [
    "zone:6:1 ~ZONE_DUPLICATE a.example.org. A appears more than once",
  ]);
  assert.deepEqual(check("a 5 A 192.0.2.1\na 6 A 192.0.2.2\n"), [
    "zone:6:1 ~ZONE_TTL_MIXED a.example.org. A has the TTLs 6 and 5",
  ]);
  const sig = "5 3 60 20300101000000 20200101000000 1 @ AA==";
  // RFC 4034 §3: no mixed TTLs.
  assert.deepEqual(check(`a 5 RRSIG A ${sig}\na 6 RRSIG TXT ${sig}\n`), [
    "zone:5:1 ~ZONE_UNSIGNED a.example.org. RRSIG is present, but the SOA of example.org. is not signed",
  ]);
  assert.deepEqual(check("a 2147483648 A 192.0.2.1\n"), [
    "zone:5:1 ~ZONE_TTL_RANGE a.example.org. A has the TTL 2147483648, which is too large",
  ]);
  assert.deepEqual(check("a 2147483647 A 192.0.2.1\n"), []);
});

test("an RRset must fit a message", () => {
  const txt = (count: number): string =>
    Array.from({ length: count }, (_, i) => `a TXT ${String(i).padStart(200, "0")}\n`).join("");
  // 12 octets and 201 of RDATA each: 306 of them take 65,178 octets; the owner's 15 leave 65,431.
  assert.deepEqual(check(txt(306)), []);
  const more = (size: number): string => `${txt(306)}a TXT ${"x".repeat(size)}\n`;
  assert.deepEqual(check(more(65_431 - 65_178 - 13)), []);
  assert.deepEqual(check(more(65_432 - 65_178 - 13)), [
    "zone:5:1 ZONE_RRSET_TOO_LARGE a.example.org. TXT has 65432 bytes, which do not fit into one message",
  ]);
});

test("RFC 4592 §4.2, RFC 9460 §2.4.2: wildcard NS and inconsistent SVCB parameters get warnings", () => {
  assert.deepEqual(check("* NS ns.example.net.\n"), [
    "zone:5:1 ~ZONE_WILDCARD_NS *.example.org. NS is a wildcard",
  ]);
  assert.deepEqual(check("a HTTPS 0 b. port=53\nb HTTPS 1 . port=53\nc SVCB 0 b.\n"), [
    "zone:5:1 ~ZONE_ALIAS_PARAMS a.example.org. HTTPS has parameters, although its priority is 0",
  ]);
  const alpn = "a HTTPS 1 . no-default-alpn alpn=h3\nb HTTPS 1 . key65535=a\n";
  assert.deepEqual(check(`${alpn}c HTTPS 1 . no-default-alpn\n`), [
    "zone:7:1 ~ZONE_ALPN_MISSING c.example.org. HTTPS has no-default-alpn, but no alpn",
  ]);
});

test("warnings do not use up the room for errors, nor refuse a zone", () => {
  const hosts = Array.from({ length: 1200 }, (_, i) => `h${i} MX 10 mail\n`).join("");
  const warned = check(`mail CNAME ns1\n${hosts}`);
  assert.equal(warned.length, 1000);
  assert.ok(warned.every((line) => line.includes(" ~")));
  assert.match(
    warned.at(-1)!,
    /~ZONE_WARNINGS_MANY more warnings follow from here on, which are not listed/,
  );
  const behind = check(`mail CNAME ns1\n${hosts}z HTTPS 1 . mandatory=ipv4hint ipv4hint=auto\n`);
  assert.match(behind.find((line) => !line.includes(" ~"))!, /ZONE_HINT_MANDATORY/);
});

test("the number of findings is limited", () => {
  const found = check(
    Array.from({ length: 1200 }, (_, i) => `a${i} CNAME b\na${i} TXT x\n`).join(""),
  );
  assert.equal(found.length, 1000);
  assert.match(found.at(-1)!, /ZONE_FAULTS_MANY/);
});
