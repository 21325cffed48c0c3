// SPDX-License-Identifier: Apache-2.0
/**
 * A connection as connections.ts tracks it, and the ways in which it ends.
 *
 * A connection with work in flight is retired, not closed: it takes no further request, sends its
 * answers and then its FIN, and discards input until the client closes. An earlier close would make
 * the system reset it at the next input, and drop the answers that it has not delivered.
 */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Order, Place } from "../../src/base/common/order.ts";
import { resetSocket } from "../../src/base/common/reset.ts";
import type { Admission } from "../../src/runtime/dataplane/stream/admission.ts";
import type { StreamPump } from "../../src/runtime/dataplane/stream/native-pump.ts";
import type { SendQueues } from "../../src/runtime/dataplane/stream/send-queue.ts";
import type { TcpLimits } from "../../src/runtime/dataplane/threads.ts";
import type { Asker } from "./answer.ts";

export interface Connection extends Asker {
  /** The client's address in 16 octets. It is all zeros until the client is known. */
  client: Uint8Array;
  family: number;
  port: number;
  readonly transport: number;
  readonly socket: Socket;
  /** Where messages are written: the socket, or TLS above it. */
  stream: Duplex;
  /** Slow requests under way. */
  inFlight: number;
  /**
   * The start of a transfer's question, from its first message until the client has received all of
   * them.
   */
  transfer: Uint8Array | null;
  /** The connection is retired: it finishes its answers and takes no new request. */
  isClosing: boolean;
  /** Octets of answers that the socket has not taken. */
  unsent: () => number;
  /**
   * Makes the protocol end the stream after the answers under way; null until a protocol is set up.
   */
  wrapUp: (() => void) | null;
  /** The times of the last use and of the opening, in milliseconds. */
  usedAt: number;
  bornAt: number;
  /** It counts towards its client's limit. */
  counted: boolean;
  /** False once the connection is no longer tracked. */
  open: boolean;
}

export interface TrackedConnection extends Connection {
  /**
   * Its place in the list of connections by last use. `behind` is the next more recently used one.
   */
  byUse: Place<TrackedConnection>;
  /** The time at which it was retired. */
  closingAt: number;
  /**
   * The octets that the client had acknowledged at the last check for a stall; NaN before the
   * first. A change shows that the client is reading.
   */
  acknowledged: number;
  /**
   * The octets that had been written when the client was last seen to have received everything.
   * Until much more is written, the send queue need not be checked.
   */
  delivered: number;
}

export interface ConnectionParts {
  readonly limits: TcpLimits;
  readonly count: (counter: number) => void;
  /** A clock in milliseconds that never goes back. */
  readonly now: () => number;
  /** Counts the connections of each client and its network, over all threads. */
  readonly admission: Admission;
  /** Looks up how many written octets a client has not acknowledged. */
  readonly sendQueues: SendQueues;
  readonly pump: StreamPump | null;
  readonly onTransferReset: (connection: Connection, reason: string) => void;
}

export interface State extends ConnectionParts {
  readonly byUse: Order<TrackedConnection>;
  readonly all: Set<TrackedConnection>;
  isDraining: boolean;
}

/** How long the client has to close its side after ours. */
export const LINGER_MS = 1000;

/**
 * "Work" is a slow request under way, or an unsent answer. "Slow work" is a slow request, or a
 * transfer that the client has not fully received.
 */
export const hasWork = ({ inFlight, unsent }: Connection): boolean => inFlight > 0 || unsent() > 0;
export const hasSlowWork = ({ inFlight, transfer }: Connection): boolean =>
  inFlight > 0 || transfer !== null;

export function touch({ byUse, now }: State, connection: TrackedConnection): void {
  if (!connection.open) return;
  connection.usedAt = now();
  byUse.toEnd(connection.byUse);
}

export function retire(state: State, connection: TrackedConnection): void {
  if (!connection.open || connection.isClosing) return;
  connection.isClosing = true;
  connection.closingAt = state.now();
  if (connection.wrapUp === null) end(state, connection);
  else connection.wrapUp();
}

/**
 * Ends a connection at once. An idle one is closed, and one with work is reset. `reason` is for the
 * log, if that aborts a transfer.
 */
export function end(state: State, connection: TrackedConnection, reason = ""): void {
  const { socket, stream } = connection;
  untrack(state, connection);
  if (hasWork(connection)) reset(state, connection, reason);
  else if (stream === socket || stream.writableFinished) socket.destroy();
  else {
    // TLS sends its closing alert, and no reply is awaited.
    stream.end(() => socket.destroy());
    setTimeout(() => socket.destroy(), LINGER_MS).unref();
  }
}

export function reset(state: State, connection: TrackedConnection, reason: string): void {
  if (connection.transfer !== null) state.onTransferReset(connection, reason);
  untrack(state, connection);
  resetSocket(connection.socket, connection.stream);
}

export function untrack(state: State, connection: TrackedConnection): void {
  if (!connection.open) return;
  connection.open = false;
  state.all.delete(connection);
  state.byUse.remove(connection.byUse);
  if (connection.counted) state.admission.leave(connection.client, connection.family);
}
