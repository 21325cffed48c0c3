// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the UDP pump of the C++ addon: the loop that receives queries, has them answered and sends
 * the answers.
 *
 * Arguments are checked here and not in C++, because here an error can be explained. The C++ side
 * trusts them.
 */

import { getSystemErrorName } from "node:util";
import { assert } from "../../base/common/assert.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import { SETTINGS_SIZE } from "../../base/layout/gen/settings.ts";
import { WORKERS_MAX } from "../../base/layout/limits.ts";
import type { BoundAddress, ListenAddress } from "../../base/system/address.ts";
import { writeAddress } from "../../base/system/address.ts";
import { CONTROL_MEMORY_SIZE } from "../../serving/table/publish.ts";
import type {
  AnswerSlots,
  NativeAddon,
  NativeKernelHandle,
  NativePumpHandle,
  NativePumpOptions,
} from "./native-addon.ts";
import { OVERLOAD_MEMORY_SIZE } from "./overload.ts";
import { PIPE_WORDS } from "./slow.ts";

/** The longest timeout that poll(2) accepts. */
const WAIT_MS_MAX = 0x7fffffff;

/** The memories of a pump. The slab is private to it; the counters are those of its thread. */
export interface NativePumpMemory {
  readonly slab: Uint8Array;
  readonly control: Int32Array;
  readonly counters: Float64Array;
  readonly overload: Uint32Array;
  /** For the secrets of cookies. */
  readonly settings: Int32Array;
  /** The number of this thread among the readers, the threads that answer queries. */
  readonly reader: number;
}

export interface NativePump {
  readonly addresses: readonly BoundAddress[];
  /** The file descriptor of each address, for a process that takes over. */
  readonly descriptors: readonly number[];
  /**
   * Opens the pipe for slow requests (`SlowPipe` of slow.ts). Returns its reading end and its
   * capacity, or null if the system has no descriptor for it.
   */
  openPipe(words: Int32Array, waitingMax: number): readonly [number, number] | null;
  closePipe(): void;
  /**
   * Binds one more address between two turns, and returns its descriptor. Throws ENOBUFS if the
   * pump has no room for it.
   */
  add(address: ListenAddress): number;
  /**
   * Runs one turn of receiving, answering and sending, and returns the number of requests received.
   * If nothing arrives it blocks for at most `waitMs`, or less if the event loop has work; with 0
   * it does not block. Exceptions of `answer` pass through. A native kernel is called without going
   * through JavaScript. Outside of this call the reader is offline: it holds no table. `repliesDue`
   * is not 0 while slow requests await their replies. A message from another thread then ends the
   * turn soon, even under traffic.
   */
  run(answer: AnswerSlots | NativeKernelHandle, waitMs: number, repliesDue?: number): number;
  /**
   * Called from a JavaScript `answer`: copies the slots with the verdict SLOW aside, and changes
   * their verdict to DROP. A native kernel does this itself.
   */
  keepSlow(first: number, count: number): void;
  /**
   * Returns the number of slots set aside at `slowAt` in the last turn, and writes the socket of
   * each to `sockets`.
   */
  takeSlow(sockets: Uint8Array): number;
  /** Milliseconds since the answers of the last batch left. */
  sentAgo(): number;
  /**
   * Sends one datagram from a socket. `client` has the address format of a slot. Returns 0 or an
   * errno.
   */
  send(
    socket: number,
    client: Uint8Array,
    family: number,
    port: number,
    message: Uint8Array,
  ): number;
  /** Stops receiving. Further turns answer the queries already received, and then return 0. */
  finish(): void;
  /** Closes the sockets. What was not received is lost. */
  close(): void;
}

/**
 * Binds all addresses. Throws as node:dgram does, with `code`, if one cannot be bound.
 * `bufferOctets` is the size of the socket buffers, or 0 for the system's. `seed` starts the pump's
 * random numbers.
 */
