// SPDX-License-Identifier: Apache-2.0
/**
 * Declares what the C++ addon exports. native.ts loads it, and has the invariants A1 to A4.
 *
 * Other side: native/src/addon/addon.cc.
 */

import type { StreamClasses } from "./stream/native-pump.ts";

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
  /** For src/runtime/dataplane/slow-datagrams.ts; described in native/src/addon/pump_handle.hh. */
  readonly sendDatagram: (key: number, slot: Uint8Array) => number;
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
  /** For src/runtime/dataplane/query-sockets.ts; described in native/src/addon/query_sockets.cc. */
  readonly QuerySockets: new (
    buffer: Uint8Array,
    onDatagram: (descriptor: number, size: number) => void,
  ) => {
    open(address: Uint8Array, port: number): number;
    send(descriptor: number, query: Uint8Array): boolean;
    close(descriptor: number): void;
  };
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
  readonly readRecords: (message: Uint8Array, wire: Uint8Array, place: Uint32Array) => void;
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
   * This and the next four serve XDP. Their callers, in src/runtime/dataplane/xdp and mapped.ts,
   * check the arguments.
   */
  readonly layMemory: (memory: Uint8Array, name: string, octets: number) => number;
  readonly waitForRuns: () => number;
  readonly emptyLink: (...link: NativeLink) => NativeLink | number;
  readonly detachLink: (...link: NativeLink) => number;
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
  compileWire(apex: string, wire: Uint8Array, octets: Uint8Array, place: Uint32Array): void;
  compileLarge(
    apex: string,
    input: Uint8Array,
    octets: Uint8Array,
    place: Uint32Array,
    isText: boolean,
  ): void;
  compileFile(
    apex: string,
    file: string,
    octets: Uint8Array,
    place: Uint32Array,
  ): string | undefined;
}

/** Described in native/src/addon/xdp_link.hh. */
export type NativeLink = readonly [descriptor: number, array: number, dispatcherId: number];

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
    plansOctets: number,
    answerSizeMax: number,
    worker: number,
  ): string;
  log(): string;
  changeEntry(isRoute: boolean, key: Uint8Array, value: Uint8Array | null): number;
  askNetlink(protocol: number, request: Uint8Array, sizeMax: number): Buffer | number;
  hasNetworkChanged(): boolean;
  attach(interfaceIndex: number, native: boolean): NativeLink | number;
  enterLink(...link: NativeLink): NativeLink | number;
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
 * The addon's side of `NativePump` (native-pump.ts), which describes the methods. `add` and `adopt`
 * return the bound port, or an errno and the name of the system call that failed.
 */
export interface NativePumpHandle {
  add(octets: Uint8Array, family: number, port: number): number | readonly [number, string];
  adopt(descriptor: number): number | readonly [number, string];
  descriptor(socket: number): number;
  openPipe(words: Int32Array, waitingMax: number): readonly [number, number] | null;
  closePipe(): void;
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

/**
 * Answers `count` slots of the slab, from slot `first` on, from the table at `root`. An exception
 * ends the pump's turn.
 */
export type AnswerSlots = (count: number, root: number, first: number) => void;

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
