// SPDX-License-Identifier: Apache-2.0
/**
 * Creates and connects the parts of the transfer thread (run.ts).
 */
import type { MessagePort } from "node:worker_threads";
import { openPassedUpdates } from "../../src/cluster/follow/passed-updates.ts";
import { openLine } from "../../src/cluster/signed/line.ts";
import { createClusterBackend } from "../../src/cluster/store-backend.ts";
import { counterBlock, mapMemory } from "../../src/runtime/dataplane/memory.ts";
import {
  type AskSent,
  COPY_LINE,
  type CopyQuestion,
  SENT_LINE,
} from "../../src/runtime/dataplane/transfer-link.ts";
import { createLog } from "../../src/runtime/telemetry/log.ts";
import type { TransferData } from "../../src/runtime/threads/messages.ts";
import type { TransferContext } from "../../src/runtime/threads/transfer/context.ts";
import type { Questions } from "../../src/runtime/threads/transfer/questions.ts";
import { createQuestions } from "../../src/runtime/threads/transfer/questions.ts";
import type { Readers } from "../../src/runtime/threads/transfer/readers.ts";
import { createReaders } from "../../src/runtime/threads/transfer/readers.ts";
import type { SlowHandler, SlowJob } from "../../src/runtime/threads/transfer/slow-jobs.ts";
import {
  createLocalBackend,
  createStoreLog,
} from "../../src/runtime/threads/transfer/store-log.ts";
import { createTableWatch } from "../../src/runtime/threads/transfer/table-watch.ts";
import { createWantedState, type WantedState } from "../../src/runtime/threads/transfer/wanted.ts";
import { createWork, type Work } from "../../src/runtime/threads/transfer/work.ts";
import { openStoreReader } from "../../src/state/store/reader.ts";
import { createHandlers, type Handlers } from "./handlers.ts";

export interface Thread extends Handlers {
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

export function createThread(data: TransferData): Thread {
  const memory = mapMemory(data.memory);
  const log = createLog({ thread: "transfer", level: data.logLevel });
  const counters = counterBlock(data.memory, data.reader);
  const state = createWantedState();
  const link: Thread["link"] = { control: null };
  const questions = createQuestions(() => link.control);

  // These callbacks run only once the thread is complete, so they may use parts that come later.
  const backend = data.hasCluster
    ? createClusterBackend(data.stateFolder)
    : createLocalBackend(
        data.stateFolder,
        () => context.report({ kind: "store-changed" }),
        (rows) => context.report({ kind: "store-writing", rows }),
      );
  const clusterCalls = openClusterChannels(
    data,
    (job) => handle(job),
    async (question) => handlers.secondaries.readCopy(question),
    async (zones) => zones.flatMap((apex) => handlers.sentSerials.list(apex)),
  );

  const context: TransferContext = {
    ...clusterCalls,
    memory,
    log,
    store: openStoreReader(data.stateFolder),
    storeLog: createStoreLog(data.name, backend),
    watch: createTableWatch(memory.control, data.reader),
    stateFolder: data.stateFolder,
    udpSizeMax: data.udpSizeMax,
    isFollower: data.isFollower === true,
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
  const handleLater = async (job: SlowJob): Promise<void> => {
    await configured.promise;
    if (!state.isConfigured()) throw new Error("no configuration yet");
    if (job.isGone()) return;

    // The promise must not resolve before the last reply, which a callback may send.
    const ended = Promise.withResolvers<void>();
    const send: SlowJob["send"] = (octets, last) => {
      if (last) ended.resolve();
      return job.send(octets, last);
    };
    await (handlers.handleRequest({ ...job, send }) ?? ended.promise);
  };
  const handle: SlowHandler = (job) =>
    state.isConfigured() ? handlers.handleRequest(job) : handleLater(job);
  const readers = createReaders(handle, log);
  return { ...handlers, context, state, work, questions, readers, link, configured };
}

/**
 * Opens two channels to the cluster thread. One passes an UPDATE from a follower to the cluster.
 * The other reads another server's copy of a secondary zone. A third, to the control thread, carries
 * the serials that the servers have sent.
 */
function openClusterChannels(
  data: TransferData,
  handle: SlowHandler,
  readCopy: (question: CopyQuestion) => Promise<ReturnType<Handlers["secondaries"]["readCopy"]>>,
  listSent: AskSent,
): Pick<TransferContext, "askCopy" | "askSent" | "passUpdate"> {
  if (!data.hasCluster) return {};

  const passUpdate = openPassedUpdates(data.stateFolder, handle);
  const askCopy = openLine(data.stateFolder, readCopy, COPY_LINE).ask;
  const askSent = openLine(data.stateFolder, listSent, SENT_LINE).ask as AskSent;
  return data.isFollower ? { askCopy, passUpdate } : { askCopy, askSent };
}
