// SPDX-License-Identifier: Apache-2.0
/** The application over a real listener: methods, errors, limits, guard. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { after, before, test } from "node:test";
import { createApp } from "../../../../src/app/api/app.ts";
import { openApiDocument } from "../../../../src/app/api/openapi.ts";
import { OPENAPI_PATH } from "../../../../src/base/common/api.ts";
import { Breach } from "../../../../src/base/common/assert.ts";
import { OPEN_ACCESS } from "./open-access.ts";
import { ask, challenge, logOf, view } from "./sample.ts";

const log = logOf();
const breaches: Breach[] = [];
let reloads = 0;
const app = createApp({
  log,
  address: "127.0.0.1",
  access: OPEN_ACCESS,
  onBreach: (breach) => void breaches.push(breach),
  view: view({
    metrics: () => {
      throw new Breach("a wrong offset");
    },
    endpoints: () => {
      throw new TypeError("surprise");
    },
    reload: async () => {
      reloads += 1;
      return { ok: true, reasons: [] };
    },
  }),
});
let hookedRequests = 0;
app.addHook("onResponse", async () => void (hookedRequests += 1));
let base = "";
before(async () => {
  base = await app.listen({ host: "127.0.0.1", port: 0 });
});
after(() => app.close());

/** Sends octets that no client library would. */
function sendRaw(text: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(Number(new URL(base).port), "127.0.0.1", () => socket.write(text));
    let got = "";
    socket.on("data", (part) => {
      got += String(part);
    });
    socket.on("close", () => resolve(got));
    socket.on("error", reject);
  });
}

test("a document is sent as JSON that must not be cached", async () => {
  const got = await ask(base, "/api/v1/status");
  assert.equal(got.status, 200);
  assert.equal(got.headers["content-type"], "application/json; charset=utf-8");
  assert.equal(got.headers["cache-control"], "no-store");
  assert.deepEqual(got.json()["ready"], { ok: true, reasons: [] });
});

test("HEAD is GET without the body", async () => {
  const got = await ask(base, "/readyz", { method: "HEAD" });
  assert.deepEqual([got.status, got.body], [200, ""]);
});

test("the short way of select skips fastify, and gives the same replies", async () => {
  for (const [query, headers, status] of [
    ["name=a..b&client=%3A%3A1&client=x&other=%zz", {}, 400],
    ["name=a&client=192.0.2.1", { host: "evil.example" }, 421],
    ["name=a&client=192.0.2.1&other=1", {}, 400],
    ["name=a&client=192.0.2.1", {}, 200],
  ] as const) {
    const askSelect = async (others: Record<string, string>) => {
      const before = hookedRequests;
      const options = { headers: { ...headers, ...others } };
      const got = await ask(base, `/api/v1/select?${query}`, options);
      return [hookedRequests - before, got.status, got.body, { ...got.headers, date: "" }];
    };
    const [hooked, ...short] = await askSelect({});
    assert.deepEqual([hooked, short[0]], [0, status]);
    assert.deepEqual((await askSelect({ "content-length": "0" })).slice(1), short);
  }
});

test("an unknown path is a 404 problem", async () => {
  for (const path of ["/x", "/api/v2", "/api/v1/zones/", "/metrics/x", "/api/v2/status"]) {
    const got = await ask(base, path);
    assert.ok(got.status === 404 || got.status === 400, path);
    assert.match(String(got.headers["content-type"]), /^application\/problem\+json/, path);
    assert.equal(got.json()["status"], got.status);
  }
});

test("a wrong method is a 405 problem that lists the allowed methods", async () => {
  const posted = await ask(base, "/api/v1/zones/example.org", { method: "POST" });
  assert.deepEqual([posted.status, posted.headers["allow"]], [405, "GET, HEAD, DELETE"]);
  const got = await ask(base, "/api/v1/reload");
  assert.deepEqual([got.status, got.headers["allow"]], [405, "POST"]);
  assert.equal(reloads, 0);
  assert.equal((await ask(base, OPENAPI_PATH, { method: "DELETE" })).status, 405);
});

test("a reload is done and logged", async () => {
  const got = await ask(base, "/api/v1/reload", { method: "POST" });
  assert.equal(got.status, 200);
  assert.equal(reloads, 1);
  assert.ok(log.lines.includes("info API request"));
});

test("a route that takes no body refuses one of any size and type", async () => {
  const before = reloads;
  const cases = [
    { type: "application/json", body: "{}", status: 415 },
    { type: "text/plain", body: "x", status: 415 },
    { type: "application/json", body: "x".repeat(5000), status: [413, 415] },
  ];
  for (const { type, body, status } of cases) {
    const headers = { "content-type": type, "content-length": String(body.length) };
    const got = await ask(base, "/api/v1/reload", { method: "POST", headers, body });
    assert.ok([status].flat().includes(got.status), `${type}: ${got.status}`);
    assert.match(String(got.headers["content-type"]), /problem\+json/);
  }
  assert.equal(reloads, before);
});

