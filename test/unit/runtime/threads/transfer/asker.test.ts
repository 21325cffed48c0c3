// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { TRANSPORT_TCP, TRANSPORT_TLS } from "../../../../../src/base/layout/gen/enums.ts";
import { writeAddress } from "../../../../../src/base/system/address.ts";
import { nameFromText } from "../../../../../src/dns/protocol/names.ts";
import type { TsigKey } from "../../../../../src/dns/protocol/tsig.ts";
import {
  formatSenderAddress,
  identifyRequestSender,
  mayAsk,
} from "../../../../../src/runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../../../../src/runtime/threads/transfer/context.ts";
import type { Asked } from "../../../../../src/runtime/threads/transfer/requests.ts";

const algorithm = "hmac-sha256";
const secret = new Uint8Array(32);
const context = {
  wanted: () => ({
    keys: [{ id: "mine", name: "on-the.wire.", algorithm, secret }],
    remotes: [],
    zones: [],
  }),
} as unknown as TransferContext;
const key = (name: string): TsigKey => ({ name: nameFromText(name)!, algorithm, secret });

function asked(host: string, signedWith: TsigKey | null, transport = TRANSPORT_TCP): Asked {
  const client = new Uint8Array(16).fill(0xee);
  const family = writeAddress(host, client, 0);
  return { key: signedWith, job: { request: { client, family, transport } } } as unknown as Asked;
}

test("an address has the length of its family, and a key has its configured id", () => {
  const four = asked("192.0.2.1", key("on-the.wire."));
  assert.deepEqual(identifyRequestSender(context, four), {
    address: Uint8Array.of(192, 0, 2, 1),
    key: "mine",
    tls: false,
  });
  assert.equal(formatSenderAddress(four), "192.0.2.1");
  const six = asked("2001:db8::1", null, TRANSPORT_TLS);
  assert.equal(identifyRequestSender(context, six).address.length, 16);
  assert.deepEqual(
    [identifyRequestSender(context, six).key, identifyRequestSender(context, six).tls],
    [null, true],
  );
  assert.equal(formatSenderAddress(six), "2001:db8::1");
  assert.equal(identifyRequestSender(context, asked("192.0.2.1", key("another."))).key, null);
});

test("an access rule matches only if all its conditions hold", () => {
  const rules = [{ prefix: "192.0.2.0/24", key: "mine", tls: false }];
  assert.equal(mayAsk(context, rules, asked("192.0.2.9", key("on-the.wire."))), true);
  assert.equal(mayAsk(context, rules, asked("192.0.3.9", key("on-the.wire."))), false);
  assert.equal(mayAsk(context, rules, asked("192.0.2.9", null)), false);
  assert.equal(mayAsk(context, [], asked("192.0.2.9", key("on-the.wire."))), false);
});
