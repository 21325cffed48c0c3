// SPDX-License-Identifier: Apache-2.0
/**
 * The entry of each UDP thread (udp-N): receives and answers queries until the server stops, and
 * follows the orders of the main thread. It reads the table, never the configuration.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort } from "node:worker_threads";
import { COUNTER_QUERIES_UDP } from "../../src/base/layout/gen/counters.ts";
import { READER_STATE_STOPPED } from "../../src/base/layout/gen/enums.ts";
import { collectAfterStart, collectInPause } from "../../src/base/system/garbage.ts";
import { isMemoryTight } from "../../src/base/system/heap.ts";
import { createSlowLink, SLOW_WAITING_MAX } from "../../src/runtime/dataplane/slow-link.ts";
import type { ReaderOrder } from "../../src/runtime/dataplane/threads.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import { addCounts, askForTransfer, bootReader, setReaderState } from "../boot.ts";
import { startListeners } from "./listeners.ts";

/** How long the resolver of a forwarded zone may take. */
const SLOW_MS_MAX = 3000;
const SLOW_POLL_MS = 5;

guardThread("udp");
const reader = await bootReader();
const slow = createSlowLink(SLOW_WAITING_MAX, askForTransfer);
const listeners = startListeners(reader, slow);

parentPort?.on("message", async (order: ReaderOrder) => {
  if (order.kind === "slow") slow.connect(order.port);
  if (order.kind === "count") addCounts(reader, order.words);
  if (order.kind === "listen") listeners.follow(order.listen);
  if (order.kind === "drain") await drain(order.ms);
  if (order.kind === "stop") await stop();
});

await listeners.opened;
// A garbage collection saves 3 MiB. That is worth a delay of some answers only if memory is tight.
if (isMemoryTight()) collectAfterStart();
else collectInPause(() => reader.counters[COUNTER_QUERIES_UDP]!);

/**
 * Waits for the pending queries of forwarded zones, and then stops. New queries are answered
 * meanwhile.
 */
async function drain(ms: number): Promise<void> {
  const deadline = performance.now() + Math.min(ms, SLOW_MS_MAX);
  while (slow.waiting > 0 && performance.now() < deadline) await sleep(SLOW_POLL_MS);
  await stop();
}

async function stop(): Promise<void> {
  await listeners.close();
  slow.close();
  setReaderState(reader, READER_STATE_STOPPED);
  parentPort?.close();
}
