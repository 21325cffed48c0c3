// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { loadPem } from "../../../../src/runtime/net/tls-files.ts";

test("a self-signed certificate is valid for its names and signed by its own key", () => {
  const { certificate, key } = makeSelfSigned(["ns1.example.org", "192.0.2.1", "2001:db8::1"]);
  const read = new X509Certificate(certificate);
  assert.ok(read.verify(read.publicKey));
  assert.equal(read.ca, false);
  assert.equal(read.subject, "CN=ns1.example.org");
  assert.equal(read.checkHost("ns1.example.org"), "ns1.example.org");
  assert.equal(read.checkIP("192.0.2.1"), "192.0.2.1");
  assert.equal(read.checkIP("2001:db8::1"), "2001:db8::1");
  assert.equal(read.checkHost("example.org"), undefined);
  assert.notEqual(typeof loadPem(Buffer.from(certificate), Buffer.from(key)), "string");
});

test("a certificate lasts ten years, also past 2049, where UTCTime ends", () => {
  for (const year of [2026, 2045]) {
    const { certificate } = makeSelfSigned(["a"], new Date(Date.UTC(year, 5, 7, 8, 9, 10)));
    const { validFrom, validTo } = new X509Certificate(certificate);
    assert.equal(validFrom, `Jun  6 08:09:10 ${year} GMT`);
    assert.equal(validTo, `Jun  7 08:09:10 ${year + 10} GMT`);
  }
});

test("many names and long ones fit", () => {
  const names = Array.from({ length: 100 }, (_, i) => `${"n".repeat(60)}.${i}.example.org`);
  const { certificate } = makeSelfSigned(names);
  assert.equal(new X509Certificate(certificate).checkHost(names[99]!), names[99]);
});
