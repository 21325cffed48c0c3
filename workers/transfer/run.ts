// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the transfer thread: connects its parts, and dispatches the commands of the main thread and
 * the orders of the control thread. It handles the requests that the table alone cannot answer,
 * such as zone transfers, NOTIFY and UPDATE.
 *
 * It is a separate thread because a transfer takes seconds and an answer microseconds, and because
 * its state (keys, journals, queues) must exist only once. It reads the table (the served zones, in
 * shared memory) like the threads that answer. But only this thread may go on reading an old
 * version for a while: replaced data is not overwritten until it has computed the difference.
 */
import type { MessagePort } from "node:worker_threads";
import { Breach } from "../../src/base/common/assert.ts";
import { reasonOf } from "../../src/base/common/reason.ts";
import { openPassedUpdates } from "../../src/cluster/follow/passed-updates.ts";
import { openLine } from "../../src/cluster/signed/line.ts";
import { createClusterBackend } from "../../src/cluster/store-backend.ts";
import { counterBlock, mapMemory } from "../../src/runtime/dataplane/memory.ts";
import {
  COPY_LINE,
  type CopyQuestion,
  type TransferAction,
  type TransferOrder,
} from "../../src/runtime/dataplane/transfer-link.ts";
import { createLog, type Log } from "../../src/runtime/telemetry/log.ts";
import type {
  TransferCommand,
  TransferData,
  TransferMessage,
} from "../../src/runtime/threads/messages.ts";
import type { TransferContext, WantedChanges } from "../../src/runtime/threads/transfer/context.ts";
import type { Questions } from "../../src/runtime/threads/transfer/questions.ts";
import { createQuestions } from "../../src/runtime/threads/transfer/questions.ts";
import type { Readers } from "../../src/runtime/threads/transfer/readers.ts";
import { createReaders } from "../../src/runtime/threads/transfer/readers.ts";
import type { SlowHandler } from "../../src/runtime/threads/transfer/slow-jobs.ts";
import {
  createLocalBackend,
  createStoreLog,
} from "../../src/runtime/threads/transfer/store-log.ts";
import { createTableWatch } from "../../src/runtime/threads/transfer/table-watch.ts";
import { createWantedState, type WantedState } from "../../src/runtime/threads/transfer/wanted.ts";
import { createWork, type Work, waitUntil } from "../../src/runtime/threads/transfer/work.ts";
import type { ChangeResult } from "../../src/state/documents/documents.ts";
import { openStoreReader } from "../../src/state/store/reader.ts";
import { createHandlers, type Handlers } from "./handlers.ts";

/**
 * How long requests wait for a configuration before they get SERVFAIL. It counts from the first
 * order of the control thread, whose start may take longer than this on a busy machine.
 */
const CONFIGURED_MS_MAX = 4000;
/** The time for running requests to finish at a stop. The main thread waits for 5 seconds. */
const STOP_MS_MAX = 4000;

interface Thread extends Handlers {
  readonly context: TransferContext;
  /** The zones and keys that the control thread has configured. */
  readonly state: WantedState;
  /** Counts the running requests, so that a stop can wait for them. */
  readonly work: Work;
  /** This thread's pending requests to the control thread. */
  readonly questions: Questions;
  /**
   * The channels from the "readers": the threads that answer queries, and pass requests on to this
   * one.
   */
  readonly readers: Readers;
  /** Null while there is no control thread. */
  readonly link: { control: MessagePort | null };
  /** Requests wait for the first configuration, because no key and no zone is known before it. */
  readonly configured: PromiseWithResolvers<void>;
}

