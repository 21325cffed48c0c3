// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createApiCredentials } from "../../../../src/app/api/credentials.ts";
import { coversName, makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { NO_ACCESS } from "../../../../src/state/config/node/api.ts";

function open(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-credentials-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const lines: string[] = [];
  const line = (_: object, text: string) => void lines.push(text);
  const make = (stateFolder = folder) =>
    createApiCredentials({ stateFolder, name: "ns1", log: { info: line, error: line } });
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  return { folder, lines, make, write };
}

test("the server's own certificate is created once, and only its owner can read the key", (t) => {
  const { folder, make } = open(t);
  const first = make();
  first.read(undefined);
  assert.deepEqual(readdirSync(folder).sort(), ["api.crt", "api.key"]);
  assert.equal(statSync(join(folder, "api.key")).mode & 0o777, 0o600);
  const second = make();
  second.read(undefined);
  assert.deepEqual(second.certificate(), first.certificate());
  assert.equal(first.certificate().selfSigned, true);
});

test("an unwritable state folder does not stop the API", (t) => {
  const { lines, make, write } = open(t);
  const credentials = make(join(write("file", ""), "below"));
  credentials.read(undefined);
  assert.ok(credentials.tls().cert);
  assert.match(lines.join(), /could not be saved/);
});

test("a certificate is loaded from files, and kept while the files are broken", (t) => {
  const { make, write } = open(t);
  const { certificate, key } = makeSelfSigned(["given"]);
  const files = { certificate: write("a.crt", certificate), key: write("a.key", key) };
  const credentials = make();
  credentials.read({ ...NO_ACCESS, files });
  const { fingerprint, selfSigned } = credentials.certificate();
  assert.equal(selfSigned, false);
  const before = credentials.tls();
  credentials.read({ ...NO_ACCESS, files });
  assert.equal(credentials.tls(), before, "the same record while nothing has changed");
  write("a.crt", "nothing");
  credentials.read({ ...NO_ACCESS, files });
  assert.equal(credentials.certificate().fingerprint, fingerprint);
  credentials.read(NO_ACCESS);
  assert.notEqual(credentials.certificate().fingerprint, fingerprint);
});

test("client CAs are added and removed with the configuration", (t) => {
  const { make, write } = open(t);
  const clientCa = write("ca.pem", makeSelfSigned(["ca"]).certificate);
  const credentials = make();
  credentials.read({ ...NO_ACCESS, clientCa, clients: [{ name: "ops", role: "admin" }] });
  assert.equal(credentials.tls().requestCert, true);
  assert.deepEqual(credentials.ofCertificate(["x", "ops"]), {
    name: "certificate ops",
    role: "admin",
  });
  assert.equal(credentials.ofCertificate(["x"]), null);
  credentials.read(NO_ACCESS);
  assert.equal(credentials.tls().requestCert, undefined);
});

test("a token is recognised by its hash, or by the last valid content of its file", (t) => {
  const { make, write } = open(t);
  const sha256 = createHash("sha256").update("one").digest("hex");
  const file = write("two", "two\n");
  const tokens = [
    { id: "a", role: "read", sha256, file: "" },
    { id: "b", role: "admin", sha256: "", file },
    { id: "c", role: "admin", sha256: "", file: join(file, "nowhere") },
  ] as const;
  const credentials = make();
  credentials.read({ ...NO_ACCESS, tokens });
  assert.deepEqual(credentials.ofToken("one"), {
    name: "token a",
    role: "read",
    tokenHash: sha256,
  });
  assert.partialDeepStrictEqual(credentials.ofToken("two"), { name: "token b", role: "admin" });
  for (const wrong of ["", "three", sha256]) assert.equal(credentials.ofToken(wrong), null);
  write("two", "not a token");
  credentials.read({ ...NO_ACCESS, tokens });
  assert.equal(credentials.ofToken("two")?.name, "token b");
  credentials.read(NO_ACCESS);
  assert.equal(credentials.ofToken("two"), null);
});

test("a client certificate has its rights", (t) => {
  const credentials = open(t).make();
  const rights = [{ zones: ["example.org"] }];
  credentials.read({ ...NO_ACCESS, clients: [{ name: "shop", role: "operate", rights }] });
  assert.deepEqual(credentials.ofCertificate(["shop"])?.rights, rights);
});

test("a new name replaces the server's own certificate, once", (t) => {
  const { make } = open(t);
  const names = ["ns1.example.org", "2001:DB8::53", "203.0.113.53"];
  const [first, second] = [make(), make()];
  first.read(undefined);

  first.read({ ...NO_ACCESS, names });
  for (const name of names) assert.ok(coversName(first.tls().cert as Buffer, name), name);

  second.read({ ...NO_ACCESS, names });
  assert.deepEqual(second.certificate(), first.certificate());
});
