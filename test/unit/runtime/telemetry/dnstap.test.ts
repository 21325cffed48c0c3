// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { TRANSPORT_TLS, TRANSPORT_UDP } from "../../../../src/base/layout/gen/enums.ts";
import { dnstapMessages, type QuerySample } from "../../../../src/runtime/telemetry/dnstap.ts";

const source = { identity: "n", version: "1" };
const sample: QuerySample = {
  ...{ transport: TRANSPORT_TLS, family: 4, client: Uint8Array.of(192, 0, 2, 7, 1, 1), port: 300 },
  ...{ receivedAt: 1000.5, query: Uint8Array.of(0, 1, 0), answeredAt: 2000, answer: null },
};

test("a message is encoded as the dnstap schema requires", () => {
  const [message, ...others] = dnstapMessages(source, sample);
  assert.equal(others.length, 0);
  const inner = [
    "0801 1001 1803 2204c0000207 30ac02", // AUTH_QUERY, INET, DOT, address, port 300.
    "4001 4d20a10700 5203000100", // 1 s and 500,000 ns, the query.
  ].join("");
  const expected = `0a016e 120131 72 1b ${inner} 7801`.replaceAll(" ", "");
  assert.equal(message!.toString("hex"), expected);
});

test("an answer is a message of its own, and updates have types of their own", () => {
  const answer = Uint8Array.of(1);
  const typesOf = (one: QuerySample) => dnstapMessages(source, one).map((message) => message[9]);
  assert.deepEqual(typesOf({ ...sample, transport: TRANSPORT_UDP, answer }), [1, 2]);
  assert.deepEqual(typesOf({ ...sample, query: Uint8Array.of(0, 1, 0x28), answer }), [13, 14]);
});
