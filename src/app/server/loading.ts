// SPDX-License-Identifier: Apache-2.0
/**
 * Loads the saved table at a start: the first UDP thread reads it, and answers from it while
 * another thread verifies it.
 *
 *   read        the digest is right, so these are the saved bytes: queries are answered
 *   verified    the structure is right: the control thread may build on it
 *
 * Reading 65 MB takes 80 ms and verifying them 200. If the verification finds an error, the table
 * is withdrawn (docs/internals/decisions/0008-served-on-its-digest.md).
 */
import { setTimeout as pause } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { type Fault, fault } from "../../base/common/faults.ts";
import type { Ref } from "../../base/common/units.ts";
import { sizeHeap } from "../../base/system/heap.ts";
import { NICE_CONTROL, startWithLowerPriority } from "../../base/system/priority.ts";
import { createMemory, type Memory, type SharedMemory } from "../../runtime/dataplane/memory.ts";
import { clearTable, removeTable, type TableRead } from "../../runtime/dataplane/saved/saved.ts";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import type {
  ReaderMessage,
  ReadOrder,
  ReadReply,
  VerifierData,
} from "../../runtime/dataplane/threads.ts";
import { isAlive } from "../../runtime/threads/entries.ts";
import type { ImageHeader } from "../../serving/table/image.ts";
import { minObserved, publishRoot } from "../../serving/table/publish.ts";

/** How long readers may take to leave a table that is withdrawn. Milliseconds. */
const LEAVE_MS_MAX = 5000;

/** A saved table that is being read into newly created shared memory. */
export interface Loading {
  readonly folder: string;
  readonly tableMiB: number;
  readonly memory: Memory;
  /** The thread that reads it: a spare UDP thread. */
  readonly reader: Worker;
  /** Never rejects. */
  readonly read: Promise<TableRead>;
}

/**
 * Makes `reader`, a spare UDP thread, read the saved table of `folder`, if there is one. `seen` are
 * the memories that the XDP program can access too.
 */
export function beginLoading(
  folder: string,
  tableMiB: number,
  reader: Worker,
  seen: Partial<SharedMemory> = {},
): Loading {
  const memory = createMemory(tableMiB, seen);
  const base = { folder, tableMiB, memory, reader };
  if (!hasSavedTable(folder)) {
    return { ...base, read: Promise.resolve({ header: null, faults: [] }) };
  }

  const { promise: read, resolve } = Promise.withResolvers<TableRead>();
  const fail = (detail: string): void =>
    resolve({ header: null, faults: [createDamageFault(detail)] });
  // A promise settles once, so these have no effect after the table was read.
  reader.on("message", (message: ReaderMessage | ReadReply) => {
    if (message.kind === "read") resolve(message.read);
  });
  reader.on("error", (error) => fail(`the thread that reads it failed: ${error.message}`));
  reader.on("exit", () => fail("the thread that reads it ended"));
  if (!isAlive(reader)) fail("the thread that reads it ended");

  reader.ref();
  const order: ReadOrder = { memory: memory.shared, folder };
  reader.postMessage(order);
  return { ...base, read };
}

/**
 * Verifies the table in a new thread that runs `entry`. Resolves with its faults, or none if it is
 * sound. Never rejects.
 */
export function verifySavedTable(
  { memory }: Loading,
  header: ImageHeader,
  entry: URL,
): Promise<readonly Fault[]> {
  const { promise, resolve } = Promise.withResolvers<readonly Fault[]>();
  const data: VerifierData = { memory: memory.shared, header };
  // The control thread, and so failover, waits for it.
  const worker = startWithLowerPriority(
    NICE_CONTROL,
    () =>
      new Worker(entry, { workerData: data, name: "verifier", resourceLimits: sizeHeap("job") }),
  );

  worker.on("message", resolve);
  worker.on("error", (error) =>
    resolve([createDamageFault(`the thread that verifies it failed: ${error.message}`)]),
  );
  worker.on("exit", () => resolve([createDamageFault("the thread that verifies it ended")]));
  return promise;
}

function createDamageFault(detail: string): Fault {
  return fault("TABLE_IMAGE", { file: "", line: 0, column: 0 }, detail);
}

/**
 * Takes a damaged table out of force, and removes its file. Rejects if a reader thread does not
 * leave it in time. Readers then answer SERVFAIL, as before the first table.
 */
export async function withdrawSavedTable(loading: Loading, header: ImageHeader): Promise<void> {
  const { memory, folder } = loading;
  removeTable(folder);
  const epoch = publishRoot(memory.control, 0 as Ref);

  const deadline = performance.now() + LEAVE_MS_MAX;
  while (minObserved(memory.control) < epoch) {
    if (performance.now() > deadline) throw new Error("a thread is still using the damaged table");
    await pause(1);
  }
  clearTable(memory, header);
}
