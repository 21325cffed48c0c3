// SPDX-License-Identifier: Apache-2.0
/**
 * The JavaScript UDP pump: receives queries with node:dgram, has the kernel (our code that answers
 * a query) answer them, and sends the answers. It needs no native addon. A "slot" is the memory for
 * one query and then its answer. The "root" names the current version of the table of zones, and a
 * reader that is "offline" holds no version, so old ones can be freed.
 *
 * There is one socket per address with SO_REUSEPORT, so that the operating system spreads clients
 * over the threads, and an answer is sent from the address that was queried (RFC 2181 §4.1).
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
import {
  createDatagramAsker,
  readSlowQuestion,
  type SlowLink,
} from "../../src/runtime/dataplane/slow-link.ts";
import { UDP_SLOT_STRIDE } from "../../src/serving/answer/kernel.ts";
import { goOffline, observeRoot } from "../../src/serving/table/publish.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { countTurn, type Reader } from "../boot.ts";
import type { HeldSocket } from "../sockets.ts";

/** The number of packet slots in the ring: 4 MiB, thirty times what libuv delivers at once. */
const RING_SLOTS = 1024;
/**
 * The step of the Weyl sequence that gives each packet a random number. Time and thread seed it at
 * the start.
 */
const GOLDEN = 0x9e3779b9 | 0;

export interface Pump {
  /** Stops receiving; what was received is answered. */
  close(): Promise<void>;
  readonly addresses: readonly BoundAddress[];
  /** The file descriptor of each address, for a process that takes over. */
  readonly descriptors: readonly number[];
  /** Binds one more address. Rejects with ENOBUFS if the pump is full. */
  add(address: ListenAddress): Promise<Pick<HeldSocket, "port" | "descriptor" | "close">>;
}

/** Binds every address and serves until closed. Rejects if an address cannot be bound. */
export async function startPump(reader: Reader, seed: number, slow: SlowLink): Promise<Pump> {
  const sockets: Socket[] = [];
  const onDatagram = createDatagramHandler(reader, sockets, seed, slow);
  try {
    for (const address of reader.data.listen) {
      sockets.push(await bindUdpSocket(address, reader.data.udp.bufferOctets, onDatagram));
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
      const socket = await bindUdpSocket(address, reader.data.udp.bufferOctets, onDatagram);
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

/**
 * Binds one of the sockets that share an address. A `bufferOctets` of 0 keeps the system's buffer
 * sizes.
 */
export function bindUdpSocket(
  address: ListenAddress,
  bufferOctets: number,
  onDatagram: OnDatagram,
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
  socket.on("message", (message, from) => onDatagram(socket, message, from));

  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      socket.close();
      reject(error);
    };
    socket.once("error", fail);
    const { host, port, descriptor } = address;
    const options = descriptor === undefined ? { address: host, port } : { fd: descriptor };
    socket.bind(options, () => {
      socket.removeListener("error", fail);
      // ICMP errors for earlier answers arrive here. Nothing can be done about them.
      socket.on("error", () => {});
      resolve(socket);
    });
  });
}

/**
 * Returns the datagram handler of one thread. It copies each query to a slot, runs the kernel, and
 * sends the answer.
 */
