// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the transfer thread, and creates its channels to the readers (the answering threads) and
 * to the control thread. A channel is created again whenever the thread at one of its ends
 * restarts. This runs in the main thread.
 *
 * The ends are passed on only when both threads run, so a channel always has a thread at the other
 * end. When a thread ends, its ports close, which the other thread notices.
 *
 * The thread starts only when it is needed (src/runtime/dataplane/transfer-wanted.ts): after `begin`,
 * and once `need` was called, in either order.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { sizeHeap } from "../../../base/system/heap.ts";
import { NICE_TRANSFER, startWithLowerPriority } from "../../../base/system/priority.ts";
import type { Memory } from "../../../runtime/dataplane/memory.ts";
import type { ReaderOrder } from "../../../runtime/dataplane/threads.ts";
import { JOURNAL_FOLDER } from "../../../runtime/dataplane/transfer-link.ts";
import type {
  TransferCommand,
  TransferData,
  TransferMessage,
} from "../../../runtime/threads/messages.ts";
import {
  firstMessage,
  type SupervisedThread,
  type SupervisedThreads,
} from "../../../runtime/threads/supervised-threads.ts";
import { clearEntries } from "../../../serving/table/cache-entries.ts";
import { goOffline } from "../../../serving/table/publish.ts";
import type { NodeConfig } from "../../../state/config/node.ts";

export interface TransferThread {
  /**
   * Allows the thread to start. `reader` is its number among the readers. It gets its zones after
   * `listening` settles, because its first NOTIFY makes secondaries connect.
   */
  begin(reader: number, listening?: Promise<unknown>): void;
  /**
   * Resolves when the thread takes requests, and rejects if it cannot start. It resolves at once if
   * the thread has not been needed so far.
   */
  started(): Promise<unknown>;
  /** Resolves when the thread has its zones. */
  readonly configured: Promise<void>;
  need(): void;
  /** Call it when the reader of that name is ready for messages. */
  readerIsUp(name: string): void;
  /**
   * Call it when the control thread is ready for messages. `send` passes it its end of the channel.
   */
  controlIsUp(send: (port: MessagePort) => void): void;
}

export function createTransferThread(
  entry: URL,
  node: NodeConfig,
  memory: Memory,
  supervised: SupervisedThreads,
): TransferThread {
  let thread: SupervisedThread | null = null;
  let isUp = false;
  let isNeeded = false;
  const configured = Promise.withResolvers<void>();
  let whenListening: Promise<unknown> = Promise.resolve();
  const channels = createChannels(supervised, () => (isUp ? (thread?.worker ?? null) : null));

  /** Starts the thread. Null before `begin` and after the thread was started. */
  let run: (() => Worker) | null = null;
  let started: Promise<unknown> = Promise.resolve();
  const start = (): void => {
    if (run === null || supervised.isStopping) return;
    started = firstMessage(run(), (message) =>
      (message as TransferMessage).kind === "ready" ? true : null,
    );
    // Only the start of the server waits for it; later failures lead to a restart of the thread.
    started.catch(() => {});
    run = null;
  };

  return {
    begin(reader, listening) {
      whenListening = listening ?? whenListening;
      const data: TransferData = {
        memory: memory.shared,
        reader,
        stateFolder: node.stateFolder,
        logLevel: node.logLevel,
        udpSizeMax: node.udpPayloadSizeMax,
        listen: node.listen,
        name: node.name,
        hasCluster: Boolean(node.cluster),
        isFollower: "follow" in (node.cluster ?? {}),
      };

      const create = (): Worker => {
        const worker = createWorker(entry, data);
        worker.on("message", ({ kind }: TransferMessage) => {
          if (kind === "configured") configured.resolve();
          if (kind !== "ready") return;
          isUp = true;
          if (thread !== null) supervised.running(thread);
          channels.connect();
        });
        return worker;
      };

      run = () => {
        thread = supervised.add("transfer", create, () => {
          isUp = false;
          releaseMemory(memory, reader);
        });
        return supervised.run(thread);
      };

      if (isNeeded || hasJournals(node.stateFolder)) start();
    },
    started: () => started,
    configured: configured.promise,
    need() {
      isNeeded = true;
      // In an upgrade the new process gets the state folder, and starts its own transfer thread.
      if (!supervised.isHolding) start();
    },
    readerIsUp: channels.readerIsUp,
    // The channel waits until TCP listens. A failure to listen ends the start, and is reported
    // there.
    controlIsUp: (send) =>
      void Promise.allSettled([whenListening]).then(() => channels.controlIsUp(send)),
  };
}

function createWorker(entry: URL, workerData: TransferData): Worker {
  return startWithLowerPriority(
    NICE_TRANSFER,
    () => new Worker(entry, { workerData, name: "transfer", resourceLimits: sizeHeap("control") }),
  );
}

function releaseMemory({ control, forwarded }: Memory, reader: number): void {
  // A dead reader must not keep old tables from being freed (publish.ts P4).
  goOffline(control, reader);
  // No thread would otherwise remove the access lists of forwarded zones after a reload.
  clearEntries(forwarded);
}

/**
 * Creates the channels between the transfer thread and the others. `transfer` returns null while
 * that thread is not ready.
 */
function createChannels(
  { threads }: SupervisedThreads,
  transfer: () => Worker | null,
): Pick<TransferThread, "readerIsUp" | "controlIsUp"> & { connect(): void } {
  const readers = new Set<string>();
  let toControl: ((port: MessagePort) => void) | null = null;

  const linkReader = (name: string): void => {
    const [readerWorker, transferWorker] = [threads.get(name), transfer()];
    if (transferWorker === null || readerWorker === undefined) return;
    const { port1, port2 } = new MessageChannel();
    // "slow" names the channel for requests that a reader cannot answer itself, such as transfers.
    const link: ReaderOrder = { kind: "slow", port: port1 };
    readerWorker.postMessage(link, [port1]);
    transferWorker.postMessage({ kind: "slow", name, port: port2 } satisfies TransferCommand, [
      port2,
    ]);
  };

  const linkControl = (): void => {
    const transferWorker = transfer();
    if (transferWorker === null || toControl === null) return;
    const { port1, port2 } = new MessageChannel();
    toControl(port1);
    transferWorker.postMessage({ kind: "control", port: port2 } satisfies TransferCommand, [port2]);
  };

  return {
    readerIsUp(name) {
      readers.add(name);
      linkReader(name);
    },
    controlIsUp(send) {
      toControl = send;
      linkControl();
    },
    connect() {
      for (const name of readers) linkReader(name);
      linkControl();
    },
  };
}

/**
 * Journals may be left of zones that are no longer transferred. The thread is then started to
 * remove them.
 */
function hasJournals(stateFolder: string): boolean {
  try {
    return readdirSync(join(stateFolder, JOURNAL_FOLDER)).length > 0;
  } catch {
    return false;
  }
}
