// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage } from "../../../../src/base/system/garbage.ts";
import { loadNative } from "../../../../src/runtime/dataplane/native.ts";
import { trimRegularly } from "../../../../src/runtime/dataplane/spare-memory.ts";
import { until } from "../../../support/daemon.ts";

const { addon } = loadNative();

test("free memory of the C library is given back", { skip: addon === null }, async () => {
  const size = 64 * 1024 * 1024;
  // Small enough for the heap, which keeps what is freed below something that is in use.
  let held: Buffer[] = Array.from({ length: 1024 }, () => Buffer.alloc(size / 1024 - 64, 1));
  const last = Buffer.alloc(50_000, 1);
  // Other tests of this process may have left room that is used again: what counts is the fall.
  const most = process.memoryUsage().rss;
  held = [];
  collectGarbage();
  trimRegularly(10);
  await until("it is given back", () => process.memoryUsage().rss < most - size / 2);
  assert.equal(last[0], 1);
  assert.equal(held.length, 0);
});