/** Runs until the command to stop. */
export async function runTransfer(
  data: TransferData,
  post: (message: TransferMessage) => void,
  onCommand: (handle: (command: TransferCommand) => void) => void,
): Promise<void> {
  const thread = createThread(data);
  const { context, readers, link } = thread;

  await new Promise<void>((resolve) => {
    // A plain stop ends the thread. A stop with `finishMs` is an upgrade: the thread winds down,
    // and if it still has clients it reports "left" and goes on until the "drain" that follows.
    onCommand((command) => {
      if (command.kind === "control") connectControl(thread, command.port);
      else if (command.kind === "slow") readers.connect(command.name, command.port);
      else if (command.kind === "drain")
        void waitUntil(readers.haveEnded, command.ms + command.finishMs).then(resolve);
      else if (command.finishMs === undefined) void stop(thread).then(resolve);
      else {
        void windDown(thread, command.finishMs).then(() =>
          hasClients(thread) ? post({ kind: "left" }) : resolve(),
        );
      }
    });
    post({ kind: "ready" });
  });

  readers.close();
  context.store.close();
  context.storeLog.close();
  link.control?.close();
}

function createThread(data: TransferData): Thread {
  const memory = mapMemory(data.memory);
  const log = createLog({ thread: "transfer", level: data.logLevel });
  const counters = counterBlock(data.memory, data.reader);
  const state = createWantedState();
  const link: Thread["link"] = { control: null };
  const questions = createQuestions(() => link.control);

  const backend = data.hasCluster
    ? createClusterBackend(data.stateFolder)
    : createLocalBackend(data.stateFolder, () => context.report({ kind: "store-changed" }));
  // Two channels to the cluster thread, each false without a cluster. One passes an UPDATE from a
  // follower to the cluster. The other reads another server's copy of a secondary zone.
  const passUpdate = data.hasCluster && openPassedUpdates(data.stateFolder, (job) => handle(job));
  const readCopy = async (question: CopyQuestion) => handlers.secondaries.readCopy(question);
  const copyLine = data.hasCluster && openLine(data.stateFolder, readCopy, COPY_LINE);

  const context: TransferContext = {
    ...(copyLine && { askCopy: copyLine.ask }),
    ...(passUpdate && data.isFollower && { passUpdate }),
    memory,
    log,
    store: openStoreReader(data.stateFolder),
    storeLog: createStoreLog(data.name, backend),
    watch: createTableWatch(memory.control, data.reader),
    stateFolder: data.stateFolder,
    udpSizeMax: data.udpSizeMax,
    listen: data.listen ?? [],
    ...state.lookups,
    count: (counter, by = 1) => {
      counters[counter] = counters[counter]! + by;
    },
    ...questions.asked,
    report: (report) => link.control?.postMessage(report),
  };

  const work = createWork();
  const handlers = createHandlers(context, counters, state, work);
  const configured = Promise.withResolvers<void>();
  const handle: SlowHandler = async (job) => {
    await configured.promise;
    if (!state.isConfigured()) throw new Error("no configuration yet");
    if (!job.isGone()) await handlers.handleRequest(job);
  };
  const readers = createReaders(handle, log);
  return { ...handlers, context, state, work, questions, readers, link, configured };
}

/** A restarted control thread replaces the previous one. */
function connectControl(thread: Thread, port: MessagePort): void {
  const { context, link, questions, configured } = thread;
  link.control?.close();
  // Requests to the previous control thread get no answer any more.
  questions.forsake();
  link.control = port;

  port.once("message", () => setTimeout(configured.resolve, CONFIGURED_MS_MAX).unref());
  port.on("message", (order: TransferOrder) =>
    runGuarded(context.log, () => handleOrder(thread, order)),
  );
  port.on("close", () => {
    if (link.control !== port) return;
    link.control = null;
    questions.forsake();
  });
}

