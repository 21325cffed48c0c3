// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeMessage } from "../../../../src/dns/protocol/compose.ts";
import { Class, Type } from "../../../../src/dns/protocol/iana.ts";
import {
  isMessage,
  type Message,
  type ResourceRecord,
  readMessage,
} from "../../../../src/dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../../../src/dns/protocol/names.ts";
import {
  findReplyMismatch,
  packAnswerForCache,
  writeAnswer,
} from "../../../../src/serving/forward/reply.ts";

const nameOf = (text: string) => nameFromText(text)!;
const ASKED = { name: nameOf("www.corp.example."), type: Type.A, class: Class.IN };
const record = (type: number, ttl: number, rdata: Uint8Array, owner = "www.corp.example.") => {
  return { owner: nameOf(owner), type, class: Class.IN, ttl, rdata } satisfies ResourceRecord;
};
const soa = (ttl: number, minimum: number) => {
  const numbers = new Uint8Array(20);
  new DataView(numbers.buffer).setUint32(16, minimum);
  const rdata = Uint8Array.of(...nameOf("ns.corp.example."), ...nameOf("h."), ...numbers);
  return record(Type.SOA, ttl, rdata, "corp.example.");
};

const answer = (parts: Partial<Message> = {}): Message => ({
  ...{ id: 7, qr: true, opcode: 0, aa: true, tc: false, rd: true, ra: true, ad: true, cd: false },
  ...{ rcode: 0, questions: [ASKED], answers: [], authorities: [], additionals: [], edns: null },
  ...parts,
});
const REQUEST = {
  ...{ id: 0xabcd, rd: true, cd: false },
  questions: [{ ...ASKED, name: nameOf("wWw.cOrp.eXample.") }],
};
const EDNS = { payload: 1232, version: 0, dnssecOk: false, options: [] };

function read(octets: Uint8Array): Message {
  const message = readMessage(octets);
  assert.ok(isMessage(message));
  return message;
}

const A = record(Type.A, 300, Uint8Array.of(192, 0, 2, 1));

test("an answer is matched by its id and question, ignoring case", () => {
  const upper = { ...ASKED, name: nameOf("WWW.corp.example.") };
  assert.equal(findReplyMismatch(answer({ questions: [upper] }), 7, ASKED), null);
  assert.match(findReplyMismatch(answer(), 8, ASKED)!, /id/);
  assert.match(findReplyMismatch(answer({ qr: false }), 7, ASKED)!, /id/);
  for (const questions of [
    [{ ...ASKED, name: nameOf("other.corp.example.") }],
    [{ ...ASKED, type: Type.AAAA }],
    [{ ...ASKED, class: Class.CH }],
    [ASKED, ASKED],
    [],
  ]) {
    assert.match(findReplyMismatch(answer({ questions }), 7, ASKED)!, /another question/);
  }
  assert.equal(findReplyMismatch(answer({ questions: [], rcode: 1 }), 7, ASKED), null);
  assert.match(
    findReplyMismatch(answer({ questions: [], rcode: 3 }), 7, ASKED)!,
    /another question/,
  );
});

test("a client gets its own id and question, no authority, and the TTL that is left", () => {
  const alias = record(Type.CNAME, 600, nameOf("a.corp.example."));
  const target = { ...A, owner: nameOf("a.corp.example.") };
  const kept = packAnswerForCache(answer({ answers: [alias, target], edns: EDNS }), ASKED);
  assert.equal(kept.ttlSecs, 300);
  const got = read(writeAnswer(kept, REQUEST, 100, EDNS, 1232));
  assert.deepEqual(
    [got.id, got.qr, got.aa, got.rd, got.ra, got.ad],
    [0xabcd, true, false, true, true, false],
  );
  assert.equal(nameToText(got.questions[0]!.name), "wWw.cOrp.eXample.");
  assert.deepEqual(
    got.answers.map(({ owner, ttl }) => [nameToText(owner).toLowerCase(), ttl]),
    [
      ["www.corp.example.", 500],
      ["a.corp.example.", 200],
    ],
  );
  assert.deepEqual(got.edns, EDNS);
  assert.equal(read(writeAnswer(kept, REQUEST, 0, null, 512)).edns, null);
});

test("an answer that does not fit is truncated, and keeps OPT", () => {
  const answers = Array.from({ length: 40 }, () => A);
  const kept = packAnswerForCache(answer({ answers }), ASKED);
  const got = read(writeAnswer(kept, REQUEST, 0, EDNS, 512));
  assert.deepEqual([got.tc, got.answers.length, got.edns !== null], [true, 0, true]);
  assert.equal(read(writeAnswer(kept, REQUEST, 0, EDNS, 1232)).answers.length, 40);
});

test("RFC 2308 §5: a negative answer is cached for the TTL of its SOA; without one it is not", () => {
  const ttlOf = (parts: Partial<Message>) => packAnswerForCache(answer(parts), ASKED).ttlSecs;
  assert.equal(ttlOf({ rcode: 3, authorities: [soa(600, 60)] }), 60);
  assert.equal(ttlOf({ authorities: [soa(30, 60)] }), 30);
  assert.equal(ttlOf({ rcode: 3, authorities: [soa(1e6, 1e6)] }), 10_800);
  assert.equal(ttlOf({ rcode: 3 }), 0);
  assert.equal(ttlOf({}), 0);
  assert.equal(ttlOf({ answers: [{ ...A, ttl: 2 ** 31 }] }), 0);
  assert.equal(ttlOf({ answers: [{ ...A, ttl: 1e6 }] }), 86_400);
  assert.equal(ttlOf({ rcode: 2 }), 5);
});

test("RFC 8767 §4: a stale answer is marked, and has a TTL of 30 seconds", () => {
  const kept = packAnswerForCache(answer({ answers: [A] }), ASKED);
  const got = read(writeAnswer(kept, REQUEST, 4000, EDNS, 1232));
  assert.equal(got.answers[0]!.ttl, 30);
  assert.deepEqual(got.edns!.options, [{ code: 15, data: Uint8Array.of(0, 3) }]);
});

test("any message that composeMessage can write can be cached", () => {
  const message = answer({ answers: [A], authorities: [soa(60, 60)], additionals: [A] });
  const { ttlsAt, octets } = packAnswerForCache(read(composeMessage(message)), ASKED);
  const view = new DataView(octets.buffer, octets.byteOffset);
  assert.deepEqual(
    Array.from(ttlsAt, (at) => view.getUint32(at)),
    [300, 60, 300],
  );
});
