// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { createMemory } from "../../../src/runtime/dataplane/memory.ts";
import { readTable } from "../../../src/runtime/dataplane/saved/read-table.ts";
import type { VerifierData } from "../../../src/runtime/dataplane/threads.ts";
import { createFolder } from "../../support/control.ts";
import { workerEntry } from "../../support/program.ts";
import { saved } from "../../support/table/saved.ts";

test("the verifier reports the faults of a table once, and exits", async (t) => {
  const { folder } = createFolder(t);
  await saved(folder);
  const memory = createMemory(16);
  const { header } = readTable(memory, folder);
  for (const isSound of [true, false]) {
    if (!isSound) memory.table.u8.fill(0, header!.root, header!.root + 64);
    const workerData: VerifierData = { memory: memory.shared, header: header! };
    const entry = workerEntry("verifier");
    const worker = new Worker(entry, { workerData });
    const said: unknown[][] = [];
    worker.on("message", (faults: unknown[]) => said.push(faults));
    assert.equal(await new Promise((resolve) => worker.once("exit", resolve)), 0);
    assert.equal(said.length, 1);
    assert.equal(said[0]!.length === 0, isSound);
  }
});
