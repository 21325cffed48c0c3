// SPDX-License-Identifier: Apache-2.0
/** The thread itself; with an interface it is met by test/e2e/xdp.test.ts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { createMemory, type SharedMemory } from "../../../../src/runtime/dataplane/memory.ts";
import type { XdpData, XdpReport } from "../../../../src/runtime/dataplane/threads.ts";
import { XDP_OUTCOME_WORDS } from "../../../../src/runtime/dataplane/xdp/program.ts";
import { threadEntries } from "../../../../src/runtime/threads/entries.ts";
import { observedBy } from "../../../../src/serving/table/publish.ts";
import { seenMemory, xdpReason } from "../../../support/kernel/xdp.ts";
import { nativeForTests } from "../../../support/native.ts";

const { addon, reason } = nativeForTests();

async function start(memory: SharedMemory) {
  const workerData: XdpData = {
    memory,
    reader: 2,
    interfaces: ["no-such-one"],
    mode: "generic",
    listen: [],
    links: [],
    udpSizeMax: 1232,
    outcomes: new Float64Array(XDP_OUTCOME_WORDS),
  };
  const worker = new Worker(threadEntries().xdp, { workerData });
  const [{ status }] = (await once(worker, "message")) as [XdpReport & { kind: "ready" }];
  const stop = async () => {
    worker.postMessage({ kind: "stop" });
    await once(worker, "exit");
  };
  return { status, stop };
}

test("memory not allocated for XDP gives a refusal reason, and the thread keeps running", async () => {
  const { status, stop } = await start(createMemory(16).shared);
  await stop();
  assert.match(status.refusal!, addon === null ? /addon|azimuth\.node/ : /not allocated for XDP/);
});

test("the thread loads the XDP program, and is a reader of the table", {
  skip: xdpReason(addon, reason),
}, async () => {
  const seen = seenMemory(addon!);
  assert.ok(typeof seen !== "string");
  const { status, stop } = await start(seen.memory.shared);
  assert.equal(status.refusal, null);
  assert.equal(status.interfaces[0]!.refusal, "there is no Ethernet interface of this name");
  assert.equal(observedBy(seen.memory.control, 2), 0);
  await stop();
});
