// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AccessRules, DEFAULT_RULES } from "../../../../src/app/api/access.ts";
import { createGate, type GateRequest } from "../../../../src/app/api/gate.ts";

const LONG = "r".repeat(32);
const credentials = {
  ofToken: (token: string) =>
    token === "r" || token === LONG ? { name: "token r", role: "read" as const } : null,
  ofCertificate: () => null,
};
const gateAt = (address: string, requestsPerSecond = 1000, rules: Partial<AccessRules> = {}) =>
  createGate({
    address,
    socketPath: null,
    credentials,
    requestsPerSecond: () => requestsPerSecond,
    rules: () => ({ ...DEFAULT_RULES, loopbackRole: "operate", ...rules }),
  });
const knock = (changes: Partial<GateRequest> = {}): GateRequest => ({
  method: "GET",
  peer: "192.0.2.7",
  authorization: "Bearer r",
  tls: null,
  role: "read",
  headers: { host: "ns1.example.org:8443" },
  ...changes,
});
const outcome = (given: ReturnType<ReturnType<typeof gateAt>>) =>
  "role" in given ? given.role : `${given.why} ${given.reply.status}`;

test("a remote caller needs a sufficient role", () => {
  const gate = gateAt("0.0.0.0");
  assert.equal(outcome(gate(knock())), "read");
  assert.equal(outcome(gate(knock({ authorization: undefined }))), "credentials 401");
  assert.equal(outcome(gate(knock({ authorization: "Bearer x" }))), "token 401");
  const refused = gate(knock({ role: "admin", otherwise: "Ask somebody." }));
  assert.equal(outcome(refused), "role 403");
  const { detail } = JSON.parse("reply" in refused ? refused.reply.body : "") as { detail: string };
  assert.equal(detail, "This needs the role admin, but token r has the role read. Ask somebody.");
  assert.equal(outcome(gate(knock({ role: null }))), "read", "a path that does not exist");
});

test("a route that the operator has opened needs no credentials, but wrong ones are refused", () => {
  const gate = createGate({
    address: "0.0.0.0",
    socketPath: null,
    credentials,
    requestsPerSecond: () => 1000,
    isOpen: (what) => what === "health",
  });
  const anybody = { authorization: undefined };
  assert.equal(outcome(gate(knock({ ...anybody, openAs: "health" }))), "read");
  assert.equal(outcome(gate(knock({ ...anybody, openAs: "metrics" }))), "credentials 401");
  assert.equal(outcome(gate(knock(anybody))), "credentials 401");
  assert.equal(outcome(gate(knock({ authorization: "Bearer x", openAs: "health" }))), "token 401");
});

test("a refusal for missing credentials explains how to send them", () => {
  const refused = gateAt("0.0.0.0")(knock({ authorization: "Bearer x" }));
  assert.deepEqual("reply" in refused && refused.reply.headers, {
    "www-authenticate": 'Bearer realm="azimuth", error="invalid_token"',
  });
  const browser = { headers: { accept: "text/html,*/*" }, authorization: undefined };
  const asked = gateAt("0.0.0.0")(knock(browser));
  assert.deepEqual("reply" in asked && asked.reply.headers, {
    "www-authenticate": 'Basic realm="azimuth"',
  });
});

test("after ten wrong tokens, short tokens are throttled, but only from that address", () => {
  const gate = gateAt("::");
  const wrong = knock({ authorization: "Bearer x" });
  for (let i = 0; i < 10; i += 1) assert.equal(outcome(gate(wrong)), "token 401");
  const refused = gate(knock());
  assert.equal(outcome(refused), "token 429");
  const wait = Number("reply" in refused && refused.reply.headers?.["retry-after"]);
  assert.ok(wait >= 1 && wait <= 6);
  assert.equal(outcome(gate(knock({ authorization: `Bearer ${LONG}` }))), "read");
  assert.equal(outcome(gate(knock({ authorization: `Bearer ${LONG}x` }))), "token 429");
  assert.equal(outcome(gate(knock({ peer: "192.0.2.8" }))), "read");
});

test("excess requests, cross-origin requests and bodies are refused before the token is checked", () => {
  const gate = gateAt("0.0.0.0", 2);
  const [origin, own] = ["https://evil.example", "https://ns1.example.org:8443"];
  const { headers } = knock();
  assert.equal(outcome(gate(knock({ headers: { ...headers, origin } }))), "origin 403");
  assert.equal(outcome(gate(knock({ headers: { ...headers, origin: own } }))), "read");
  const large = { ...headers, "content-length": "100000" };
  assert.equal(outcome(gate(knock({ headers: large }))), "body 413");
  const chunked = { ...headers, "transfer-encoding": "chunked" };
  assert.equal(outcome(gate(knock({ headers: chunked }))), "body 413");
  assert.equal(outcome(gate(knock())), "rate 429");
});

