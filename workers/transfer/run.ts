// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the transfer thread, and follows the commands of the main thread. thread.ts connects its
 * parts, and orders.ts dispatches the orders of the control thread. The thread handles the requests
 * that the table alone cannot answer, such as zone transfers, NOTIFY and UPDATE.
 *
 * It is a separate thread because a transfer takes seconds and an answer microseconds, and because
 * its state (keys, journals, queues) must exist only once. It reads the table (the served zones, in
 * shared memory) like the threads that answer. But only this thread may go on reading an old
 * version for a while: replaced data is not overwritten until it has computed the difference.
 */
import type {
  TransferCommand,
  TransferData,
  TransferMessage,
} from "../../src/runtime/threads/messages.ts";
import { waitUntil } from "../../src/runtime/threads/transfer/work.ts";
import { connectControl } from "./orders.ts";
import { createThread, type Thread } from "./thread.ts";

/** The time for running requests to finish at a stop. The main thread waits for 5 seconds. */
const STOP_MS_MAX = 4000;

/** Runs until the command to stop. */
export async function runTransfer(
  data: TransferData,
  post: (message: TransferMessage) => void,
  onCommand: (handle: (command: TransferCommand) => void) => void,
): Promise<void> {
  const thread = createThread(data);
  const { context, readers, link } = thread;

  await new Promise<void>((endThread) => {
    const endUnlessNeeded = (): void => {
      // "left" means that the thread writes no more. It serves its clients until the "drain".
      if (hasClients(thread)) post({ kind: "left" });
      else endThread();
    };

    onCommand((command) => {
      switch (command.kind) {
        case "control":
          connectControl(thread, command.port);
          break;
        case "slow":
          readers.connect(command.name, command.port);
          break;
        case "stop": {
          const { finishMs } = command;
          const isUpgrade = finishMs !== undefined;
          if (isUpgrade) void windDown(thread, finishMs).then(endUnlessNeeded);
          else void stop(thread).then(endThread);
          break;
        }
        case "drain":
          void waitUntil(readers.haveEnded, command.ms + command.finishMs).then(endThread);
          break;
      }
    });
    post({ kind: "ready" });
    void thread.configured.promise.then(() => post({ kind: "configured" }));
  });

  readers.close();
  context.store.close();
  context.storeLog.close();
  link.control?.close();
}

async function stop(thread: Thread): Promise<void> {
  await thread.readers.finish(STOP_MS_MAX);
  await windDown(thread, 0);
}

/** During an upgrade, forwarding and running transfers go on until the readers are drained. */
function hasClients({ work, context }: Thread): boolean {
  const isSendingZones = work.isOnlyReading();
  return isSendingZones || [...context.wanted().zones].some((zone) => zone.forward);
}

/**
 * Lets the running work finish for up to `finishMs`, then stops secondaries and NOTIFY and releases
 * the table.
 */
async function windDown(
  { work, secondaries, notifier, serialWatch, context }: Thread,
  finishMs: number,
): Promise<void> {
  await work.finish(finishMs);
  for (const part of [secondaries, notifier, serialWatch]) part.close();
  context.watch.release();
}
