// SPDX-License-Identifier: Apache-2.0
/**
 * Submits transactions to the store, which holds the changes made at run time, and waits until they
 * are served. All writes go through here. A single server writes the store's file itself. In a
 * cluster the transactions go to the cluster thread, which gets them agreed and writes the file.
 *
 * Transactions that arrive while others are being written are batched, so they share one write to
 * disk.
 */
import { setImmediate as turn } from "node:timers/promises";
import {
  checkChangeServed,
  compileMsOf,
  NO_PROGRESS,
  type Progress,
  type StoredChange,
  type Unserved,
} from "../../../state/store/progress.ts";
import type { Result, Row, Transaction } from "../../../state/store/transaction.ts";
import { openStoreWriter } from "../../../state/store/writer.ts";
import { apexOfRow } from "../../../state/store/zone-rows.ts";

/** Orders and stores transactions. Each method rejects with a reason for people. */
export interface StoreBackend {
  /** Resolves when the results are durable, and in the file of this server. */
  apply(transactions: readonly Transaction[]): Promise<readonly Result[]>;
  /** Resolves when the file has every change that was acknowledged before, by any server. */
  confirm(): Promise<void>;
  /**
   * Waits until the other servers and the followers serve a change, and lists those that do not.
   */
  served(change: StoredChange): Promise<readonly Unserved[]>;
  close(): void;
}

export interface StoreLog extends Omit<StoreBackend, "apply"> {
  /** The name of this server. */
  readonly name: string;
  submit(transaction: Transaction): Promise<Result>;
  /** Like `served` of the backend, but it also waits for this server. */
  served(change: StoredChange): Promise<readonly Unserved[]>;
  /** How much of the store this server serves, as last reported by the control thread. */
  progress(): Progress;
  /** Records a new report of that progress. */
  progressed(progress: Progress): void;
}

/** The most writes in one batch, unless a single transaction has more. */
const BATCH_WRITES_MAX = 5000;
/** The same limit in bytes, as `estimateSize` counts them. */
const BATCH_SIZE_MAX = 1024 * 1024;

/** The backend refuses this transaction for its size, but accepts others. */
export class TooLarge extends Error {}

/** More rows would take longer to pass on and to build than the disk takes for them. */
const ANNOUNCED_ROWS_MAX = 64;

/** `onWriting` gets the rows of zones in a small change, while that goes to disk. */
export function createLocalBackend(
  stateFolder: string,
  onChange: () => void,
  onWriting: (rows: readonly Row[]) => void = () => {},
): StoreBackend {
  const announce = (written: readonly Row[]): void => {
    const rows = written.filter((row) => apexOfRow(row) !== null);
    if (rows.length > 0 && rows.length <= ANNOUNCED_ROWS_MAX) onWriting(rows);
  };
  // With `true`, each change is on disk when `apply` returns.
  const writer = openStoreWriter(stateFolder, true);
  return {
    async apply(transactions) {
      // The 0 is the position in a cluster's log. It lets a cluster that this server joins later
      // see that it lacks these changes.
      const results = writer.apply(transactions, 0, announce);
      onChange();
      return results;
    },
    confirm: async () => {},
    served: async () => [],
    close: writer.close,
  };
}

export function createStoreLog(name: string, backend: StoreBackend): StoreLog {
  let progress = NO_PROGRESS;
  const waiters = new Set<() => void>();

  // Resolves to an empty list once this server serves the change. After a failure or a timeout, the
  // list has this server with the reason.
  const waitUntilServedHere = (change: StoredChange): Promise<readonly Unserved[]> =>
    new Promise((resolve) => {
      const end = (reason: string | null): void => {
        clearTimeout(timer);
        waiters.delete(check);
        resolve(reason === null ? [] : [{ name, reason, isAbsent: false }]);
      };
      const check = (): void => {
        // True if it is served, false if not yet, or the reason why it never will be.
        const serving = checkChangeServed(progress, change);
        if (serving !== false) end(serving === true ? null : serving);
      };

      const timer = setTimeout(end, compileMsOf(change), "it is still being compiled");
      waiters.add(check);
      check();
    });

  return {
    name,
    submit: createBatcher(backend),
    confirm: backend.confirm,
    served: async (change) =>
      (await Promise.all([waitUntilServedHere(change), backend.served(change)])).flat(),
    progress: () => progress,
    progressed(next) {
      progress = next;
      for (const check of waiters) check();
    },
    close: backend.close,
  };
}

function estimateSize({ reads, writes }: Transaction): number {
  const keySize = 100;
  const valuesSize = writes.reduce(
    (sum, write) => sum + (("value" in write && write.value?.length) || 0),
    0,
  );
  return valuesSize + keySize * (reads.length + writes.length);
}

function createBatcher({ apply }: StoreBackend): StoreLog["submit"] {
  const queue: (PromiseWithResolvers<Result> & { readonly transaction: Transaction })[] = [];
  let isRunning = false;

  const drainQueue = async (): Promise<void> => {
    isRunning = true;
    // Waits a turn of the event loop, so that more transactions can join the batch.
    await turn();
    while (queue.length > 0) {
      let [writes, size] = [0, 0];
      // A batch ends before the transaction that exceeds a limit, but has at least one.
      const firstOverLimit = queue.findIndex(({ transaction }) => {
        writes += transaction.writes.length;
        size += estimateSize(transaction);
        return writes > BATCH_WRITES_MAX || size > BATCH_SIZE_MAX;
      });
      const batch = queue.splice(
        0,
        firstOverLimit < 0 ? queue.length : Math.max(1, firstOverLimit),
      );

      try {
        const results = await apply(batch.map(({ transaction }) => transaction));
        for (const [i, { resolve }] of batch.entries()) resolve(results[i]!);
      } catch (error) {
        // Unless the batch was too large, the queued transactions would fail in the same way, each
        // after its own delay. So they are rejected at once.
        const others = error instanceof TooLarge ? [] : queue.splice(0);
        for (const { reject } of [...batch, ...others]) reject(error);
      }
      await turn();
    }
    isRunning = false;
  };

  return (transaction) => {
    const waiting = { ...Promise.withResolvers<Result>(), transaction };
    queue.push(waiting);
    if (!isRunning) void drainQueue();
    return waiting.promise;
  };
}