test("local requests get the role for loopback and have no rate limit, but their Host is checked", () => {
  const gate = gateAt("127.0.0.1", 1);
  const local = {
    authorization: undefined,
    peer: "127.0.0.1",
    headers: { host: "localhost:8443" },
  };
  for (let i = 0; i < 100; i += 1) {
    assert.equal(outcome(gate(knock({ ...local, role: "operate" }))), "operate");
  }
  assert.equal(outcome(gate(knock({ ...local, role: "admin" }))), "role 403");
  assert.equal(outcome(gate(knock({ ...local, headers: { host: "evil.example" } }))), "origin 421");
});

const local = (changes: Partial<GateRequest>): GateRequest =>
  knock({ peer: "127.0.0.1", headers: { host: "localhost:8443" }, ...changes });

test("on a loopback address a token has only its role, and tokens can be required", () => {
  const gate = gateAt("127.0.0.1", 1, { hasTokens: true });
  assert.equal(outcome(gate(local({ role: "operate" }))), "role 403");
  assert.equal(outcome(gate(local({ authorization: "Bearer x" }))), "token 401");
  const ofProxy = local({ authorization: "Basic YTpi" });
  assert.equal(outcome(gate(ofProxy)), "operate");
  const anybody = local({ authorization: undefined });
  const closed = gateAt("127.0.0.1", 1, { loopbackRole: null });
  assert.deepEqual(
    [anybody, ofProxy, local({})].map((one) => outcome(closed(one))),
    ["credentials 401", "token 401", "read"],
  );
  const reading = gateAt("127.0.0.1", 1, { loopbackRole: "read" });
  assert.equal(outcome(reading(anybody)), "read");
  assert.equal(outcome(reading({ ...anybody, role: "report" })), "role 403");
});

test("the role read may not send reports", () => {
  assert.equal(outcome(gateAt("0.0.0.0")(knock({ role: "report" }))), "role 403");
});

test("the console behind the operator's proxy may make changes, with or without its Host", () => {
  const publicOrigin = "https://ops.example.org";
  const post = (address: string, host: string, origin: string) =>
    outcome(
      gateAt(address, 1000, { publicOrigin })(knock({ method: "POST", headers: { host, origin } })),
    );
  for (const address of ["127.0.0.1", "0.0.0.0"]) {
    for (const host of ["ops.example.org", "127.0.0.1:8443"]) {
      assert.equal(post(address, host, publicOrigin), "read");
      assert.equal(post(address, host, "https://other.example"), "origin 403");
      assert.equal(post(address, host, "http://ops.example.org"), "origin 403");
    }
  }
  assert.equal(post("127.0.0.1", "other.example", publicOrigin), "origin 421");
});

const acme = { name: "token acme", role: "operate", rights: [{ zones: ["**"] }] } as const;
const gateOfAcme = (address: string) =>
  createGate({
    address,
    socketPath: null,
    credentials: { ...credentials, ofToken: (token) => (token === "acme" ? acme : null) },
    requestsPerSecond: () => 1000,
    isOpen: (what) => what === "health",
    rules: () => ({ ...DEFAULT_RULES, loopbackRole: "operate", hasTokens: true }),
  });

test("T2: a caller with restricted rights reaches only routes that check them, also on loopback", () => {
  for (const address of ["0.0.0.0", "127.0.0.1"]) {
    const gate = gateOfAcme(address);
    const asked = knock({ authorization: "Bearer acme", headers: {} });
    assert.equal(outcome(gate(asked)), "rights 403");
    assert.equal(outcome(gate({ ...asked, openAs: "metrics" })), "rights 403");
    assert.deepEqual(gate({ ...asked, openAs: "health" }), { name: "anybody", role: "read" });
    assert.equal(gate({ ...asked, rights: "own" }), acme);
    assert.equal(outcome(gate({ ...asked, rights: "own", role: "admin" })), "role 403");
  }
});

test("X-API-Key is accepted as a token, also beside a proxy password, and wrong keys are counted", () => {
  const asked = knock({ authorization: undefined, apiKey: "acme", headers: {}, rights: "own" });
  const local = gateOfAcme("127.0.0.1");
  assert.equal(local(asked), acme);
  assert.equal(local({ ...asked, authorization: `Basic ${btoa("proxy:secret")}` }), acme);
  assert.equal(local({ ...asked, authorization: "Bearer acme", apiKey: "of a gateway" }), acme);
  assert.equal(outcome(local({ ...asked, apiKey: "wrong", expectsApiKey: true })), "token 401");
  assert.deepEqual(local({ ...asked, apiKey: "of a gateway" }), { name: "", role: "operate" });
  const open = gateOfAcme("0.0.0.0");
  for (let i = 0; i < 10; i += 1) open({ ...asked, apiKey: "wrong" });
  assert.equal(outcome(open(asked)), "token 429");
});
