// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { loadNative } from "../../../../src/runtime/dataplane/native.ts";

const loaded = loadNative();
const skip = loaded.addon === null && loaded.reason;

const CALLER = `
  const { parentPort, workerData } = require("node:worker_threads");
  const handle = new (require(workerData).Xdp)();
  parentPort.postMessage("calls");
  for (;;) handle.leave();`;

test("a thread that is terminated while it calls the addon does not end the process", {
  skip,
}, async () => {
  for (let i = 0; i < 5; i += 1) {
    const worker = new Worker(CALLER, { eval: true, workerData: loaded.file });
    await once(worker, "message");
    assert.equal(await worker.terminate(), 1);
  }
});
