// SPDX-License-Identifier: Apache-2.0
/**
 * The thread that works on one geographic database: how it is started, and its messages to and from
 * the control thread. It ends after each job, which frees all memory that a comparison needs.
 */

import { Worker } from "node:worker_threads";
import { reasonOf } from "../../base/common/reason.ts";
import { estimateMap } from "../../base/system/budget/estimates.ts";
import { type RunningWork, runStoppable, type WorkOrder } from "../../base/system/budget/work.ts";
import { sizeOf } from "../../base/system/file.ts";
import { sizeHeap } from "../../base/system/heap.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseOutcome } from "../../state/documents/databases.ts";
import { noteFailure } from "./files.ts";

export interface DatabaseJob {
  /** Path of the configuration file. */
  readonly config: string;
  readonly database: DatabaseConfig;
  readonly order: DatabaseOrder;
}

export type DatabaseOrder =
  /** Look for a new version. `accepted`: the digest of the cluster's. */
  | {
      readonly kind: "update";
      readonly force: boolean;
      readonly dryRun: boolean;
      readonly accepted?: string | undefined;
    }
  /** Return to the version before. */
  | { readonly kind: "rollback" }
  /** Read the version in use: `refused` if it is damaged. */
  | { readonly kind: "examine" }
  | TakeOrder
  /** Use the new version in `file`. */
  | {
      readonly kind: "put";
      readonly file: string;
      readonly force: boolean;
      readonly dryRun: boolean;
    };

/** Use the version of the cluster in `file`, if the one in use still has this stamp. */
export interface TakeOrder {
  readonly kind: "take";
  readonly file: string;
  readonly stamp: string;
  /** False if the version in use is damaged, and so is not kept for a rollback. */
  readonly keepsPrevious: boolean;
}

export interface DatabaseThread {
  /** Resolves when the thread has ended or its time is over; null if it was stopped. */
  readonly outcome: Promise<DatabaseOutcome | null>;
  stop(): Promise<unknown>;
}

/** Half an hour for the download, and as much for unpacking and comparing. Milliseconds. */
const DEADLINE_MS = 3_600_000;

/** The thread starts when the memory budget allows it. */
export function startDatabaseThread(
  entry: URL,
  job: DatabaseJob,
  deadlineMs = DEADLINE_MS,
): DatabaseThread {
  const stopped = new AbortController();
  const run = async ({ signal }: RunningWork): Promise<DatabaseOutcome | null> => {
    const thread = startThread(entry, job, deadlineMs);
    // `signal` aborts the run, for example when `stop` is called. The thread's outcome is then
    // null.
    signal.addEventListener("abort", () => void thread.stop());
    const outcome = await thread.outcome;
    if (outcome === null) signal.throwIfAborted();
    return outcome;
  };

  const outcome = runStoppable({ ...buildWorkOrder(job), signal: stopped.signal }, run).catch(
    (error) => (stopped.signal.aborted ? null : recordFailure(job, reasonOf(error))),
  );
  return {
    outcome,
    stop() {
      stopped.abort();
      return outcome;
    },
  };
}

/**
 * Describes the job for the memory budget, which recognises work that failed before by its `input`.
 * Only scheduled updates repeat by themselves, and their input changes once a day.
 */
function buildWorkOrder({ database, order }: DatabaseJob): WorkOrder {
  const isScheduled = order.kind === "update" && !order.force && !order.dryRun;
  const input = isScheduled ? new Date().toDateString() : String(Date.now());
  const name = { kind: "the update of the database", subject: database.id, input };
  return { name, stage: "job", need: estimateMap(sizeOf(database.file)) };
}

function startThread(entry: URL, job: DatabaseJob, deadlineMs: number): DatabaseThread {
  const worker = new Worker(entry, {
    name: "database",
    workerData: job,
    resourceLimits: sizeHeap("job"),
  });

  const { promise, resolve } = Promise.withResolvers<DatabaseOutcome | null>();
  let outcome: DatabaseOutcome | null = null;
  worker.on("message", (reply: DatabaseOutcome) => {
    outcome = reply;
  });
  worker.on("error", (error) => {
    outcome ??= recordFailure(job, reasonOf(error));
  });

  const deadline = setTimeout(() => {
    outcome ??= recordFailure(job, `it was not done after ${deadlineMs / 1000} s, and was stopped`);
    // A thread that hangs in a system call does not end, so its end is not awaited.
    resolve(outcome);
    void worker.terminate();
  }, deadlineMs);
  worker.on("exit", () => {
    clearTimeout(deadline);
    resolve(outcome);
  });

  return { outcome: promise, stop: () => worker.terminate() };
}

/**
 * Records a failure that the thread could not record itself. Otherwise the update would be retried
 * at once.
 */
function recordFailure({ database, order }: DatabaseJob, detail: string): DatabaseOutcome {
  if (order.kind === "update" && !order.dryRun) noteFailure(database.file, detail);
  return { result: "failed", detail, report: null };
}
