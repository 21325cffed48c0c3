// SPDX-License-Identifier: Apache-2.0
/** Reuse of connections, against servers that close or spoil them in every way. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { composeMessage, composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { Rcode, Type } from "../../../../src/dns/protocol/iana.ts";
import type { Message } from "../../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { exchange, type ZoneServer } from "../../../../src/runtime/net/exchange.ts";
import { askSoa, CLIENT_LIMITS, fetchZone } from "../../../../src/runtime/net/zone-client.ts";
import type { Remote } from "../../../../src/steering/resource/types.ts";
import { newIntermediate } from "../../../support/authority.ts";
import { newCertificate, P256, type Pem, skipTls } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { framed, parse } from "../../../support/daemon-client.ts";
import { APEX, recordOf, soaLine } from "../../../support/zones/transfers.ts";

const SOA = soaLine(7);
const HOST = "a 300 A 192.0.2.1";

function replyTo(query: Message, lines: readonly string[], rest: Partial<Message> = {}): Buffer {
  const answers = lines.map(recordOf);
  const empty = { authorities: [], additionals: [] };
  return framed(composeMessage({ ...query, qr: true, aa: true, ...empty, answers, ...rest }));
}

const properReply = (query: Message): Buffer =>
  replyTo(query, query.questions[0]!.type === Type.SOA ? [SOA] : [SOA, HOST, SOA]);

/** `turn` counts the queries of a connection from 0. */
type Manner = (query: Message, socket: Socket, turn: number) => unknown;
const proper: Manner = (query, socket) => socket.write(properReply(query));

