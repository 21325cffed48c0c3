// SPDX-License-Identifier: Apache-2.0
/**
 * The connections of one stream thread, and their limits (RFC 7766 §6.2, RFC 9210 §4).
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
 * The limits also hold for the connections in the native pump, which count together with these.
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
import { createOrder, type Order, type Place, placeOf } from "../../src/base/common/order.ts";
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
  client: Uint8Array;
  family: number;
  port: number;
  readonly transport: number;
  readonly socket: Socket;
  /** Where messages are written: the socket, or TLS above it. */
  stream: Duplex;
  /** Slow requests under way. */
  inFlight: number;
  /** The question of a transfer, from its first message until the client has all of them. */
  transfer: Uint8Array | null;
  /** It is retired. */
  isClosing: boolean;
  /** Octets of answers that the socket has not taken. */
  unsent: () => number;
  /** Has the protocol end the stream after the answers under way; null before there is one. */
  wrapUp: (() => void) | null;
  usedAt: number;
  bornAt: number;
  counted: boolean;
  open: boolean;
}

interface TrackedConnection extends Connection {
  byUse: Place<TrackedConnection>;
  closingAt: number;
  /** Grows with what the client acknowledges. */
  acknowledged: number;
  /** Octets that had been written when the client last had all of them. */
  delivered: number;
}

/** Of a connection in the pump. */
interface Past {
  readonly ageMs: number;
  readonly idleMs: number;
  /** For its client. */
  readonly counted: boolean;
}

export interface Connections {
  /** Without those in the pump. */
  readonly size: number;
  /** Milliseconds that a connection may be idle now. */
  idleMs(): number;
  /**
   * Takes a new connection in, beyond the bound if need be: `identify` says whose it is, and only
   * a connection that may stay replaces the idlest.
   */
  open(socket: Socket, transport: number): Connection;
  /** Says whose it is; false if that client has enough, and then it is closed. */
  identify(connection: Connection, client: Uint8Array, family: number, port: number): boolean;
  /** Takes one over from the pump. */
  adopt(socket: Socket, asker: Asker, past: Past): Connection;
  /** For one whose client is not known yet, and for the pump. */
  makeRoom(): void;
  /** Its client has had its time: closed as soon as its answers have left. */
  dismiss(connection: Connection): void;
  retire(connection: Connection): void;
  /** It was used: a whole query came, or octets of a transfer left. */
  touch(connection: Connection): void;
  /**
   * From now on all are closed after a moment without a query, and their clients are told so. Resolves
   * when there are none, at the latest after `ms`.
   */
  drain(ms: number): Promise<void>;
  /** Retires all, and ends the timer. Those that are left after `ms` are cut off. */
  close(ms: number): Promise<void>;
}

const POLL_MS_MAX = 500;
/** Idle time while another process takes over: longer than the way of a query that was just sent. */
const DRAINED_IDLE_MS = 1000;
const DRAIN_POLL_MS = 50;
/** For the client to close its side after ours. */
const LINGER_MS = 1000;
/** A secondary may pause while it stores what it has read. Its transfer waits so many idle times. */
const TRANSFER_IDLE_TIMES = 6;
/** Any client's system takes so much without its program reading, so nobody has to look. */
const RECEIVE_OCTETS_MIN = 32 * 1024;

export interface ConnectionParts {
  readonly limits: TcpLimits;
  readonly count: (counter: number) => void;
  /** A clock in milliseconds that never goes back. */
  readonly now: () => number;
  readonly admission: Admission;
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
  const pollMs = Math.min(POLL_MS_MAX, Math.max(10, limits.idleMs / 20, limits.totalMs / 20));
  const timer = setInterval(() => expire(state), pollMs);
  timer.unref();
  return {
    get size() {
      return all.size;
    },
    idleMs: () => idleMs(state),
    open: (socket, transport) => open(state, socket, transport),
    identify: (connection, client, family, port) =>
      identify(state, Object.assign(connection, { client, family, port })),
    adopt: (socket, asker, past) => adopt(state, socket, asker, past),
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
      return untilEmpty(state, ms);
    },
    async close(ms) {
      pump?.sweep(0);
      pump?.close();
      for (const connection of all) retire(state, connection);
      await untilEmpty(state, ms);
      clearInterval(timer);
      for (const connection of all) end(state, connection, "the server stops");
    },
  };
}

const sizeOf = ({ all, pump }: State): number => all.size + (pump?.size() ?? 0);
/** With those of the other threads. */
const totalOf = (state: State): number => sizeOf(state) + state.admission.elsewhere();
const hasWork = ({ inFlight, unsent }: Connection): boolean => inFlight > 0 || unsent() > 0;
const hasSlowWork = ({ inFlight, transfer }: Connection): boolean =>
  inFlight > 0 || transfer !== null;

