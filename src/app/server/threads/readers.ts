// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the readers: the UDP and stream (TCP) threads that answer queries from the table. Each has
 * a number, which selects its counters and its words in the shared control block.
 *
 * The order matters: the first thread learns which port the system has chosen, and the system
 * numbers the sockets of a group in the order in which they join. Starting a thread and importing
 * its program takes far longer than binding its sockets, so a thread may be started in advance
 * (`spare`), and waits for its data.
 */

import { randomBytes } from "node:crypto";
import { Worker } from "node:worker_threads";
import { CONTROL_BLOCK_SIZE, READER_SIZE, READER_STATE } from "../../../base/layout/gen/control.ts";
import { READER_STATE_ABSENT, READER_STATE_STARTING } from "../../../base/layout/gen/enums.ts";
import type { ListenAddress } from "../../../base/system/address.ts";
import { includesAddress } from "../../../base/system/address.ts";
import { sizeHeap } from "../../../base/system/heap.ts";
import { version } from "../../../base/system/version.ts";
import { buildOtlpSettings } from "../../../reconciler/service-host/node-settings.ts";
import { counterBlock, type Memory } from "../../../runtime/dataplane/memory.ts";
import { createAdmissionTables } from "../../../runtime/dataplane/stream/admission.ts";
import type {
  DataPlane,
  OpenSocket,
  ReaderData,
  ReaderInfo,
  ReaderMessage,
  ReaderOrder,
  ReaderReady,
  ReadReply,
  StreamSettings,
  TlsReport,
} from "../../../runtime/dataplane/threads.ts";
import { TICKET_KEYS_SIZE } from "../../../runtime/dataplane/threads.ts";
import { isAlive } from "../../../runtime/threads/entries.ts";
import {
  firstMessage,
  type SupervisedThreads,
} from "../../../runtime/threads/supervised-threads.ts";
import { goOffline } from "../../../serving/table/publish.ts";
import type { NodeConfig } from "../../../state/config/node.ts";
import type { Inheritance } from "../upgrade/inheritance.ts";
import type { TransferThread } from "./transfer.ts";

/** The addresses to listen on, by role. `udp` and `proxy` are for both UDP and TCP. */
export type AddressesByRole = Readonly<
  Record<"udp" | "tls" | "https" | "proxy", readonly ListenAddress[]>
>;

export interface ReaderThreads {
  /** The UDP and stream threads. */
  readonly infos: readonly ReaderInfo[];
  /** The same, and the other threads that have counters. */
  readonly counting: readonly ReaderInfo[];
  /** Gives these readers their numbers before they are started. */
  expect(names: readonly string[]): void;
  /** Gives a thread that is started elsewhere the next number of a reader. */
  reserve(name: string): number;
  /**
   * Starts the next reader. Resolves with the addresses that it bound, or rejects with the reason.
   * `listen` is called at each restart. `stream` is the thread's index among those of its kind,
   * also for a UDP thread. `streams` returns what it serves besides TCP, and `spare` is a thread
   * that was started in advance (entries.ts).
   */
  start(
    name: string,
    entry: URL,
    listen: () => readonly ListenAddress[],
    options?: {
      readonly stream?: number;
      readonly spare?: Worker | null;
      readonly streams?: () => StreamSettings;
    },
  ): Promise<ReaderReady>;
  /** Makes each running thread bind those of the addresses that it lacks. */
  listen(addresses: AddressesByRole, streams: () => StreamSettings): void;
  /** Makes the threads read certificate and key again. */
  reloadTls(): void;
  /** Returns the listening sockets, for a process that takes over. */
  sockets(): readonly OpenSocket[];
  /** Resolves when every reader has opened its sockets. */
  receiving(): Promise<void>;
  /** Adds to a thread's counters what the previous process has counted in its place. */
  count(thread: string, words: Float64Array): void;
}

/**
 * `inheritance` has the sockets and counters of a previous server. `onTls` gets the result of
 * reloading the certificate, and `onSockets` is called whenever a thread's sockets change.
 */
