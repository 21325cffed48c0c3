// SPDX-License-Identifier: Apache-2.0
/** Tokens here; certificates are met in gate.test.ts and in the end-to-end test, over real TLS. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import {
  type Caller,
  type Credentials,
  DEFAULT_RULES,
  identifyCaller,
} from "../../../../src/app/api/access.ts";

const reader: Caller = { name: "token grafana", role: "read" };
const admin: Caller = { name: "certificate ops.example.org", role: "admin" };
const credentials: Credentials = {
  ofToken: (token) => (token === "abc" ? reader : null),
  ofCertificate: (names) => (names.includes("ops.example.org") ? admin : null),
};
const by = (authorization: string | undefined, isLocal = false, tls: object | null = null) =>
  identifyCaller(
    { authorization, tls: tls as TLSSocket | null },
    credentials,
    isLocal ? { ...DEFAULT_RULES, loopbackRole: "operate" } : null,
  );

const certificate = (changes: object = {}) => ({
  authorized: true,
  getPeerX509Certificate: () => ({
    subject: "O=Example, CN=ops.example.org\nCN=Ops",
    subjectAltName: "DNS:ops.example.org, IP Address:192.0.2.1",
  }),
  ...changes,
});

test("a known token gives its name and role, and unknown tokens give no identity", () => {
  assert.equal(by("Bearer abc"), reader);
  assert.equal(by("bearer  abc"), reader);
  assert.deepEqual(by("Bearer abd"), { detail: "The token is not valid.", isGuess: true });
  for (const wrong of ["abc", "Basic YQ==", "Basic", "Bearer", "Bearer a b", ""]) {
    assert.match(JSON.stringify(by(wrong)), /must be `Bearer` and a token/, wrong);
  }
  assert.match(JSON.stringify(by(undefined)), /needs a token/);
});

test("a browser sends the token as its password, with any user name", () => {
  const basic = (text: string) => by(`Basic ${Buffer.from(text).toString("base64")}`);
  assert.equal(basic("anybody:abc"), reader);
  assert.equal(basic(":abc"), reader);
  assert.deepEqual(basic("abc:"), by("Basic"));
  assert.equal("isGuess" in basic("abc:abd"), true);
});

test("a certificate matches by any of its names, once its CA is verified", () => {
  assert.equal(by(undefined, false, certificate()), admin);
  const expired = certificate({ authorized: false, authorizationError: "CERT_HAS_EXPIRED" });
  assert.match(JSON.stringify(by(undefined, false, expired)), /refused: it has expired/);
  const other = certificate({
    getPeerX509Certificate: () => ({ subject: "CN=x.example.org", subjectAltName: undefined }),
  });
  assert.match(JSON.stringify(by(undefined, false, other)), /x\.example\.org has no role/);
  assert.match(
    JSON.stringify(by(undefined, false, { getPeerX509Certificate: () => undefined })),
    /needs a token or a client certificate/,
  );
});

test("local callers may operate without a token, but a token has only its role", () => {
  assert.deepEqual(by(undefined, true), { name: "", role: "operate" });
  assert.deepEqual(by("Basic YTpi", true), { name: "", role: "operate" });
  assert.deepEqual(by("Bearer abc", true), reader);
  assert.equal(by(undefined, true, certificate()), admin);
});
