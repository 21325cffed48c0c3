// SPDX-License-Identifier: Apache-2.0
/**
 * Receives and sends datagrams with node:dgram: the pump that needs no compiler.
 *
 * One socket per address with SO_REUSEPORT, so that the kernel spreads clients over the threads,
 * and an answer is sent from the address that was queried (RFC 2181 §4.1).
 *
 * Invariants
 *   G1  A turn consists of the datagrams that libuv delivers before it looks for other work. The
 *       root is observed for each, since one may be sent after a change that was acknowledged during
 *       the turn. At its end the reader goes offline, because the time of the next datagram is unknown.
 *   G2  A slot is not used again while its datagram may still be queued: at most half of the ring
 *       is used between two checks of the send queues. Further answers are dropped and counted.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import {
  COUNTER_DROPPED_PORT,
  COUNTER_DROPPED_SEND,
  HISTOGRAM_ANSWER_TIME,
} from "../../src/base/layout/gen/counters.ts";
import { TRANSPORT_UDP, VERDICT_SLOW } from "../../src/base/layout/gen/enums.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import type { BoundAddress, ListenAddress } from "../../src/base/system/address.ts";
import { writeAddress } from "../../src/base/system/address.ts";
import { monotonicMs } from "../../src/base/system/clock.ts";
import { datagramDescriptor } from "../../src/base/system/descriptors.ts";
import { addDurations } from "../../src/runtime/dataplane/durations.ts";
import { createSampler } from "../../src/runtime/dataplane/overload.ts";
import { questionOf, replyWith, type SlowLink } from "../../src/runtime/dataplane/slow-link.ts";
import { UDP_SLOT_STRIDE } from "../../src/serving/answer/kernel.ts";
import { goOffline, observeRoot } from "../../src/serving/table/publish.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { countTurn, type Reader } from "../boot.ts";
import type { HeldSocket } from "../sockets.ts";

/** Slots of the ring: 4 MiB, thirty times what libuv delivers in one go. */
const RING = 1024;
/** Weyl step of the chance that goes with each packet; seeded by time and thread at the start. */
const GOLDEN = 0x9e3779b9 | 0;

export interface Pump {
  /** Stops receiving; what was received is answered. */
  close(): Promise<void>;
  readonly addresses: readonly BoundAddress[];
  /** Of each address, for a process that takes over. */
  readonly descriptors: readonly number[];
  /** Binds one more address. Rejects with ENOBUFS if the pump is full. */
  add(address: ListenAddress): Promise<Pick<HeldSocket, "port" | "descriptor" | "close">>;
}

/** Binds every address and serves until closed. Rejects if an address cannot be bound. */
export async function startPump(reader: Reader, seed: number, slow: SlowLink): Promise<Pump> {
  const sockets: Socket[] = [];
  const turn = createTurn(reader, sockets, seed, slow);
  try {
    for (const address of reader.data.listen) {
      sockets.push(await bind(address, reader.data.udp.bufferOctets, turn));
    }
  } catch (error) {
    for (const socket of sockets) socket.close();
    throw error;
  }
  return {
    addresses: sockets.map((socket) => ({
      host: socket.address().address,
      port: socket.address().port,
    })),
    descriptors: sockets.map(datagramDescriptor),
    async add(address) {
      const socket = await bind(address, reader.data.udp.bufferOctets, turn);
      sockets.push(socket);
      const close = (): void => {
        if (sockets.includes(socket)) sockets.splice(sockets.indexOf(socket), 1)[0]!.close();
      };
      return { port: socket.address().port, descriptor: datagramDescriptor(socket), close };
    },
    close: async () => {
      for (const socket of sockets.splice(0)) {
        await new Promise<void>((resolve) => socket.close(() => resolve()));
      }
    },
  };
}

type OnDatagram = (socket: Socket, message: Uint8Array, from: RemoteInfo) => void;

/** One of several sockets of an address; 0 `bufferOctets` leaves what the kernel gives. */
export function bind(
  address: ListenAddress,
  bufferOctets: number,
  turn: OnDatagram,
): Promise<Socket> {
  const family = address.family;
  const socket = createSocket({
    type: family === 6 ? "udp6" : "udp4",
    ipv6Only: family === 6,
    reusePort: true,
    recvBufferSize: bufferOctets,
    sendBufferSize: bufferOctets,
    // Answers go to addresses, never to names: without this each one would wait for a tick.
    lookup: (host, _options, done) => done(null, host, family),
  });
  socket.on("message", (message, from) => turn(socket, message, from));
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      socket.close();
      reject(error);
    };
    socket.once("error", fail);
    const { host, port, descriptor } = address;
    const where = descriptor === undefined ? { address: host, port } : { fd: descriptor };
    socket.bind(where, () => {
      socket.removeListener("error", fail);
      // ICMP errors of earlier answers surface here; they are not ours to mend.
      socket.on("error", () => {});
      resolve(socket);
    });
  });
}

