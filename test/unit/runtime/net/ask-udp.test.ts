// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { createSocketOpener } from "../../../../src/runtime/dataplane/query-sockets.ts";
import { askUdp } from "../../../../src/runtime/net/ask-udp.ts";
import { nativeForTests } from "../../../support/native.ts";

const { addon, reason } = nativeForTests();

for (const [way, open, skip] of [
  ["node:dgram", undefined, false],
  ["addon", addon ? createSocketOpener(addon) : undefined, reason || false],
] as const) {
  test(`${way}: the first answer is returned; silence and a closed port give none`, {
    skip,
  }, async () => {
    const server = createSocket("udp4").bind(0, "127.0.0.1");
    await once(server, "listening");
    const at = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
    const question = Uint8Array.of(1, 2, 3);
    assert.equal(await askUdp(at, question, 50, { open }), null);
    server.on("message", (octets, { port }) => server.send(octets, port));
    assert.deepEqual(Uint8Array.from((await askUdp(at, question, 60_000, { open }))!), question);
    const last = (reply: Uint8Array) => reply[0] === 2;
    server.removeAllListeners("message");
    let asked = 0;
    server.on("message", (_, { port }) => {
      asked += 1;
      server.send(Uint8Array.of(asked), port);
    });
    // The first reply is another's, so that the second query brings the answer.
    const answer = await askUdp(at, question, 60_000, { accepts: last, againMs: 10, open });
    assert.deepEqual([...answer!], [2]);
    await new Promise<void>((resolve) => server.close(() => resolve()));
    assert.equal(await askUdp(at, question, 60_000, { open }), null);
  });

  test(`${way}: each query leaves from a port of its own, over both families`, {
    skip,
  }, async (t) => {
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
        assert.notEqual(await askUdp(at, Uint8Array.of(i), 60_000, { open }), null);
      // The system draws them, so one may repeat.
      assert.ok(ports.size >= 6);
    }
  });
}

test("a thread that is ended closes its native sockets", { skip: reason || false }, async (t) => {
  const server = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const url = (path: string) => import.meta.resolve(`../../../../src/runtime/dataplane/${path}`);
  const code = `import { loadNative } from "${url("native.ts")}";
    import { createSocketOpener } from "${url("query-sockets.ts")}";
    const at = { host: "127.0.0.1", port: ${server.address().port} };
    createSocketOpener(loadNative().addon)(at, () => {}).send(Uint8Array.of(1));`;
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(code)}`));
  const [, { port }] = await once(server, "message");
  await worker.terminate();

  const successor = createSocket("udp4").bind(port, "127.0.0.1");
  t.after(() => successor.close());
  await once(successor, "listening");
});