function handleOrder(thread: Thread, order: TransferOrder): void {
  const { context, questions, secondaries, versions, work } = thread;
  // These are answers to this thread's own requests.
  if (order.kind === "checked" || order.kind === "basis" || order.kind === "served") {
    questions.answered(order);
    return;
  }

  if (order.kind === "store-progress" || order.kind === "store-call") {
    if (order.kind === "store-progress") context.storeLog.progressed(order.progress);
    else void work.counted(() => callStore(context, order))(order);
    return;
  }

  // The remaining orders are acknowledged with "seen". The last case is that a table was published.
  if (order.kind === "wanted" || order.kind === "wanted-zones")
    configure(thread, thread.state.apply(order));
  else if (order.kind === "forget") secondaries.forget(order.files);
  else if (order.kind === "notified") secondaries.wake(order.zones);
  else if (order.kind === "zone") actOnZone(thread, order.apex, order.action);
  else if (order.kind === "change") void work.counted(() => changeZone(thread, order))(order);
  else runGuarded(context.log, versions.published);
  context.report({ kind: "seen" });
}

function configure(thread: Thread, changes: WantedChanges): void {
  const { context, versions, notifier, secondaries, forwarder } = thread;
  for (const part of [forwarder, versions, notifier, secondaries])
    runGuarded(context.log, () => part.wanted(changes));
  thread.readers.wanted(changes);
  thread.configured.resolve();
}

/**
 * Does what an operator asks for one zone: "flush" its updates, "report" its NOTIFYs and transfers,
 * "refresh" or "retransfer" a secondary, or "notify" its secondaries.
 */
function actOnZone(thread: Thread, apex: string, action: TransferAction): void {
  const { context, updates, secondaries, versions, notifier, work } = thread;
  const flush = async (): Promise<void> =>
    context.report({ kind: "flushed", apex, reason: await updates.flush(apex) });

  if (action === "flush") void work.counted(flush)(apex);
  else if (action === "report") {
    const exchange = { notified: notifier.resultsOf(apex), sent: thread.sentLog.of(apex) };
    context.report({ kind: "exchange", apex, exchange });
  } else if (action !== "notify") secondaries.ask(apex, action === "retransfer");
  else {
    const serial = versions.serialOf(apex);
    if (serial !== null) notifier.announce(apex, serial);
  }
}

async function changeZone(
  { context: { log, report }, updates, configured }: Thread,
  { id, apex, change }: Extract<TransferOrder, { kind: "change" }>,
): Promise<void> {
  await configured.promise;
  const result = await updates.change(apex, change).catch((error: unknown): ChangeResult => {
    log.error({ err: error }, "a change over the API failed");
    return { outcome: "unavailable", reason: "an internal error occurred", serial: 0 };
  });
  report({ kind: "changed", id, result });
}

async function callStore(
  { storeLog, report }: TransferContext,
  { id, call }: Extract<TransferOrder, { kind: "store-call" }>,
): Promise<void> {
  const run = (): Promise<unknown> => {
    if (call.method === "confirm") return storeLog.confirm();
    return call.method === "submit"
      ? storeLog.submit(call.transaction)
      : storeLog.served(call.change);
  };
  try {
    report({ kind: "store-returned", id, value: await run(), error: "" });
  } catch (error) {
    report({ kind: "store-returned", id, value: null, error: reasonOf(error) });
  }
}

async function stop(thread: Thread): Promise<void> {
  await thread.readers.finish(STOP_MS_MAX);
  await windDown(thread, 0);
}

/** During an upgrade, forwarding and running transfers go on until the readers are drained. */
function hasClients({ work, context }: Thread): boolean {
  return work.isOnlyReading() || [...context.wanted().zones].some((zone) => zone.forward);
}

/**
 * Lets the running work finish for up to `finishMs`, then stops secondaries and NOTIFY and releases
 * the table.
 */
async function windDown(
  { work, secondaries, notifier, context }: Thread,
  finishMs: number,
): Promise<void> {
  await work.finish(finishMs);
  for (const part of [secondaries, notifier]) part.close();
  context.watch.release();
}

/**
 * Logs an error of `work` and goes on, unless it is a breach (a failed assertion). A restart would
 * meet the same error, and would end the transfers of all other zones.
 */
function runGuarded(log: Log, work: () => void): void {
  try {
    work();
  } catch (error) {
    if (error instanceof Breach) throw error;
    log.error({ err: error }, "a request to the transfer thread failed");
  }
}
