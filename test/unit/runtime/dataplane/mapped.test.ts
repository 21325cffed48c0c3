// SPDX-License-Identifier: Apache-2.0
/** Memories that a program sees are memories like others: for threads, too. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { createBpfMemory } from "../../../../src/runtime/dataplane/mapped.ts";
import { countPlanMemoryRows, createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import type { NativeAddon } from "../../../../src/runtime/dataplane/native-addon.ts";
import { closeMaps, seenMemory, xdpReason } from "../../../support/kernel/xdp.ts";
import { nativeForTests } from "../../../support/native.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);

test("another thread sees writes to mapped memory, and its writes are seen", { skip }, async () => {
  const seen = seenMemory(addon!);
  assert.ok(typeof seen !== "string");
  const { memory, maps } = seen;
  memory.table.u8[16 * 1024 * 1024 - 1] = 7;
  const text = `const { workerData } = require("node:worker_threads");
    const octets = new Uint8Array(workerData.table);
    octets[0] = octets[octets.length - 1] + 1;`;
  const worker = new Worker(text, { eval: true, workerData: memory.shared });
  await new Promise((resolve) => worker.once("exit", resolve));
  assert.equal(memory.table.u8[0], 8);
  closeMaps(maps);
  // A memory outlives the descriptor of its map.
  assert.equal(memory.table.u8[0], 8);
});

test("mapped memories have the usual sizes, except for the plans", { skip }, () => {
  const seen = seenMemory(addon!);
  assert.ok(typeof seen !== "string");
  const { memory, maps } = seen;
  const plain = createMemory(16);
  assert.equal(memory.control.length, plain.control.length);
  assert.equal(memory.settings.length, plain.settings.length);
  assert.equal(memory.table.u8.length, plain.table.u8.length);
  assert.equal(countPlanMemoryRows(memory.plans.buffer), 419_430);
  closeMaps(maps);
});

test("a system that provides no map is reported", () => {
  const refusing = { layMemory: () => -1 } as unknown as NativeAddon;
  assert.match(
    String(createBpfMemory(refusing, 16)),
    /^cannot create a BPF map of 16777216 .*: EPERM; allow/,
  );
});
