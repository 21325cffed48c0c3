// SPDX-License-Identifier: Apache-2.0
/**
 * The native UDP pump: receives and sends datagrams in batches through the addon. A "turn" is one
 * call into its loop. The "slab" is an array of slots, each for one query and then its answer. The
 * "kernel" is our code that answers a query. A "slow" request is one for the transfer thread. A
 * reader that is "offline" holds no version of the table of zones.
 *
 * The thread sleeps in native code and not in its event loop, which saves a system call for each
 * batch. But it must also receive messages from other threads. So a turn in native code is limited,
 * and the event loop runs between two turns. Without traffic the addon also waits for the
 * descriptor of the event loop, so a message wakes an idle thread at once.
 *
 * Invariants (the rest is in native/src/udp/pump.hh)
 *   N1  Other JavaScript runs only between turns, and then the reader is offline.
 *   N2  Datagrams that were received before `close` are answered, and so are those that one more
 *       turn receives. The rest stays in the queue, for another process that has the socket.
 *   N3  Sockets are bound before the thread is pinned to a processor, because after that it cannot
 *       find out which processors the process may use.
 */
import { getSystemErrorName } from "node:util";
import { PACKET_SLOT_SIZE } from "../../src/base/layout/gen/slab.ts";
import { loadNative } from "../../src/runtime/dataplane/native.ts";
import type {
  AnswerSlots,
  NativeAddon,
  NativePumpOptions,
} from "../../src/runtime/dataplane/native-addon.ts";
import { type NativePump, openNativePump } from "../../src/runtime/dataplane/native-pump.ts";
import {
  createDatagramAsker,
  readSlowQuestion,
  type SlowLink,
} from "../../src/runtime/dataplane/slow-link.ts";
import { UDP_SLOT_STRIDE } from "../../src/serving/answer/kernel.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { countTurn, type Reader } from "../boot.ts";
import type { Pump } from "./dgram.ts";

/**
 * The range of the duration of a turn without traffic. A turn must end, because timers of the event
 * loop have no descriptor to wait for. Each idle turn is twice as long as the one before. Timers
 * may be that late, but the shortest one of an idle thread is two seconds.
 */
const IDLE_MS = { min: 100, max: 800 } as const;

/** Binds every address and serves until closed. Rejects without the addon or an address. */
export async function startPump(reader: Reader, seed: number, slow: SlowLink): Promise<Pump> {
  const { data, memory, answerer, counters } = reader;
  const native = loadNative();
  if (native.addon === null) throw new Error(`the native pump cannot be used: ${native.reason}`);

  const slab = tableViews(new ArrayBuffer(native.addon.slabSize));
  const { control, overload, settings } = memory;
  const pump = openNativePump(
    native.addon,
    { slab: slab.u8, control, counters, overload, settings, reader: data.reader },
    data.listen,
    data.udp.bufferOctets,
    seed,
    buildPumpOptions(native.addon, reader),
  );
  if (data.udp.pin) pinToProcessor(native.addon, data.reader);

  // Set only if queries are sampled and need the time at which their answers were sent.
  const { sent } = answerer;
  // Answers a batch if the addon cannot call the kernel directly.
  const answerSlots: AnswerSlots = (count, root, first) => {
    // Report when the answers of the previous batch were sent.
    sent?.(pump.sentAgo());
    answerer.root = root;
    answerer.answerBatch(slab, first * UDP_SLOT_STRIDE, UDP_SLOT_STRIDE, count);
    // Set the slow requests aside for `handOver`.
    pump.keepSlow(first, count);
  };
  const answer = answerer.native ?? answerSlots;
  const handOver = createHandOver(reader, native.addon, pump, slab, slow);
  slow.attach(pump);

  // Null until `close` is called.
  let onClosed: (() => void) | null = null;
  let idleMs: number = IDLE_MS.min;
  const turn = (): void => {
    const since = performance.now();
    // Wait up to `idleMs` for datagrams, but not when closing. While slow replies are due, a
    // message from another thread ends the turn early.
    const received = pump.run(answer, onClosed === null ? idleMs : 0, slow.repliesDue);
    sent?.(pump.sentAgo());
    countTurn(reader);
    handOver();

    // The turn has waited its full time, with no datagram and no slow reply due.
    const isQuiet = received + slow.repliesDue === 0 && performance.now() - since >= idleMs;
    idleMs = isQuiet ? Math.min(idleMs * 2, IDLE_MS.max) : IDLE_MS.min;
    if (onClosed === null) {
      setImmediate(turn);
      return;
    }

    // The pump may have received more datagrams than one turn answers.
    pump.finish();
    while (pump.run(answer, 0) > 0) handOver();
    pump.close();
    onClosed();
  };
  setImmediate(turn);

  return {
    addresses: pump.addresses,
    descriptors: pump.descriptors,
    add: async (address) => ({ port: address.port, descriptor: pump.add(address), close: null }),
    close: () =>
      new Promise((resolve) => {
        onClosed = resolve;
      }),
  };
}

/**
 * Returns a function that passes on the slow requests that the pump's pipe has not taken, as while
 * the transfer thread is being started. Each reply is sent from the socket at which its request
 * arrived.
 */
function createHandOver(
  { answerer }: Reader,
  addon: NativeAddon,
  pump: NativePump,
  slab: TableViews,
  slow: SlowLink,
): () => void {
  // The number of the socket at which each slow request arrived.
  const sockets = new Uint8Array(addon.slowMax);
  return () => {
    const count = pump.takeSlow(sockets);
    for (let i = 0; i < count; i += 1) {
      const slotAt = addon.slowAt + i * UDP_SLOT_STRIDE;
      const socket = sockets[i]!;
      const question = readSlowQuestion(slab, slotAt);
      const { client, family, port } = question;
      const send = (octets: Uint8Array): void => {
        if (octets.length > 0) pump.send(socket, client, family, port, octets);
      };

      // The id 0 means that the request was not accepted, and is refused here.
      const requestId = slow.ask(question, createDatagramAsker(send));
      if (requestId !== 0) continue;
      const size = answerer.refuseSlow(slab, slotAt);
      const start = slotAt + PACKET_SLOT_SIZE;
      send(slab.u8.subarray(start, start + size));
    }
  };
}

function buildPumpOptions(addon: NativeAddon, { data }: Reader): NativePumpOptions {
  const { spread, workers, busyPollMicros, spinMicros } = data.udp;
  // Datagrams are spread over the threads by the processor that received them ("incoming-cpu" or
  // "program"). With -1 and 0 the system's hash does it.
  return {
    incomingCpu: spread === "incoming-cpu" ? addon.cpuAt(data.reader) : -1,
    spreadWorkers: spread === "program" ? workers : 0,
    busyPollMicros,
    spinMicros,
  };
}

function pinToProcessor(addon: NativeAddon, index: number): void {
  const errno = addon.pinThread(addon.cpuAt(index));
  if (errno !== 0)
    throw new Error(`this thread cannot be pinned to a processor: ${getSystemErrorName(-errno)}`);
}
