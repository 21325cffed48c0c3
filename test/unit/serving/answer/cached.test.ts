// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_RING_OLDEST } from "../../../../src/base/layout/gen/forward.ts";
import { PACKET_SLOT_SIZE } from "../../../../src/base/layout/gen/slab.ts";
import { limitModes, settingsFlags } from "../../../../src/base/layout/settings.ts";
import { transports } from "../../../../src/base/layout/slab.ts";
import { composeQuery, type QueryOptions } from "../../../../src/dns/protocol/compose.ts";
import { nameFromText, nameToText } from "../../../../src/dns/protocol/names.ts";
import {
  limitsOff,
  settingsOff,
  writeSettings,
} from "../../../../src/runtime/dataplane/settings.ts";
import {
  ANYBODY,
  answerOf,
  CORP,
  forwardingWorld,
  keyOf,
  recordOf,
  ruleOf,
} from "../../../support/kernel/forwarding.ts";
import { ask, type Sender } from "../../../support/world.ts";

/** Queries come at the time 0, so an entry of this age was stored before the clock wrapped. */
function create(ageMs = 0, size = 4) {
  const { world, cache } = forwardingWorld();
  const key = keyOf("www");
  cache.put(key, answerOf(key, { answers: [recordOf(key.name, 60, size)] }), 2 ** 32 - ageMs);
  cache.allow(CORP, ANYBODY, 0);
  const query = (parts: Partial<QueryOptions> = {}, from: Sender = {}) =>
    ask(world, composeQuery({ name: "www.corp.example.", type: "A", ...parts }), from);
  const isCached = (parts: Partial<QueryOptions> = {}, from: Sender = {}) =>
    query(parts, from).message !== null;
  return { world, cache, query, isCached };
}

test("a client gets its own question, the TTL that is left, and scope 0", () => {
  const asked = { name: "wWw.Corp.example.", rd: true, ecs: "192.0.2.0/24" };
  const { message, counters } = create(59_999).query(asked);
  const { aa, ra, rd, answers, edns } = message!;
  assert.deepEqual([aa, ra, rd, answers[0]!.ttl], [false, true, true, 1]);
  assert.equal(nameToText(answers[0]!.owner), asked.name);
  assert.deepEqual([...edns!.options[0]!.data], [0, 1, 24, 0, 192, 0, 2]);
  assert.deepEqual(Object.keys(counters), ["queriesUdp", "octetsIn", "forwardCached", "typeA"]);
  assert.equal(create(60_000).query().counters.slow, 1);
});

test("name, type, class, DO, CD and the zone are the key", () => {
  const { cache, isCached } = create();
  const others = [
    [{ name: "ww.corp.example." }, keyOf("ww")],
    [{ type: 28 }, keyOf("www", { type: 28 })],
    [{ class: 255 }, keyOf("www", { class: 255 })],
    [{ cd: true }, keyOf("www", { cd: true })],
    [{ edns: { dnssecOk: true } }, keyOf("www", { dnssecOk: true })],
  ] as const;
  for (const [parts, key] of others) {
    assert.equal(isCached(parts), false);
    cache.put(key, answerOf(key, { rcode: 2 }), 0);
    assert.equal(isCached(parts), true);
  }
  const inner = keyOf("a.in");
  cache.put(inner, answerOf(inner, { rcode: 2 }), 0);
  cache.allow(nameFromText("in", CORP)!, ANYBODY, 0);
  assert.equal(isCached({ name: inner.name }), false);
});

test("only clients of the zone's list are answered", () => {
  const { cache, isCached } = create();
  cache.allow(CORP, [ruleOf("10.0.0.0/9"), ruleOf("2001:db8::/32"), ruleOf("0.0.0.0/0", true)], 0);
  const clients = ["10.127.0.1", "10.128.0.1", "2001:db8::1", "a00::1", "32.1.13.184"];
  assert.deepEqual(
    clients.filter((client) => isCached({}, { client })),
    ["10.127.0.1", "2001:db8::1"],
  );
  assert.deepEqual(
    Object.values(transports).filter((transport) => isCached({}, { transport })),
    [transports.TLS],
  );
  cache.forbid(CORP);
  assert.equal(isCached({}, { client: "10.0.0.1" }), false);
});

test("an answer that does not fit a datagram is truncated", () => {
  const { query } = create(0, 600);
  const shapeOf = ({ message }: ReturnType<typeof query>) => [message!.tc, message!.answers.length];
  assert.deepEqual(shapeOf(query()), [true, 0]);
  assert.deepEqual(shapeOf(query({ edns: {} })), [false, 1]);
  assert.deepEqual(shapeOf(query({}, { tcp: true })), [false, 1]);
});

test("the request rate limit applies to cached answers, and the response rate limit does not", () => {
  const { world, query } = create();
  const cachedWith = (limits: object): number => {
    const values = { flags: settingsFlags.FORWARD, limits: { ...limitsOff, ...limits } };
    writeSettings(world.memory.settings, { ...settingsOff, ...values });
    return Array.from({ length: 20 }, () => query()).filter(({ message }) => !message!.tc).length;
  };
  assert.equal(cachedWith({ answerMode: limitModes.ON, answersAtOnce: 1 }), 20);
  assert.ok(cachedWith({ requestMode: limitModes.ON }) < 20);
});

test("C2: an overwritten entry is not used, and the request stays intact", () => {
  const { world } = create();
  world.memory.forwarded.i32[FORWARD_RING_OLDEST >> 2] = 4;
  const query = composeQuery({ name: "www.corp.example.", type: "A", edns: {} });
  assert.equal(ask(world, query).counters.slow, 1);
  assert.deepEqual(world.slab.u8.slice(PACKET_SLOT_SIZE, PACKET_SLOT_SIZE + query.length), query);
});
