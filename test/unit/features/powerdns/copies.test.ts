// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { reserveNames } from "../../../../src/features/powerdns/copies.ts";

test("one zone of any size can be read, and small ones beside it", (t) => {
  const release = reserveNames(5_000_000);
  reserveNames(1000);
  assert.throws(() => reserveNames(100_000), { status: 503 });
  release();
  release();
  // Other test files run in this process, so no reservation may remain.
  t.after(reserveNames(1_000_000));
  t.after(reserveNames(1_000_000));
  assert.throws(() => reserveNames(100_000), { status: 503 });
});
