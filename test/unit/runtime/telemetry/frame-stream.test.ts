// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { openFrameStream, UNREAD_MAX } from "../../../../src/runtime/telemetry/frame-stream.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

const words = (...list: readonly number[]): Buffer => {
  const octets = Buffer.alloc(list.length * 4);
  list.forEach((word, i) => {
    octets.writeUInt32BE(word, i * 4);
  });
  return octets;
};
const TYPE = Buffer.from("a:b");
const control = (type: number) => Buffer.concat([words(0, 15, type, 1, 3), TYPE]);

/** A receiver on a Unix socket: what it has read, and its connections. */
async function startPeer(t: TestContext) {
  const path = `${createFolder(t).folder}/tap`;
  const sockets: Socket[] = [];
  let octets = Buffer.alloc(0);
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on("data", (chunk) => {
      octets = Buffer.concat([octets, chunk]);
    });
    socket.on("error", () => {});
  });
  server.listen(path);
  await once(server, "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { path, sockets, read: () => octets };
}

test("both ends agree on the content type first, and then frames are sent with their length", async (t) => {
  const peer = await startPeer(t);
  const stream = openFrameStream({ path: peer.path }, "a:b");
  t.after(() => stream.close());
  assert.equal(stream.send(Buffer.from("early")), false);
  await until("it is ready", () => peer.read().length === 23);
  assert.deepEqual(peer.read(), control(4));
  // In pieces, as streams may come.
  for (const part of [control(1).subarray(0, 9), control(1).subarray(9)])
    peer.sockets[0]!.write(part);
  await until("it has started", () => peer.read().length === 46);
  assert.deepEqual(peer.read().subarray(23), control(2));
  assert.ok(stream.send(Buffer.from("one")) && stream.send(Buffer.from("two!")));
  const frames = Buffer.concat([words(3), Buffer.from("one"), words(4), Buffer.from("two!")]);
  await until("both are there", () => peer.read().length === 46 + frames.length);
  assert.deepEqual(peer.read().subarray(46), frames);
});

test("F1: a slow reader does not block the sender", async (t) => {
  const peer = await startPeer(t);
  const stream = openFrameStream({ path: peer.path }, "a:b");
  t.after(() => stream.close());
  await until("it is there", () => peer.sockets.length === 1);
  peer.sockets[0]!.write(control(1));
  await until("it has started", () => peer.read().length === 46);
  peer.sockets[0]!.pause();
  const frame = Buffer.alloc(UNREAD_MAX / 4);
  let taken = 0;
  while (taken < 100 && stream.send(frame)) taken += 1;
  assert.ok(taken >= 4 && taken < 20, `${taken} frames were taken`);
});

test("F2: the sender reconnects to a receiver that comes back", async (t) => {
  const peer = await startPeer(t);
  const stream = openFrameStream({ path: peer.path }, "a:b");
  t.after(() => stream.close());
  await until("it is there", () => peer.sockets.length === 1);
  peer.sockets[0]!.destroy();
  await until("it comes again", () => peer.sockets.length === 2);
  peer.sockets[1]!.write(control(1));
  await until("frames are taken again", () => stream.send(Buffer.from("x")));
});
