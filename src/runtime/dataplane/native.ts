// SPDX-License-Identifier: Apache-2.0
/**
 * Finds and loads the C++ addon, or returns the reason why there is none. It also declares the
 * addon's types, and opens its UDP pump: the loop that receives queries, has them answered and
 * sends the answers.
 *
 * Arguments are checked here and not in C++, because here an error can be explained. The C++ side
 * trusts them.
 *
 * Invariants
 *   A1  Everything works without an addon: the result is then `null` and a reason, never an
 *       exception.
 *   A2  If an addon has another layout, only its fingerprint is read. Its other functions would
 *       read the wrong octets.
 *   A3  Only typed arrays are passed to the addon; some versions of Node refuse a bare
 *       SharedArrayBuffer.
 *   A4  Nothing is loaded that is neither in this package nor in the one for its platform.
 *
 * `AZIMUTH_NATIVE=off` disables the addon, and a path in that variable loads exactly that file.
 * Other side: native/src/addon/addon.cc.
 */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { getSystemErrorName } from "node:util";
import { assert } from "../../base/common/assert.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import { FINGERPRINT } from "../../base/layout/gen/enums.ts";
import { SETTINGS_SIZE } from "../../base/layout/gen/settings.ts";
import { WORKERS_MAX } from "../../base/layout/limits.ts";
import type { BoundAddress, ListenAddress } from "../../base/system/address.ts";
import { writeAddress } from "../../base/system/address.ts";
import { CONTROL_MEMORY_SIZE } from "../../serving/table/publish.ts";
import { OVERLOAD_MEMORY_SIZE } from "./overload.ts";
import type { StreamClasses } from "./stream/native-pump.ts";

/**
 * Paths of a built addon, relative to the package root: in a checkout, then in a container image.
 */
const ADDON_PATHS = ["native/build/azimuth.node", "native/prebuilt/azimuth.node"];

/**
 * The package with the prebuilt addon, which npm installs next to this one
 * (docs/internals/packaging.md). It exists only for glibc.
 */
export const PLATFORM_PACKAGE = `@azimuth-dns/native-${process.platform}-${process.arch}-gnu`;

/** The longest timeout that poll(2) accepts. */
const WAIT_MS_MAX = 0x7fffffff;

