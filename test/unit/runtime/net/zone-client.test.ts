// SPDX-License-Identifier: Apache-2.0
/** The client against a server of the test's own, which says what no real one would. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { composeMessage } from "../../../../src/dns/protocol/compose.ts";
import { Rcode, Type } from "../../../../src/dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import type { TsigKey } from "../../../../src/dns/protocol/tsig.ts";
import type { ZoneServer } from "../../../../src/runtime/net/exchange.ts";
import { askSoa, CLIENT_LIMITS, fetchZone } from "../../../../src/runtime/net/zone-client.ts";
import { framed } from "../../../support/daemon-client.ts";
import { APEX, recordOf, soaLine } from "../../../support/zones/transfers.ts";

type Answer = (query: Message, socket: Socket) => void;

/** A server on loopback that answers each message, and its queries. */
async function serve(t: TestContext, answer: Answer) {
  const queries: Message[] = [];
  const sockets = new Set<Socket>();
  const listener = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.on("data", (chunk) => {
      const message = readMessage(chunk.subarray(2));
      assert.ok(isMessage(message));
      queries.push(message);
      answer(message, socket);
    });
  });
  listener.listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  return { port: (listener.address() as AddressInfo).port, queries };
}

function serverAt(ports: readonly number[], key: TsigKey | null = null): ZoneServer {
  const addresses = ports.map((port) => ({ host: "127.0.0.1", port }));
  return { remote: { id: "p", addresses, key: null, source: null, tls: null }, key };
}

function replyTo(query: Message, lines: readonly string[], rest: Partial<Message> = {}): Buffer {
  const answers = lines.map(recordOf);
  return framed(
    composeMessage({ ...query, qr: true, aa: true, authorities: [], answers, ...rest }),
  );
}

test("the serial of a zone is read even if the reply arrives octet by octet", async (t) => {
  const { port, queries } = await serve(t, (query, socket) => {
    for (const octet of replyTo(query, [soaLine(42)])) socket.write(Uint8Array.of(octet));
  });
  const answer = await askSoa(serverAt([port]), APEX);
  assert.equal(answer.kind === "soa" && answer.serial, 42);
  assert.deepEqual([queries[0]!.rd, queries[0]!.questions[0]!.type], [false, Type.SOA]);
});

test("an invalid answer gives a reason instead of a serial", async (t) => {
  const soa = [soaLine(42)];
  const cases: readonly [RegExp, (query: Message) => Buffer][] = [
    [/another query/, (query) => replyTo({ ...query, id: query.id ^ 1 }, soa)],
    [/another query/, (query) => replyTo(query, soa, { qr: false })],
    [/REFUSED/, (query) => replyTo(query, soa, { rcode: Rcode.REFUSED })],
    [/not authoritative/, (query) => replyTo(query, soa, { aa: false })],
    [/has no SOA/, (query) => replyTo(query, ["a 300 A 192.0.2.1"])],
    [/malformed/, () => Buffer.from([0, 13, ...new Uint8Array(4), 0, 9, ...new Uint8Array(7)])],
    [/shorter than a header/, () => Buffer.from([0, 3, 1, 2, 3])],
  ];
  for (const [reason, answer] of cases) {
    const { port } = await serve(t, (query, socket) => socket.write(answer(query)));
    const got = await askSoa(serverAt([port]), APEX);
    assert.equal(got.kind, "failed", String(reason));
    assert.match(got.kind === "failed" ? got.reason : "", reason);
  }
});

