// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import {
  createConnectionPool,
  readBody,
  sendRequest,
} from "../../../../src/base/system/http-client.ts";

async function serve(t: TestContext, listener: RequestListener) {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return (path = "/") => new URL(path, `http://127.0.0.1:${port}`);
}

test("H1: a body is sent, and a redirect is returned to the caller", async (t) => {
  const at = await serve(t, (request, reply) => {
    request.pipe(reply.writeHead(307, { location: "/other" }));
  });
  const response = await sendRequest({ url: at(), method: "POST", body: "secret" });
  assert.deepEqual([response.statusCode, String(await readBody(response))], [307, "secret"]);
});

test("H2: only requests with a pool share a connection", async (t) => {
  const sockets = new Set<unknown>();
  const at = await serve(t, ({ socket }, reply) => reply.end(String(sockets.add(socket).size)));
  const pool = createConnectionPool();
  t.after(pool.close);
  const counts: string[] = [];
  for (const options of [{}, {}, { pool }, { pool }]) {
    counts.push(String(await readBody(await sendRequest({ url: at(), ...options }))));
  }
  assert.deepEqual(counts, ["1", "2", "3", "3"]);
});

test("a silent server is given up, before the headers and within the body", async (t) => {
  const at = await serve(t, ({ url }, reply) => url === "/half" && reply.write("half"));
  const idle = { ms: 200, message: "nothing came" };
  for (const path of ["/", "/half"]) {
    await assert.rejects(sendRequest({ url: at(path), idle }).then(readBody), /nothing came/);
  }
});

test("a body is limited, with and without a declared length", async (t) => {
  const at = await serve(t, ({ url }, reply) => {
    if (url === "/declared") reply.writeHead(200, { "content-length": 5 }).flushHeaders();
    else reply.write("12345", () => reply.end());
  });
  const read = async (path: string, max: number) =>
    String(await readBody(await sendRequest({ url: at(path) }), max, "too long"));
  assert.equal(await read("/", 5), "12345");
  for (const path of ["/", "/declared"]) await assert.rejects(read(path, 4), /too long/);
});
