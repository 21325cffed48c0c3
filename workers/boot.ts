// SPDX-License-Identifier: Apache-2.0
/**
 * Start-up helpers for the UDP and stream threads, which answer queries and are called "readers" of
 * the table. They map the shared memory, create the kernel that answers, and show the thread's
 * state to the supervisor through the shared control block.
 */
import { setTimeout as pause } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import {
  CONTROL_BLOCK_SIZE,
  CONTROL_BLOCK_STOP,
  READER_SIZE,
  READER_STATE,
  READER_TURNS,
} from "../src/base/layout/gen/control.ts";
import {
  type Answerer,
  createAnswerer,
  raiseInliningLimit,
  type TimedAnswerer,
} from "../src/runtime/dataplane/answerer.ts";
import {
  counterBlock,
  countPlanMemoryRows,
  type Memory,
  mapMemory,
} from "../src/runtime/dataplane/memory.ts";
import type {
  OpenSocket,
  ReaderData,
  ReaderReady,
  ReaderSockets,
  ReadOrder,
  ReadReply,
  SlowNeeded,
} from "../src/runtime/dataplane/threads.ts";
import { currentRoot } from "../src/serving/table/publish.ts";

export interface Reader {
  /** What the main thread gave this thread. `data.reader` is its number. */
  readonly data: ReaderData;
  readonly memory: Memory;
  readonly answerer: Answerer;
  /** The native kernel, if any. It is available here even if `answerer` is wrapped for sampling. */
  readonly kernel: Answerer["native"];
  /** This thread's statistics, in shared memory. */
  readonly counters: Float64Array;
}

/**
 * Maps the shared memory and creates the answerer. Call it once, at the start of the thread. A
 * thread that was started without data waits for a message that brings it. Meanwhile it reads the
 * saved table on request, because it is idle and another thread for that would delay the first
 * answer. `settingsFor` can replace the node's settings for this kernel.
 */
export async function bootReader(
  settingsFor: (memory: Memory) => Int32Array = ({ settings }) => settings,
): Promise<Reader> {
  const data = (workerData as ReaderData | null) ?? (await waitForData());
  const memory = mapMemory(data.memory);
  const counters = counterBlock(data.memory, data.reader);

  if (data.dataPlane.kernel === "ts") raiseInliningLimit();
  const baseAnswerer = createAnswerer(
    data.dataPlane.kernel,
    {
      table: memory.table,
      plans: memory.plans,
      settings: settingsFor(memory),
      limits: memory.limits,
      forwarded: memory.forwarded,
      counters,
      planRows: countPlanMemoryRows(memory.plans.buffer),
    },
    { udpSizeMax: data.udpSizeMax, worker: data.reader },
  );

  const answerer = await addSampling(baseAnswerer, data, counters);
  return { data, memory, answerer, kernel: baseAnswerer.native, counters };
}

/**
 * Wraps the answerer to sample queries for OpenTelemetry and dnstap. Their code is loaded only if
 * they are configured.
 */
async function addSampling(
  answerer: TimedAnswerer,
  { dnstap = null, otlp = null }: ReaderData,
  counters: Float64Array,
): Promise<Answerer> {
  let wrapped: Answerer = answerer;

  if (otlp !== null && otlp.every > 0) {
    const { timeAnswerer } = await import("../src/runtime/dataplane/timed-tap.ts");
    const { createQuerySpanSender } = await import("../src/runtime/dataplane/query-span.ts");
    wrapped = timeAnswerer(answerer, otlp.every, createQuerySpanSender(otlp));
  }
  if (dnstap !== null) {
    const { createDnstapSender, tapAnswerer } = await import("../src/runtime/dataplane/tap.ts");
    wrapped = tapAnswerer(wrapped, dnstap.every, createDnstapSender(dnstap, counters));
  }

  return wrapped;
}

function waitForData(): Promise<ReaderData> {
  const port = parentPort!;
  return new Promise((resolve, reject) => {
    const onMessage = (message: ReaderData | ReadOrder): void => {
      // A `ReadOrder` asks for the saved table in a folder. Any other message is the data.
      if ("folder" in message) {
        readSavedTable(message).then((reply) => port.postMessage(reply), reject);
        return;
      }
      port.off("message", onMessage);
      resolve(message);
    };
    port.on("message", onMessage);
  });
}

async function readSavedTable({ memory, folder }: ReadOrder): Promise<ReadReply> {
  const { readTable } = await import("../src/runtime/dataplane/saved/read-table.ts");
  return { kind: "read", read: readTable(mapMemory(memory), folder) };
}

/** The interval at which the table is polled while another process still answers. */
const RELIEF_POLL_MS = 5;

/**
 * Calls `open` to bind the sockets, and reports to the main thread. If another process answers
 * until there is a table, the thread first reports `earlyReady()`, so that the main thread goes on
 * to make one, and binds only when the table exists.
 */
export async function openSockets<T>(
  { data, memory }: Reader,
  earlyReady: () => ReaderReady,
  open: () => Promise<{
    readonly opened: T;
    readonly ready: ReaderReady;
    readonly sockets: readonly OpenSocket[];
  }>,
): Promise<T> {
  // `isRelief` means that this thread takes over from another process. A root of 0 means that no
  // table is published yet.
  const waitsForTable = data.isRelief === true && currentRoot(memory.control) === 0;
  if (waitsForTable) {
    parentPort?.postMessage(earlyReady());
    while (currentRoot(memory.control) === 0) await pause(RELIEF_POLL_MS);
  }

  const { opened, ready, sockets } = await open();
  if (!waitsForTable) parentPort?.postMessage(ready);
  parentPort?.postMessage({ kind: "sockets", sockets } satisfies ReaderSockets);
  return opened;
}

/** Adds the counters of the process that has answered in place of this thread. */
export function addCounts({ counters }: Reader, words: Float64Array): void {
  for (const [i, value] of words.entries()) if (value !== 0) counters[i]! += value;
}

/** Requests the transfer thread from the main thread, which starts it unless it runs. */
export function askForTransfer(): void {
  parentPort?.postMessage({ kind: "slow" } satisfies SlowNeeded);
}

/** Writes this reader's state word. */
export function setReaderState(reader: Reader, state: number): void {
  const index = readerWord(reader.data.reader, READER_STATE);
  Atomics.store(reader.memory.control, index, state);
}

/** Counts a turn of the loop, which shows the supervisor that the thread is alive. */
export function countTurn(reader: Reader): void {
  const index = readerWord(reader.data.reader, READER_TURNS);
  reader.memory.control[index] = (reader.memory.control[index]! + 1) | 0;
}

export function isStopRequested(reader: Reader): boolean {
  // `>> 2` turns an offset in octets into the index of a 32-bit word.
  return Atomics.load(reader.memory.control, CONTROL_BLOCK_STOP >> 2) !== 0;
}

/** Returns the index of a reader's field among the 32-bit words of the control block. */
export function readerWord(reader: number, field: number): number {
  return (CONTROL_BLOCK_SIZE + reader * READER_SIZE + field) >> 2;
}
