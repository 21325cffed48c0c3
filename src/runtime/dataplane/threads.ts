// SPDX-License-Identifier: Apache-2.0
/** The start data and messages of data-plane threads, defined once for both ends. */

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

/** A socket that clients send to. */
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
  /** Slow requests of one connection that may be under way. */
  readonly inFlightMax: number;
}

/** Transports beside TCP, of the stream threads. */
export interface StreamSettings {
  /** Null without TLS. */
  readonly tls: TlsFiles | null;
  readonly listenTls: readonly ListenAddress[];
  readonly listenHttps: readonly ListenAddress[];
  readonly httpsPath: string;
  readonly listenProxy: readonly ListenAddress[];
  /** For datagrams of the same balancers, if their sockets are taken over. */
  readonly listenProxyUdp?: readonly ListenAddress[];
  /** Networks of the balancers that may send PROXY headers. */
  readonly proxyAllow: readonly Prefix[];
}

/** What runs in the data plane. */
export interface DataPlane {
  readonly kernel: "ts" | "native";
  readonly pump: "dgram" | "native";
}

/** Of the UDP threads. All but the buffers is for the native pump. */
export interface UdpSettings {
  /** How many UDP threads there are. They are the first readers. */
  readonly workers: number;
  /** Socket buffer in each direction, octets; 0 for the system's. */
  readonly bufferOctets: number;
  /** Whether thread N stays on the Nth processor that this process may use. */
  readonly pin: boolean;
  /** Which thread gets a datagram: any, or that of the processor which received it. */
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
  /** Which of the WORKERS_MAX readers this thread is: its words, its counter block. */
  readonly reader: number;
  readonly listen: readonly ListenAddress[];
  /**
   * Another process answers until a table is in force here: nothing is received before. The ports are
   * known then.
   */
  readonly isRelief?: boolean;
  readonly udpSizeMax: number;
  readonly dataPlane: DataPlane;
  readonly udp: UdpSettings;
  readonly tcp: TcpLimits;
  readonly admitted: Admitted;
  /** TICKET_KEYS_SIZE random octets, the same in all threads. */
  readonly ticketKeys: Uint8Array;
  readonly logsWarnings: boolean;
  readonly streams: StreamSettings;
  /** The receiver of samples of queries; none if it is missing. */
  readonly dnstap?: DnstapSettings | null;
  readonly otlp?: OtlpSettings | null;
}

/** Main → a reader that was started without data: to be read before its data comes. */
export interface ReadOrder {
  readonly memory: SharedMemory;
  /** State folder. */
  readonly folder: string;
}

/** What a stream thread listens on beside TCP. */
export interface BoundStreams {
  readonly tls: readonly BoundAddress[];
  readonly https: readonly BoundAddress[];
  readonly proxy: readonly BoundAddress[];
}

/** Reader → main: its sockets are bound. */
export interface ReaderReady {
  readonly kind: "ready";
  readonly addresses: readonly BoundAddress[];
  /** Of a stream thread. */
  readonly streams?: BoundStreams;
}

/** A certificate was read again: another one is in force, or the old one stays, for a reason. */
export interface TlsReport {
  readonly kind: "tls";
  readonly fingerprint: string;
  readonly refusal: string | null;
}

/** A request waits for the transfer thread, which may not have been started. */
export interface SlowNeeded {
  readonly kind: "slow";
}

/** Reader → main, once it receives: what a process that takes over would get. */
export interface ReaderSockets {
  readonly kind: "sockets";
  readonly sockets: readonly OpenSocket[];
}

export type ReaderMessage = ReaderReady | ReaderSockets | TlsReport | SlowNeeded;

/** Main → a reader that is ready. */
export type ReaderOrder =
  | { readonly kind: "stop" }
  /** A line to the transfer thread (slow.ts); in place of the one before. */
  | { readonly kind: "slow"; readonly port: MessagePort }
  /** To stop when its connections have ended. They take requests for `ms`, and then have `finishMs`. */
  | { readonly kind: "drain"; readonly ms: number; readonly finishMs: number }
  /** Counted in its place by another process, word by word: only the thread writes its counters. */
  | { readonly kind: "count"; readonly words: Float64Array }
  /** The addresses that are served now: those without a socket are to be bound. */
  | {
      readonly kind: "listen";
      readonly listen: readonly ListenAddress[];
      readonly streams: StreamSettings;
    }
  /** To be read again: certificate and key. */
  | { readonly kind: "tls"; readonly ticketKeys: Uint8Array };

/** Reader → main: the answer to a ReadOrder. */
export type ReadReply = { readonly kind: "read"; readonly read: TableRead };

/** What the thread that verifies a saved table is started with; it posts its faults, once. */
export interface VerifierData {
  readonly memory: SharedMemory;
  readonly header: ImageHeader;
}

/** How the program at XDP fares. */
export interface XdpStatus {
  readonly mode: "native" | "generic";
  /** Why there is no program at all; null if there is one. */
  readonly refusal: string | null;
  /** With the reason why an interface has none. */
  readonly interfaces: readonly { readonly name: string; readonly refusal: string | null }[];
  /** Shared: what became of queries, XDP_OUTCOMES words for each interface. */
  readonly outcomes?: Float64Array;
}

/** Connects the program with an interface. It lasts while any process has it open. */
export interface XdpLink {
  readonly interfaceIndex: number;
  readonly mode: "native" | "generic";
  readonly descriptor: number;
}

/** What the thread of that program is started with. */
export interface XdpData {
  readonly memory: SharedMemory;
  /** Which of the WORKERS_MAX readers it is. */
  readonly reader: number;
  readonly interfaces: readonly string[];
  readonly mode: "native" | "generic";
  readonly replyTo?: "route" | "sender" | undefined;
  readonly listen: readonly BoundAddress[];
  readonly udpSizeMax: number;
  readonly outcomes: Float64Array;
  /** Of the thread or the server before it. */
  readonly links: readonly XdpLink[];
}

/** Main → that thread. Any other message ends it. */
export type XdpOrder =
  | { readonly kind: "addresses"; readonly listen: readonly BoundAddress[] }
  /** To try each interface once more. */
  | { readonly kind: "retry" }
  | Extract<ReaderOrder, { readonly kind: "count" }>;

/** That thread → main. */
export type XdpReport =
  /** The program can take the place of the one in the links at any moment. */
  | { readonly kind: "loaded" }
  /** At its start and when an interface gains or loses the program. `links` are all that it uses. */
  | { readonly kind: "ready"; readonly status: XdpStatus; readonly links: readonly XdpLink[] };

export interface ReaderInfo {
  readonly name: string;
  readonly reader: number;
}

/** How a thread fares, as its supervisor sees it. */
export interface ThreadReport {
  readonly name: string;
  readonly state: "starting" | "running" | "restarting" | "stopped";
  readonly restarts: number;
}
