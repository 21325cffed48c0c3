// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { readRecordData } from "../../../../src/dns/formats/record-data.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";

function served(type: number, text: string): string {
  const read = readRecordData(type, text);
  if ("error" in read) return `refused: ${read.error}`;
  return rdataToText(type, read.rdata);
}

test("TXT without quotes is one text", () => {
  for (const text of ["v=DMARC1; p=reject", "v=spf1 include:example.net -all", "(a) ", ""]) {
    assert.equal(served(Type.TXT, text), `"${text}"`);
  }
  const key = `v=DKIM1; k=rsa; p=${"A".repeat(392)}`;
  assert.equal(served(Type.TXT, key), `"${key.slice(0, 255)}" "${key.slice(255)}"`);
  assert.match(served(Type.TXT, "x".repeat(65_400)), /^refused: is too long/);
});

test("D1: the strings of a text without quotes give that text when they are joined", () => {
  fc.assert(
    fc.property(fc.string({ unit: "binary", maxLength: 300, size: "max" }), (rest) => {
      const read = readRecordData(Type.TXT, `v${rest.replaceAll("\\", "\\\\")}`);
      assert.ok("rdata" in read);
      const joined = read.rdata.filter((_, at) => at % 256 !== 0);
      assert.equal(Buffer.from(joined).toString(), `v${rest}`);
    }),
  );
});

test("TXT without quotes has the escapes of RFC 1035, and keeps any other backslash", () => {
  assert.equal(served(Type.TXT, "v=DMARC1\\;p=reject"), '"v=DMARC1;p=reject"');
  assert.equal(served(Type.TXT, "v=spf1\\032-all"), '"v=spf1 -all"');
  assert.equal(served(Type.TXT, "a\\256 \\1b\\"), '"a\\\\256 \\\\1b\\\\"');
  assert.equal(served(Type.TXT, "\\097".repeat(256)), `"${"a".repeat(255)}" "a"`);
});

test("the forms of a zone file stay valid", () => {
  assert.equal(served(Type.TXT, '"a; b" "c"'), '"a; b" "c"');
  assert.equal(served(Type.TXT, '( "a"\n"b" )'), '"a" "b"');
  assert.equal(served(Type.TXT, "\\# 2 0161"), '"a"');
  assert.equal(served(Type.CAA, '0 issue "ca.example; a=b"'), '0 issue "ca.example; a=b"');
  assert.equal(served(Type.MX, "10 mail.example.org"), "10 mail.example.org.");
  assert.equal(served(Type.MX, "0 ."), "0 .");
  assert.equal(served(Type.CNAME, "localhost."), "localhost.");
  assert.equal(served(Type.PTR, "b\\195\\188ro.example"), "b\\195\\188ro.example.");
});

test("D1: data that was probably meant differently is refused", () => {
  const cases = [
    [Type.CAA, "0 issue ca.example; validationmethods=dns-01", /a ; outside of quotes/],
    [Type.TXT, '"v=DMARC1"; p=reject', /a ; outside of quotes/],
    [Type.A, "192.0.2.1;192.0.2.2", /a ; outside of quotes/],
    [Type.TXT, '"say "hi" there"', /outside of its quotes/],
    [Type.TXT, '"quoted" he said', /outside of its quotes/],
    [Type.TXT, "C:\\temp", /backslash before a letter/],
    [Type.A, "192.0.2.1\n192.0.2.2", /^refused/],
    [Type.CAA, '0 issue "a"b"c"', /^refused/],
    [Type.CNAME, "@", /relative name @/],
    [Type.MX, "10 @.example.org.", /@ as a label/],
    [Type.MX, "10 mail", /relative name mail/],
    [Type.SOA, "ns1.example.org hostmaster 1 2 3 4 5", /relative name hostmaster/],
    [Type.MX, "10 bücher.example", /Punycode, xn--bcher-kva\.example$/],
    [Type.TXT, "a\ud800", /not valid Unicode/],
  ] as const;
  for (const [type, text, wanted] of cases) assert.match(served(type, text), wanted);
});
