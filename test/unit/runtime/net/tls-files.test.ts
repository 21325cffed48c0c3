// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { isCertificateFor, loadTls } from "../../../../src/runtime/net/tls-files.ts";
import { newCertificate, skipTls as skip } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";

test("unusable files are reported without any part of the key", { skip }, (t) => {
  const { folder, write } = createFolder(t);
  const [one, two] = [newCertificate(), newCertificate()];
  const files = {
    good: write("good.pem", one.certificate),
    key: write("key.pem", one.key),
    other: write("other.pem", two.key),
    text: write("text.pem", "no PEM at all"),
    cut: write("cut.pem", one.key.slice(0, 100)),
    absent: join(folder, "absent.pem"),
  };
  type Name = keyof typeof files;
  const load = (certificate: Name, key: Name) =>
    loadTls({ certificate: files[certificate], key: files[key] });
  const loaded = load("good", "key");
  assert.ok(typeof loaded !== "string");
  assert.match(loaded.fingerprint, /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/);
  const rows: readonly (readonly [Name, Name, RegExp])[] = [
    ["good", "other", /other\.pem does not belong to .*good\.pem$/],
    ["text", "key", /text\.pem has no PEM certificate$/],
    ["good", "text", /text\.pem has no PEM private key/],
    ["good", "cut", /cut\.pem has no PEM private key/],
    ["absent", "key", /absent\.pem: /],
    ["good", "absent", /absent\.pem: /],
  ];
  for (const [certificate, key, wanted] of rows) {
    const refusal = load(certificate, key);
    assert.ok(typeof refusal === "string");
    assert.match(refusal, wanted);
    assert.ok(!refusal.includes(one.key.slice(30, 60)));
  }
});

test("a certificate is for a name if TLS connections accept it", { skip }, () => {
  const { certificate } = newCertificate("edges", undefined, "DNS:*.example.org");
  const own = new X509Certificate(certificate);
  const isFor = (name: string) => isCertificateFor(own, name);
  assert.deepEqual(
    ["fra1", "fra_1", "a.fra"].map((one) => isFor(`${one}.example.org`)),
    [true, true, false],
  );
  const spaced = new X509Certificate(newCertificate("fra 1", undefined, "").certificate);
  assert.equal(isCertificateFor(spaced, "fra 1"), false);
});

test("a name that ends in a number matches its certificate, and no other", { skip }, () => {
  const names = ["180139049849", "7", "fra.1", "0x1f"];
  for (const [index, name] of names.entries()) {
    const altNames = index % 2 === 0 ? `DNS:${name}` : "";
    const own = new X509Certificate(newCertificate(name, undefined, altNames).certificate);
    assert.deepEqual(
      names.filter((other) => isCertificateFor(own, other)),
      [name],
    );
  }
});