/** The loop of one thread: each datagram to a slot, through the kernel, and back. */
function createTurn(
  reader: Reader,
  sockets: readonly Socket[],
  seed: number,
  slow: SlowLink,
): OnDatagram {
  const { answerer, counters, memory, data } = reader;
  const slab = tableViews(new ArrayBuffer(RING * UDP_SLOT_STRIDE));
  const sample = createSampler(memory.overload, data.reader);
  let awake = false;
  let next = 0;
  let budget = RING / 2;
  let chance = seed | 0;
  let unixSecs = 0;
  let nowMs = 0;

  const sleep = (): void => {
    awake = false;
    goOffline(memory.control, data.reader);
    countTurn(reader);
    let queued = 0;
    for (const socket of sockets) queued += socket.getSendQueueCount();
    budget = Math.max(RING / 2 - queued, 0);
  };

  return (socket, message, from) => {
    const since = performance.now();
    answerer.root = observeRoot(memory.control, data.reader);
    if (!awake) {
      awake = true;
      unixSecs = Math.floor(Date.now() / 1000);
      nowMs = monotonicMs();
      setImmediate(sleep);
    }
    // Port 0 cannot be answered, and is only ever forged.
    if (from.port === 0) {
      counters[COUNTER_DROPPED_PORT] = counters[COUNTER_DROPPED_PORT]! + 1;
      return;
    }
    if (budget === 0) {
      counters[COUNTER_DROPPED_SEND] = counters[COUNTER_DROPPED_SEND]! + 1;
      return;
    }
    budget -= 1;
    chance = (chance + GOLDEN) | 0;
    const at = next * UDP_SLOT_STRIDE;
    next = (next + 1) & (RING - 1);
    putRequest(slab, at, message, from);
    slab.i32[(at + slot.PACKET_SLOT_RANDOM) >> 2] = Math.imul(chance ^ (chance >>> 15), 0x85ebca6b);
    slab.u32[(at + slot.PACKET_SLOT_UNIX_SECS) >> 2] = unixSecs;
    slab.u32[(at + slot.PACKET_SLOT_NOW_MS) >> 2] = nowMs;
    let sizeOut = answerer.answer(slab, at);
    sample(slab, at);
    if (slab.u8[at + slot.PACKET_SLOT_VERDICT] === VERDICT_SLOW) {
      const send = (octets: Uint8Array): void => {
        if (sockets.includes(socket)) socket.send(octets, from.port, from.address, () => {});
      };
      if (slow.ask(questionOf(slab, at), replyWith(send)) !== 0) return;
      sizeOut = answerer.refuseSlow(slab, at);
    }
    const start = at + slot.PACKET_SLOT_SIZE;
    if (sizeOut === 0) return;
    socket.send(slab.u8, start, sizeOut, from.port, from.address);
    addDurations(counters, HISTOGRAM_ANSWER_TIME, performance.now() - since, 1);
  };
}

/** The datagram, its sender and the room for an answer, into the slot at `at`. */
function putRequest(slab: TableViews, at: number, message: Uint8Array, from: RemoteInfo): void {
  const size = Math.min(message.length, UDP_SIZE_MAX);
  // A request beyond any slot is cut; the parser then finds its end missing.
  const octets = size === message.length ? message : message.subarray(0, size);
  slab.u8.set(octets, at + slot.PACKET_SLOT_SIZE);
  const clientAt = at + slot.PACKET_SLOT_CLIENT;
  slab.u8[at + slot.PACKET_SLOT_FAMILY] = writeAddress(from.address, slab.u8, clientAt);
  slab.u8[at + slot.PACKET_SLOT_TRANSPORT] = TRANSPORT_UDP;
  slab.u16[(at + slot.PACKET_SLOT_PORT) >> 1] = from.port;
  slab.u32[(at + slot.PACKET_SLOT_SIZE_IN) >> 2] = size;
  slab.u32[(at + slot.PACKET_SLOT_ROOM) >> 2] = UDP_SIZE_MAX;
}