/** What the addon exports. */
export interface NativeAddon extends StreamClasses<NativeKernelHandle> {
  /** Identifies the layout of shared memory that the addon was compiled for (A2). */
  readonly layoutFingerprint: () => number;
  /**
   * Returns the number of the `index`th CPU that this thread may use, wrapping around; -1 if
   * unknown.
   */
  readonly cpuAt: (index: number) => number;
  /** Pins this thread to a CPU. Returns 0 or an errno. */
  readonly pinThread: (cpu: number) => number;
  /**
   * Releases the C library's free memory to the system, for all threads. Returns whether there was
   * any.
   */
  readonly trimMemory: () => boolean;
  /**
   * Size in octets of a pump's slab, its buffer of packet slots. Pages beyond the first batch are
   * touched only when the pump falls behind.
   */
  readonly slabSize: number;
  /**
   * Offset in the slab of the slots that a turn (one call of the pump's `run`) set aside for the
   * slow path: requests that only the transfer thread can answer. `slowMax` is their largest
   * number.
   */
  readonly slowAt: number;
  readonly slowMax: number;
  readonly Pump: new (
    slab: Uint8Array,
    control: Int32Array,
    counters: Float64Array,
    overload: Uint32Array,
    nodeSettings: Int32Array,
    settings: NativeSettings,
  ) => NativePumpHandle;
  /**
   * Starts a program without forking this process. `args[0]` is its path. The child gets a socket
   * to this process as descriptor 3, followed by `descriptors`. Returns its process id and this end
   * of the socket, or an errno.
   */
  readonly startProgram: (
    args: readonly string[],
    environment: readonly string[],
    descriptors: Int32Array,
  ) => readonly [pid: number, link: number] | number;
  /** Sends one datagram to a Unix socket, with at most 253 descriptors; 0 or an errno. */
  readonly sendNotice: (path: string, text: string, descriptors: Int32Array) => number;
  /** The descriptor of an empty file in memory, or a negative errno. */
  readonly createMemoryFile: () => number;
  /** For src/runtime/dataplane/icmp.ts. */
  readonly IcmpSocket: new () => NativeIcmpHandle;
  /** The twin of src/serving/table/open/open-image.ts. `fault` is 0 for a sound table. */
  readonly verifyImage: (
    table: Uint8Array,
    plans: Int32Array,
    root: number,
    planRows: number,
  ) => readonly [fault: number, segment: number, at: number];
  /** For src/runtime/dataplane/native-packer.ts, which checks arguments. */
  readonly packShard: (table: Uint8Array, message: Uint8Array, place: Uint32Array) => number;
  /**
   * For src/reconciler/compile/stamps.ts. A stamp is a text that changes when the file does. An
   * empty one means that the caller must stat that file with Node.js.
   */
  readonly stampFiles: (files: readonly string[]) => string[];
  /** For src/runtime/dataplane/native-runs.ts. */
  readonly readRecords: (
    message: Uint8Array,
    apex: Uint8Array,
    text: Uint8Array,
    octets: Uint8Array,
    records: Uint32Array,
    place: Uint32Array,
  ) => void;
  /** For src/runtime/dataplane/sync-files.ts; described in native/src/addon/file_sync.hh. */
  readonly syncFiles: (descriptors: Int32Array) => Promise<number> | number;
  /** For src/runtime/keys/ecdsa.ts; described in native/src/addon/ecdsa.hh. */
  readonly signEcdsa: (
    pkcs8: Uint8Array,
    hashBits: number,
    octets: Uint8Array,
    ends: Uint32Array,
    out: Uint8Array,
  ) => boolean;
  /** For src/reconciler/compile/native-zones.ts, which allocates the output buffers. */
  readonly ZoneCompiler: { new (): NativeZoneCompiler; readonly zoneSizeMax: number };
  /**
   * This and the next three serve XDP. Their callers, src/runtime/dataplane/xdp/program.ts and
   * mapped.ts, check the arguments.
   */
  readonly layMemory: (memory: Uint8Array, name: string, octets: number) => number;
  readonly waitForRuns: () => number;
  readonly detachLink: (link: number) => number;
  readonly Xdp: new () => NativeXdpHandle;
  /** Made by createNativeKernel of src/runtime/dataplane/native-kernel.ts, which checks its arguments. */
  readonly Kernel: new (
    table: Uint8Array,
    plans: Int32Array,
    counters: Float64Array,
    cursors: Uint32Array,
    settings: Int32Array,
    limits: Int32Array,
    forwarded: Uint8Array,
    udpSizeMax: number,
    worker: number,
  ) => NativeKernelHandle;
}

/** The addon's kernel object, which can be passed directly to its pump. */
export interface NativeKernelHandle {
  answerBatch(root: number, slab: Uint8Array, first: number, stride: number, count: number): void;
  answerTimed(root: number, slab: Uint8Array, at: number, times: Float64Array): void;
}

/** Described in native/src/addon/icmp.cc. */
export interface NativeIcmpHandle {
  open(family: 4 | 6, isRaw: boolean): number;
  send(address: Uint8Array, packet: Uint8Array): number;
  receive(packet: Uint8Array, age: Float64Array): number;
  close(): void;
}

/** Described in native/src/addon/zone_handle.hh. */
interface NativeZoneCompiler {
  compileText(apex: string, text: string, octets: Uint8Array, place: Uint32Array): void;
  compileFile(
    apex: string,
    file: string,
    octets: Uint8Array,
    place: Uint32Array,
  ): string | undefined;
}

/** Described in native/src/addon/xdp_handle.hh. */
export interface NativeXdpHandle {
  load(
    table: number,
    plans: number,
    control: number,
    settings: number,
    limits: number,
    overload: number,
    tableOctets: number,
    answerSizeMax: number,
    worker: number,
  ): string;
  log(): string;
  changeEntry(isRoute: boolean, key: Uint8Array, value: Uint8Array | null): number;
  askNetlink(protocol: number, request: Uint8Array, sizeMax: number): Buffer | number;
  hasNetworkChanged(): boolean;
  attach(interfaceIndex: number, native: boolean): number;
  enterLink(link: number): number;
  renewLease(ms: number): void;
  leave(): void;
  addCounters(counters: Float64Array, outcomes: Float64Array): void;
  takeBusiest(): number;
  setTime(unixSecs: number): void;
  run(
    frame: Uint8Array,
    out: Uint8Array,
    repeat: number,
    chance: number,
    clockMs: number,
  ): number | readonly [action: number, size: number, nanoseconds: number];
  cursor(row: number): number;
}

