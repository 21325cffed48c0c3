// SPDX-License-Identifier: Apache-2.0
/**
 * Performs the writes to the store file of a cluster, in a worker thread. SQLite blocks its thread,
 * for seconds with a large change or a slow disk, and the cluster thread must go on sending
 * heartbeats.
 */
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { isMemoryTight, sizeHeap } from "../../base/system/heap.ts";
import { openForReading } from "../../state/store/database.ts";
import type { Head, Result, Row, Transaction } from "../../state/store/transaction.ts";
import { type Copy, openStoreWriter } from "../../state/store/writer.ts";
import { type Batch, decodeBatch } from "./batch.ts";

export type Writes = ReturnType<typeof createWrites>;

/** Calls a method of `Writes`. Calls are carried out in their order. */
export type CallWrites = <M extends keyof Writes>(
  method: M,
  ...values: Parameters<Writes[M]>
) => Promise<ReturnType<Writes[M]>>;

export interface WriteCall {
  readonly method: keyof Writes;
  readonly values: readonly unknown[];
}

/** `errcode` is the result code of SQLite. */
export type WriteReply =
  | { readonly value: unknown }
  | { readonly error: { readonly message: string; readonly code?: string; errcode?: number } };

/** The file is not synced with each change, because the log of the cluster is already durable. */
export function createWrites(stateFolder: string) {
  const writer = openStoreWriter(stateFolder, false);
  let copy: Copy | null = null;
  return {
    /**
     * Applies the batches in one SQL transaction, and returns the results of each. A transaction
     * that was prepared for another revision is a conflict.
     */
    apply(batches: readonly Batch[], position: number): Result[][] {
      const lists = batches.map(({ pieces, revision }) =>
        decodeBatch(pieces).map((transaction): Transaction | null =>
          transaction.revision === undefined || transaction.revision === revision
            ? transaction
            : null,
        ),
      );

      const valid = lists.flat().filter((transaction) => transaction !== null);
      // One result for each valid transaction, in order. They are handed back to their batches
      // below.
      const results = writer.apply(valid, position).values();
      return lists.map((list) =>
        list.map((transaction) =>
          transaction === null ? { kind: "conflict" } : results.next().value!,
        ),
      );
    },
    /**
     * Adds rows from another server, and sets the head. The next three replace all rows by a copy,
     * in steps.
     */
    merge: (rows: readonly Row[], head: Head, position?: number): boolean =>
      writer.merge(rows, head, position),
    beginCopy(): void {
      copy = writer.beginCopy();
    },
    addToCopy: (rows: readonly Row[]): void => copy!.add(rows),
    finishCopy: (head: Head, position?: number): boolean => copy!.finish(head, position),
    /** Copies the file to a path that no later copy overwrites, and returns that path. */
    setAside(): string {
      const defaultPath = join(stateFolder, "store.replaced.db");
      const path = existsSync(defaultPath)
        ? defaultPath.replace(/db$/, `${Date.now()}.db`)
        : defaultPath;

      const temporaryPath = join(stateFolder, "store.aside");
      const connection = openForReading(stateFolder)!;
      rmSync(temporaryPath, { force: true });
      try {
        connection.sql("VACUUM INTO ?").run(temporaryPath);
      } finally {
        connection.close();
      }

      renameSync(temporaryPath, path);
      return path;
    },
    close: (): void => writer.close(),
  };
}

export function answerWrite(writes: Writes, { method, values }: WriteCall): WriteReply {
  try {
    return { value: Reflect.apply(writes[method], null, values) };
  } catch (error) {
    return { error: { ...(error as object), message: (error as Error).message } };
  }
}

/**
 * When memory is tight, the thread ends after this idle time. An idle thread takes 8 MiB, and
 * starting a new one delays a change by a tenth of a second.
 */
const TIGHT_IDLE_MS = 10_000;

/** `entry` is the URL of the thread's module. Without it, the writes run in the calling thread. */
export function openWrites(stateFolder: string, entry: string | undefined): CallWrites {
  const send =
    entry === undefined
      ? answerWrite.bind(null, createWrites(stateFolder))
      : openThread(stateFolder, new URL(entry));

  return async (method, ...values) => {
    const reply = await send({ method, values });
    if ("error" in reply) throw Object.assign(new Error(), reply.error);
    return reply.value as never;
  };
}

/** The thread starts with the first call. It ends with `close`, or when it is idle and memory is tight. */
function openThread(stateFolder: string, entry: URL): (call: WriteCall) => Promise<WriteReply> {
  let thread: ReturnType<typeof startThread> | null = null;
  let idleTimer: NodeJS.Timeout | undefined;
  // Resolves when the thread that was closed for being idle has finished.
  let closed: Promise<WriteReply> | undefined;
  /**
   * The state of a copy is in the thread, so the thread must stay however long the next rows take.
   */
  let isCopying = false;
  const endsWhenIdle = isMemoryTight();

  const closeIdle = (): void => {
    if (thread?.isOpen()) closed = thread.send({ method: "close", values: [] });
  };

  return async (call) => {
    if (call.method === "beginCopy") isCopying = true;
    if (call.method === "finishCopy" || call.method === "close") isCopying = false;
    clearTimeout(idleTimer);
    if (endsWhenIdle && !isCopying) idleTimer = setTimeout(closeIdle, TIGHT_IDLE_MS).unref();

    // The previous thread first finishes its calls, so that their order is kept.
    await closed;
    if (!thread?.isOpen()) {
      if (call.method === "close") return { value: undefined };
      thread = startThread(stateFolder, entry);
    }
    return thread.send(call);
  };
}

function startThread(stateFolder: string, entry: URL) {
  const worker = new Worker(entry, {
    workerData: stateFolder,
    name: "store",
    resourceLimits: sizeHeap("light"),
  });
  // The callbacks of the unanswered calls. The thread replies in order.
  const waiting: ((reply: WriteReply) => void)[] = [];
  let isOpen = true;
  let message = "the thread that writes the store has ended";

  worker.on("message", (reply: WriteReply) => waiting.shift()!(reply));
  worker.on("error", (error: Error) => {
    message += `: ${error.message}`;
  });
  worker.on("exit", () => {
    isOpen = false;
    for (const resolve of waiting.splice(0)) resolve({ error: { message } });
  });

  return {
    isOpen: () => isOpen,
    send: (call: WriteCall): Promise<WriteReply> =>
      new Promise((resolve) => {
        if (call.method === "close") isOpen = false;
        waiting.push(resolve);
        worker.postMessage(call);
      }),
  };
}
