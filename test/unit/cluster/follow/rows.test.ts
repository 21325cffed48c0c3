// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { waitForEarlierRows } from "../../../../src/cluster/follow/rows.ts";

test("a revision waits for the rows of a slow disk, and a drain does not", async () => {
  const order: string[] = [];
  const written = pause(800).then(() => void order.push("rows"));
  const rows = { settled: () => written };
  await Promise.all([
    waitForEarlierRows(rows, 2, 3).then(() => order.push("revision")),
    waitForEarlierRows(rows, 2, 2).then(() => order.push("drain")),
  ]);
  assert.deepEqual(order, ["drain", "rows", "revision"]);
});