function createDatagramHandler(
  reader: Reader,
  sockets: readonly Socket[],
  seed: number,
  slow: SlowLink,
): OnDatagram {
  const { answerer, counters, memory, data } = reader;
  const slab = tableViews(new ArrayBuffer(RING_SLOTS * UDP_SLOT_STRIDE));
  // Keeps an occasional answered query as a sample of the traffic.
  const sample = createSampler(memory.overload, data.reader);
  let isInTurn = false;
  let nextSlot = 0;
  let freeSlots = RING_SLOTS / 2;
  let randomState = seed | 0;
  // The clocks are read once in each turn.
  let unixSecs = 0;
  let nowMs = 0;

  const endTurn = (): void => {
    isInTurn = false;
    goOffline(memory.control, data.reader);
    countTurn(reader);
    let queued = 0;
    for (const socket of sockets) queued += socket.getSendQueueCount();
    freeSlots = Math.max(RING_SLOTS / 2 - queued, 0);
  };

  return (socket, message, from) => {
    const since = performance.now();
    answerer.root = observeRoot(memory.control, data.reader);
    if (!isInTurn) {
      isInTurn = true;
      unixSecs = Math.floor(Date.now() / 1000);
      nowMs = monotonicMs();
      setImmediate(endTurn);
    }

    // Port 0 cannot be answered, and is only ever forged.
    if (from.port === 0) {
      counters[COUNTER_DROPPED_PORT] = counters[COUNTER_DROPPED_PORT]! + 1;
      return;
    }
    if (freeSlots === 0) {
      counters[COUNTER_DROPPED_SEND] = counters[COUNTER_DROPPED_SEND]! + 1;
      return;
    }

    freeSlots -= 1;
    randomState = (randomState + GOLDEN) | 0;
    const slotAt = nextSlot * UDP_SLOT_STRIDE;
    nextSlot = (nextSlot + 1) & (RING_SLOTS - 1);
    putRequest(slab, slotAt, message, from);
    // Mix the counter into a random number, with a multiplier of MurmurHash3. `>> 2` turns an
    // offset in octets into the index of a 32-bit word.
    slab.i32[(slotAt + slot.PACKET_SLOT_RANDOM) >> 2] = Math.imul(
      randomState ^ (randomState >>> 15),
      0x85ebca6b,
    );
    slab.u32[(slotAt + slot.PACKET_SLOT_UNIX_SECS) >> 2] = unixSecs;
    slab.u32[(slotAt + slot.PACKET_SLOT_NOW_MS) >> 2] = nowMs;

    let sizeOut = answerer.answer(slab, slotAt);
    sample(slab, slotAt);
    // A "slow" request goes to the transfer thread, which replies later. If it is not accepted (id
    // 0), it is refused here.
    if (slab.u8[slotAt + slot.PACKET_SLOT_VERDICT] === VERDICT_SLOW) {
      const send = (octets: Uint8Array): void => {
        if (sockets.includes(socket)) socket.send(octets, from.port, from.address, () => {});
      };
      if (slow.ask(readSlowQuestion(slab, slotAt), createDatagramAsker(send)) !== 0) return;
      sizeOut = answerer.refuseSlow(slab, slotAt);
    }

    // The message follows the slot's header, whose size is PACKET_SLOT_SIZE.
    const start = slotAt + slot.PACKET_SLOT_SIZE;
    if (sizeOut === 0) return;
    socket.send(slab.u8, start, sizeOut, from.port, from.address);
    addDurations(counters, HISTOGRAM_ANSWER_TIME, performance.now() - since, 1);
  };
}

/** Writes the datagram, its sender and the size limit of the answer into the slot at `at`. */
function putRequest(slab: TableViews, at: number, message: Uint8Array, from: RemoteInfo): void {
  const size = Math.min(message.length, UDP_SIZE_MAX);
  // A request larger than a slot is truncated, and the parser then finds it incomplete.
  const octets = size === message.length ? message : message.subarray(0, size);
  slab.u8.set(octets, at + slot.PACKET_SLOT_SIZE);

  const clientAt = at + slot.PACKET_SLOT_CLIENT;
  slab.u8[at + slot.PACKET_SLOT_FAMILY] = writeAddress(from.address, slab.u8, clientAt);
  slab.u8[at + slot.PACKET_SLOT_TRANSPORT] = TRANSPORT_UDP;
  slab.u16[(at + slot.PACKET_SLOT_PORT) >> 1] = from.port;
  slab.u32[(at + slot.PACKET_SLOT_SIZE_IN) >> 2] = size;
  slab.u32[(at + slot.PACKET_SLOT_ROOM) >> 2] = UDP_SIZE_MAX;
}
