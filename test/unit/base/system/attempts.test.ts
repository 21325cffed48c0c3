// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { attempts } from "../../../../src/base/system/attempts.ts";

test("retries stop at the attempt limit or the deadline, but at least one attempt is made", async () => {
  assert.equal((await Array.fromAsync(attempts({ count: 3 }))).length, 3);
  assert.equal((await Array.fromAsync(attempts({ count: 3, ms: 0 }))).length, 1);
});
