// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { mixHash } from "../../../../src/base/common/hash.ts";
import { negativeLog2 } from "../../../../src/serving/answer/members.ts";

test("the logarithm is accurate to a millionth", () => {
  let worst = 0;
  for (let i = 1; i < 20000; i += 1) {
    const h = mixHash(i);
    const exact = -Math.log2(h / 2 ** 32) * 2 ** 24;
    worst = Math.max(worst, Math.abs(negativeLog2(h) - exact) / 2 ** 24);
  }
  assert.ok(worst < 1e-6, `off by ${worst}`);
  assert.equal(negativeLog2(0), 32 * 2 ** 24);
  assert.equal(negativeLog2(1), 32 * 2 ** 24);
  assert.equal(negativeLog2(0x80000000), 2 ** 24);
});

test("the logarithm falls and stays within 0 and 2^29", () => {
  fc.assert(
    fc.property(fc.nat(0xffffffff), fc.nat(0xffff), (h, more) => {
      const a = negativeLog2(h);
      const b = negativeLog2(Math.min(0xffffffff, h + more));
      assert.ok(a >= b && b >= 0 && a <= 2 ** 29);
    }),
  );
});

test("a hash that is 4,096 higher always costs less, which the kernels in C++ rely on", () => {
  // Costs that never rise, and fall within every half of the gap, fall within the whole gap.
  for (let hash = 1; hash + 2048 < 2 ** 32; hash += 2048) {
    if (negativeLog2((hash + 2048) | 0) >= negativeLog2(hash | 0)) assert.fail(`at ${hash}`);
  }
});