async function serve(t: TestContext, manner: Manner = proper, pem?: Pem) {
  const sockets: Socket[] = [];
  const accept = (socket: Socket): void => {
    let turn = 0;
    sockets.push(socket);
    socket.on("error", () => {});
    socket.on("data", (chunk) => manner(parse(new Uint8Array(chunk.subarray(2))), socket, turn++));
  };
  const listener = pem
    ? createTlsServer({ cert: pem.certificate, key: pem.key }, accept)
    : createServer(accept);
  await once(listener.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  const addresses = [{ host: "127.0.0.1", port: (listener.address() as AddressInfo).port }];
  const at = (more: Partial<Remote> = {}): ZoneServer => {
    return {
      remote: { id: "p", addresses, key: null, source: null, tls: null, ...more },
      key: null,
    };
  };
  return { sockets, at };
}

const serialAt = async (server: ZoneServer, limits = CLIENT_LIMITS) => {
  const answer = await askSoa(server, APEX, limits);
  return answer.kind === "soa" ? answer.serial : answer.reason;
};
const transferFrom = async (server: ZoneServer) => {
  const receipt = await fetchZone(server, APEX, null, () => {});
  return receipt.kind === "failed" ? receipt.reason : receipt.kind;
};
/** Ids are random, and a query with the id of the one before it takes a new connection. */
const assertShared = (sockets: readonly Socket[], count: number): void =>
  assert.ok(sockets.length >= count && sockets.length <= count + 1, `${sockets.length}`);

test("queries and transfers share a connection, which is closed when it is idle", async (t) => {
  const { sockets, at } = await serve(t);
  const { class: _, ...have } = recordOf(soaLine(1));
  for (let i = 0; i < 5; i++) {
    assert.equal(await serialAt(at()), 7);
    assert.equal(await transferFrom(at()), "whole");
    assert.equal((await fetchZone(at(), APEX, have, () => {})).kind, "whole");
  }
  assertShared(sockets, 1);
  await until("all are closed", () => sockets.every((socket) => socket.destroyed));
  assert.ok(sockets.every((socket) => socket.errored === null));
});

const SECOND_TURNS: Record<string, Manner> = {
  closes: (_, socket) => socket.end(),
  resets: (_, socket) => socket.resetAndDestroy(),
  "closes within a message": (query, socket) => socket.end(properReply(query).subarray(0, 20)),
  "sends a late message": (query, socket) => proper({ ...query, id: query.id ^ 1 }, socket, 0),
};
for (const [name, second] of Object.entries(SECOND_TURNS)) {
  test(`a server that ${name} at the second query is asked again at once`, async (t) => {
    const { at } = await serve(t, (query, socket, turn) => {
      (turn === 0 ? proper : second)(query, socket, turn);
    });
    // Several kept connections, which all fail.
    assert.deepEqual(await Promise.all([at(), at(), at()].map((one) => serialAt(one))), [7, 7, 7]);
    assert.deepEqual([await transferFrom(at()), await serialAt(at())], ["whole", 7]);
  });
}

test("a server may close the connection together with its answer", async (t) => {
  const { at } = await serve(t, (query, socket) => socket.end(properReply(query)));
  for (let i = 0; i < 20; i++) assert.equal(await transferFrom(at()), "whole");
});

test("a server that ignores a second query gets no third", async (t) => {
  let ignored = 0;
  const { at } = await serve(t, (query, socket, turn) => {
    if (turn === 0) proper(query, socket, turn);
    else ignored += 1;
  });
  const limits = { ...CLIENT_LIMITS, connectMs: 2000 };
  for (let i = 0; i < 5; i++) assert.equal(await serialAt(at(), limits), 7);
  assert.equal(ignored, 1);
});

test("a transfer cut off on a reused connection reports this, and is not continued", async (t) => {
  const { at } = await serve(t, (query, socket, turn) => {
    if (turn === 0) proper(query, socket, turn);
    else socket.end(replyTo(query, [SOA, HOST]));
  });
  // Two, in case the next id is that of one of them.
  await Promise.all([serialAt(at()), serialAt(at())]);
  assert.equal(await transferFrom({ ...at(), needsNewConnection: true }), "whole");
  assert.equal(await transferFrom(at()), "the server closed a reused connection");
});

test("a refusal does not close the connection, even where a signature was expected", async (t) => {
  const { sockets, at } = await serve(t, (query, socket) => {
    socket.write(replyTo(query, [], { rcode: Rcode.REFUSED }));
  });
  const secret = new Uint8Array(32);
  const key = { name: nameFromText("k1.")!, algorithm: "hmac-sha256", secret } as const;
  for (let i = 0; i < 5; i++) {
    assert.match(await transferFrom(at()), /REFUSED/);
    assert.match(await transferFrom({ ...at(), key }), /not signed/);
  }
  assertShared(sockets, 1);
});

test("the rest of a broken transfer reaches no other query", async (t) => {
  const { sockets, at } = await serve(t, (query, socket) => {
    if (query.questions[0]!.type === Type.SOA) proper(query, socket, 0);
    else socket.write(replyTo(query, [HOST]));
  });
  assert.match(await transferFrom(at()), /first record is not an SOA/);
  assert.equal(await serialAt(at()), 7);
  assert.equal(sockets.length, 2);
  await until("the first is reset", () => sockets[0]!.errored !== null);
});

test("a query with the id of the last one takes another connection", async (t) => {
  const { sockets, at } = await serve(t);
  const query = composeQuery({ name: APEX, type: Type.SOA, id: 1 });
  for (const _ of [1, 2]) await exchange(at(), query, CLIENT_LIMITS, () => true);
  assert.equal(sockets.length, 2);
});

test("an abort signal cancels only its own query", async (t) => {
  const [first, second] = [new AbortController(), new AbortController()];
  let queries = 0;
  const { at } = await serve(t, (query, socket, turn) => {
    queries += 1;
    if (queries === 2) first.abort();
    if (queries === 3) second.abort();
    else proper(query, socket, turn);
  });
  assert.equal(await serialAt({ ...at(), signal: first.signal }), 7);
  assert.equal(await serialAt(at()), 7);
  assert.match(String(await serialAt({ ...at(), signal: second.signal })), /cancelled/);
  assert.equal(queries, 3);
});

test("each source address has its own connections", async (t) => {
  const seen: unknown[] = [];
  const { at } = await serve(t, (query, socket, turn) => {
    seen.push(socket.remoteAddress);
    proper(query, socket, turn);
  });
  const sources = ["127.0.0.2", "127.0.0.3", null, "127.0.0.2"];
  for (const source of sources) await serialAt(at({ source }));
  assert.deepEqual(seen, ["127.0.0.2", "127.0.0.3", "127.0.0.1", "127.0.0.2"]);
});

test("a TLS connection serves one name and one authority", { skip: skipTls }, async (t) => {
  const pem = newCertificate("a.test", P256, "DNS:a.test");
  const { write } = createFolder(t);
  const ca = write("ca.pem", pem.certificate);
  const { sockets, at } = await serve(t, proper, pem);
  const trusting = at({ tls: { hostname: "a.test", ca } });
  for (let i = 0; i < 5; i++) assert.equal(await transferFrom(trusting), "whole");
  assertShared(sockets, 1);
  const other = newCertificate("a.test").certificate;
  assert.match(await transferFrom(at({ tls: { hostname: "b.test", ca } })), /altnames/);
  assert.notEqual(await transferFrom(at()), "whole");
  assert.equal(await transferFrom(trusting), "whole");
  write("ca.pem", other);
  assert.match(await transferFrom(trusting), /self.signed|signature/);
});

test("over TLS a broken transfer resets its connection", { skip: skipTls }, async (t) => {
  const pem = newCertificate();
  const tls = { hostname: "dns.test", ca: createFolder(t).write("ca.pem", pem.certificate) };
  const broken: Manner = (query, socket) => socket.write(replyTo(query, [HOST]));
  const { sockets, at } = await serve(t, broken, pem);
  assert.match(await transferFrom(at({ tls })), /first record is not an SOA/);
  await until("it is reset", () => sockets[0]!.errored !== null);
  assert.match(
    await transferFrom(at({ tls, addresses: [{ host: "127.0.0.1", port: 1 }] })),
    /ECONNREFUSED/,
  );
});

test("the next address is asked until a part of an answer has arrived", async (t) => {
  const addressOf = async (manner?: Manner) => (await serve(t, manner)).at().remote.addresses[0]!;
  const silent = await addressOf(() => {});
  const closing = await addressOf((_, socket) => socket.end());
  const halfway = await addressOf((query, socket) => socket.end(replyTo(query, [SOA, HOST])));
  const { at } = await serve(t);
  const before = (...first) => at({ addresses: [...first, ...at().remote.addresses] });

  assert.equal(await serialAt(before(silent, closing), { ...CLIENT_LIMITS, idleMs: 2000 }), 7);
  assert.equal(await transferFrom(before(halfway)), "the server closed the connection");
});

test("a TLS server may have an address as name, an intermediate authority, and no ALPN", {
  skip: skipTls,
}, async (t) => {
  const { folder, write } = createFolder(t);
  const authority = newIntermediate(folder);
  const ca = write("ca.pem", authority.certificate);
  const { sockets, at } = await serve(t, proper, authority.issue("a.test"));
  for (const hostname of ["127.0.0.1", "::1", "a.test"])
    assert.equal(await transferFrom(at({ tls: { hostname, ca } })), "whole");

  assert.deepEqual(
    sockets.map(({ servername }) => servername),
    [false, false, "a.test"],
  );
  assert.match(await transferFrom(at({ tls: { hostname: "192.0.2.1", ca } })), /altnames/);
});
