// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { whyTooComplex } from "../../../../src/app/api/body.ts";

test("the largest valid batch passes", () => {
  const change = { name: "a.example", type: "A", ttl: 1, data: ["1.1.1.1", "1.1.1.2"] };
  assert.equal(whyTooComplex({ changes: Array(10_000).fill(change) }), null);
  assert.equal(whyTooComplex(null), null);
});

test("bodies with too many or too deep parts are refused", () => {
  assert.match(whyTooComplex({ changes: Array(40_000).fill({}) })!, /objects/);
  assert.match(whyTooComplex({ data: Array(500_000).fill(0) })!, /values/);
  assert.match(whyTooComplex(JSON.parse("[".repeat(99) + "]".repeat(99)))!, /levels/);
});
