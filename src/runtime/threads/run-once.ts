// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one job, such as a dry run, in a new thread that sends one message and then ends. The job
 * runs under the server's budget for work, and `signal` cancels it.
 */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { reasonOf } from "../../base/common/reason.ts";
import { orderComparison, runStoppable } from "../../base/system/budget/work.ts";
import { sizeHeap } from "../../base/system/heap.ts";

export async function runOnce<T>(
  entry: URL,
  name: string,
  job: unknown,
  signal: AbortSignal,
): Promise<{ readonly value: T } | { readonly error: string }> {
  try {
    const order = { ...orderComparison(`a dry run (${name})`), signal };
    return {
      value: await runStoppable(order, (running) => runThread<T>(entry, name, job, running.signal)),
    };
  } catch (error) {
    return { error: reasonOf(error) };
  }
}

async function runThread<T>(
  entry: URL,
  name: string,
  job: unknown,
  signal: AbortSignal,
): Promise<T> {
  const worker = new Worker(entry, { name, workerData: job, resourceLimits: sizeHeap("job") });
  worker.on("error", () => {});
  try {
    const [value] = await once(worker, "message", { signal });
    return value;
  } finally {
    await worker.terminate();
  }
}