interface NativeSettings extends Required<NativePumpOptions> {
  readonly reader: number;
  readonly seed: number;
  readonly bufferOctets: number;
}

/**
 * The addon's side of `NativePump` below, which describes the methods. `add` and `adopt` return the
 * bound port, or an errno and the name of the system call that failed.
 */
interface NativePumpHandle {
  add(octets: Uint8Array, family: number, port: number): number | readonly [number, string];
  adopt(descriptor: number): number | readonly [number, string];
  descriptor(socket: number): number;
  finish(): void;
  run(answer: AnswerSlots | NativeKernelHandle, waitMs: number, repliesDue: number): number;
  keepSlow(first: number, count: number): void;
  takeSlow(sockets: Uint8Array): number;
  sentAgo(): number;
  send(
    socket: number,
    octets: Uint8Array,
    family: number,
    port: number,
    message: Uint8Array,
  ): number;
  close(): void;
}

/** The loaded addon, or the reason why there is none. */
export type LoadedNative =
  | { readonly addon: NativeAddon; readonly file: string }
  | {
      readonly addon: null;
      readonly reason: string;
      /** An addon exists but is refused, and the operator may assume that it is in use. */
      readonly isRefused?: true;
    };

/** Loads the addon. `choice` is the value of AZIMUTH_NATIVE. Each thread loads for itself. */
export function loadNative(choice = process.env["AZIMUTH_NATIVE"] ?? ""): LoadedNative {
  if (choice === "off") return { addon: null, reason: "AZIMUTH_NATIVE=off is set" };

  const file = choice === "" ? findAddon(import.meta.dirname) : resolve(choice);
  if (file === null) {
    return { addon: null, reason: explainMissingAddon(import.meta.dirname) };
  }

  try {
    return checkAddon(createRequire(import.meta.url)(file), file);
  } catch (error) {
    // For example, it was built for another C library or processor, or the file is missing.
    const firstLine = (error as Error).message.split("\n")[0];
    return refuseAddon(`${file} cannot be loaded: ${firstLine}`);
  }
}

/** Builds the result for an addon that exists but cannot be used. */
export function refuseAddon(reason: string): LoadedNative {
  return { addon: null, reason, isRefused: true };
}

/** Tells the operator how to get an addon of this version. */
function describeRemedy(): string {
  return canBuild(import.meta.dirname)
    ? "run npm run build:native"
    : `install ${PLATFORM_PACKAGE} in the version of azimuth-dns`;
}

/** Only a checkout has the build script. */
function canBuild(folder: string): boolean {
  return existsSync(join(folder, "../../../scripts/build-native.ts"));
}

function explainMissingAddon(folder: string): string {
  if (!canBuild(folder)) {
    return `the package ${PLATFORM_PACKAGE} is not installed`;
  }
  const builtAddon = `${ADDON_PATHS[0]} (created by npm run build:native)`;
  return `neither ${builtAddon} nor the package ${PLATFORM_PACKAGE} exists`;
}

/**
 * Returns the path of the addon for a module in the folder `from`, or null. It first searches the
 * parent folders up to the one with package.json, which works for sources and for compiled output.
 * So a locally built addon takes precedence over the installed platform package.
 */
export function findAddon(from: string): string | null {
  // Ends at the root of the package, or of the file system.
  for (let folder = from; ; folder = dirname(folder)) {
    const file = ADDON_PATHS.map((addonPath) => join(folder, addonPath)).find((path) =>
      existsSync(path),
    );
    if (file !== undefined) return file;
    if (existsSync(join(folder, "package.json")) || dirname(folder) === folder) break;
  }

  try {
    return createRequire(join(from, "native.js")).resolve(PLATFORM_PACKAGE);
  } catch {
    return null;
  }
}

