// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOverloadWatch } from "../../../../src/features/shares/overload.ts";

test("dropped queries count as an overload until none is dropped for ten minutes", () => {
  const look = createOverloadWatch();
  const seen = [
    // What was dropped before the first look says nothing.
    look(7, 0),
    look(7, 5000),
    look(8, 10_000),
    look(9, 15_000),
    look(10, 40_000),
    look(30, 400_000),
    look(30, 999_999),
    look(30, 1_000_000),
  ];
  assert.deepEqual(seen, [null, null, null, null, 40_000, 40_000, 40_000, null]);
});

test("drops after isolated pauses do not count as an overload", () => {
  const look = createOverloadWatch();
  look(0, 0);
  for (const at of [100_000, 200_000, 300_000]) {
    assert.deepEqual([look(at, at), look(at + 1, at + 5000)], [null, null]);
  }
});
