// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeMessage } from "../../../../../src/dns/protocol/compose.ts";
import { type Message, readMessage } from "../../../../../src/dns/protocol/message.ts";
import { probeDns } from "../../../../../src/steering/plugins/probe-dns/index.ts";
import type { DnsQuery } from "../../../../../src/steering/plugins/probe-dns/row.ts";
import { probeTools, serveStream, serveUdp, target } from "../servers.ts";

function reply(request: Uint8Array, fields: Partial<Message> = {}): Uint8Array {
  const query = readMessage(request) as Message;
  const rdata = Uint8Array.of(192, 0, 2, 1);
  const answers = [{ owner: query.questions[0]!.name, type: 1, class: 1, ttl: 5, rdata }];
  return composeMessage({ ...query, qr: true, answers, ...fields });
}

const runner = probeDns.start(probeTools());

async function ask(port: number, fields: Partial<DnsQuery> = {}, timeoutMs = 30_000) {
  const plain = { name: "www.example.org.", type: "A", rcodes: ["NOERROR"], data: [] };
  const query = { ...plain, recurse: true, tcp: false, ...fields };
  const result = await runner.run(target(port, { kind: "dns", query, timeoutMs }));
  return `${result.passed} ${result.reason}`;
}

test("the code and the records of the answer are checked", async (t) => {
  const port = await serveUdp(t, (request) => [reply(request, { rcode: request[2]! & 1 ? 0 : 5 })]);
  assert.equal(await ask(port, { data: ["192.0.2.1"] }), "true NOERROR");
  assert.equal(
    await ask(port, { data: ["192.0.2.1", "192.0.2.2"] }),
    "false NOERROR, but without the record A 192.0.2.2",
  );
  assert.equal(await ask(port, { recurse: false }), "false REFUSED");
  assert.equal(await ask(port, { recurse: false, rcodes: ["REFUSED"] }), "true REFUSED");
});

test("an echo and a reply with another id are ignored; a wrong answer fails", async (t) => {
  const serve = (answer: (request: Buffer) => Uint8Array) =>
    serveUdp(t, (request) => {
      const other = reply(request, { id: request.readUInt16BE() ^ 1, rcode: 2 });
      return [request, Uint8Array.of(1), other, answer(request)];
    });
  assert.equal(await ask(await serve(reply), { data: ["192.0.2.1"] }), "true NOERROR");
  const cut = await serve((request) => reply(request).subarray(0, 20));
  assert.match(await ask(cut), /^false the answer is malformed: /);
  const questions = [{ name: Uint8Array.of(0), type: 1, class: 1 }];
  const stray = await serve((request) => reply(request, { questions }));
  assert.equal(await ask(stray), "false NOERROR, but for another question");
  assert.match(await ask(await serve((request) => request), {}, 30), /^false .* within 30 ms$/);
});

test("TCP is used if it is asked for, and after a truncated answer", async (t) => {
  const port = await serveStream(t, (socket) =>
    socket.on("data", (request: Buffer) => {
      const message = reply(request.subarray(2));
      socket.write(Uint8Array.of(0));
      setTimeout(() => socket.write(Uint8Array.of(message.length, ...message)), 5);
    }),
  );
  assert.equal(await ask(port, { tcp: true, data: ["192.0.2.1"] }), "true NOERROR");
  await serveUdp(t, (request) => [reply(request, { tc: true, answers: [] })], "127.0.0.1", port);
  assert.equal(await ask(port, { data: ["192.0.2.1"] }), "true NOERROR");
});
