// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { createServer } from "node:net";
import { type TestContext, test } from "node:test";
import type { TLSSocket } from "node:tls";
import { gzipSync } from "node:zlib";
import type { ProbeTarget } from "../../../../../src/steering/health/types.ts";
import { probeHttp } from "../../../../../src/steering/plugins/probe-http/index.ts";
import { BODY_SIZE_MAX } from "../../../../../src/steering/plugins/probe-http/run.ts";
import { probeFields } from "../../../../../src/steering/resource/schema/schema-probes.ts";
import {
  newCertificate,
  newExpiredCertificate,
  P256,
  skipTls as skip,
} from "../../../../support/certificates.ts";
import { createFolder } from "../../../../support/control.ts";
import { deadPort, SELDOM, serveHttp, serveSilence, startProbe, target } from "../servers.ts";

const ask = (t: TestContext, asked: ProbeTarget) => startProbe(t, probeHttp).run(asked);

test("the request follows the probe's settings, and an accepted status passes", async (t) => {
  const seen: IncomingMessage[] = [];
  const port = await serveHttp(t, (request, response) => {
    seen.push(request);
    response.end();
  });
  const result = await ask(
    t,
    target(port, { method: "GET", path: "/healthz?deep=1", host: "www.example.org" }),
  );
  assert.deepEqual([result.passed, result.reason], [true, "status 200"]);
  assert.deepEqual([result.certificate, result.reused], [null, false]);
  const [request] = seen;
  assert.deepEqual(
    [request!.method, request!.url, request!.headers.host, request!.headers["user-agent"]],
    ["GET", "/healthz?deep=1", "www.example.org", "azimuth-probe"],
  );
});

test("an IPv6 endpoint is probed with its address as Host", async (t) => {
  let host = "";
  const answer = (request: IncomingMessage, response: { end(): void }) => {
    host = request.headers.host ?? "";
    response.end();
  };
  const port = await serveHttp(t, answer, "::1");
  const result = await ask(t, target(port, {}, "::1"));
  assert.equal(result.passed, true);
  assert.equal(host, `[::1]:${port}`);
});

test("written statuses decide, and then no redirect is followed", async (t) => {
  let status = 200;
  let requests = 0;
  const port = await serveHttp(t, (_, response) => {
    requests += 1;
    response.writeHead(status, { location: "/elsewhere" }).end();
  });
  const statuses = [
    [200, 204],
    [301, 301],
  ] as const;
  const { run } = startProbe(t, probeHttp);
  const passes: Record<number, boolean> = {};
  for (status of [200, 204, 205, 301, 302, 404, 500]) {
    const result = await run(target(port, { statuses }));
    passes[status] = result.passed;
    assert.equal(result.reason, `status ${status}`);
  }
  assert.deepEqual(passes, {
    200: true,
    204: true,
    205: false,
    301: true,
    302: false,
    404: false,
    500: false,
  });
  assert.equal(requests, 7);
});

test("a refused HEAD request is reported with a remedy", async (t) => {
  let status = 0;
  const port = await serveHttp(t, (_, response) => void response.writeHead(status).end());
  const { run } = startProbe(t, probeHttp);
  const reasons: string[] = [];
  for (status of [405, 501, 500]) reasons.push((await run(target(port))).reason);
  status = 405;
  reasons.push((await run(target(port, { method: "GET" }))).reason);
  assert.deepEqual(reasons, [
    "status 405: the server may not support HEAD, try method: GET",
    "status 501: the server may not support HEAD, try method: GET",
    "status 500",
    "status 405",
  ]);
});

/** The sockets that an HTTP server was asked over, in the order of the requests. */
async function serveCounting(t: TestContext, mood: { status: number }) {
  const sockets: Socket[] = [];
  const port = await serveHttp(t, ({ socket }, response) => {
    sockets.push(socket);
    response.writeHead(mood.status).end("a body that must be read before the next request");
  });
  /** For each request the number of its connection. */
  const connections = () => {
    const order = [...new Set(sockets)];
    return sockets.map((socket) => order.indexOf(socket));
  };
  return { port, sockets, connections };
}

/** Resolves when what was read of the last answer has led to whatever it leads to. */
const settled = () => new Promise((resolve) => setImmediate(() => setImmediate(resolve)));

