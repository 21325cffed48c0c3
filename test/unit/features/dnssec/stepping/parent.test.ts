// SPDX-License-Identifier: Apache-2.0
/** What is observed of a parent, with its servers and the resolver on loopback. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { composeMessage } from "../../../../../src/dns/protocol/compose.ts";
import { Rcode, Type, typeText } from "../../../../../src/dns/protocol/iana.ts";
import { type Message, readMessage } from "../../../../../src/dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../../../../src/dns/protocol/names.ts";
import { createAsker } from "../../../../../src/features/dnssec/stepping/ask.ts";
import { findForeignDsFault } from "../../../../../src/features/dnssec/stepping/new-keys.ts";
import {
  createParents,
  describeForeignDs,
  matchDsToKeys,
  type OwnZones,
} from "../../../../../src/features/dnssec/stepping/parent.ts";
import { createParentServers } from "../../../../../src/features/dnssec/stepping/parent-servers.ts";
import type { Tools } from "../../../../../src/features/dnssec/stepping/tools.ts";
import { digest, generateKey } from "../../../../../src/runtime/keys/key-pair.ts";
import { dnskeyOf, dsRdata } from "../../../../../src/serving/sign/key-records.ts";
import { DEFAULT_SIGNING } from "../../../../../src/steering/resource/signing.ts";

const APEX = "shop.a.zone.";
const NAME = nameFromText(APEX)!;
const { key } = generateKey(13, 257);
const DS = dsRdata(NAME, dnskeyOf(key), 2, digest);
const NOT_HERE: OwnZones = { has: () => false, rrset: () => null, behind: async () => [] };

const record = (owner: Uint8Array, type: number, rdata: Uint8Array, ttl = 60) => {
  return { owner, type, class: 1, ttl, rdata };
};
const withDs = (rdata: Uint8Array, ttl = 60) => ({ answers: [record(NAME, Type.DS, rdata, ttl)] });

async function serve(t: TestContext, reply: (question: string) => Partial<Message>) {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  const asked: string[] = [];
  t.after(() => socket.close());
  socket.on("message", (octets, { port, address }) => {
    const query = readMessage(octets) as Message;
    const { name, type } = query.questions[0]!;
    asked.push(`${nameToText(name).toLowerCase()} ${typeText(type)}`);
    const message = { ...query, qr: true, aa: true, edns: null, ...reply(asked.at(-1)!) };
    socket.send(composeMessage(message), port, address);
  });
  await once(socket, "listening");
  const { port } = socket.address();
  return { asked, port, address: `127.0.0.1:${port}` };
}

async function open(t: TestContext, port: number, own = NOT_HERE) {
  const zone = nameFromText("zone.")!;
  const host = nameFromText("ns.zone.")!;
  const resolver = await serve(t, (question) => {
    if (question === "zone. NS") return { answers: [record(zone, Type.NS, host)] };
    const address = record(host, Type.A, Uint8Array.of(127, 0, 0, 1));
    return question === "ns.zone. A" ? { answers: [address] } : {};
  });
  const servers = createParentServers(() => [resolver.address], port);
  t.after(servers.close);
  const parents = createParents(
    createAsker(() => performance.now()),
    servers,
    own,
  );
  const ask = (apex: string, ...given: readonly { address: string }[]) =>
    parents.ask(apex, { ...DEFAULT_SIGNING, parents: given.map(({ address }) => address) });
  return { ask, resolver, parents };
}

test("the parent's servers are looked up once, and never for reserved names", async (t) => {
  const parent = await serve(t, () => withDs(DS));
  const { ask, resolver } = await open(t, parent.port);
  for (const apex of ["a.test.", "b.a.example.", "invalid.", "www.example.org."]) {
    const { trouble, lacksParent } = await ask(apex);
    assert.match(trouble, /reserved/);
    assert.ok(lacksParent);
  }
  assert.deepEqual(resolver.asked, []);
  const [answers] = await Promise.all([ask(APEX), ask("other.zone.")]);
  assert.deepEqual(matchDsToKeys(answers, APEX, [key]).atAll, [key.id]);
  const lookups = [...new Set(resolver.asked)].sort();
  assert.deepEqual(lookups, ["a.zone. NS", "ns.zone. A", "ns.zone. AAAA", "zone. NS"]);
  const count = resolver.asked.length;
  await ask("third.zone.");
  assert.equal(resolver.asked.length, count);
});

test("a DS counts if every parent server has it, matched by digest, with the largest TTL", async (t) => {
  const has = await serve(t, () => withDs(DS, 900));
  const sameTag = await serve(t, () => withDs(DS.with(10, DS[10]! ^ 1)));
  const lacks = await serve(t, () => ({ rcode: Rcode.NXDOMAIN }));
  const { ask } = await open(t, has.port);
  assert.deepEqual(matchDsToKeys(await ask(APEX, has, lacks, sameTag), APEX, [key]), {
    isComplete: true,
    atAll: [],
    atAny: [key.id],
    algorithms: [13],
    ttlSecs: 900,
  });
  assert.equal(describeForeignDs(await ask(APEX, has, sameTag), APEX, [key]), "");
  assert.equal(describeForeignDs(await ask(APEX, lacks), APEX, [key]), "");
  assert.match(
    describeForeignDs(await ask(APEX, sameTag), APEX, [key]),
    RegExp(`key ${key.tag} with a wrong digest`),
  );
});

test("only the parent's own denial means that the DS is gone", async (t) => {
  const soa = Uint8Array.of(0, 0, ...new Uint8Array(20));
  const replies = [
    { aa: false },
    { rcode: Rcode.SERVFAIL },
    { authorities: [record(NAME, Type.SOA, soa)] },
  ];
  for (const reply of replies) {
    const server = await serve(t, () => reply);
    const answers = await (await open(t, server.port)).ask(APEX, server);
    assert.equal(matchDsToKeys(answers, APEX, [key]).isComplete, false, JSON.stringify(reply));
  }
});

test("a zone of this server is the parent, unless it delegates a name in between", async (t) => {
  const elsewhere = await serve(t, () => ({}));
  let isCut = false;
  const { ask, resolver } = await open(t, elsewhere.port, {
    has: (apex) => apex === "zone.",
    rrset: (_, __, type) => ({ rdatas: type === Type.DS || isCut ? [DS] : [], ttlSecs: 5 }),
    behind: async () => [],
  });
  assert.deepEqual(
    [matchDsToKeys(await ask(APEX), APEX, [key]).atAll, resolver.asked],
    [[key.id], []],
  );
  isCut = true;
  assert.deepEqual(matchDsToKeys(await ask(APEX), APEX, [key]).atAny, []);
});

test("the DS of another provider's key is not foreign", async (t) => {
  const parent = await serve(t, () => withDs(DS));
  const provider = await serve(t, () => ({ answers: [record(NAME, Type.DNSKEY, dnskeyOf(key))] }));
  const { ask, parents } = await open(t, parent.port);
  const tools = { parents, shared: { host: { data: { configFile: "" } } } } as Tools;
  const faultWith = async (...providers: string[]) => {
    const zone = { policy: { ...DEFAULT_SIGNING, providers }, keys: [] };
    return (await findForeignDsFault(tools, APEX, zone, await ask(APEX, parent)))?.key;
  };
  assert.equal(await faultWith(), "DNSSEC_FOREIGN_DS");
  assert.equal(await faultWith(provider.address), undefined);
});
