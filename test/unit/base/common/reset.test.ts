// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { resetSocket } from "../../../../src/base/common/reset.ts";

async function connection(t: TestContext) {
  const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [[peer]] = await Promise.all([once(server, "connection"), once(socket, "connect")]);
  t.after(() => void [server.close(), peer.destroy()]);
  return { socket, peer: peer as Socket };
}

test("the peer of an open connection gets a reset", async (t) => {
  const { socket, peer } = await connection(t);
  resetSocket(socket);
  assert.equal((await once(peer, "error"))[0].code, "ECONNRESET");
});

test("a socket that is sending its FIN is closed without an error", async (t) => {
  for (let ticks = 0; ticks < 5; ticks += 1) {
    const { socket, peer } = await connection(t);
    peer.on("error", () => {});
    socket.end();
    for (let i = 0; i < ticks; i += 1) await new Promise((done) => process.nextTick(done));
    resetSocket(socket);
    assert.deepEqual(await once(socket, "close"), [false]);
  }
});

test("no other file resets a socket by itself", () => {
  const cwd = join(import.meta.dirname, "../../../..");
  const files = globSync("{src,workers}/**/*.ts", { cwd }).filter((file) =>
    readFileSync(join(cwd, file), "utf8").includes("resetAndDestroy"),
  );
  assert.deepEqual(files, ["src/base/common/reset.ts"]);
});
