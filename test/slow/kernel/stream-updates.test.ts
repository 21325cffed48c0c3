// SPDX-License-Identifier: Apache-2.0
/** An UPDATE over TCP waits for its reply in the native pump. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Opcode } from "../../../src/dns/protocol/iana.ts";
import type { TcpLimits } from "../../../src/runtime/dataplane/threads.ts";
import { until } from "../../support/daemon.ts";
import { frame, openStream } from "../../support/daemon-client.ts";
import { startStreamThread } from "../../support/kernel/stream-thread.ts";
import { nativeForTests } from "../../support/native.ts";

const skip = nativeForTests().reason;
const update = (id: number) => frame({ name: "t.", type: "SOA", opcode: Opcode.UPDATE, id });
const query = (id: number) => frame({ name: "www.t.", type: "A", id });

/** A client whose first UPDATE has reached the slow path. `replies` sends the reply to each. */
async function startUpdate(t: TestContext, limits: Partial<TcpLimits> = {}) {
  const thread = await startStreamThread(t, limits);
  const replies: (() => void)[] = [];
  thread.takeSlow(({ octets }, reply) => {
    replies.push(() => reply(octets.with(2, octets[2]! | 0x80), true));
  });
  const client = await openStream(thread.tcp[0]!);
  t.after(() => client.socket.destroy());
  client.socket.write(update(1));
  await until("it has arrived", () => replies.length === 1);
  const idsOf = async (count: number) => (await client.got(count)).map(({ id }) => id);
  return { thread, client, replies, idsOf };
}

/** The sockets that the event loop of the thread has, by its diagnostic report. */
function countLoopSockets(): number {
  type Report = { workers: { libuv: { type: string }[] }[] };
  const { workers } = process.report.getReport() as Report;
  return workers.flatMap(({ libuv }) => libuv).filter(({ type }) => type === "tcp").length;
}

test("the pump keeps the connection of UPDATEs that follow each other", { skip }, async (t) => {
  const { client, replies, idsOf } = await startUpdate(t);
  replies[0]!();
  await idsOf(1);
  client.socket.write(update(2));
  await until("it has arrived", () => replies.length === 2);
  assert.equal(countLoopSockets(), 0);
  replies[1]!();
  assert.deepEqual(await idsOf(2), [1, 2]);
});

test("a query overtakes a waiting UPDATE, whose reply still comes", { skip }, async (t) => {
  const { client, replies, idsOf } = await startUpdate(t);
  client.socket.write(query(2));
  await idsOf(1);
  assert.equal(countLoopSockets(), 1);
  replies[0]!();
  assert.deepEqual(await idsOf(2), [2, 1]);
});

test("a client that has closed its side gets the reply", { skip }, async (t) => {
  const { client, replies, idsOf } = await startUpdate(t);
  client.socket.end();
  await until("it has left the pump", () => countLoopSockets() === 1);
  replies[0]!();
  assert.deepEqual(await idsOf(1), [1]);
});

test("a late reply does not reach the connection that took the place", { skip }, async (t) => {
  const { thread, client, replies } = await startUpdate(t, { connectionsMax: 1 });
  const second = await openStream(thread.tcp[0]!);
  await client.closed;
  // The number of the first connection is free only now.
  const third = await openStream(thread.tcp[0]!);
  t.after(() => third.socket.destroy());
  await second.closed;
  third.socket.write(update(3));
  await until("it has arrived", () => replies.length === 2);
  for (const reply of replies) reply();
  assert.equal((await third.got(1))[0]!.id, 3);
});

test("the connection ends with the transfer thread", { skip }, async (t) => {
  const { thread, client } = await startUpdate(t);
  thread.takeSlow(() => {});
  await client.closed;
});
