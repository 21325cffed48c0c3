// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the start data and messages that pass between the main thread and the data-plane threads.
 * Those are the threads that answer queries (the readers), and the threads for XDP and for
 * verifying a saved table.
 */

import type { MessagePort } from "node:worker_threads";
import { type BoundAddress, type ListenAddress } from "../../base/system/address.ts";
import type { ImageHeader } from "../../serving/table/image.ts";
import type { Prefix } from "../../steering/geo/prefix.ts";
import type { TlsFiles } from "../net/tls-files.ts";
import { type OtlpSettings } from "../telemetry/otlp.ts";
import type { SharedMemory } from "./memory.ts";
import type { TableRead } from "./saved/saved.ts";
import type { Admitted } from "./stream/admission.ts";
import type { DnstapSettings } from "./tap.ts";

/** What a socket is for. */
export type SocketRole = "udp" | "tcp" | "tls" | "https" | "proxy" | "proxy-udp";

/**
 * A socket that clients send to. The roles "proxy" and "proxy-udp" take traffic from load
 * balancers, with a PROXY header.
 */
export interface OpenSocket {
  readonly role: SocketRole;
  readonly host: string;
  readonly port: number;
  readonly descriptor: number;
}

/** Connections are counted in all stream threads together. */
export interface TcpLimits {
  readonly connectionsMax: number;
  readonly connectionsPerClientMax: number;
  readonly connectionsPerPrefixMax: number;
  /** Bits of an address that are its network. */
  readonly prefixV4: number;
  readonly prefixV6: number;
  /** Longest time between two whole queries; shorter when connections run out. */
  readonly idleMs: number;
  /** Longest life of a connection, however busy. */
  readonly totalMs: number;
  /** Octets of answers that a client may leave unread before no more of its queries are read. */
  readonly queuedOctetsMax: number;
  /** The most requests of one connection that may wait for the transfer thread. */
  readonly inFlightMax: number;
}

/** The transports of the stream threads other than plain TCP. */
export interface StreamSettings {
  /** Null without TLS. */
  readonly tls: TlsFiles | null;
  readonly listenTls: readonly ListenAddress[];
  readonly listenHttps: readonly ListenAddress[];
  readonly httpsPath: string;
  readonly listenProxy: readonly ListenAddress[];
  /**
   * The UDP addresses for the same load balancers, if their sockets are taken over from the
   * previous process.
   */
  readonly listenProxyUdp?: readonly ListenAddress[];
  /** Networks of the balancers that may send PROXY headers. */
  readonly proxyAllow: readonly Prefix[];
}

/**
 * The implementations in use: of the code that answers (kernel), and of the UDP socket loop (pump).
 */
export interface DataPlane {
  readonly kernel: "ts" | "native";
  readonly pump: "dgram" | "native";
}

/**
 * Settings of the UDP threads. All except `workers` and `bufferOctets` apply only to the native
 * pump.
 */
export interface UdpSettings {
  /** How many UDP threads there are. They are the first readers. */
  readonly workers: number;
  /** Socket buffer in each direction, octets; 0 for the system's. */
  readonly bufferOctets: number;
  /** Whether thread N stays on the Nth processor that this process may use. */
  readonly pin: boolean;
  /**
   * Which thread gets a datagram. `hash`: one chosen by a hash of the addresses. `incoming-cpu` and
   * `program`: that of the processor which received it, by SO_INCOMING_CPU or by a BPF program.
   */
  readonly spread: "hash" | "incoming-cpu" | "program";
  /** SO_BUSY_POLL, microseconds; 0 is off. Values above net.core.busy_read need CAP_NET_ADMIN. */
  readonly busyPollMicros: number;
  /** Polls for datagrams that long before it sleeps, microseconds; 0 sleeps at once. */
  readonly spinMicros: number;
}

/** For the tickets of TLS sessions: 48 octets for Node.js, and 80 for the addon. */
export const TICKET_KEYS_SIZE = 128;

/** What a data-plane thread is started with. */
export interface ReaderData {
  readonly memory: SharedMemory;
  /**
   * The number of this thread, below WORKERS_MAX. It selects its words in the control block, and
   * its counter block.
   */
  readonly reader: number;
  readonly listen: readonly ListenAddress[];
  /**
   * This process takes over from another one, which answers until a table is in force here. Nothing
   * is received before that, and the ports are already known.
   */
  readonly isRelief?: boolean;
  /** The largest answer over UDP, in octets. */
  readonly udpSizeMax: number;
  readonly dataPlane: DataPlane;
  readonly udp: UdpSettings;
  readonly tcp: TcpLimits;
  /** The connection counts that all stream threads share. */
  readonly admitted: Admitted;
  /** TICKET_KEYS_SIZE random octets, the same in all threads. */
  readonly ticketKeys: Uint8Array;
  readonly logsWarnings: boolean;
  readonly streams: StreamSettings;
  /** The dnstap receiver for samples of queries, if any. */
  readonly dnstap?: DnstapSettings | null;
  /** The OpenTelemetry receiver, if any. */
  readonly otlp?: OtlpSettings | null;
}

