// SPDX-License-Identifier: Apache-2.0
/** The check of answers refuses those that would be cheaper to give than the right ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { queryOf } from "../../../../bench/load/questions.ts";
import { dataSets, faultOf } from "../../../../bench/peers/tld-and-hosting.ts";
import { composeMessage } from "../../../../src/dns/protocol/compose.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { type Message, readMessage } from "../../../../src/dns/protocol/message.ts";

const sets = dataSets({ delegations: 1, zones: 1 });
const firstOf = (name: string) => sets.find((set) => set.name === name)!.cases(1)[0]!;

function answerTo(name: string, lastOctet: number, changes: Partial<Message> = {}): string | null {
  const asked = firstOf(name);
  const query = readMessage(queryOf(asked)) as Message;
  const owner = query.questions[0]!.name;
  const record = {
    owner,
    type: Type.A,
    class: 1,
    ttl: 1,
    rdata: Uint8Array.of(10, 0, 0, lastOctet),
  };
  return faultOf(asked, composeMessage({ ...query, qr: true, answers: [record], ...changes }));
}

test("only the signed data sets are asked with DO", () => {
  for (const { name, signed } of sets) {
    assert.equal((readMessage(queryOf(firstOf(name))) as Message).edns?.dnssecOk, signed);
  }
});

test("an answer needs its RCODE, address, signature and name servers", () => {
  assert.equal(answerTo("hosting", 0), null);
  assert.equal(answerTo("hosting", 0, { tc: true }), "truncated");
  assert.equal(answerTo("hosting", 0, { rcode: 5 }), "RCODE 5");
  assert.equal(answerTo("hosting", 1), 'no record "answer A 10.0.0.0"');
  assert.equal(answerTo("hosting-signed", 0), 'no record "answer RRSIG A"');
  assert.equal(answerTo("tld", 0), 'no record "authority NS ns.d0.example."');
});
