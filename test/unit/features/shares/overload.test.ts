// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOverloadWatch } from "../../../../src/features/shares/overload.ts";

test("dropped queries are an overload, until none was dropped for ten minutes", () => {
  const look = createOverloadWatch();
  const seen = [
    // What was dropped before the first look says nothing.
    look(7, 0),
    look(7, 5000),
    look(9, 10_000),
    look(30, 400_000),
    look(30, 999_999),
    look(30, 1_000_000),
  ];
  assert.deepEqual(seen, [null, null, 10_000, 10_000, 10_000, null]);
});
