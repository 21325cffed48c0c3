// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatGrpcStatusText } from "../../../../../src/app/api/grpc/call.ts";

test("a long refusal keeps its beginning, and says how many reasons follow", () => {
  const reasons = Array.from({ length: 1500 }, (_, i) => `endpoint ${i} is „wrong“`);
  const text = formatGrpcStatusText("It was refused.", reasons);
  assert.ok(encodeURI(text).length < 4200);
  const lines = text.split("\n");
  assert.deepEqual(lines.slice(0, 2), ["It was refused.", reasons[0]]);
  assert.equal(lines.at(-1), `and ${1500 - (lines.length - 2)} more`);
});

test("one long or malformed line is cut between two characters", () => {
  assert.match(formatGrpcStatusText("ü".repeat(9000), []), /^ü{100,700}\.\.\.$/);
  assert.equal(formatGrpcStatusText("100 % \ud800", []), "100 % \ufffd");
});
