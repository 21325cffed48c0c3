// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { reserveNames } from "../../../../src/features/powerdns/copies.ts";

test("one zone of any size can be read, and small ones beside it", () => {
  const release = reserveNames(5_000_000);
  reserveNames(1000);
  assert.throws(() => reserveNames(100_000), { status: 503 });
  release();
  release();
  reserveNames(1_000_000);
  reserveNames(1_000_000);
  assert.throws(() => reserveNames(100_000), { status: 503 });
});