/** Accepts a module only if it has every export and the memory layout of this version (A2). */
function checkAddon(exported: Partial<NativeAddon>, file: string): LoadedNative {
  const { layoutFingerprint, cpuAt, pinThread, slabSize, slowAt, slowMax, Pump, Kernel } = exported;
  const { layMemory, packShard, sendNotice, startProgram, trimMemory, waitForRuns, Xdp } = exported;
  const { Sessions, StreamPump, signEcdsa, stampFiles, verifyImage, ZoneCompiler } = exported;
  const { createMemoryFile, detachLink, IcmpSocket, readRecords, syncFiles } = exported;

  if (
    typeof layoutFingerprint !== "function" ||
    typeof cpuAt !== "function" ||
    typeof pinThread !== "function" ||
    typeof trimMemory !== "function" ||
    typeof slabSize !== "number" ||
    typeof slowAt !== "number" ||
    typeof slowMax !== "number" ||
    typeof Pump !== "function" ||
    typeof Sessions !== "function" ||
    typeof StreamPump !== "function" ||
    typeof IcmpSocket !== "function" ||
    typeof Kernel !== "function" ||
    typeof layMemory !== "function" ||
    typeof packShard !== "function" ||
    typeof sendNotice !== "function" ||
    typeof createMemoryFile !== "function" ||
    typeof detachLink !== "function" ||
    typeof signEcdsa !== "function" ||
    typeof startProgram !== "function" ||
    typeof stampFiles !== "function" ||
    typeof readRecords !== "function" ||
    typeof syncFiles !== "function" ||
    typeof ZoneCompiler !== "function" ||
    typeof verifyImage !== "function" ||
    typeof waitForRuns !== "function" ||
    typeof Xdp !== "function"
  ) {
    return refuseAddon(
      `${file} is not the addon of this program, or it is too old: ${describeRemedy()}`,
    );
  }

  const fingerprint = layoutFingerprint();
  if (fingerprint !== FINGERPRINT) {
    return refuseAddon(`${file} was built for another version of the program: ${describeRemedy()}`);
  }

  return {
    addon: {
      layoutFingerprint,
      cpuAt,
      pinThread,
      trimMemory,
      slabSize,
      slowAt,
      slowMax,
      Pump,
      Sessions,
      StreamPump,
      IcmpSocket,
      Kernel,
      layMemory,
      packShard,
      verifyImage,
      sendNotice,
      createMemoryFile,
      detachLink,
      signEcdsa,
      startProgram,
      stampFiles,
      readRecords,
      syncFiles,
      ZoneCompiler,
      waitForRuns,
      Xdp,
    },
    file,
  };
}

/**
 * Answers `count` slots of the slab, from slot `first` on, from the table at `root`. An exception
 * ends the pump's turn.
 */
export type AnswerSlots = (count: number, root: number, first: number) => void;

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

export interface NativePumpOptions {
  /** SO_INCOMING_CPU: takes packets that this CPU received, if it can; -1 for none. */
  readonly incomingCpu?: number;
  /**
   * Sockets of the group, this one included, that share datagrams by the processor which received
   * them; 0 leaves it to the system's hash. Refused by a system without SO_ATTACH_REUSEPORT_CBPF.
   */
  readonly spreadWorkers?: number;
  /** SO_BUSY_POLL, microseconds; 0 is off. Values above net.core.busy_read need CAP_NET_ADMIN. */
  readonly busyPollMicros?: number;
  /** Polls for datagrams that long before it sleeps, microseconds; 0 sleeps at once. */
  readonly spinMicros?: number;
}

export interface NativePump {
  readonly addresses: readonly BoundAddress[];
  /** The file descriptor of each address, for a process that takes over. */
  readonly descriptors: readonly number[];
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
   * Called from a JavaScript `answer`: copies the slots with the verdict SLOW aside, as far as
   * there is room, and changes their verdict to DROP. A native kernel does this itself, and refuses
   * those that do not fit.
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
    add(address) {
      bindAddress(handle, address);
      socketCount += 1;
      return handle.descriptor(socketCount - 1);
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