async function untilEmpty(state: State, ms: number): Promise<void> {
  const until = state.now() + ms;
  while (sizeOf(state) > 0 && state.now() < until) await pause(DRAIN_POLL_MS);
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

function adopt(state: State, socket: Socket, asker: Asker, past: Past): Connection {
  const connection = Object.assign(open(state, socket, asker.transport), asker);
  connection.counted = past.counted;
  // What the pump has written is not known.
  connection.delivered = Number.NEGATIVE_INFINITY;
  connection.bornAt -= past.ageMs;
  connection.usedAt -= past.idleMs;
  state.byUse.toTurn(connection.byUse, ({ usedAt }) => usedAt > connection.usedAt);
  return connection;
}

const NO_CLIENT = new Uint8Array(16);

function open(state: State, socket: Socket, transport: number): TrackedConnection {
  const { all, byUse, now } = state;
  const at = now();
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
    usedAt: at,
    bornAt: at,
    counted: false,
    open: true,
    byUse: null as never,
  };
  connection.byUse = placeOf(connection);
  all.add(connection);
  byUse.toEnd(connection.byUse);
  socket.on("error", ignore);
  socket.on("close", () => leave(state, connection));
  return connection;
}

/**
 * Closes the connection that was idle the longest, if there is one too many. That is the newest one if
 * all others have slow requests. A thread with a single connection leaves it to the others.
 */
function makeRoom(state: State): boolean {
  const { byUse, limits, count, pump, now } = state;
  if (totalOf(state) <= limits.connectionsMax || sizeOf(state) <= 1) return false;
  let own = byUse.first;
  while (own !== null && hasSlowWork(own)) own = own.byUse.behind?.value ?? null;
  const hasPumped = pump !== null && pump.size() > 0;
  if (!hasPumped && own === null) return false;
  count(COUNTER_TCP_EVICTED);
  if (hasPumped && (own === null || pump.idleMs() > now() - own.usedAt)) pump.closeIdlest();
  else end(state, own!);
  return true;
}

function ignore(): void {}

function leave(state: State, connection: TrackedConnection): void {
  if (!connection.open) return;
  connection.open = false;
  state.all.delete(connection);
  state.byUse.remove(connection.byUse);
  if (connection.counted) state.admission.leave(connection.client, connection.family);
}

/** All the time while half of the connections are free, then less, a tenth when none is. */
function idleMs(state: State): number {
  const { limits, isDraining } = state;
  if (isDraining) return Math.min(DRAINED_IDLE_MS, limits.idleMs);
  const used = totalOf(state) / limits.connectionsMax;
  const part = used <= 0.5 ? 1 : Math.max(0.1, 1 - (used - 0.5) * 1.8);
  return Math.ceil(limits.idleMs * part);
}

function expire(state: State): void {
  const { all, limits, count, now, pump } = state;
  for (let aged = pump?.sweep(limits.totalMs) ?? 0; aged > 0; aged -= 1)
    count(COUNTER_TCP_TIMED_OUT);
  while (pump !== null && pump.size() > 0 && pump.idleMs() >= idleMs(state)) {
    if (pump.expireIdlest()) count(COUNTER_TCP_TIMED_OUT);
  }
  const at = now();
  const quietSince = at - Math.min(LINGER_MS, idleMs(state));
  const quiet = [...all].filter(({ usedAt }) => usedAt <= quietSince);
  const queueOf = state.sendQueues();
  for (const connection of quiet.sort((a, b) => a.usedAt - b.usedAt)) {
    const { socket, delivered } = connection;
    const mayWait = connection.unsent() > 0 || socket.bytesWritten - delivered > RECEIVE_OCTETS_MIN;
    const queued = mayWait ? queueOf(socket) : 0;
    if (queued === null) continue;
    if (queued > 0 || connection.unsent() > 0) expireReader(state, connection, queued);
    else expireIdle(state, connection);
  }
  for (const connection of all) {
    if (!connection.isClosing && at - connection.bornAt >= limits.totalMs) {
      count(COUNTER_TCP_TIMED_OUT);
      retire(state, connection);
    }
    // Ordinary answers need no permission, so reading them slowly must not be a way to stay.
    const isLate = at - connection.closingAt >= limits.idleMs * TRANSFER_IDLE_TIMES;
    if (connection.isClosing && isLate && !hasSlowWork(connection)) end(state, connection);
  }
  while (makeRoom(state));
}

/** For one whose client has not received all answers. The system has `queued` octets of them. */
function expireReader(state: State, connection: TrackedConnection, queued: number): void {
  const { socket } = connection;
  const acknowledged = socket.bytesWritten - socket.writableLength - queued;
  if (acknowledged !== connection.acknowledged) {
    connection.acknowledged = acknowledged;
    touch(state, connection);
    return;
  }
  const patienceMs = state.limits.idleMs * (connection.transfer === null ? 1 : TRANSFER_IDLE_TIMES);
  if (state.now() - connection.usedAt < patienceMs) return;
  state.count(COUNTER_TCP_STALLED);
  reset(state, connection, `the client has read nothing for ${patienceMs / 1000} seconds`);
}

/** For one whose client has all that was written. */
function expireIdle(state: State, connection: TrackedConnection): void {
  connection.delivered = connection.socket.bytesWritten;
  // It waits for us, not we for it (V3).
  if (connection.inFlight > 0) {
    touch(state, connection);
    return;
  }
  connection.transfer = null;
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

/** An idle connection is closed; one with work is cut off. */
function end(state: State, connection: TrackedConnection, reason = ""): void {
  const { socket, stream } = connection;
  leave(state, connection);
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
  leave(state, connection);
  resetSocket(connection.socket, connection.stream);
}
