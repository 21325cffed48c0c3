// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { attempts } from "../../../../src/base/system/attempts.ts";

test("attempts end at their number or their time, and there is always one", async () => {
  assert.equal((await Array.fromAsync(attempts({ count: 3 }))).length, 3);
  assert.equal((await Array.fromAsync(attempts({ count: 3, ms: 0 }))).length, 1);
});