export function createReaderThreads(
  node: NodeConfig,
  memory: Memory,
  dataPlane: DataPlane,
  supervised: SupervisedThreads,
  transfer: Pick<TransferThread, "need" | "readerIsUp"> | null = null,
  onTls: (thread: string, report: TlsReport) => void = () => {},
  inheritance: Inheritance | null = null,
  onSockets: () => void = () => {},
): ReaderThreads {
  const socketRegistry = createSocketRegistry(onSockets);
  // The counts of open TCP connections, which the stream threads share for their limits.
  const admitted = createAdmissionTables(node.limits.tcpConnections, node.streamWorkers);
  // The keys of TLS session tickets. All threads have the same, so a session can resume on any.
  let ticketKeys = newTicketKeys();
  const { infos, counting, reserve, numberOf } = createReaderNumbers(memory, inheritance);
  const sendTo = (name: string, order: ReaderOrder): void =>
    supervised.threads.get(name)?.postMessage(order);

  return {
    infos,
    counting,
    reserve,
    expect: (names) => names.forEach(numberOf),
    sockets: socketRegistry.sockets,
    receiving: socketRegistry.receiving,
    listen(wanted, streams) {
      for (const { name } of infos.filter((info) =>
        lacksSocket(socketRegistry.of(info.name), wanted),
      )) {
        sendTo(name, { kind: "listen", listen: wanted.udp, streams: streams() });
      }
    },
    reloadTls() {
      ticketKeys = newTicketKeys();
      for (const { name } of infos) sendTo(name, { kind: "tls", ticketKeys });
    },
    count(thread, words) {
      if (infos.some(({ name }) => name === thread)) sendTo(thread, { kind: "count", words });
    },
    start(name, entry, listen, { stream = 0, spare = null, streams = () => NO_STREAMS } = {}) {
      const reader = numberOf(name);
      const socketRecord = socketRegistry.open(name);
      // The spare serves only the first start. A restart makes a new thread.
      let unusedSpare = spare !== null && isAlive(spare) ? spare : null;

      const start = (): Worker => {
        setState(memory, reader, READER_STATE_STARTING);
        const data: ReaderData = {
          ...buildReaderData(node, memory),
          admitted: { ...admitted, thread: stream % node.streamWorkers },
          ticketKeys,
          dataPlane,
          reader,
          ...assignSockets(node, inheritance, name, stream, listen(), streams()),
        };

        const worker =
          unusedSpare ??
          new Worker(entry, { workerData: data, name, resourceLimits: sizeHeap("light") });
        if (unusedSpare !== null) worker.postMessage(data);
        unusedSpare = null;
        worker.ref();

        worker.on("message", (message: ReaderMessage | ReadReply) => {
          if (message.kind === "tls") onTls(name, message);
          // A request waits for the transfer thread, which may not have been started.
          if (message.kind === "slow") transfer?.need();
          if (message.kind === "sockets") socketRecord.write(message.sockets);
          if (message.kind !== "ready") return;
          supervised.running(thread);
          transfer?.readerIsUp(name);
        });
        return worker;
      };

      // The callback runs when the thread has ended. Going offline lets old tables be freed.
      const thread = supervised.add(name, start, () => {
        socketRecord.write([]);
        goOffline(memory.control, reader);
        setState(memory, reader, READER_STATE_ABSENT);
      });
      return firstMessage(supervised.run(thread), (message) => {
        const ready = message as ReaderMessage | ReadReply;
        return ready.kind === "ready" ? ready : null;
      });
    },
  };
}

function createReaderNumbers(
  memory: Memory,
  inheritance: Inheritance | null,
): Pick<ReaderThreads, "infos" | "counting" | "reserve"> & { numberOf(name: string): number } {
  const counting: ReaderInfo[] = [];
  const infos: ReaderInfo[] = [];
  const reserve = (name: string): number => {
    const reader = counting.length;
    counting.push({ name, reader });
    inheritance?.count(name, counterBlock(memory.shared, reader));
    return reader;
  };
  return {
    counting,
    infos,
    reserve,
    /** Returns the number of a UDP or stream thread, and assigns one at the first call. */
    numberOf(name) {
      const existing = infos.find((info) => info.name === name);
      if (existing !== undefined) return existing.reader;
      const reader = reserve(name);
      infos.push({ name, reader });
      return reader;
    },
  };
}

interface SocketRecord {
  /** Records the sockets that the thread has open; none when it has ended. */
  write(sockets: readonly OpenSocket[]): void;
}

function createSocketRegistry(onChange: () => void): Pick<
  ReaderThreads,
  "sockets" | "receiving"