test("a zone is received in several messages, and IXFR sends the current serial", async (t) => {
  const records = [soaLine(2), "@ 300 NS ns", "ns 300 A 192.0.2.1", "a 300 A 192.0.2.2"];
  const { port, queries } = await serve(t, (query, socket) => {
    const [first, ...rest] = [...records, soaLine(2)];
    socket.write(Buffer.concat([replyTo(query, [first!]), replyTo(query, rest)]));
  });
  const got: number[] = [];
  const whole = await fetchZone(serverAt([port]), APEX, null, ({ type }) => got.push(type));
  assert.equal(whole.kind, "whole", JSON.stringify(whole));
  assert.ok(got.includes(Type.NS) && got.filter((type) => type === Type.A).length === 2);
  assert.equal(queries[0]!.questions[0]!.type, Type.AXFR);

  const { class: _, ...have } = recordOf(soaLine(1));
  await fetchZone(serverAt([port]), APEX, have, () => {});
  assert.equal(queries[1]!.questions[0]!.type, Type.IXFR);
  assert.deepEqual(queries[1]!.authorities[0]!.rdata, have.rdata);
});

test("a transfer that has begun is not repeated without EDNS", async (t) => {
  const { port, queries } = await serve(t, (query, socket) => {
    socket.write(replyTo(query, [soaLine(2), "old 300 A 192.0.2.1"]));
    socket.write(replyTo(query, [], { rcode: Rcode.FORMERR }));
  });
  const receipt = await fetchZone(serverAt([port]), APEX, null, () => {});
  assert.deepEqual([receipt.kind, queries.length], ["failed", 1]);
});

test("silence, an early close and too many records each end a transfer", async (t) => {
  const limits = { ...CLIENT_LIMITS, idleMs: 100 };
  const silent = await serve(t, () => {});
  const silence = await fetchZone(serverAt([silent.port]), APEX, null, () => {}, limits);
  assert.match(silence.kind === "failed" ? silence.reason : "", /the answer timed out/);
  const short = await serve(t, (query, socket) => socket.end(replyTo(query, [soaLine(2)])));
  const early = await fetchZone(serverAt([short.port]), APEX, null, () => {});
  assert.match(early.kind === "failed" ? early.reason : "", /closed the connection/);
  const many = await serve(t, (query, socket) => {
    const hosts = Array.from({ length: 50 }, (_, i) => `h${i} 300 A 192.0.2.1`);
    socket.write(replyTo(query, [soaLine(2), ...hosts]));
  });
  const few = { ...CLIENT_LIMITS, recordsMax: 20 };
  const bounded = await fetchZone(serverAt([many.port]), APEX, null, () => {}, few);
  assert.equal(bounded.kind, "failed");
});

test("an endless transfer is aborted, even if each message arrives in time", async (t) => {
  const endless = await serve(t, (query, socket) => {
    socket.write(replyTo(query, [soaLine(2), "h 300 A 192.0.2.1"]));
    const timer = setInterval(() => socket.write(replyTo(query, ["h 300 A 192.0.2.1"])), 10);
    socket.on("close", () => clearInterval(timer));
  });
  const limits = { ...CLIENT_LIMITS, wholeMs: 300 };
  const receipt = await fetchZone(serverAt([endless.port]), APEX, null, () => {}, limits);
  assert.match(receipt.kind === "failed" ? receipt.reason : "", /did not end within 300 ms/);
});

test("the next address is tried when one cannot be reached", async (t) => {
  const { port } = await serve(t, (query, socket) => socket.write(replyTo(query, [soaLine(7)])));
  const answer = await askSoa(serverAt([1, port]), APEX);
  assert.equal(answer.kind === "soa" && answer.serial, 7);
  const none = await askSoa(serverAt([1]), APEX);
  assert.match(none.kind === "failed" ? none.reason : "", /127\.0\.0\.1.*ECONNREFUSED/);
});

test("an unsigned reply to a signed request is rejected", async (t) => {
  const secret = new Uint8Array(32);
  const key: TsigKey = { name: nameFromText("k1.")!, algorithm: "hmac-sha256", secret };
  const { port } = await serve(t, (query, socket) =>
    socket.write(replyTo({ ...query, additionals: [] }, [soaLine(7)])),
  );
  assert.equal((await askSoa(serverAt([port], key), APEX)).kind, "failed");
});