test("a connection is reused for a limited number of requests, then a new one is opened", async (t) => {
  const server = await serveCounting(t, { status: 200 });
  const { run } = startProbe(t, probeHttp);
  const asked = target(server.port, { method: "GET", requestsPerConnection: 3 });
  const reused: boolean[] = [];
  for (let i = 0; i < 12; i += 1) {
    const result = await run(asked);
    assert.equal(result.passed, true);
    reused.push(result.reused);
    await settled();
  }
  const connections = server.connections();
  assert.deepEqual(
    reused,
    connections.map((one, i) => i > 0 && one === connections[i - 1]),
  );
  // The first may be shorter: it ends where the target's hash says.
  const sizes = [...new Set(connections)].map((one) => connections.filter((c) => c === one).length);
  assert.ok(sizes.every((size) => size <= 3) && sizes.slice(1, -1).every((size) => size === 3));
  assert.ok(sizes.length <= 5, `${sizes}`);

  const each = target(server.port, { method: "GET", requestsPerConnection: 1 });
  server.sockets.length = 0;
  for (let i = 0; i < 3; i += 1) await run(each);
  assert.deepEqual(server.connections(), [0, 1, 2]);
});

test("after a failure a new connection is opened", async (t) => {
  const mood = { status: 200 };
  const server = await serveCounting(t, mood);
  const { run } = startProbe(t, probeHttp);
  const asked = target(server.port, { requestsPerConnection: SELDOM });
  for (mood.status of [200, 500, 200]) {
    await run(asked);
    await settled();
  }
  const [first, failed, after] = server.connections();
  assert.ok(failed === first && after !== failed, `${server.connections()}`);
});

test("a connection that the peer closes with the request on its way is no failure", async (t) => {
  let requests = 0;
  const port = await serveHttp(t, ({ socket }, response) => {
    requests += 1;
    // The second request meets an end that the client has not heard of yet.
    if (requests === 2) socket.destroy();
    else response.end();
  });
  const { run } = startProbe(t, probeHttp);
  const asked = target(port, { requestsPerConnection: SELDOM });
  await run(asked);
  await settled();
  const result = await run(asked);
  assert.deepEqual([result.passed, result.reused, requests], [true, false, 3]);
});

test("a new connection that is closed without an answer fails", async (t) => {
  const port = await serveHttp(t, ({ socket }) => void socket.destroy());
  const result = await ask(t, target(port));
  assert.deepEqual([result.passed, result.reason], [false, "connection reset"]);
});

test("connections of targets that left are closed", async (t) => {
  const server = await serveCounting(t, { status: 200 });
  const probes = startProbe(t, probeHttp);
  const [a, b] = [target(server.port), target(server.port, { path: "/b" })];
  await probes.run(a);
  await probes.run(b);
  await settled();
  // With an error, since it is reset.
  const closed = new Promise((resolve) => server.sockets[0]!.on("close", resolve));
  probes.retain(new Set([b.key]));
  await closed;
  assert.equal(server.sockets[1]!.destroyed, false);
});

test("a text is expected in the body, as far as that is read", async (t) => {
  let body = "";
  const port = await serveHttp(t, (_, response) => {
    // In two pieces, so that the text is cut in the middle.
    response.write(body.slice(0, -3));
    setImmediate(() => response.end(body.slice(-3)));
  });
  const { run } = startProbe(t, probeHttp);
  const asked = target(port, { method: "GET", expect: "all wéll" });
  const results: [boolean, string][] = [];
  for (body of ["{ all wéll", "all ill", "x".repeat(BODY_SIZE_MAX) + "all wéll"]) {
    const { passed, reason } = await run(asked);
    results.push([passed, reason]);
  }
  assert.deepEqual(results, [
    [true, "status 200"],
    [false, "status 200, but the body does not contain the expected text"],
    [false, `status 200, but the first ${BODY_SIZE_MAX} bytes do not contain the expected text`],
  ]);
  const doc = probeFields.shape.expect.unwrap().meta()?.description;
  assert.ok(doc?.includes(`first ${BODY_SIZE_MAX / 1024} KiB`), "the reference names the limit");
});

test("a text is expected in a body that is not compressed", async (t) => {
  let isDeaf = false;
  const port = await serveHttp(t, ({ headers }, response) => {
    const isPlain = headers["accept-encoding"] === "identity" && !isDeaf;
    if (!isPlain) response.setHeader("content-encoding", "gzip");
    response.end(isPlain ? "all is well" : gzipSync("all is well"));
  });
  const { run } = startProbe(t, probeHttp);
  const asked = target(port, { method: "GET", expect: "well" });
  assert.equal((await run(asked)).reason, "status 200");
  isDeaf = true;
  const { passed, reason } = await run(asked);
  assert.equal(passed, false);
  assert.match(
    reason,
    /does not contain the expected text: the server compressed the body without being asked to$/,
  );
  const headers = { "accept-encoding": "gzip" };
  const own = await run(target(port, { method: "GET", expect: "well", headers }));
  assert.match(own.reason, /as `headers` allow$/);
});

