// SPDX-License-Identifier: Apache-2.0
/**
 * The first steps of every worker: map the shared memory, create its kernel, mark itself as running
 * in the control block.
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
  type TimedAnswerer,
} from "../src/runtime/dataplane/answerer.ts";
import {
  counterBlock,
  type Memory,
  mapMemory,
  planRowsOf,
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
  readonly data: ReaderData;
  readonly memory: Memory;
  readonly answerer: Answerer;
  /** The native kernel, also where `answerer` takes samples and hides it. */
  readonly kernel: Answerer["native"];
  readonly counters: Float64Array;
}

/**
 * Maps everything a data-plane thread needs. Call once, at its start. A thread that was started
 * without data waits for a message that brings it, and reads the saved table meanwhile if it is told
 * to: it has nothing else to do yet, and every further thread would delay the first answer.
 * `settingsFor` gives the settings of its kernel, if they are others than those of the node.
 */
export async function bootReader(
  settingsFor: (memory: Memory) => Int32Array = ({ settings }) => settings,
): Promise<Reader> {
  const data = (workerData as ReaderData | null) ?? (await dataToCome());
  const memory = mapMemory(data.memory);
  const counters = counterBlock(data.memory, data.reader);
  const plain = createAnswerer(
    data.dataPlane.kernel,
    {
      table: memory.table,
      plans: memory.plans,
      settings: settingsFor(memory),
      limits: memory.limits,
      forwarded: memory.forwarded,
      counters,
      planRows: planRowsOf(memory.plans.buffer),
    },
    { udpSizeMax: data.udpSizeMax, worker: data.reader },
  );
  const answerer = await tapped(plain, data, counters);
  return { data, memory, answerer, kernel: plain.native, counters };
}

/** What samples need is loaded only where they are wanted. */
async function tapped(
  answerer: TimedAnswerer,
  { dnstap = null, otlp = null }: ReaderData,
  counters: Float64Array,
): Promise<Answerer> {
  let outer: Answerer = answerer;
  if (otlp !== null && otlp.every > 0) {
    const { timeAnswerer } = await import("../src/runtime/dataplane/timed-tap.ts");
    const { sendQuerySpans } = await import("../src/runtime/dataplane/query-span.ts");
    outer = timeAnswerer(answerer, otlp.every, sendQuerySpans(otlp));
  }
  if (dnstap !== null) {
    const { sendDnstap, tapAnswerer } = await import("../src/runtime/dataplane/tap.ts");
    outer = tapAnswerer(outer, dnstap.every, sendDnstap(dnstap, counters));
  }
  return outer;
}

function dataToCome(): Promise<ReaderData> {
  const port = parentPort!;
  return new Promise((resolve, reject) => {
    const onMessage = (message: ReaderData | ReadOrder): void => {
      if ("folder" in message) {
        readSaved(message).then((reply) => port.postMessage(reply), reject);
        return;
      }
      port.off("message", onMessage);
      resolve(message);
    };
    port.on("message", onMessage);
  });
}

async function readSaved({ memory, folder }: ReadOrder): Promise<ReadReply> {
  const { readTable } = await import("../src/runtime/dataplane/saved/read-table.ts");
  return { kind: "read", read: readTable(mapMemory(memory), folder) };
}

/** Between two polls of the table while another process answers. Milliseconds. */
const RELIEF_POLL_MS = 5;

/**
 * Has `open` bind the sockets and begin to receive, and notifies the main thread. Where another process
 * answers until there is a table, the main thread is notified first: it is to go on and make one.
 */
export async function openSockets<T>(
  { data, memory }: Reader,
  known: () => ReaderReady,
  open: () => Promise<{
    readonly opened: T;
    readonly ready: ReaderReady;
    readonly sockets: readonly OpenSocket[];
  }>,
): Promise<T> {
  const isLate = data.isRelief === true && currentRoot(memory.control) === 0;
  if (isLate) {
    parentPort?.postMessage(known());
    while (currentRoot(memory.control) === 0) await pause(RELIEF_POLL_MS);
  }
  const { opened, ready, sockets } = await open();
  if (!isLate) parentPort?.postMessage(ready);
  parentPort?.postMessage({ kind: "sockets", sockets } satisfies ReaderSockets);
  return opened;
}

/** Adds what another process has counted in the place of this thread. */
export function addCounts({ counters }: Reader, words: Float64Array): void {
  for (const [i, value] of words.entries()) if (value !== 0) counters[i]! += value;
}

/** Has the main thread start the transfer thread, unless there is one. */
export function askForTransfer(): void {
  parentPort?.postMessage({ kind: "slow" } satisfies SlowNeeded);
}

/** Writes this reader's state word. */
export function setReaderState(reader: Reader, state: number): void {
  const at = readerWord(reader.data.reader, READER_STATE);
  Atomics.store(reader.memory.control, at, state);
}

/** Counts a turn of the loop: the supervisor sees that the thread lives. */
export function countTurn(reader: Reader): void {
  const at = readerWord(reader.data.reader, READER_TURNS);
  reader.memory.control[at] = (reader.memory.control[at]! + 1) | 0;
}

export function stopAsked(reader: Reader): boolean {
  return Atomics.load(reader.memory.control, CONTROL_BLOCK_STOP >> 2) !== 0;
}

export function readerWord(reader: number, field: number): number {
  return (CONTROL_BLOCK_SIZE + reader * READER_SIZE + field) >> 2;
}
