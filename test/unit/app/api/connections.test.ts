// SPDX-License-Identifier: Apache-2.0
/** Clients that keep connections open do not keep others from the API. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { CONNECTIONS_MAX } from "../../../../src/app/api/app-options.ts";
import { startApi } from "../../../../src/app/api/server.ts";
import { OPEN_ACCESS } from "./open-access.ts";
import { ask, logOf, view } from "./sample.ts";

const REQUEST = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n";

async function crowd(t: TestContext, first: string, view_ = view(), count = CONNECTIONS_MAX + 14) {
  const listen = { host: "127.0.0.1", port: 0 };
  const api = await startApi({
    view: view_,
    access: OPEN_ACCESS,
    log: logOf(),
    listen,
    socketPath: null,
  });
  t.after(() => api.close());
  const port = Number(new URL(api.addresses[0]!).port);
  const open = async (text: string): Promise<Socket> => {
    const socket = connect(port, "127.0.0.1");
    t.after(() => socket.destroy());
    socket.on("error", () => {});
    await once(socket, "connect");
    socket.write(text);
    return socket;
  };
  const sockets: Socket[] = [await open(first)];
  const next = first === REQUEST ? REQUEST : "GET /healthz HTTP/1.1\r\n";
  while (sockets.length < count) sockets.push(await open(next));
  return { url: api.addresses[0]!, sockets, open };
}

test("half-sent requests do not block the health check", async (t) => {
  const { url } = await crowd(t, "GET /hea");
  for (let i = 0; i < 3; i += 1) assert.equal((await ask(url, "/healthz")).status, 200);
});

test("a request in progress is not closed to make room for others", async (t) => {
  const { promise, resolve } = Promise.withResolvers<{ ok: boolean; reasons: string[] }>();
  const slow = view({ reload: () => promise });
  const request = "POST /api/v1/reload HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";
  const { url, sockets } = await crowd(t, request, slow);
  assert.equal((await ask(url, "/healthz")).status, 200);
  resolve({ ok: true, reasons: [] });
  const [reply] = await once(sockets[0]!, "data");
  assert.match(String(reply), /^HTTP\/1\.1 200 /);
});

test("a connection that is in use outlasts newer ones that are idle", async (t) => {
  const { sockets, open } = await crowd(t, REQUEST, view(), CONNECTIONS_MAX);
  const askOn = async (socket: Socket): Promise<string> => {
    socket.write(REQUEST);
    return String((await once(socket, "data"))[0]);
  };
  await Promise.all(sockets.map((socket) => once(socket, "data")));
  await askOn(sockets[0]!);

  const closed = Promise.race(sockets.map((socket, i) => once(socket, "close").then(() => i)));
  await open(REQUEST);
  assert.notEqual(await closed, 0);
  assert.match(await askOn(sockets[0]!), /^HTTP\/1\.1 200 /);
});
