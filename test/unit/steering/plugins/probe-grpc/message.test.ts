// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { service as health } from "grpc-health-check";
import {
  decodeResponse,
  encodeRequest,
} from "../../../../../src/steering/plugins/probe-grpc/message.ts";

const { requestDeserialize, responseSerialize } = health.Check!;

/** A message behind its prefix, as gRPC sends it. */
function framed(message: Buffer, flag = 0): Buffer {
  const prefix = Buffer.alloc(5, flag);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

test("requests are read by another implementation", () => {
  for (const service of ["", "a", "pkg.Übung", "x".repeat(127), "y".repeat(128), "z".repeat(999)]) {
    const octets = encodeRequest(service);
    assert.deepEqual([octets[0], octets.readUInt32BE(1)], [0, octets.length - 5]);
    assert.equal((requestDeserialize(octets.subarray(5)) as { service: string }).service, service);
  }
});

test("responses of another implementation are read", () => {
  for (const status of ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"]) {
    assert.equal(decodeResponse(framed(responseSerialize({ status }))), status);
  }
});

test("unknown fields are skipped, and broken messages are rejected", () => {
  const serving = [0x08, 1];
  const decode = (octets: number[], flag = 0) => decodeResponse(framed(Buffer.from(octets), flag));
  assert.equal(decode([0x12, 2, 8, 2, ...serving]), "SERVING", "a text");
  assert.equal(decode([0x11, 1, 2, 3, 4, 5, 6, 7, 8, ...serving]), "SERVING", "8 octets");
  assert.equal(decode([0x1d, 1, 2, 3, 4, ...serving]), "SERVING", "4 octets");
  assert.equal(decode([0x18, 0x80, 1, ...serving]), "SERVING", "a number");
  assert.equal(decode([]), "UNKNOWN", "the default is left out");
  assert.equal(decode([0x08, 9]), "UNKNOWN", "a status of the future");
  assert.equal(decode(serving, 1), null, "compressed");
  assert.equal(decode([0x08]), null, "cut off");
  assert.equal(decode([0x12, 9, 1]), null, "a text that is too long");
  assert.equal(decode([0x0b]), null, "a kind that proto3 has not");
  assert.equal(decodeResponse(framed(Buffer.from(serving)).subarray(0, 6)), null);
});

test("no input makes the parser throw or loop", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (octets) => {
      decodeResponse(framed(Buffer.from(octets)));
      decodeResponse(Buffer.from(octets));
    }),
  );
});
