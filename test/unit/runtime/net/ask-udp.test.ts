// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { askUdp } from "../../../../src/runtime/net/ask-udp.ts";

test("the first answer is returned; silence and a closed port give none", async () => {
  const server = createSocket("udp4").bind(0, "127.0.0.1");
  await once(server, "listening");
  const at = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const question = Uint8Array.of(1, 2, 3);
  assert.equal(await askUdp(at, question, 50), null);
  server.on("message", (octets, { port }) => server.send(octets, port));
  assert.deepEqual(Uint8Array.from((await askUdp(at, question, 60_000))!), question);
  const last = (reply: Uint8Array) => reply[0] === 2;
  server.removeAllListeners("message");
  let asked = 0;
  server.on("message", (_, { port }) => {
    asked += 1;
    server.send(Uint8Array.of(asked), port);
  });
  // The first reply is another's, so that the second query brings the answer.
  const answer = await askUdp(at, question, 60_000, { accepts: last, againMs: 10 });
  assert.deepEqual([...answer!], [2]);
  await new Promise<void>((resolve) => server.close(() => resolve()));
  assert.equal(await askUdp(at, question, 60_000), null);
});

test("each query leaves from a port of its own, over both families", async (t) => {
  for (const [type, host] of [
    ["udp4", "127.0.0.1"],
    ["udp6", "::1"],
  ] as const) {
    const server = createSocket(type).bind(0, host);
    t.after(() => server.close());
    await once(server, "listening");
    const ports = new Set<number>();
    server.on("message", (octets, { port }) => {
      ports.add(port);
      server.send(octets, port, host);
    });
    const at = { host, port: server.address().port };
    for (let i = 0; i < 8; i += 1)
      assert.notEqual(await askUdp(at, Uint8Array.of(i), 60_000), null);
    // The system draws them, so one may repeat.
    assert.ok(ports.size >= 6);
  }
});
