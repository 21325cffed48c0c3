// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createPending } from "../../../../src/runtime/net/pending.ts";

test("each request gets its own reply, its timeout, or the end of the connection", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const pending = createPending({ lastId: 10, timeout: { ms: 100, error: "late" } });
  const ids: number[] = [];
  const request = () => pending.request((id) => ids.push(id)).catch((error) => error.message);
  const results = [request(), request(), request()];
  pending.settle({ id: 12, value: null, error: "refused" });
  pending.settle({ id: 11, value: "first" });
  t.mock.timers.tick(100);
  pending.settle({ id: 13, value: "too late" });
  results.push(request());
  pending.settleAll({ value: null, error: "gone" });
  assert.deepEqual(await Promise.all(results), ["first", "refused", "late", "gone"]);
  assert.deepEqual(ids, [11, 12, 13, 14]);
});
