// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { TRANSPORT_TCP } from "../../../../src/base/layout/gen/enums.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { buildQuerySpans } from "../../../../src/runtime/dataplane/query-span.ts";

const sample = {
  transport: TRANSPORT_TCP,
  family: 4,
  client: Uint8Array.of(192, 0, 2, 7, 0, 0),
  port: 9,
  query: composeQuery({ name: "www.example.org.", type: "AAAA" }),
  receivedAt: 5,
  beganAt: 5.25,
  foundAt: 5.5,
  pickedAt: null,
  answeredAt: 6,
  sentAt: 6.5,
};

test("a query span records the question, the client and the result", () => {
  const answer = Uint8Array.of(0, 0, 0x84, 3, 0);
  const [span, ...stages] = buildQuerySpans({ ...sample, answer });
  assert.deepEqual(span!.attributes, {
    "dns.question.name": "www.example.org.",
    "dns.question.type": "AAAA",
    "dns.response_code": "NXDOMAIN",
    "dns.response.size": 5,
    "network.transport": "tcp",
    "client.address": "192.0.2.7",
  });
  assert.deepEqual([span!.startMs, span!.endMs, span!.isServer, span!.error], [5, 6.5, true, ""]);
  assert.deepEqual(
    stages.map(({ name, startMs, endMs }) => [name, startMs, endMs]),
    [
      ["receive", 5, 5.25],
      ["look-up", 5.25, 5.5],
      ["send", 5.5, 6.5],
    ],
  );
  assert.ok(stages.every((one) => one.parentSpanId === span!.spanId));
  assert.ok(stages.every((one) => one.traceId === span!.traceId));
  const steered = buildQuerySpans({
    ...sample,
    pickedAt: 5.75,
    answer: Uint8Array.of(0, 0, 0x84, 2),
  });
  assert.equal(steered[0]!.error, "SERVFAIL");
  assert.deepEqual(
    steered.slice(3).map(({ name, startMs }) => [name, startMs]),
    [
      ["pick", 5.5],
      ["send", 5.75],
    ],
  );
});

test("a span is made for a message with an incomplete question and no answer", () => {
  const query = sample.query.slice(0, 20);
  const spans = buildQuerySpans({ ...sample, query, foundAt: null, answer: null });
  assert.deepEqual(Object.keys(spans[0]!.attributes), ["network.transport", "client.address"]);
  assert.deepEqual(
    spans.map(({ name }) => name),
    ["query", "receive"],
  );
});