> & {
  open(thread: string): SocketRecord;
  of(thread: string): readonly OpenSocket[];
} {
  const opened = new Map<string, readonly OpenSocket[]>();
  const receiving: Promise<void>[] = [];
  return {
    sockets: () => [...opened.values()].flat().filter(({ descriptor }) => descriptor >= 0),
    receiving: async () => void (await Promise.all(receiving)),
    of: (thread) => opened.get(thread) ?? [],
    /** Registers a thread. `receiving` then waits for its first sockets. */
    open(thread) {
      const { promise, resolve } = Promise.withResolvers<void>();
      receiving.push(promise);
      return {
        write(sockets) {
          opened.set(thread, sockets);
          if (sockets.length > 0) resolve();
          onChange();
        },
      };
    },
  };
}

/**
 * Whether a thread lacks a socket for one of the addresses. False for a thread that has not opened
 * any yet.
 */
function lacksSocket(
  sockets: readonly OpenSocket[],
  { udp, tls, https, proxy }: AddressesByRole,
): boolean {
  if (sockets.length === 0) return false;
  const isUdp = sockets[0]!.role === "udp";
  // The roles that this kind of thread has sockets for. TCP listens on the addresses of UDP.
  const wanted = isUdp ? { udp } : { tcp: udp, tls, https, proxy, "proxy-udp": proxy };
  return Object.entries<readonly ListenAddress[] | undefined>(wanted).some(
    ([role, addresses = []]) => {
      const socketsOfRole = sockets.filter((socket) => socket.role === role);
      return addresses.some((address) => !includesAddress(socketsOfRole, address));
    },
  );
}

/**
 * Returns the addresses that a thread listens on, with its share of the previous server's sockets.
 */
function assignSockets(
  { workers, streamWorkers }: NodeConfig,
  inheritance: Inheritance | null,
  name: string,
  index: number,
  listen: readonly ListenAddress[],
  streams: StreamSettings,
): Pick<ReaderData, "listen" | "streams" | "isRelief"> {
  if (inheritance === null) return { listen, streams };
  const isUdp = name.startsWith("udp");
  const [role, count] = isUdp ? (["udp", workers] as const) : (["tcp", streamWorkers] as const);
  return {
    listen: inheritance.share(role, listen, index, count),
    streams: isUdp ? streams : inheritance.shareStreams(streams, index, count),
    isRelief: inheritance.isRelief,
  };
}

function setState(memory: Memory, reader: number, state: number): void {
  // The readers' records follow the control block. `>> 2` turns the offset in octets into an index.
  const index = (CONTROL_BLOCK_SIZE + reader * READER_SIZE + READER_STATE) >> 2;
  Atomics.store(memory.control, index, state);
}

function buildReaderData(
  node: NodeConfig,
  memory: Memory,
): Omit<ReaderData, "reader" | "listen" | "dataPlane" | "streams" | "admitted" | "ticketKeys"> {
  const { limits, workers } = node;
  const { bufferKiB, ...udp } = node.udp;
  return {
    memory: memory.shared,
    udpSizeMax: node.udpPayloadSizeMax,
    otlp: buildOtlpSettings(node),
    logsWarnings: !["silent", "fatal", "error"].includes(node.logLevel),
    dnstap: node.dnstap ? { ...node.dnstap, identity: node.name, version } : null,
    udp: { ...udp, workers, bufferOctets: bufferKiB * 1024 },
    tcp: {
      connectionsMax: limits.tcpConnections,
      connectionsPerClientMax: limits.tcpConnectionsPerClient,
      connectionsPerPrefixMax: limits.tcpConnectionsPerPrefix,
      prefixV4: limits.tcpPrefixV4,
      prefixV6: limits.tcpPrefixV6,
      idleMs: limits.tcpIdleSecs * 1000,
      totalMs: limits.tcpTotalSecs * 1000,
      queuedOctetsMax: limits.tcpQueueKiB * 1024,
      inFlightMax: limits.tcpInFlight,
    },
  };
}

function newTicketKeys(): Uint8Array {
  return new Uint8Array(randomBytes(TICKET_KEYS_SIZE));
}

const NO_STREAMS: StreamSettings = {
  tls: null,
  listenTls: [],
  listenHttps: [],
  httpsPath: "",
  listenProxy: [],
  proxyAllow: [],
};
