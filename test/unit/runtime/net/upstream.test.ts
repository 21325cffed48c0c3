// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { composeMessage } from "../../../../src/dns/protocol/compose.ts";
import { Class, EdnsOption, Type } from "../../../../src/dns/protocol/iana.ts";
import type { Message } from "../../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import {
  createUpstream,
  type Upstream,
  type UpstreamQuery,
} from "../../../../src/runtime/net/upstream.ts";
import { FAILURES_MAX } from "../../../../src/serving/forward/breaker.ts";
import { parse } from "../../../support/daemon-client.ts";
import { addressAnswer, startUpstream } from "../../../support/peers/upstreams.ts";
import { freePort } from "../../../support/ports.ts";

const QUERY = {
  ...{ name: nameFromText("www.corp.example.")!, type: Type.A, class: Class.IN },
  ...{ dnssecOk: true, cd: false },
};
const GOOD = addressAnswer(1);
const LOG = { info: () => {}, warn: () => {} };
const ask = (upstream: Upstream, query: UpstreamQuery) =>
  new Promise<Message | null>((resolve) => upstream.ask(query, resolve));
const cookieIn = ({ edns }: Message): string => {
  const data = edns?.options.find(({ code }) => code === EdnsOption.COOKIE)?.data ?? [];
  return Buffer.from(data).toString("hex");
};

test("each query asks for recursion and has an id of its own; DO is passed on", async (t) => {
  const server = await startUpstream(t, GOOD);
  const upstream = createUpstream(server, () => 0, LOG);
  for (let i = 0; i < 4; i += 1) assert.equal((await ask(upstream, QUERY))?.answers.length, 1);
  assert.ok(server.queries.every(({ rd, edns }) => rd && edns?.dnssecOk === true));
  assert.ok(new Set(server.queries.map(({ id }) => id)).size > 1);
  const address = `127.0.0.1:${server.port}`;
  const counts = { answered: 4, failed: 0, error: null };
  assert.deepEqual(upstream.status(), { upstream: address, state: "closed", ...counts });
});

test("an upstream without EDNS is asked without it from then on, for an hour", async (t) => {
  const server = await startUpstream(t, (query, count) => {
    return query.edns === null ? GOOD(query, count) : { rcode: 1, edns: null, questions: [] };
  });
  let now = 0;
  const upstream = createUpstream(server, () => now, LOG);
  for (let i = 0; i < 2; i += 1) assert.equal((await ask(upstream, QUERY))?.answers.length, 1);
  assert.deepEqual(
    server.queries.map(({ edns }) => edns !== null),
    [true, false, false],
  );
  now = 3_600_000;
  await ask(upstream, QUERY);
  assert.notEqual(server.queries[3]!.edns, null);
});

test("RFC 7873: the server cookie comes back; an answer with another cookie is ignored", async (t) => {
  const mine = Buffer.from("0102030405060708", "hex");
  let isForged = false;
  const server = await startUpstream(t, (query, count) => {
    const data = Buffer.from(cookieIn(query).slice(0, 16), "hex");
    // The second query of the same question gets the true answer.
    if (isForged) data.fill(0);
    isForged = false;
    const options = [{ code: EdnsOption.COOKIE, data: Buffer.concat([data, mine]) }];
    return { ...GOOD(query, count), edns: { ...query.edns!, options } };
  });
  const upstream = createUpstream(server, () => 0, LOG);
  await ask(upstream, QUERY);
  isForged = true;
  assert.equal((await ask(upstream, QUERY))?.answers.length, 1);
  const [first, second] = server.queries.map(cookieIn);
  assert.deepEqual([first!.length, second], [16, first + mine.toString("hex")]);
  assert.equal(server.queries.length, 3);
});

test("an error is an answer, whatever the question was; a closed port is a failure", async (t) => {
  // 16-bit types between 128 and 255 are no data: resolvers return FORMERR, with and without EDNS.
  const odd = { ...QUERY, type: 128 };
  const server = await startUpstream(t, (query, count) => {
    return query.questions[0]!.type === 128 ? { rcode: 1 } : GOOD(query, count);
  });
  const upstream = createUpstream(server, () => 0, LOG);
  for (let i = 0; i < FAILURES_MAX; i += 1) assert.equal((await ask(upstream, odd))?.rcode, 2);
  assert.match(upstream.status().error!, /FORMERR/);
  assert.equal(upstream.breaker.state, "closed");
  await ask(upstream, QUERY);
  assert.notEqual(server.queries.at(-1)!.edns, null, "it still knows EDNS");
  const closed = createUpstream({ host: "127.0.0.1", port: await freePort() }, () => 0, LOG);
  assert.equal(await ask(closed, QUERY), null);
  assert.equal(closed.breaker.failures, 1);
});

test("an upstream that is this server itself is noticed at once", async (t) => {
  const server = await startUpstream(t, (query) => {
    return { rcode: upstream.hasSent(query) ? 2 : 0 };
  });
  const upstream = createUpstream(server, () => 0, LOG);
  const other = createUpstream(server, () => 0, LOG);
  assert.equal(await ask(upstream, QUERY), null);
  assert.match(upstream.status().error!, /this server itself/);
  assert.equal((await ask(other, QUERY))?.rcode, 0);
});

test("a truncated reply is asked again over TCP, wherever it is cut", async (t) => {
  const whole = (octets: Uint8Array): Uint8Array => {
    const query = parse(octets);
    const answers = Array.from({ length: 100 }, (_, i) => addressAnswer(i)(query, 0)!.answers![0]!);
    return composeMessage({ ...query, qr: true, answers });
  };
  const port = await freePort();
  let size = 0;
  const udp = createSocket("udp4", (query, from) => {
    const reply = whole(query).slice(0, size);
    reply[2]! |= 0x02;
    udp.send(reply, from.port);
  });
  const tcp = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (query) => {
      const reply = whole(query.subarray(2));
      socket.end(Uint8Array.of(reply.length >> 8, reply.length & 0xff, ...reply));
    });
  });
  t.after(() => [udp, tcp].map((one) => one.close()));
  const opened = [udp.bind(port, "127.0.0.1"), tcp.listen(port, "127.0.0.1")];
  await Promise.all(opened.map((one) => once(one, "listening")));
  const upstream = createUpstream({ host: "127.0.0.1", port }, () => 0, LOG);
  // Within the data of a record, within its head, and behind the question.
  for (size of [512, 503, 12 + QUERY.name.length + 4]) {
    assert.equal((await ask(upstream, QUERY))?.answers.length, 100, `${size}`);
  }
  assert.equal(upstream.status().failed, 0);
});
