// SPDX-License-Identifier: Apache-2.0
/** Thread store: writes the file of the store for the cluster thread (src/cluster/store/writes.ts). */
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
