// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { reservePorts } from "../../../../src/runtime/dataplane/reserve.ts";

const at = (host: string, port = 0) =>
  ({ host, port, family: host.includes(":") ? 6 : 4 }) as const;

test("each address gets a port that is held for UDP and TCP until it is released", async (t) => {
  const reserved = await reservePorts([at("127.0.0.1"), at("::1"), at("127.0.0.1", 53)]);
  t.after(reserved.releaseTcp);
  const [first, second, third] = reserved.addresses;
  assert.ok(first!.port > 0 && second!.port > 0);
  assert.deepEqual(third, at("127.0.0.1", 53), "one that is chosen already is left alone");
  const listen = async (reusePort: boolean) => {
    const server = createServer();
    const ready = once(server, "listening");
    server.listen({ host: "127.0.0.1", port: first!.port, reusePort });
    await ready.finally(() => server.close());
  };
  const bind = async (reusePort: boolean) => {
    const socket = createSocket({ type: "udp4", reusePort });
    const ready = once(socket, "listening");
    socket.bind(first!.port, "127.0.0.1");
    await ready.finally(() => socket.close());
  };
  for (const open of [listen, bind]) {
    await assert.rejects(open(false), { code: "EADDRINUSE" }, "nobody else gets it");
    await open(true);
  }
  reserved.releaseUdp();
  await bind(false);
  await assert.rejects(listen(false), { code: "EADDRINUSE" }, "TCP is held on");
  reserved.releaseTcp();
  await listen(false);
});

test("an address that this machine does not have is an error", async () => {
  await assert.rejects(reservePorts([at("127.0.0.1"), at("192.0.2.1")]), { code: "EADDRNOTAVAIL" });
});
