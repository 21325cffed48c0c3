// SPDX-License-Identifier: Apache-2.0
/** Runs a thread that gets one job, sends one message, and ends. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { reasonOf } from "../base/reason.ts";
import { sizeHeap } from "../system/heap.ts";

export async function runOnce<T>(
  entry: URL,
  name: string,
  job: unknown,
  signal: AbortSignal,
): Promise<{ readonly value: T } | { readonly error: string }> {
  let worker: Worker | undefined;
  try {
    worker = new Worker(entry, { name, workerData: job, resourceLimits: sizeHeap("job") });
    worker.on("error", () => {});
    const [value] = await once(worker, "message", { signal });
    return { value };
  } catch (error) {
    return { error: reasonOf(error) };
  } finally {
    await worker?.terminate();
  }
}
