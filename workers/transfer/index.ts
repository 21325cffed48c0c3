// SPDX-License-Identifier: Apache-2.0
/**
 * The entry of the transfer thread, which handles the requests that the table alone cannot answer:
 * zone transfers, NOTIFY, UPDATE and forwarded queries. Its work is in run.ts.
 */

import { parentPort, workerData } from "node:worker_threads";
import { collectOnDemand } from "../../src/base/system/budget/collect.ts";
import { collectAfterBursts, collectAfterStart } from "../../src/base/system/garbage.ts";
import { lowerThreadPriority, NICE_TRANSFER } from "../../src/base/system/priority.ts";
import { trimMemory } from "../../src/runtime/dataplane/spare-memory.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import type { TransferData } from "../../src/runtime/threads/messages.ts";
import { runTransfer } from "./run.ts";

guardThread("transfer");

const port = parentPort!;
lowerThreadPriority(NICE_TRANSFER);
collectAfterStart();
collectAfterBursts();
collectOnDemand(trimMemory);
await runTransfer(
  workerData as TransferData,
  (message) => port.postMessage(message),
  (handle) => port.on("message", handle),
);
port.close();