/** Main → a reader that has no start data yet: read the saved table first. */
export interface ReadOrder {
  readonly memory: SharedMemory;
  /** State folder. */
  readonly folder: string;
}

/** The addresses of a stream thread other than plain TCP. */
export interface BoundStreams {
  readonly tls: readonly BoundAddress[];
  readonly https: readonly BoundAddress[];
  readonly proxy: readonly BoundAddress[];
}

/** Reader → main: its sockets are bound. */
export interface ReaderReady {
  readonly kind: "ready";
  readonly addresses: readonly BoundAddress[];
  /** Only from a stream thread. */
  readonly streams?: BoundStreams;
}

/** Reader → main: the certificate was reloaded. If `refusal` is set, the old one stays in force. */
export interface TlsReport {
  readonly kind: "tls";
  readonly fingerprint: string;
  readonly refusal: string | null;
}

/** A request waits for the transfer thread, which may not have been started. */
export interface SlowNeeded {
  readonly kind: "slow";
}

/** Reader → main, once it receives queries: the sockets to pass to a process that takes over. */
export interface ReaderSockets {
  readonly kind: "sockets";
  readonly sockets: readonly OpenSocket[];
}

export type ReaderMessage = ReaderReady | ReaderSockets | TlsReport | SlowNeeded;

/** Main → a reader that is ready. */
export type ReaderOrder =
  | { readonly kind: "stop" }
  /** A new port to the transfer thread (slow.ts), which replaces the previous one. */
  | { readonly kind: "slow"; readonly port: MessagePort }
  /**
   * Stop once all connections have ended. They may send requests for `ms`, and then have `finishMs`
   * to finish.
   */
  | { readonly kind: "drain"; readonly ms: number; readonly finishMs: number }
  /**
   * Add these counters of the previous process. They come as a message because only the thread may
   * write its counters.
   */
  | { readonly kind: "count"; readonly words: Float64Array }
  /** The full list of addresses to serve. Bind those that have no socket yet. */
  | {
      readonly kind: "listen";
      readonly listen: readonly ListenAddress[];
      readonly streams: StreamSettings;
    }
  /** Reload the certificate and its key. */
  | { readonly kind: "tls"; readonly ticketKeys: Uint8Array };

/** Reader → main: the answer to a ReadOrder. */
export type ReadReply = { readonly kind: "read"; readonly read: TableRead };

/** What the thread that verifies a saved table is started with; it posts its faults, once. */
export interface VerifierData {
  readonly memory: SharedMemory;
  readonly header: ImageHeader;
}

/** The state of the XDP program. */
export interface XdpStatus {
  /**
   * Whether the program runs in the network driver ("native"), or later, in Linux's network stack.
   */
  readonly mode: "native" | "generic";
  /** Why there is no program at all; null if there is one. */
  readonly refusal: string | null;
  /** Each interface, with the reason if the program is not attached to it. */
  readonly interfaces: readonly { readonly name: string; readonly refusal: string | null }[];
  /** Counts of queries by outcome, in shared memory: XDP_OUTCOMES words for each interface. */
  readonly outcomes?: Float64Array;
}

/** Connects the program with an interface. It lasts while any process has it open. */
export interface XdpLink {
  readonly interfaceIndex: number;
  readonly mode: "native" | "generic";
  readonly descriptor: number;
  /**
   * The attached program, which calls ours: Linux's id of it, and the descriptor of its program
   * array. A link that arrives without that descriptor gets a new dispatcher.
   */
  readonly dispatcher?: { readonly id: number; readonly descriptor: number } | undefined;
}

/** The start data of the thread that manages the XDP program. */
export interface XdpData {
  readonly memory: SharedMemory;
  /** Its number as a reader, below WORKERS_MAX. The XDP program counts as one reader. */
  readonly reader: number;
  readonly interfaces: readonly string[];
  readonly mode: "native" | "generic";
  /** As in `DoorSettings` of xdp/doors.ts. */
  readonly replyTo?: "route" | "sender" | undefined;
  readonly listen: readonly BoundAddress[];
  readonly udpSizeMax: number;
  /** Shared counters, as in `XdpStatus`. */
  readonly outcomes: Float64Array;
  /** Links inherited from the previous XDP thread or server process. */
  readonly links: readonly XdpLink[];
}

/** Main → XDP thread. Any other message ends the thread. */
export type XdpOrder =
  | { readonly kind: "addresses"; readonly listen: readonly BoundAddress[] }
  /** Try again to attach to each interface. */
  | { readonly kind: "retry" }
  | Extract<ReaderOrder, { readonly kind: "count" }>;

/** XDP thread → main. */
export type XdpReport =
  /** The program is loaded, and can replace the one in the inherited links at any moment. */
  | { readonly kind: "loaded" }
  /**
   * Sent at the start, and when an interface gains or loses the program. `links` lists all links in
   * use.
   */
  | { readonly kind: "ready"; readonly status: XdpStatus; readonly links: readonly XdpLink[] };

export interface ReaderInfo {
  readonly name: string;
  readonly reader: number;
}

/** The state of a thread, as its supervisor sees it. */
export interface ThreadReport {
  readonly name: string;
  readonly state: "starting" | "running" | "restarting" | "stopped";
  readonly restarts: number;
}
