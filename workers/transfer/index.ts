// SPDX-License-Identifier: Apache-2.0
/**
 * Thread transfer: handles requests that need more than the table. Its work is in
 * workers/transfer/run.ts.
 */

import { parentPort, workerData } from "node:worker_threads";
import { collectOnDemand } from "../../src/base/system/budget/collect.ts";
import { collectAfterBursts, collectAfterStart } from "../../src/base/system/garbage.ts";
import { giveWay, NICE_TRANSFER } from "../../src/base/system/priority.ts";
import { trimMemory } from "../../src/runtime/dataplane/spare-memory.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import type { TransferData } from "../../src/runtime/threads/messages.ts";
import { runTransfer } from "./run.ts";

guardThread("transfer");

const port = parentPort!;
giveWay(NICE_TRANSFER);
collectAfterStart();
collectAfterBursts();
collectOnDemand(trimMemory);
await runTransfer(
  workerData as TransferData,
  (message) => port.postMessage(message),
  (handle) => port.on("message", handle),
);
port.close();
