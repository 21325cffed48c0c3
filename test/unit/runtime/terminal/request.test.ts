// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { apiCall } from "../../../../src/base/common/api.ts";
import { request } from "../../../../src/runtime/terminal/request.ts";
import { claimFolder } from "../../../../src/runtime/threads/claim.ts";
import { createFolder } from "../../../support/control.ts";
import { view } from "../../app/api/sample.ts";
import { runnerFor } from "../../app/cli/fake.ts";

test("a refusal is printed on stderr with its reasons, also with --json", async (t) => {
  const reload = async () => ({ ok: false, reasons: ["first", "second"] });
  const { code, out, err } = await (await runnerFor(t, view({ reload })))("reload --json");
  assert.deepEqual([code, out], [1, ""]);
  assert.match(err, /^azimuth: .*\n {2}first\n {2}second\n$/);
});

test("a request waits for the socket of a server that has claimed its folder, and only then", async (t) => {
  const { folder } = createFolder(t);
  const context = { socketPath: join(folder, "control.sock") };
  assert.equal((await request(context, apiCall("getStatus"))).kind, "unreachable");
  t.after(await claimFolder(folder, null));
  const server = createServer((_, response) => response.end("7"));
  t.after(() => server.close().closeAllConnections());
  setTimeout(() => server.listen(context.socketPath), 200);
  assert.equal((await request(context, apiCall("getStatus"))).document, 7);
});

async function listen(t: TestContext, where: object, status: number, onRequest = () => {}) {
  const server = createServer((_, response) => {
    response.writeHead(status, { connection: "close" }).end(`{"detail":"${status}"}`);
    onRequest();
  });
  t.after(() => server.close());
  await once(server.listen(where), "listening");
  return server;
}

async function upgrade(t: TestContext, socketPath: string, onRefusal?: () => void) {
  const host = "127.0.0.1";
  const { port } = (await listen(t, { host, port: 0 }, 403, onRefusal)).address();
  const context = {
    terminal: { user: () => "" },
    socketPath,
    findApiAddress: async () => ({ host, port }),
  };
  return request(context, apiCall("upgrade"));
}

test("a starting server is asked at its socket after its address has refused", async (t) => {
  const { folder } = createFolder(t);
  t.after(await claimFolder(folder, null));
  const path = join(folder, "control.sock");
  let refusals = 0;
  const reply = await upgrade(t, path, () => {
    refusals += 1;
    if (refusals === 1) setTimeout(() => listen(t, { path }, 200), 200);
  });
  assert.deepEqual([reply.kind, refusals], ["document", 1]);
});

test("the refusal is returned if no socket will appear", async (t) => {
  const reply = await upgrade(t, join(createFolder(t).folder, "control.sock"));
  assert.deepEqual([reply.kind, reply.detail], ["problem", "403"]);
});
