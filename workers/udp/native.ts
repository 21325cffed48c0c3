// SPDX-License-Identifier: Apache-2.0
/**
 * Receives and sends datagrams in batches through the addon.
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
import { VERDICT_SLOW } from "../../src/base/layout/gen/enums.ts";
import { PACKET_SLOT_SIZE, PACKET_SLOT_VERDICT } from "../../src/base/layout/gen/slab.ts";
import {
  type AnswerSlots,
  loadNative,
  type NativeAddon,
  type NativePump,
  type NativePumpOptions,
  openNativePump,
} from "../../src/runtime/dataplane/native.ts";
import { questionOf, replyWith, type SlowLink } from "../../src/runtime/dataplane/slow-link.ts";
import { UDP_SLOT_STRIDE } from "../../src/serving/answer/kernel.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { countTurn, type Reader } from "../boot.ts";
import type { Pump } from "./dgram.ts";

/**
 * A turn without traffic ends after that long, because timers of the event loop have no descriptor. Each
 * turn in which nothing happens at all is twice as long as the one before. Timers may be late by that: the
 * shortest one in this thread at rest is of two seconds.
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
    optionsOf(native.addon, reader),
  );
  if (data.udp.pin) pin(native.addon, data.reader);
  const { sent } = answerer;
  const answerSlots: AnswerSlots = (count, root, first) => {
    // Those of the batch before.
    sent?.(pump.sentAgo());
    answerer.root = root;
    answerer.answerBatch(slab, first * UDP_SLOT_STRIDE, UDP_SLOT_STRIDE, count);
    pump.keepSlow(first, count);
    for (let i = first; i < first + count; i += 1) {
      const at = i * UDP_SLOT_STRIDE;
      if (slab.u8[at + PACKET_SLOT_VERDICT] === VERDICT_SLOW) answerer.refuseSlow(slab, at);
    }
  };
  const answer = answerer.native ?? answerSlots;
  const handOver = createHandOver(reader, native.addon, pump, slab, slow);
  let closed: (() => void) | null = null;
  let idleMs: number = IDLE_MS.min;
  const turn = (): void => {
    const since = performance.now();
    const received = pump.run(answer, closed === null ? idleMs : 0, slow.waiting);
    const isQuiet = received + slow.waiting === 0 && performance.now() - since >= idleMs;
    idleMs = isQuiet ? Math.min(idleMs * 2, IDLE_MS.max) : IDLE_MS.min;
    sent?.(pump.sentAgo());
    countTurn(reader);
    handOver();
    if (closed === null) {
      setImmediate(turn);
      return;
    }
    // It may have taken more than one turn answers.
    pump.finish();
    while (pump.run(answer, 0) > 0) handOver();
    pump.close();
    closed();
  };
  setImmediate(turn);
  return {
    addresses: pump.addresses,
    descriptors: pump.descriptors,
    add: async (address) => ({ port: address.port, descriptor: pump.add(address), close: null }),
    close: () =>
      new Promise((resolve) => {
        closed = resolve;
      }),
  };
}

/** What a turn kept goes to the transfer thread; its replies leave by the sockets they came to. */
function createHandOver(
  { answerer }: Reader,
  addon: NativeAddon,
  pump: NativePump,
  slab: TableViews,
  slow: SlowLink,
): () => void {
  const sockets = new Uint8Array(addon.slowMax);
  return () => {
    const count = pump.takeSlow(sockets);
    for (let i = 0; i < count; i += 1) {
      const at = addon.slowAt + i * UDP_SLOT_STRIDE;
      const socket = sockets[i]!;
      const question = questionOf(slab, at);
      const { client, family, port } = question;
      const send = (octets: Uint8Array): void => {
        if (octets.length > 0) pump.send(socket, client, family, port, octets);
      };
      const asked = slow.ask(question, replyWith(send));
      if (asked !== 0) continue;
      const size = answerer.refuseSlow(slab, at);
      const start = at + PACKET_SLOT_SIZE;
      send(slab.u8.subarray(start, start + size));
    }
  };
}

function optionsOf(addon: NativeAddon, { data }: Reader): NativePumpOptions {
  const { spread, workers, busyPollMicros, spinMicros } = data.udp;
  return {
    incomingCpu: spread === "incoming-cpu" ? addon.cpuAt(data.reader) : -1,
    spreadWorkers: spread === "program" ? workers : 0,
    busyPollMicros,
    spinMicros,
  };
}

function pin(addon: NativeAddon, index: number): void {
  const errno = addon.pinThread(addon.cpuAt(index));
  if (errno !== 0)
    throw new Error(`this thread cannot be pinned to a processor: ${getSystemErrorName(-errno)}`);
}
