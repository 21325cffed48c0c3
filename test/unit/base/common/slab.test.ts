// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { scratchOctets, scratchWords } from "../../../../src/base/common/slab.ts";

test("S1: every piece is zeroed and overlaps no other, whatever its size", () => {
  const pieces = [0, 1, 3, 64, 4000, 5000, 20_000, 7, 1].flatMap((size) =>
    Array.from({ length: 20 }, () => [scratchOctets(size), scratchWords(size)]),
  );
  for (const pair of pieces) {
    for (const piece of pair) {
      assert.ok(piece.every((one: number) => one === 0));
      piece.fill(255);
    }
  }
});
