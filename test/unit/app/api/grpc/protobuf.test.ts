// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { buildProtoFile } from "../../../../../src/app/api/grpc/proto.ts";
import { protoMessage } from "../../../../../src/app/api/grpc/proto-descriptor.ts";
import { decodeMessage, encodeMessage } from "../../../../../src/app/api/grpc/protobuf.ts";

const inner = protoMessage("Inner", { text: [1, "string"], whole: [300, "int64"] });
const message = protoMessage("Outer", {
  flag: [2, "bool"],
  ratio: [3, "double"],
  inner: [4, inner],
  many: [5, inner, "repeated"],
});

const plain = { noNullPrototype: true } as const;

test("an encoded message decodes to the same value", () => {
  const one = fc.record(
    { text: fc.string({ unit: "grapheme" }), whole: fc.maxSafeInteger() },
    plain,
  );
  const any = fc.record(
    {
      ...{ flag: fc.boolean(), ratio: fc.double({ noNaN: true }), inner: one },
      many: fc.array(one, { minLength: 1 }),
    },
    plain,
  );
  fc.assert(
    fc.property(any, (document) => {
      assert.deepEqual(decodeMessage(message, encodeMessage(message, document)), document);
    }),
  );
});

test("E1: any octets decode to a message or null", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (octets) => {
      const read = decodeMessage(message, Buffer.from(octets));
      assert.ok(read === null || typeof read === "object");
    }),
  );
  assert.equal(decodeMessage(message, Buffer.from([0x22, 0x05, 0x0a])), null, "cut off");
});

test("E2: unknown fields from a newer client are skipped", () => {
  const newer = protoMessage("Outer", { flag: [2, "bool"], more: [9, "string"] });
  const octets = encodeMessage(newer, { flag: true, more: "x" });
  assert.deepEqual(decodeMessage(message, octets), { flag: true });
});

const inputOf = (method: string) =>
  buildProtoFile().methods.find(({ name }) => name === method)!.input;

test("E3: required fields get the zero that proto3 leaves out, and optional ones stay unset", () => {
  const sent = (method: string, document: Record<string, unknown>) =>
    decodeMessage(inputOf(method), encodeMessage(inputOf(method), document));
  assert.deepEqual(sent("ChangeRecords", { changes: [{ name: "a.example", type: "A" }] }), {
    changes: [{ name: "a.example", type: "A", ttl: 0, data: [] }],
  });
  assert.deepEqual(sent("CreateRevision", { staged: {} })?.["staged"], {});
  assert.deepEqual(sent("ReportLoad", { latencies: { at: 1, ms: { "192.0.2.0/24": 5 } } }), {
    latencies: { at: 1, ms: { "192.0.2.0/24": 5 } },
  });
});

test("packed numbers are read, as clients of proto3 send them", () => {
  const stages = Buffer.from([0x22, 5, 0x0a, 3, 5, 30, 100]);
  const read = decodeMessage(inputOf("CreateRevision"), stages);
  assert.deepEqual(read?.["staged"], { stages: [5, 30, 100] });
});

test("text that is not UTF-8 is refused, not replaced", () => {
  assert.equal(decodeMessage(inner, Buffer.from([0x0a, 1, 0xff])), null);
});