export function openNativePump(
  addon: NativeAddon,
  memory: NativePumpMemory,
  listen: readonly ListenAddress[],
  bufferOctets: number,
  seed: number,
  options: NativePumpOptions = {},
): NativePump {
  const { slab, control, counters, overload, settings, reader } = memory;
  assert(slab.byteLength === addon.slabSize, "the slab holds a batch");
  assert(slab.byteOffset % 4 === 0, "slots are words");
  assert(control.byteLength >= CONTROL_MEMORY_SIZE, "the control block has room for all readers");
  assert(counters.length >= COUNTER_BLOCK_WORDS, "the counters are a whole block");
  assert(overload.byteLength === OVERLOAD_MEMORY_SIZE, "each reader has a ring of samples");
  assert(settings.byteLength === SETTINGS_SIZE, "the settings are whole");
  assert(isBetween(reader, 0, WORKERS_MAX - 1), "the reader has words in the control block");
  assert(isBetween(bufferOctets, 0, 0x3fffffff), "buffers are counted in octets");

  const { incomingCpu = -1, spreadWorkers = 0, busyPollMicros = 0, spinMicros = 0 } = options;
  assert(isBetween(incomingCpu, -1, 0xffff), "a CPU has a number");
  assert(isBetween(spreadWorkers, 0, WORKERS_MAX), "a group has no more sockets than readers");
  assert(isBetween(busyPollMicros, 0, 1_000_000), "a socket is polled for a second at most");
  assert(isBetween(spinMicros, 0, 1_000_000), "a pump spins for a second at most");

  const handle = new addon.Pump(slab, control, counters, overload, settings, {
    reader,
    bufferOctets,
    seed: seed >>> 0,
    incomingCpu,
    spreadWorkers,
    busyPollMicros,
    spinMicros,
  });

  let addresses: readonly BoundAddress[];
  try {
    addresses = listen.map((address) => bindAddress(handle, address));
  } catch (error) {
    handle.close();
    throw error;
  }

  let socketCount = addresses.length;
  return {
    addresses,
    descriptors: addresses.map((_, i) => handle.descriptor(i)),
    openPipe(words, waitingMax) {
      assert(words.length === PIPE_WORDS.count, "a pipe has its words");
      return handle.openPipe(words, waitingMax);
    },
    closePipe: () => handle.closePipe(),
    add(address) {
      bindAddress(handle, address);
      return handle.descriptor(socketCount++);
    },
    run: (answer, waitMs, repliesDue = 0) => {
      const isAnswer = typeof answer === "function" || answer instanceof addon.Kernel;
      assert(isAnswer, "a kernel of this addon answers, or a function");
      assert(isBetween(waitMs, 0, WAIT_MS_MAX), "a wait is a number of milliseconds");
      return handle.run(answer, waitMs, repliesDue);
    },
    keepSlow: (first, count) => handle.keepSlow(first, count),
    takeSlow: (sockets) => handle.takeSlow(sockets),
    sentAgo: () => handle.sentAgo(),
    send: (socket, client, family, port, message) => {
      assert(client.length === 16, "a client address has its place");
      return handle.send(socket, client, family, port, message);
    },
    finish: () => handle.finish(),
    close: () => handle.close(),
  };
}

function isBetween(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}

/** Binds an address, or adopts the inherited socket that is already bound to it. */
function bindAddress(handle: NativePumpHandle, address: ListenAddress): BoundAddress {
  const { host, port, family, descriptor = null } = address;
  assert(isBetween(port, 0, 65_535), "a port has 16 bits");
  const octets = new Uint8Array(16);
  assert(writeAddress(host, octets, 0) === family, "an address is of the family it says");

  const bound = descriptor === null ? handle.add(octets, family, port) : handle.adopt(descriptor);
  // A number is the port that was bound. A pair describes a failure.
  if (typeof bound === "number") return { host, port: bound };

  const [errno, syscall] = bound;
  const code = getSystemErrorName(-errno);
  const hostAndPort = family === 6 ? `[${host}]:${port}` : `${host}:${port}`;
  const error = new Error(`${syscall} ${code} ${hostAndPort}`);
  throw Object.assign(error, { code, errno: -errno, syscall, address: host, port });
}
