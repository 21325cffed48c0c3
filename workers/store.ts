// SPDX-License-Identifier: Apache-2.0
/**
 * The store thread: writes the store's file on behalf of the cluster thread
 * (src/cluster/store/writes.ts).
 */
import { parentPort, workerData } from "node:worker_threads";
import { collectAfterStart } from "../src/base/system/garbage.ts";
import { answerWrite, createWrites, type WriteCall } from "../src/cluster/store/writes.ts";

const port = parentPort!;
const writes = createWrites(workerData as string);
port.on("message", (call: WriteCall) => {
  port.postMessage(answerWrite(writes, call));
  if (call.method === "close") port.close();
});
collectAfterStart();