test("a body must be JSON within the size limit, or is refused before it is fully read", async () => {
  const path = "/api/v1/acme/present";
  const post = (body: string, more: object = {}) => {
    const headers = { "content-type": "application/json", ...more };
    return ask(base, path, { method: "POST", headers, body });
  };
  const good = JSON.stringify({ fqdn: challenge.name, value: challenge.value });
  assert.deepEqual((await post(good)).json()["name"], challenge.name);
  assert.equal((await post(good, { "content-type": "text/plain" })).status, 415);
  assert.match((await post("{")).body, /not valid JSON/);
  assert.deepEqual((await post("[]")).json()["status"], 400);
  assert.deepEqual((await post("{}")).json()["errors"], [
    { field: "fqdn", detail: "is missing" },
    { field: "value", detail: "is missing" },
  ]);
  // The body itself is never sent: whoever waits for it would not answer.
  const head = `POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n`;
  assert.match(await sendRaw(`${head}Content-Length: 20000000\r\n\r\n`), /^HTTP\/1.1 413/);
  const chunk = `100001\r\n${"x".repeat(0x100001)}\r\n`;
  assert.match(await sendRaw(`${head}Transfer-Encoding: chunked\r\n\r\n${chunk}`), / 413 /);
});

test("a DNS rebinding request is refused as misdirected", async () => {
  const got = await ask(base, "/api/v1/status", { headers: { host: "evil.example" } });
  assert.equal(got.status, 421);
  assert.match(String(got.headers["content-type"]), /problem\+json/);
  const unknown = await ask(base, "/nothing", { headers: { host: "evil.example" } });
  assert.equal(unknown.status, 421, "what exists is not told either");
  assert.ok(log.lines.includes("warn API request refused"));
});

test("a repeatedly refused client does not flood the log", async () => {
  const refused = () => log.lines.filter((line) => line === "warn API request refused").length;
  const headers = { host: "evil.example" };
  for (let i = 0; i < 20; i += 1) await ask(base, "/metrics", { headers });
  assert.equal(refused(), 10);
});

test("a page of another origin cannot reload", async () => {
  const before = reloads;
  const headers = { origin: "http://evil.example" };
  const got = await ask(base, "/api/v1/reload", { method: "POST", headers });
  assert.deepEqual([got.status, reloads], [403, before]);
});

test("a path that is not well encoded is a 400 problem", async () => {
  const got = await ask(base, "/api/v1/zones/%zz");
  assert.equal(got.status, 400);
  assert.match(String(got.headers["content-type"]), /problem\+json/);
});

test("a failing route gives a 500 problem without internal details", async () => {
  const got = await ask(base, "/api/v1/endpoints");
  assert.equal(got.status, 500);
  assert.doesNotMatch(got.body, /surprise/);
  assert.ok(log.lines.includes("error API request failed"));
  assert.equal(breaches.length, 0);
});

test("a failed assertion gives a 500 and is passed to the breach handler", async () => {
  assert.equal((await ask(base, "/metrics")).status, 500);
  assert.deepEqual(
    breaches.map((breach) => breach.message),
    ["a wrong offset"],
  );
});

test("input that is not HTTP gets a problem and a closed connection", async () => {
  const got = await sendRaw("garbage\r\n\r\n");
  assert.match(got, /^HTTP\/1\.1 400 Bad Request\r\n/);
  assert.match(got, /Content-Type: application\/problem\+json/);
  const [, body = ""] = got.split("\r\n\r\n");
  assert.equal((JSON.parse(body) as { status: number }).status, 400);
  const huge = await sendRaw(
    `GET / HTTP/1.1\r\nHost: localhost\r\nX: ${"x".repeat(20_000)}\r\n\r\n`,
  );
  assert.match(huge, /^HTTP\/1\.1 431 /);
});

test("HTTP/1.0 without a host is served", async () => {
  assert.match(await sendRaw("GET /healthz HTTP/1.0\r\n\r\n"), /^HTTP\/1\.1 200 OK\r\n/);
});

test("the served API description equals the checked-in file", async () => {
  const got = await ask(base, OPENAPI_PATH);
  assert.deepEqual(got.json(), JSON.parse(JSON.stringify(openApiDocument())));
});

test("a Content-Type without a body is ignored", async () => {
  const headers = { "content-type": "application/json" };
  assert.equal((await ask(base, "/api/v1/reload", { method: "POST", headers })).status, 200);
  const path = "/api/v1/zones/example.org/records/a.example.org/A";
  assert.equal((await ask(base, path, { method: "DELETE", headers })).status, 200);
});

test("every wrong method gives 405, also one that should have a body", async () => {
  const got = await ask(base, "/api/v1/status", { method: "QUERY" });
  assert.deepEqual([got.status, got.headers["allow"]], [405, "GET, HEAD"]);
});

test("a body with many errors gets a short refusal", async () => {
  const post = (count: number) =>
    ask(base, "/api/v1/zones/example.org/records", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ changes: Array(count).fill({}) }),
    });
  const some = await post(200);
  assert.deepEqual([some.status, (some.json()["errors"] as unknown[]).length], [400, 100]);
  assert.equal((await post(40_000)).status, 413);
});

test("a precondition header that a route does not support gives 412", async () => {
  const headers = { "if-none-match": "*" };
  assert.equal((await ask(base, "/api/v1/reload", { method: "POST", headers })).status, 412);
});
