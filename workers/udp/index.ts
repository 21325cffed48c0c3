// SPDX-License-Identifier: Apache-2.0
/**
 * Thread udp-N: receives, answers and sends until the server stops. It reads tables, never the
 * configuration.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort } from "node:worker_threads";
import { createSlowLink, SLOW_WAITING_MAX } from "../../src/dataplane/slow-link.ts";
import type { ListenAddress, ReaderOrder, ReaderReady } from "../../src/dataplane/threads.ts";
import { READER_STATE_SERVING, READER_STATE_STOPPED } from "../../src/layout/gen/enums.ts";
import { guardThread } from "../../src/telemetry/guard.ts";
import {
  addCounts,
  askForTransfer,
  bootReader,
  openSockets,
  type Reader,
  setReaderState,
} from "../boot.ts";
import { createSocketSet, type HeldSocket } from "../sockets.ts";
import { type Pump, startPump as startDgramPump } from "./dgram.ts";
import { startPump as startNativePump } from "./native.ts";

guardThread("udp");

/** So long a resolver may take. Meanwhile new requests are taken, too. */
const SLOW_MS_MAX = 3000;
const SLOW_POLL_MS = 5;
/** `sockets_max` of native/src/pump.hh. Further addresses are served by node:dgram. */
const NATIVE_SOCKETS_MAX = 64;

const reader = await bootReader();
const { data } = reader;
const startPump = data.dataPlane.pump === "native" ? startNativePump : startDgramPump;
const slow = createSlowLink(SLOW_WAITING_MAX, askForTransfer);
const readyWith = ({ addresses }: Pick<Pump, "addresses">): ReaderReady => ({
  kind: "ready",
  addresses,
});
const seed = Date.now() ^ (data.reader << 24);
const sockets = createSocketSet();
/** For addresses that the native pump has no room for. */
let overflow: Pump | null = null;
const opening = openSockets(
  reader,
  () => readyWith({ addresses: data.listen.map(({ host, port }) => ({ host, port })) }),
  async () => {
    const room = data.dataPlane.pump === "native" ? NATIVE_SOCKETS_MAX : data.listen.length;
    const opened = await startPump(listeningOn(data.listen.slice(0, room)), seed, slow);
    setReaderState(reader, READER_STATE_SERVING);
    for (const [i, { port }] of opened.addresses.entries()) {
      // The host as it was configured: by it the next process finds the socket again.
      const { host } = data.listen[i]!;
      sockets.add({ role: "udp", host, port, descriptor: opened.descriptors[i]!, close: null });
    }
    for (const address of data.listen.slice(room)) sockets.add(await addOverflow(address));
    const addresses = sockets.list().map(({ host, port }) => ({ host, port }));
    return { opened, ready: readyWith({ addresses }), sockets: sockets.list() };
  },
);
parentPort?.on("message", async (message: ReaderOrder) => {
  if (message.kind === "slow") slow.connect(message.port);
  if (message.kind === "count") addCounts(reader, message.words);
  if (message.kind === "listen") sockets.follow("udp", message.listen, addAddress);
  if (message.kind !== "stop" && message.kind !== "drain") return;
  // Clients of forwarded zones wait for a resolver; nobody else has to be waited for.
  if (message.kind === "drain") await untilAnswered(Math.min(message.ms, SLOW_MS_MAX));
  await (await opening).close();
  sockets.close();
  slow.close();
  setReaderState(reader, READER_STATE_STOPPED);
  parentPort?.close();
});
await opening;

async function untilAnswered(ms: number): Promise<void> {
  for (const until = performance.now() + ms; slow.waiting > 0 && performance.now() < until; ) {
    await sleep(SLOW_POLL_MS);
  }
}

function listeningOn(listen: readonly ListenAddress[]): Reader {
  return { ...reader, data: { ...data, listen } };
}

async function addAddress(address: ListenAddress): Promise<HeldSocket> {
  try {
    return { role: "udp", host: address.host, ...(await (await opening).add(address)) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOBUFS") throw error;
    return addOverflow(address);
  }
}

async function addOverflow(address: ListenAddress): Promise<HeldSocket> {
  overflow ??= await startDgramPump(listeningOn([]), ~seed, slow);
  return { role: "udp", host: address.host, ...(await overflow.add(address)) };
}