test("a server that accepts and stays silent runs into the deadline", async (t) => {
  const server = await serveSilence(t);
  const result = await ask(t, target(server.port, { timeoutMs: 20 }));
  assert.deepEqual([result.passed, result.reason], [false, "no answer within 20 ms"]);
  // With or without a reset: the deadline may pass before the connection is reported as open.
  await server.gone(1);
});

test("a dead port, no HTTP, a closed connection and a bad path all fail with a reason", async (t) => {
  const refused = await ask(t, target(await deadPort()));
  assert.deepEqual([refused.passed, refused.reason], [false, "connection refused"]);

  for (const [greeting, reason] of [
    ["SSH-2.0-OpenSSH\r\n", /^HPE_/],
    ["", /connection reset/],
  ] as const) {
    const server = createServer((socket) => {
      socket.on("error", () => {});
      socket.end(greeting);
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    t.after(() => server.close());
    const result = await ask(t, target((server.address() as AddressInfo).port));
    assert.equal(result.passed, false);
    assert.match(result.reason, reason);
  }

  const port = await serveHttp(t, (_, response) => void response.end());
  const bad = await ask(t, target(port, { path: "/a b\n" }));
  assert.deepEqual([bad.passed, bad.reason], [false, "ERR_UNESCAPED_CHARACTERS"]);
});

test("https: the certificate must be trusted and match the host, unless verification is off", {
  skip,
}, async (t) => {
  const pem = newCertificate("www.example.org");
  const ca = createFolder(t).write("ca.pem", pem.certificate);
  const names: unknown[] = [];
  const port = await serveHttp(
    t,
    ({ socket, headers }, response) => {
      names.push([(socket as TLSSocket & { servername: unknown }).servername, headers.host]);
      response.end();
    },
    "127.0.0.1",
    pem,
  );
  const { run } = startProbe(t, probeHttp);
  const reason = async (fields: object) => {
    const result = await run(target(port, { kind: "https", ...fields }));
    assert.ok(result.certificate !== null, "its dates are known, whatever comes of it");
    const { fromSecs, toSecs } = result.certificate;
    assert.equal(toSecs - fromSecs, 30 * 86_400);
    return [result.passed, result.reason];
  };
  const host = "www.example.org";
  assert.deepEqual(await reason({ host, ca }), [true, "status 200"]);
  assert.deepEqual(await reason({ host: `${host}:8443`, ca }), [true, "status 200"]);
  assert.deepEqual(await reason({ ca }), [true, "status 200"], "it names the address as well");
  assert.deepEqual(await reason({ host: "other.example", verify: false }), [true, "status 200"]);
  assert.deepEqual(names, [
    [host, host],
    [host, `${host}:8443`],
    [false, `127.0.0.1:${port}`],
    ["other.example", "other.example"],
  ]);
  assert.deepEqual(await reason({ host }), [
    false,
    "the certificate is not signed by a trusted authority",
  ]);
  assert.deepEqual(await reason({ host: "other.example", ca }), [
    false,
    "the certificate is not for other.example",
  ]);
  assert.equal(names.length, 4, "nothing is sent to whom we do not trust");
});

test("https: a host that is only the common name is refused, as browsers do", {
  skip,
}, async (t) => {
  const host = "www.example.org";
  for (const names of ["", "email:info@example.org"]) {
    const pem = newCertificate(host, P256, names);
    const ca = createFolder(t).write("ca.pem", pem.certificate);
    const port = await serveHttp(t, (_, response) => void response.end(), "127.0.0.1", pem);
    const { run } = startProbe(t, probeHttp);
    const reason = async (fields: object) =>
      (await run(target(port, { kind: "https", host, ...fields }))).reason;
    assert.equal(
      await reason({ ca }),
      "the certificate has the host only as common name, not as subjectAltName, so clients reject it",
    );
    const other = "other.example";
    assert.equal(await reason({ ca, host: other }), `the certificate is not for ${other}`);
    assert.equal(await reason({ verify: false }), "status 200");
  }
});

test("https: an expired certificate fails, and its expiry is reported", { skip }, async (t) => {
  const pem = newExpiredCertificate("www.example.org");
  const ca = createFolder(t).write("ca.pem", pem.certificate);
  const port = await serveHttp(t, (_, response) => void response.end(), "127.0.0.1", pem);
  const { run } = startProbe(t, probeHttp);
  const asked = { kind: "https", host: "www.example.org" } as const;
  const expired = await run(target(port, { ...asked, ca }));
  assert.deepEqual([expired.passed, expired.reason], [false, "the certificate has expired"]);
  assert.ok(expired.certificate!.toSecs < Date.now() / 1000);
  assert.equal((await run(target(port, { ...asked, verify: false }))).passed, true);
});

test("https: a reused connection still reports the expiry of its certificate", {
  skip,
}, async (t) => {
  const pem = newCertificate();
  const port = await serveHttp(t, (_, response) => void response.end(), "127.0.0.1", pem);
  const { run } = startProbe(t, probeHttp);
  const asked = target(port, { kind: "https", verify: false, requestsPerConnection: SELDOM });
  const first = await run(asked);
  await settled();
  const second = await run(asked);
  assert.deepEqual([first.reused, second.reused], [false, true]);
  assert.deepEqual(second.certificate, first.certificate);
});

test("https: without its CAs the prober cannot probe, and reports that", {
  skip,
}, async (t) => {
  const result = await ask(t, target(1, { kind: "https", ca: "/nowhere/ca.pem" }));
  assert.deepEqual([result.passed, result.abstained], [false, true]);
  assert.match(result.reason, /^\/nowhere\/ca\.pem: /);
});

test("https at a port without TLS fails with a reason", { skip }, async (t) => {
  const port = await serveHttp(t, (_, response) => void response.end());
  const result = await ask(t, target(port, { kind: "https", verify: false }));
  assert.deepEqual([result.passed, result.reason], [false, "the port does not speak TLS"]);
});

test("large headers and bare line feeds pass; what the parser refuses has a reason in words", async (t) => {
  const cookie = (size: number) => `HTTP/1.1 200 OK\r\nSet-Cookie: ${"a".repeat(size)}\r\n\r\nwell`;
  for (const [response, reason] of [
    [cookie(17_000), "status 200"],
    ["HTTP/1.1 200 OK\nContent-Type: text/plain\nContent-Length: 4\n\nwell", "status 200"],
    ["HTTP/1.0 200 OK\n\nwell", "status 200"],
    [cookie(300_000), "the headers of the response are too large"],
    [
      "HTTP/1.1 200 OK\r\nContent-Length: 4\r\nContent-Length: 4\r\n\r\nwell",
      "the response has more than one Content-Length",
    ],
  ] as const) {
    const server = createServer((socket) => {
      socket.on("error", () => {}).once("data", () => socket.end(response));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const { port } = server.address() as AddressInfo;
    const result = await ask(t, target(port, { method: "GET", expect: "well" }));
    assert.deepEqual([result.passed, result.reason], [reason === "status 200", reason]);
  }
});

test("headers are sent, and secrets have the current content of their files", async (t) => {
  const { folder } = createFolder(t);
  const seen: string[] = [];
  const port = await serveHttp(t, ({ headers }, response) => {
    seen.push(`${headers["user-agent"]}, ${headers["x-key"]}, ${headers.authorization}`);
    response.end();
  });
  const [key, token] = [`${folder}/key`, `${folder}/token`];
  const secrets = [
    { header: "x-key", file: key, written: "key" },
    { header: "authorization", file: token, written: "token", isToken: true },
  ] as const;
  const runner = startProbe(t, probeHttp);
  const ask = () => runner.run(target(port, { headers: { "user-agent": "mine" }, secrets }));
  writeFileSync(key, "k 1\n");
  for (const text of ["first\n", "the-second"]) {
    writeFileSync(token, text);
    assert.equal((await ask()).passed, true);
  }
  writeFileSync(key, "hidden\r\nx-other: 1");
  const broken = await ask();
  assert.deepEqual([broken.abstained, broken.blocked], [true, true]);
  assert.equal(
    broken.reason,
    `no value for the header x-key: ${key} must have one line of ASCII text`,
  );
  rmSync(key);
  assert.match((await ask()).reason, /key cannot be read/);
  assert.deepEqual(seen, ["mine, k 1, Bearer first", "mine, k 1, Bearer the-second"]);
});

test("a JSON field is read from a whole body of bounded size", async (t) => {
  const port = await serveHttp(t, ({ url }, response) => {
    response.write('{"ok":');
    const more = () => response.write(" ".repeat(100_000));
    if (url === "/endless") more() || response.on("drain", more);
    else if (url !== "/slow") setTimeout(() => response.end(`${url === "/"}}`), 5);
  });
  const runner = startProbe(t, probeHttp);
  const json = { path: "ok", oneOf: [true] };
  const ask = async (path: string, fields = {}) => {
    const result = await runner.run(target(port, { method: "GET", path, json, ...fields }));
    return `${result.passed} ${result.reason}`;
  };
  assert.equal(await ask("/"), "true status 200");
  assert.equal(await ask("/bad", { expect: "ok" }), "false status 200, but ok is false, not true");
  assert.match(await ask("/", { expect: "no" }), /^false .* does not contain the expected text$/);
  assert.match(await ask("/endless"), /^false status 200, but the body is too large/);
  assert.equal(await ask("/slow", { timeoutMs: 30 }), "false no answer within 30 ms");
});
