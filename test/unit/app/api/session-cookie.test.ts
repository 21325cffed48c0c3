// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_RULES } from "../../../../src/app/api/access.ts";
import { createGate, type GateRequest } from "../../../../src/app/api/gate.ts";
import { findSessionCaller, writeCookie } from "../../../../src/app/api/session-cookie.ts";
import { createSessionTable } from "../../../../src/features/sessions/table.ts";
import { CONFIG, describeSignIn } from "../../features/sessions/sample.ts";

const ORIGIN = "https://ns1.example.org:8443";
const ALICE = "user alice";

/** Gives the caller's name, or the status of the refusal. */
function openGate(address: string) {
  const table = createSessionTable();
  table.configure(CONFIG);
  const { secret } = table.start(describeSignIn("alice", "support"))!;
  const cookie = `other=1; ${writeCookie(CONFIG, "session", secret, 1).split(";")[0]}`;

  const gate = createGate({
    address,
    socketPath: null,
    requestsPerSecond: () => 1000,
    rules: () => ({ ...DEFAULT_RULES, loopbackRole: null, publicOrigin: ORIGIN }),
    isOpen: (what) => what === "sign-in",
    credentials: {
      ofToken: (token) => (token === "t" ? { name: "token t", role: "read" } : null),
      ofCertificate: () => null,
      ofSession: (request) => findSessionCaller({ ...table, config: () => CONFIG }, request),
    },
  });
  return (headers: Record<string, string>, changes: Partial<GateRequest> = {}) => {
    const outcome = gate({
      method: "GET",
      peer: "192.0.2.7",
      authorization: undefined,
      tls: null,
      role: "read",
      headers: { host: "ns1.example.org:8443", cookie, ...headers },
      ...changes,
    });
    return "role" in outcome ? outcome.name : outcome.reply.status;
  };
}

const basic = (password: string) => ({ authorization: `Basic ${btoa(`any:${password}`)}` });

for (const address of ["0.0.0.0", "127.0.0.1"]) {
  test(`on ${address} a session counts only for the console's own pages`, () => {
    const knock = openGate(address);
    const post = { method: "POST" };
    assert.equal(knock({ "sec-fetch-site": "none" }), ALICE);
    assert.equal(knock({ "sec-fetch-site": "same-origin", origin: ORIGIN }, post), ALICE);

    assert.equal(knock({ "sec-fetch-site": "same-site" }), 401);
    assert.equal(knock({ "sec-fetch-site": "cross-site" }), 401);
    assert.equal(knock({}, post), 401);
    for (const origin of ["null", "https://wiki.example.org:8443", "https://ns1.example.org"])
      assert.equal(knock({ origin }, post), 403, origin);
  });

  test(`on ${address} a token takes precedence, and a reader cannot report`, () => {
    const knock = openGate(address);
    assert.equal(knock({}, basic("t")), "token t");
    assert.equal(knock({}, { authorization: "Bearer wrong" }), 401);
    assert.equal(knock({ origin: ORIGIN }, { method: "POST", role: "report" }), 403);
  });
}

test("the password of a local proxy blocks neither a session nor the sign-in", () => {
  const knock = openGate("127.0.0.1");
  assert.equal(knock({}, basic("of the proxy")), ALICE);
  assert.equal(knock({ cookie: "" }, { ...basic("of the proxy"), openAs: "sign-in" }), "anybody");
  assert.equal(knock({ cookie: "" }, basic("of the proxy")), 401);
});
