// SPDX-License-Identifier: Apache-2.0
/**
 * Thread udp-N: receives, answers and sends until the server stops. It reads tables, never the
 * configuration.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort } from "node:worker_threads";
import { createSlowLink, SLOW_WAITING_MAX } from "../../src/io/slow-link.ts";
import type { OpenSocket, ReaderOrder, ReaderReady } from "../../src/io/threads.ts";
import { READER_STATE_SERVING, READER_STATE_STOPPED } from "../../src/layout/gen/enums.ts";
import { guardThread } from "../../src/telemetry/guard.ts";
import { addCounts, askForTransfer, bootReader, openSockets, setReaderState } from "../boot.ts";
import { type Pump, startPump as startDgramPump } from "./dgram.ts";
import { startPump as startNativePump } from "./native.ts";

guardThread("udp");

/** So long a resolver may take. Meanwhile new requests are taken, too. */
const SLOW_MS_MAX = 3000;
const SLOW_LOOK_MS = 5;

const reader = await bootReader();
const { data } = reader;
const startPump = data.dataPlane.pump === "native" ? startNativePump : startDgramPump;
const slow = createSlowLink(SLOW_WAITING_MAX, askForTransfer);
const readyWith = ({ addresses }: Pick<Pump, "addresses">): ReaderReady => ({
  kind: "ready",
  addresses,
});
const opening = openSockets(
  reader,
  () => readyWith({ addresses: data.listen.map(({ host, port }) => ({ host, port })) }),
  async () => {
    const opened = await startPump(reader, Date.now() ^ (data.reader << 24), slow);
    setReaderState(reader, READER_STATE_SERVING);
    return { opened, ready: readyWith(opened), sockets: opened.addresses.map(socketOf(opened)) };
  },
);
parentPort?.on("message", async (message: ReaderOrder) => {
  if (message.kind === "slow") slow.connect(message.port);
  if (message.kind === "count") addCounts(reader, message.words);
  if (message.kind !== "stop" && message.kind !== "drain") return;
  // Clients of forwarded zones wait for a resolver; nobody else has to be waited for.
  if (message.kind === "drain") await untilAnswered(Math.min(message.ms, SLOW_MS_MAX));
  await (await opening).close();
  slow.close();
  setReaderState(reader, READER_STATE_STOPPED);
  parentPort?.close();
});
await opening;

async function untilAnswered(ms: number): Promise<void> {
  for (const until = performance.now() + ms; slow.waiting > 0 && performance.now() < until; ) {
    await sleep(SLOW_LOOK_MS);
  }
}

/** `host` as it was configured: by it the next process finds the socket again. */
function socketOf({ descriptors }: Pump) {
  return ({ port }: { readonly port: number }, i: number): OpenSocket => {
    return { role: "udp", host: data.listen[i]!.host, port, descriptor: descriptors[i]! };
  };
}
