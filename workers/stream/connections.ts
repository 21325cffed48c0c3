// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the connections of one stream thread, and enforces their limits (RFC 7766 §6.2, RFC 9210
 * §4).
 *
 * There are limits for the number of connections (of the server, a client and its network), for the
 * time between two complete queries, and for the age. A connection without a complete query is
 * idle, even if it sends a byte now and then. When more than half of all connections are in use, idle
 * ones get less time, down to a tenth. When all are in use, a new connection replaces the one that
 * was idle the longest.
 *
 * A connection with work in flight is retired, not closed: it takes no further request, sends its
 * answers and then its FIN, and discards input until the client closes. An earlier close would make
 * the system reset it at the next input, and drop the answers that it has not delivered.
 *
 * The limits also hold for the connections in the native pump (the addon's C++ loop), which count
 * together with these. A "slow" request is one that the transfer thread answers, such as a zone
 * transfer.
 *
 * Invariants
 *   V1  A connection is counted once from `open` until it is closed, for its client from
 *       `identify`.
 *   V2  `byUse` is in the order of the last query, or of the last progress of a client that reads.
 *   V3  A slow request keeps its connection as long as its client reads, until the server stops.
 */

import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import {
  createOrder,
  createOrderPlace,
  type Order,
  type Place,
} from "../../src/base/common/order.ts";
import { resetSocket } from "../../src/base/common/reset.ts";
import {
  COUNTER_TCP_ACCEPTED,
  COUNTER_TCP_EVICTED,
  COUNTER_TCP_LIMITED,
  COUNTER_TCP_REFUSED,
  COUNTER_TCP_STALLED,
  COUNTER_TCP_TIMED_OUT,
} from "../../src/base/layout/gen/counters.ts";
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

interface TrackedConnection extends Connection {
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

/** The history of a connection that the native pump hands over. */
interface PumpHistory {
  readonly ageMs: number;
  readonly idleMs: number;
  /** It already counts towards its client's limit. */
  readonly counted: boolean;
}

export interface Connections {
  /** The number of connections, without those in the pump. */
  readonly size: number;
  /** Milliseconds that a connection may be idle now. */
  idleMs(): number;
  /**
   * Starts to track a new connection, even above the limit. Only after `identify` has admitted its
   * client does it replace the idlest connection.
   */
  open(socket: Socket, transport: number): Connection;
  /**
   * Sets the client of a connection. If that client is at its limit, it closes the connection and
   * returns false.
   */
  identify(connection: Connection, client: Uint8Array, family: number, port: number): boolean;
  /** Takes a connection over from the pump. */
  adopt(socket: Socket, asker: Asker, past: PumpHistory): Connection;
  /**
   * Closes the idlest connection if there are too many. It is for connections whose client is not
   * known yet, and for the pump.
   */
  makeRoom(): void;
  /**
   * Closes a connection whose client has used up its processor time, as soon as its answers are
   * sent.
   */
  dismiss(connection: Connection): void;
  retire(connection: Connection): void;
  /** Marks the connection as used: a complete query arrived, or octets of a transfer were sent. */
  touch(connection: Connection): void;
  /**
   * Shortens the idle timeout to at most DRAINED_IDLE_MS, which clients learn from their answers.
   * Resolves when no connection is left, at the latest after `ms`.
   */
  drain(ms: number): Promise<void>;
  /** Retires all, and ends the timer. Those that are left after `ms` are cut off. */
  close(ms: number): Promise<void>;
}

const POLL_MS_MAX = 500;
/**
 * The idle timeout while another process takes over. It is longer than the transit of a query that
 * was just sent.
 */
const DRAINED_IDLE_MS = 1000;
const DRAIN_POLL_MS = 50;
/** How long the client has to close its side after ours. */
const LINGER_MS = 1000;
/**
 * A transfer may stall for this many idle timeouts, since a secondary may pause while it stores
 * what it has read.
 */
const TRANSFER_IDLE_TIMES = 6;
/**
 * Any client's system accepts this much even if its program does not read. Below it the send queue
 * is not checked.
 */
const RECEIVE_OCTETS_MIN = 32 * 1024;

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

interface State extends ConnectionParts {
  readonly byUse: Order<TrackedConnection>;
  readonly all: Set<TrackedConnection>;
  isDraining: boolean;
}

export function createConnections(parts: ConnectionParts): Connections {
  const byUse = createOrder<TrackedConnection>();
  const state: State = { ...parts, all: new Set(), byUse, isDraining: false };
  const { all, limits, count, pump } = state;
  // A twentieth of the longer timeout, but from 10 ms to POLL_MS_MAX.
  const pollMs = Math.min(POLL_MS_MAX, Math.max(10, limits.idleMs / 20, limits.totalMs / 20));
  const timer = setInterval(() => expireConnections(state), pollMs);
  timer.unref();

  return {
    get size() {
      return all.size;
    },
    idleMs: () => idleMs(state),
    open: (socket, transport) => open(state, socket, transport),
    identify: (connection, client, family, port) =>
      identify(state, Object.assign(connection, { client, family, port })),
    adopt: (socket, asker, history) => adopt(state, socket, asker, history),
    makeRoom: () => void makeRoom(state),
    dismiss: (connection) => {
      // With HTTP/2, several requests may listen for it.
      if (!connection.open || connection.isClosing) return;
      count(COUNTER_TCP_LIMITED);
      (hasWork(connection) ? retire : end)(state, connection as TrackedConnection);
    },
    retire: (connection) => retire(state, connection as TrackedConnection),
    touch: (connection) => touch(state, connection as TrackedConnection),
    drain(ms) {
      state.isDraining = true;
      return waitUntilEmpty(state, ms);
    },
    async close(ms) {
      // With an age limit of 0, the pump closes its idle connections and hands over those in use.
      pump?.sweep(0);
      pump?.close();
      for (const connection of all) retire(state, connection);
      await waitUntilEmpty(state, ms);
      clearInterval(timer);
      for (const connection of all) end(state, connection, "the server stops");
    },
  };
}

const countInThread = ({ all, pump }: State): number => all.size + (pump?.size() ?? 0);
/** Includes the connections of the other threads. */
const countInServer = (state: State): number => countInThread(state) + state.admission.elsewhere();
/**
 * "Work" is a slow request under way, or an unsent answer. "Slow work" is a slow request, or a
 * transfer that the client has not fully received.
 */
const hasWork = ({ inFlight, unsent }: Connection): boolean => inFlight > 0 || unsent() > 0;
const hasSlowWork = ({ inFlight, transfer }: Connection): boolean =>
  inFlight > 0 || transfer !== null;

async function waitUntilEmpty(state: State, ms: number): Promise<void> {
  const deadline = state.now() + ms;
  while (countInThread(state) > 0 && state.now() < deadline) await pause(DRAIN_POLL_MS);
}

function touch({ byUse, now }: State, connection: TrackedConnection): void {
  if (!connection.open) return;
  connection.usedAt = now();
  byUse.toEnd(connection.byUse);
}

function identify(state: State, connection: Connection): boolean {
  connection.counted = state.admission.enter(connection.client, connection.family);
  state.count(connection.counted ? COUNTER_TCP_ACCEPTED : COUNTER_TCP_REFUSED);
  if (connection.counted) makeRoom(state);
  else resetSocket(connection.socket, connection.stream);
  return connection.counted && connection.open;
}

function adopt(state: State, socket: Socket, asker: Asker, history: PumpHistory): Connection {
  const connection = Object.assign(open(state, socket, asker.transport), asker);
  connection.counted = history.counted;
  // The number of octets that the pump has written is not known.
  connection.delivered = Number.NEGATIVE_INFINITY;
  connection.bornAt -= history.ageMs;
  connection.usedAt -= history.idleMs;
  state.byUse.insertInOrder(connection.byUse, ({ usedAt }) => usedAt > connection.usedAt);
  return connection;
}

const NO_CLIENT = new Uint8Array(16);

function open(state: State, socket: Socket, transport: number): TrackedConnection {
  const { all, byUse, now } = state;
  const openedAt = now();
  const connection: TrackedConnection = {
    client: NO_CLIENT,
    family: 4,
    port: 0,
    transport,
    socket,
    stream: socket,
    inFlight: 0,
    transfer: null,
    isClosing: false,
    unsent: () => connection.stream.writableLength,
    wrapUp: null,
    closingAt: 0,
    acknowledged: Number.NaN,
    delivered: 0,
    usedAt: openedAt,
    bornAt: openedAt,
    counted: false,
    open: true,
    byUse: null as never,
  };

  connection.byUse = createOrderPlace(connection);
  all.add(connection);
  byUse.toEnd(connection.byUse);
  socket.on("error", ignore);
  socket.on("close", () => untrack(state, connection));
  return connection;
}

/**
 * Closes the connection that was idle the longest, if there are too many, and returns whether it
 * did. That is the newest one if all others have slow requests. A thread never closes its only
 * connection.
 */
function makeRoom(state: State): boolean {
  const { byUse, limits, count, pump, now } = state;
  if (countInServer(state) <= limits.connectionsMax || countInThread(state) <= 1) return false;

  let idlest = byUse.first;
  while (idlest !== null && hasSlowWork(idlest)) idlest = idlest.byUse.behind?.value ?? null;
  const pumpHasConnections = pump !== null && pump.size() > 0;
  if (!pumpHasConnections && idlest === null) return false;

  count(COUNTER_TCP_EVICTED);
  // Close the idlest of the pump or the idlest here, whichever has been idle longer.
  if (pumpHasConnections && (idlest === null || pump.idleMs() > now() - idlest.usedAt))
    pump.closeIdlest();
  else end(state, idlest!);
  return true;
}

function ignore(): void {}

function untrack(state: State, connection: TrackedConnection): void {
  if (!connection.open) return;
  connection.open = false;
  state.all.delete(connection);
  state.byUse.remove(connection.byUse);
  if (connection.counted) state.admission.leave(connection.client, connection.family);
}

/**
 * The current idle timeout: the full one while half of the connections are free, falling to a tenth
 * when none is.
 */
function idleMs(state: State): number {
  const { limits, isDraining } = state;
  if (isDraining) return Math.min(DRAINED_IDLE_MS, limits.idleMs);

  const usedShare = countInServer(state) / limits.connectionsMax;
  // The slope 1.8 takes the factor from 1 at a share of 0.5 to 0.1 at a share of 1.
  const factor = usedShare <= 0.5 ? 1 : Math.max(0.1, 1 - (usedShare - 0.5) * 1.8);
  return Math.ceil(limits.idleMs * factor);
}

/** Runs periodically, and closes the connections that are too old, idle, stalled or too many. */
function expireConnections(state: State): void {
  expireInPump(state);

  const checkedAt = state.now();
  expireQuiet(state, checkedAt);
  expireOld(state, checkedAt);
  while (makeRoom(state));
}

function expireInPump(state: State): void {
  const { limits, count, pump } = state;
  for (let aged = pump?.sweep(limits.totalMs) ?? 0; aged > 0; aged -= 1)
    count(COUNTER_TCP_TIMED_OUT);
  while (pump !== null && pump.size() > 0 && pump.idleMs() >= idleMs(state)) {
    if (pump.expireIdlest()) count(COUNTER_TCP_TIMED_OUT);
  }
}

/**
 * Checks the connections that were not used recently, the idlest first. One whose client has not
 * received everything may be stalled. Any other may be idle.
 */
function expireQuiet(state: State, checkedAt: number): void {
  // A connection whose stream has ended is closed after LINGER_MS, so the check must begin that
  // early.
  const quietSince = checkedAt - Math.min(LINGER_MS, idleMs(state));
  const quiet = [...state.all].filter(({ usedAt }) => usedAt <= quietSince);
  const queueOf = state.sendQueues();

  for (const connection of quiet.sort((a, b) => a.usedAt - b.usedAt)) {
    const { socket, delivered } = connection;
    const mayHaveQueuedOctets =
      connection.unsent() > 0 || socket.bytesWritten - delivered > RECEIVE_OCTETS_MIN;
    const queued = mayHaveQueuedOctets ? queueOf(socket) : 0;
    // The send queue cannot be read just now. A later round checks this connection.
    if (queued === null) continue;
    if (queued > 0 || connection.unsent() > 0) expireStalled(state, connection, queued);
    else expireIdle(state, connection);
  }
}

/** Retires the connections that have reached their age limit, and ends those that linger. */
function expireOld(state: State, checkedAt: number): void {
  const { all, limits, count } = state;
  for (const connection of all) {
    if (!connection.isClosing && checkedAt - connection.bornAt >= limits.totalMs) {
      count(COUNTER_TCP_TIMED_OUT);
      retire(state, connection);
    }
    // A retired connection is ended in time, or any client could keep it by reading ordinary
    // answers slowly.
    const isLate = checkedAt - connection.closingAt >= limits.idleMs * TRANSFER_IDLE_TIMES;
    if (connection.isClosing && isLate && !hasSlowWork(connection)) end(state, connection);
  }
}

/**
 * Resets a connection whose client has stopped reading its answers. `queued` octets are in the
 * system's send queue.
 */
function expireStalled(state: State, connection: TrackedConnection, queued: number): void {
  const { socket } = connection;
  const acknowledged = socket.bytesWritten - socket.writableLength - queued;
  if (acknowledged !== connection.acknowledged) {
    connection.acknowledged = acknowledged;
    touch(state, connection);
    return;
  }

  const timeoutMs = state.limits.idleMs * (connection.transfer === null ? 1 : TRANSFER_IDLE_TIMES);
  if (state.now() - connection.usedAt < timeoutMs) return;
  state.count(COUNTER_TCP_STALLED);
  reset(state, connection, `the client has read nothing for ${timeoutMs / 1000} seconds`);
}

/** Closes a connection whose client has received all that was written, if it is idle. */
function expireIdle(state: State, connection: TrackedConnection): void {
  connection.delivered = connection.socket.bytesWritten;
  // The client waits for a slow request, so the connection is not idle (V3).
  if (connection.inFlight > 0) {
    touch(state, connection);
    return;
  }

  connection.transfer = null;
  // If our side has ended, the client has had its time to close. Otherwise the idle timeout
  // applies.
  const hasEnded = connection.stream.writableEnded;
  if (!hasEnded && state.now() - connection.usedAt < idleMs(state)) return;
  if (!hasEnded && !connection.isClosing) state.count(COUNTER_TCP_TIMED_OUT);
  end(state, connection);
}

function retire(state: State, connection: TrackedConnection): void {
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
function end(state: State, connection: TrackedConnection, reason = ""): void {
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

function reset(state: State, connection: TrackedConnection, reason: string): void {
  if (connection.transfer !== null) state.onTransferReset(connection, reason);
  untrack(state, connection);
  resetSocket(connection.socket, connection.stream);
}
