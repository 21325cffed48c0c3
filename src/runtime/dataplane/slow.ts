// SPDX-License-Identifier: Apache-2.0
/**
 * The messages between data-plane threads and the transfer thread, defined once for both ends.
 *
 * A request is slow if the table alone cannot answer it: transfers, NOTIFY, UPDATE, requests signed
 * with TSIG, and queries for forwarded zones. The kernel returns VERDICT_SLOW. The thread that
 * received the request hands it over unchanged, and continues with its other work. The link is a
 * MessagePort between the two threads. The main thread makes a new one whenever one of them is
 * restarted.
 *
 * Invariants
 *   L1  A request ends with exactly one reply whose `last` is true, or with `gone`.
 *   L2  Only a few replies of a request are in transit at a time: the reader sends `written` when
 *       the octets of a reply have been passed to the socket. So a slow client fills no memory.
 *   L3  A request from a `SlowPipe` gets no message back. Its replies are sent from the reader's
 *       socket, and its end is counted once in the word `ended`.
 */
import type { Prefix } from "../../steering/geo/prefix.ts";

export interface SlowRequest {
  readonly kind: "request";
  /** Unique among the requests of this reader, the data-plane thread that received it. */
  readonly id: number;
  /** The DNS message, without the length prefix of TCP. Its buffer is transferred. */
  readonly octets: Uint8Array;
  /** Source address as in a PacketSlot: 16 octets, the first 4 if IPv4. */
  readonly client: Uint8Array;
  readonly family: number;
  readonly port: number;
  /** One of transports (src/base/layout/slab.ts). */
  readonly transport: number;
  /** TLS older than 1.3, over which no zone is sent (RFC 9103 §7.2). */
  readonly oldTls?: boolean;
  /** The client's certificate in DER, if it verifies against `node.tls.clientCa`. */
  readonly certificate?: Uint8Array | undefined;
}

/** The pipe into which a native pump writes its requests (slow-datagrams.ts). */
export interface SlowPipe {
  readonly kind: "pipe";
  /** The reading end. It belongs to the side that sets `isTaken` first. */
  readonly descriptor: number;
  /** The most octets in it. */
  readonly capacity: number;
  /** Shared memory, indexed by PIPE_WORDS. */
  readonly words: Int32Array;
}

/** Twin: `PipeWords` of native/src/udp/slow_pipe.hh. */
export const PIPE_WORDS = { passed: 0, ended: 1, isTaken: 2, count: 3 } as const;

/** Reader → transfer thread. */
export type SlowAsk =
  | SlowRequest
  | SlowPipe
  /** A reply was written to the socket (L2). */
  | { readonly kind: "written"; readonly id: number }
  /** The client has disconnected, which cancels the request. */
  | { readonly kind: "gone"; readonly id: number };

/** Transfer thread → reader. */
export interface SlowReply {
  readonly kind: "reply";
  readonly id: number;
  /**
   * One DNS message, without the length prefix of TCP; if empty, nothing is sent. Its buffer is
   * transferred.
   */
  readonly octets: Uint8Array;
  readonly last: boolean;
}

/** Transfer thread → reader, unasked: it has the addon, and so takes a `SlowPipe` (L3). */
export interface SlowOffer {
  readonly kind: "offer";
}

/** Transfer thread → reader, unasked: the networks that may transfer a zone. */
export interface SlowSecondaries {
  readonly kind: "secondaries";
  readonly networks: readonly Prefix[];
}
