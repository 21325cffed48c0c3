// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Published, Signed } from "../../../../src/cluster/follow/frames.ts";
import {
  createSigner,
  createVerifier,
  diagnoseOwnCertificate,
} from "../../../../src/cluster/publish/signatures.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { NO_GENERATION } from "../../../../src/state/revision/generation.ts";
import {
  newAuthority,
  newCertificate,
  newExpiredCertificate,
  type Pem,
  skipTls,
} from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";

const TABLE: Published = {
  kind: "table",
  generation: NO_GENERATION,
  beliefs: { digest: "", statuses: "ud", loads: null },
};

/** Signs with certificates of a test, and checks with a list of authorities. */
function createDesk(write: (name: string, text: string) => string) {
  const sign = (author: string, { certificate, key }: Pem): Signed => {
    const files = { certificate: write("cert", certificate), key: write("key", key) };
    return createSigner(author, files)(TABLE);
  };
  const check = (signed: Signed, ca: string): string =>
    createVerifier({ authors: ["ns1", "ns2"], ca: write("ca", ca) })(signed);
  return { sign, check };
}

test("a server signs with its certificate, whether self-signed or issued by a CA", {
  skip: skipTls,
}, (t) => {
  const { sign, check } = createDesk(createFolder(t).write);
  const own = makeSelfSigned(["ns1"]);
  assert.equal(check(sign("ns1", own), own.certificate), "");
  const { ca, servers } = newAuthority(["ns1", "edge1"]);
  const signed = sign("ns1", servers.get("ns1")!);
  assert.equal(check(signed, ca), "");
  assert.match(check(signed, own.certificate), /does not accept the certificate of ns1/);
  const ed25519 = newCertificate("ns2", ["-newkey", "ed25519"], "DNS:ns2");
  assert.equal(check(sign("ns2", ed25519), ed25519.certificate), "");
});

test("a server knows why others do not accept its certificate", { skip: skipTls }, (t) => {
  const { write } = createFolder(t);
  const { ca, servers } = newAuthority(["edge1"]);
  const troubleOf = (name: string, { certificate }: Pem, accepted: string): string =>
    diagnoseOwnCertificate(name, {
      certificate: write("cert", certificate),
      ca: write("ca", accepted),
    });
  const own = servers.get("edge1")!;
  assert.equal(troubleOf("edge1", own, ca), "");
  assert.match(troubleOf("edge2", own, ca), /cert is not for edge2$/);
  assert.match(
    troubleOf("edge1", own, makeSelfSigned(["edge1"]).certificate),
    /ca does not accept/,
  );
  const expired = newExpiredCertificate("edge1");
  assert.match(troubleOf("edge1", expired, expired.certificate), /cert is valid from .* to /);
});

test("a signature by another party, or a tampered message, is refused", { skip: skipTls }, (t) => {
  const { sign, check } = createDesk(createFolder(t).write);
  const { ca, servers } = newAuthority(["ns1", "edge1"]);
  const relay = servers.get("edge1")!;
  assert.match(check(sign("edge1", relay), ca), /edge1 is not in node.cluster.follow/);
  assert.match(check(sign("ns1", relay), ca), /its certificate is not for ns1/);
  const signed = sign("ns1", servers.get("ns1")!);
  for (const part of ["payload", "signature"] as const) {
    const damaged = Uint8Array.from(signed[part]);
    damaged[damaged.length >> 1]! ^= 1;
    assert.notEqual(check({ ...signed, [part]: damaged }, ca), "", part);
  }
  assert.match(check({ ...signed, certificates: [new Uint8Array(9)] }, ca), /damaged/);
  assert.notEqual(check({ ...signed, certificates: [] }, ca), "");
  const old = newExpiredCertificate("ns1");
  assert.match(check(sign("ns1", old), old.certificate), /not valid at this time/);
});

test("Y2: a relay with a CA certificate cannot issue a certificate for a server", {
  skip: skipTls,
}, (t) => {
  const { folder, write } = createFolder(t);
  const { sign, check } = createDesk(write);
  // openssl makes it an authority unless it is told otherwise.
  const relay = newCertificate("edge1", undefined, "DNS:edge1");
  write("relay.pem", relay.certificate);
  write("relay.key", relay.key);
  write("names", "subjectAltName=DNS:ns1");
  const openssl = (...args: string[]) =>
    execFileSync("openssl", args, { cwd: folder, stdio: "ignore" });
  openssl(
    "req",
    "-newkey",
    "ec",
    "-pkeyopt",
    "ec_paramgen_curve:P-256",
    "-nodes",
    ...["-keyout", "f.key", "-out", "f.csr", "-subj", "/CN=ns1"],
  );
  openssl(
    "x509",
    "-req",
    "-in",
    "f.csr",
    ...[
      "-CA",
      "relay.pem",
      "-CAkey",
      "relay.key",
      "-CAcreateserial",
      "-extfile",
      "names",
      "-out",
      "f.pem",
    ],
  );
  const text = (name: string) => readFileSync(join(folder, name), "utf8");
  const forged = { certificate: text("f.pem") + relay.certificate, key: text("f.key") };
  assert.match(check(sign("ns1", forged), relay.certificate), /does not accept/);
});

test("a renewed certificate is used at once, and a missing one does not stop anything", (t) => {
  const { write } = createFolder(t);
  const [first, second] = [makeSelfSigned(["ns1"]), makeSelfSigned(["ns1"])];
  const files = { certificate: write("cert", first.certificate), key: write("key", first.key) };
  const signer = createSigner("ns1", files);
  const ca = write("ca", first.certificate);
  const verify = createVerifier({ authors: ["ns1"], ca });
  assert.equal(verify(signer(TABLE)), "");
  writeFileSync(files.key, "");
  assert.equal(verify(signer(TABLE)), "");
  write("key", second.key);
  write("cert", second.certificate);
  assert.notEqual(verify(signer(TABLE)), "");
  write("ca", first.certificate + second.certificate);
  assert.equal(verify(signer(TABLE)), "");
});
