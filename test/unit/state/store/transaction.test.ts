// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeCounter,
  encodeCounter,
  horizonOf,
} from "../../../../src/state/store/transaction.ts";

test("the horizon moves in steps, which all servers of a cluster must share", () => {
  assert.deepEqual(
    [0, 100_999, 101_000, 101_999, 102_000].map(horizonOf),
    [0, 0, 1000, 1000, 2000],
  );
});

test("a counter is read from any place of a buffer", () => {
  const buffer = Uint8Array.of(9, ...encodeCounter(0xfffe0102));
  assert.deepEqual([...buffer], [9, 255, 254, 1, 2]);
  assert.equal(decodeCounter(buffer.subarray(1)), 0xfffe0102);
});
