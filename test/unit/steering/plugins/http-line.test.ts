// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { probeHttp } from "../../../../src/steering/plugins/probe-http/index.ts";
import { SELDOM, serveStream, startProbe, target } from "./servers.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const BODY = "Content-Length: 4\r\n\r\nwell";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

const PASSED = "status 200";
const RESET = "connection reset";

/** With the reason of a probe that expects "well". */
const RESPONSES = [
  [OK + BODY, PASSED],
  [`${OK}\r\nwell until the end`, PASSED],
  ["HTTP/1.0 200\nA: b\n c\n\nwell", PASSED],
  [`HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${OK}${BODY}`, PASSED],
  [`HTTP/1.1 100 Continue\r\n\r\n${OK}${BODY}`, PASSED],
  [`${CHUNKED}2;a=b\r\nwe\r\n2\r\nll\r\n0\r\nLate: 1\r\n\r\n`, PASSED],
  [`${OK}${BODY} and more than its length`, PASSED],
  [`${OK}${BODY}HTTP/1.1 500 Late\r\n\r\n`, PASSED],
  [`${CHUNKED}4\r\nwell\r\nzz\r\n`, PASSED],
  [`${OK}Content-Length: 9\r\n\r\nwell`, PASSED],
  [`${OK}Upgrade: h2\r\nConnection: Upgrade\r\n${BODY}`, PASSED],
  [
    `${OK}Content-Length: 2\r\n\r\nwell`,
    "status 200, but the body does not contain the expected text",
  ],
  [
    `${OK}${"A: b\r\n".repeat(2100)}Content-Encoding: br\r\n\r\n`,
    "status 200, but the body does not contain the expected text: the server compressed the body without being asked to",
  ],
  ["HTTP/1.1 304 Not Modified\r\nContent-Length: 4\r\n\r\n", "status 304"],
  ["HTTP/1.1 101 Switching\r\nUpgrade: h2\r\nConnection: Upgrade\r\n\r\n", RESET],
  [`${CHUNKED}2\r\nwe\r\n`, RESET],
  [`${OK}Content-Length: 9\r\n\r\nshort`, RESET],
  [`${OK}Content-Le`, RESET],
  [`${CHUNKED}zz\r\n`, "HPE_INVALID_CHUNK_SIZE"],
  ["220 mail.example.org ESMTP\r\n", "HPE_INVALID_CONSTANT"],
] as const;

test("unusual responses have the same result, however they are split", async (t) => {
  let pieces: string[] = [];
  const requests = new Set<string>();
  const port = await serveStream(t, (socket) => {
    socket.setNoDelay().once("data", async (octets) => {
      requests.add(octets.toString("latin1"));
      for (const piece of pieces) await nextTurn(socket.write(piece));
      socket.end();
    });
  });
  const { run } = startProbe(t, probeHttp);
  const own = { path: "/é?a=1", host: "example.org", headers: { cookie: "a=1", "x-empty": "" } };
  const asked = target(port, { ...own, method: "GET", expect: "well", requestsPerConnection: 1 });

  for (const [response, reason] of RESPONSES) {
    for (pieces of [[response], response.match(/.{1,7}/gs)!]) {
      const result = await run(asked);
      assert.deepEqual([result.passed, result.reason], [reason === PASSED, reason], response);
    }
  }
  assert.deepEqual(
    [...requests],
    [
      "GET /é?a=1 HTTP/1.1\r\nhost: example.org\r\nuser-agent: azimuth-probe\r\ncache-control: no-cache\r\naccept-encoding: identity\r\ncookie: a=1\r\nx-empty: \r\nConnection: keep-alive\r\n\r\n",
    ],
  );
});

test("own-response: a connection is reused only after one whole response that allows it", async (t) => {
  for (const [method, response, isReused] of [
    ["GET", OK + BODY, true],
    ["HEAD", `${OK}\r\n`, true],
    ["HEAD", OK + BODY, false],
    ["HEAD", "HTTP/1.0 200 OK\r\n\r\n", false],
    ["HEAD", `${OK}Connection: Close\r\n\r\n`, false],
    ["GET", `${OK}Connection: close\r\n${BODY}`, false],
    ["GET", `${OK}Keep-Alive: timeout=1\r\n${BODY}`, false],
    ["GET", `${OK}Content-Length: 9\r\n\r\nshort`, false],
    ["GET", OK + BODY + OK + BODY, false],
  ] as const) {
    const port = await serveStream(t, (socket) => socket.on("data", () => socket.write(response)));
    const { run } = startProbe(t, probeHttp);
    const asked = target(port, { method, requestsPerConnection: SELDOM });

    await run(asked);
    const { passed, reused } = await run(asked);
    assert.deepEqual([passed, reused], [true, isReused], response);
  }
});

test("own-response: a response without a request closes the connection", async (t) => {
  const accepted = Promise.withResolvers<Socket>();
  const port = await serveStream(t, (socket) => {
    accepted.resolve(socket.on("data", () => socket.write(`${OK}\r\n`)));
  });
  const { run } = startProbe(t, probeHttp);
  const asked = target(port, { requestsPerConnection: SELDOM });
  await run(asked);

  const socket = await accepted.promise;
  await new Promise((resolve) => socket.on("close", resolve).write(`${OK}\r\n`));
  assert.equal((await run(asked)).reused, false);
});

test("a header with a line end is not sent", async (t) => {
  const port = await serveStream(t, (socket) => socket.on("data", () => socket.end(`${OK}\r\n`)));
  const result = await startProbe(t, probeHttp).run(target(port, { host: "a\r\nb: c" }));
  assert.deepEqual([result.passed, result.reason], [false, "ERR_INVALID_CHAR"]);
});
