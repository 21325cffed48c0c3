// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { checkZone } from "../../../../src/dns/zone/check.ts";
import { checkTexts, faultTexts, scan } from "./zones.ts";

/** The findings about dots, as `line name`. */
function dots(lines: string, ...steered: readonly string[]): string[] {
  return checkTexts(lines, ...steered)
    .filter((text) => text.includes("ZONE_DOT_MISSING"))
    .map((text) => text.replace(/^zone:(\d+):1 ~ZONE_DOT_MISSING /, "$1 "));
}

test("ZONE_DOT_MISSING: reported for each type with a target name, in this zone or another", () => {
  const lines = [
    "@ MX 10 mail.example.org",
    "@ NS ns2.Example.org",
    "_sip._tcp SRV 1 2 3 sip.example.org",
    "a CNAME cdn.example.net",
    "b DNAME example.net",
    "c PTR ns1.example.org",
    "d HTTPS 1 ns1.example.org",
    "s1._domainkey CNAME s1.domainkey.example.net",
  ];
  const completed = (row: string, name: string) =>
    `${row} points at ${name}.example.org., which does not exist: is its final dot missing?`;
  assert.deepEqual(dots(`${lines.join("\n")}\n`), [
    completed("6 example.org. NS", "ns2.example.org"),
    completed("5 example.org. MX", "mail.example.org"),
    completed("7 _sip._tcp.example.org. SRV", "sip.example.org"),
    completed("8 a.example.org. CNAME", "cdn.example.net"),
    completed("10 c.example.org. PTR", "ns1.example.org"),
    completed("11 d.example.org. HTTPS", "ns1.example.org"),
    completed("12 s1._domainkey.example.org. CNAME", "s1.domainkey.example.net"),
    completed("9 b.example.org. DNAME", "example.net"),
  ]);
  assert.equal(checkTexts("@ NS ns2.example.org\n").length, 1, "and not one for glue beside it");
});

test("ZONE_DOT_MISSING: reported for owners and SOA names that end in the zone's name twice", () => {
  assert.deepEqual(dots("www.example.org A 192.0.2.1\nwww.example.org TXT x\n"), [
    "5 www.example.org.example.org. A contains the zone name twice: is its final dot missing?",
  ]);
  const soa = "$TTL 9\n@ SOA ns.example.net. me.example.org 1 2 3 4 5\n@ NS ns.example.net.\n";
  assert.deepEqual(faultTexts(checkZone(scan(soa).value)), [
    "zone:2:1 ~ZONE_DOT_MISSING example.org. SOA has me.example.org.example.org.: is its final dot missing?",
  ]);
});

test("names that may be intentional get no warning about dots", () => {
  assert.deepEqual(dots("@ MX 1 mail\na CNAME b\n"), [], "a single label");
  assert.deepEqual(dots("a CNAME w.eu\nw.eu A 192.0.2.1\nb MX 1 W.EU\n"), [], "it exists");
  assert.deepEqual(dots("a CNAME x.d\nd NS ns1\nb CNAME x.e\ne DNAME f\n"), [], "cut and DNAME");
  assert.deepEqual(dots("a CNAME x.y\n* A 192.0.2.1\n"), [], "a wildcard");
  assert.deepEqual(dots("a CNAME x.y\n", "x.y.example.org. A p"), [], "steered");
  assert.deepEqual(dots("a CNAME x.y\n", "*.y.example.org. A p"), [], "steered by wildcard");
  assert.deepEqual(dots("a DNAME x.y\nw.x.y A 192.0.2.1\n"), [], "names below a DNAME's target");
  assert.deepEqual(dots("_acme-challenge CNAME w.acme\n"), [], "there only for a while");
  assert.deepEqual(dots("example.org._report._dmarc TXT v=DMARC1\n"), [], "RFC 7489 §7.1");
  const com = "$TTL 9\n@ SOA ns.x. me.x. 1 2 3 4 5\n@ NS ns.x.\ncom NS ns.x.\n";
  const { value } = scan(com, { apex: nameFromText("com.")! });
  assert.deepEqual(faultTexts(checkZone(value)), []);
});

test("ZONE_NAME_LETTERS: names with characters that no client sends are reported", () => {
  const lines = [
    "büro A 192.0.2.1",
    "www\u00a0 A 192.0.2.1",
    "c MX 1 büro",
    "_ipp._tcp PTR Büro._ipp._tcp",
    "Büro._ipp._tcp SRV 0 0 631 ns1",
    'd TXT "büro"',
  ];
  assert.deepEqual(checkTexts(`${lines.join("\n")}\n`), [
    "zone:5:1 ~ZONE_NAME_LETTERS b\\195\\188ro.example.org. A has characters that are not ASCII in the name b\\195\\188ro.example.org.",
    "zone:6:1 ~ZONE_NAME_LETTERS www\\194\\160.example.org. A has a no-break space in the name www\\194\\160.example.org.",
    "zone:7:1 ~ZONE_NAME_LETTERS c.example.org. MX has characters that are not ASCII in the name b\\195\\188ro.example.org.",
  ]);
});

test("ZONE_NAME_REMARK: a record commented out with # gets a warning", () => {
  assert.deepEqual(checkTexts("#www A 192.0.2.1\nw#w A 192.0.2.1\n"), [
    'zone:5:1 ~ZONE_NAME_REMARK #www.example.org. A is served as a record: a comment begins with ";", not with "#"',
  ]);
});

test("ZONE_SOA_MAILBOX: an email address in place of the mailbox name is reported", () => {
  const found = (mailbox: string) => {
    const soa = `$TTL 9\n@ SOA ns.example.net. ${mailbox} 1 2 3 4 5\n@ NS ns.example.net.\n`;
    return faultTexts(checkZone(scan(soa).value));
  };
  assert.deepEqual(found("hostmaster@example.org."), [
    "zone:2:1 ~ZONE_SOA_MAILBOX example.org. SOA has an @ in its mailbox: write hostmaster.example.org.",
  ]);
  assert.deepEqual(found("hostmaster.example.org."), []);
  assert.deepEqual(found("."), []);
});
