// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { Agent, request } from "node:http";
import type { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ProbeTarget } from "../../../src/health/types.ts";
import { startHttpRequests } from "../../../src/plugins/http-line.ts";
import type { ResponseHead } from "../../../src/plugins/http-parser.ts";
import { attempt, type Settle } from "../../../src/plugins/probe.ts";
import { probeHttp } from "../../../src/plugins/probe-http/index.ts";
import { probeTools, SELDOM, serveStream, startProbe, target } from "./servers.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const BODY = "Content-Length: 4\r\n\r\nwell";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

/** Passes with the whole response as its reason. */
function describeResponse(settle: Settle, { status, headers }: ResponseHead) {
  let text = `${status} ${headers} `;
  return { data: (chunk: Buffer) => void (text += chunk), end: () => settle.passed(text) };
}

function askByNode({ address, port, probe: { method, path, headers, host } }: ProbeTarget) {
  return attempt(3000, (settle) => {
    const agent = new Agent({ keepAlive: true });
    const all = { host, "user-agent": "azimuth-probe", ...headers };
    request({ host: address, port, agent, method, path, headers: all, insecureHTTPParser: true })
      .on("response", (response) => {
        const head = { status: response.statusCode!, headers: response.rawHeaders };
        const { data, end } = describeResponse(settle, head);
        response.on("data", data).on("end", end).on("error", settle.broken);
      })
      .on("error", settle.broken)
      .end();
    return () => agent.destroy();
  });
}

test("requests and results are those of http.request, however a response is split", async (t) => {
  let pieces: string[] = [];
  const requests: string[] = [];
  const port = await serveStream(t, (socket) => {
    socket.setNoDelay().once("data", async (octets) => {
      requests.push(octets.toString("latin1"));
      for (const piece of pieces) await nextTurn(socket.write(piece));
      socket.end();
    });
  });
  const { run, retain } = startHttpRequests((target, line, settle, closed, headers) => {
    const onResponse = (head: ResponseHead) => describeResponse(settle, head);
    line.send({ target, headers, settle, closed, onResponse });
  }, probeTools());
  t.after(() => retain(new Set()));

  for (const [method, response] of [
    ["HEAD", `${OK}Content-Length: 4\r\n\r\n`],
    ["GET", OK + BODY],
    ["GET", `${OK}\r\nuntil the end`],
    ["GET", "HTTP/1.0 200\nA: b\n c\n\nwell"],
    ["GET", `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${OK}${BODY}`],
    ["GET", "HTTP/1.1 304 Not Modified\r\nContent-Length: 4\r\n\r\n"],
    ["GET", "HTTP/1.1 204 No Content\r\n\r\n"],
    ["GET", OK + "A: b\r\n".repeat(70) + BODY],
    ["GET", `${CHUNKED}2;a=b\r\nwe\r\n2\r\nll\r\n0\r\nLate: 1\r\n\r\n`],
    ["GET", `${CHUNKED}2\r\nwe\r\n`],
    ["GET", `${CHUNKED}zz\r\n`],
    ["GET", `${OK}Content-Length: 9\r\n\r\nshort`],
    ["GET", `${OK}Content-Le`],
    ["GET", "220 mail.example.org ESMTP\r\n"],
  ] as const) {
    const own = { path: "/é?a=1", host: "example.org", headers: { cookie: "a=1", "x-empty": "" } };
    const asked = target(port, { ...own, method, requestsPerConnection: 1 });
    for (pieces of [[response], response.match(/.{1,7}/gs)!]) {
      const [ours, theirs] = [await run(asked), await askByNode(asked)];
      assert.deepEqual([ours.passed, ours.reason], [theirs.passed, theirs.reason], response);
      assert.equal(requests.at(-2), requests.at(-1));
    }
  }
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
