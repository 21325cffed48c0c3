// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { addressText } from "../../../../src/base/common/address.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { Rcode, Type } from "../../../../src/dns/protocol/iana.ts";
import { type Message, readMessage } from "../../../../src/dns/protocol/message.ts";
import { followChain } from "../../../../src/runtime/net/answer-chain.ts";
import { record } from "../../../support/steering/hosts.ts";

const query = readMessage(composeQuery({ name: "a.test.", type: "A" })) as Message;
const soa = { ...record("test.", "x."), type: Type.SOA, rdata: new Uint8Array(22).fill(30, 21) };

function follow(parts: Partial<Message>) {
  const found = followChain({ ...query, ra: true, ...parts }, query.questions[0]!);
  return typeof found === "string"
    ? found
    : [found.rdatas.map(addressText), found.ttlSecs, found.isMissing];
}

test("only records at the end of the chain count, with its lowest TTL", () => {
  const answers = [
    record("C.test.", "192.0.2.1"),
    record("other.test.", "192.0.2.66", 1),
    record("a.test.", "192.0.2.67"),
    record("c.test.", "2001:db8::1"),
    { ...record("c.test.", "192.0.2.68"), class: 3 },
    record("b.test.", "c.TEST.", 20),
    record("a.test.", "b.test."),
  ];
  assert.deepEqual(follow({ answers }), [["192.0.2.1"], 20, false]);
});

test("RFC 2308: negative answers are recognised, also at the end of a chain", () => {
  const answers = [record("a.test.", "b.test.")];
  assert.deepEqual(follow({ answers, authorities: [soa] }), [[], 30, false]);
  assert.deepEqual(follow({ answers, rcode: Rcode.NXDOMAIN }), [[], 0, true]);
});

test("loops, referrals, foreign and malformed records are failures and no denials", () => {
  const wrong: readonly (readonly [Partial<Message>, RegExp])[] = [
    [{ answers: [record("a.test.", "b.test."), record("b.test.", "a.test.")] }, /loop/],
    [
      { authorities: [{ ...record("test.", "ns.test."), type: Type.NS }] },
      /does not offer recursion/,
    ],
    [{ ra: false, aa: true, answers: [record("a.test.", "b.other.")] }, /does not offer recursion/],
    [{ answers: [record("other.test.", "192.0.2.66")] }, /not asked for/],
    [{ answers: [{ ...record("a.test.", "2001:db8::1"), type: Type.A }] }, /malformed/],
  ];
  for (const [parts, reason] of wrong) assert.match(follow(parts) as string, reason);
});
