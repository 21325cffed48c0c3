// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the connections of one stream thread, and enforces their limits (RFC 7766 §6.2, RFC 9210
 * §4).
 *
 * There are limits for the number of connections (of the server, a client and its network), for the
 * time between two complete queries, and for the age. connection-limits.ts applies them, and
 * tracked-connection.ts closes or retires a connection.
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
import { setTimeout as pause } from "node:timers/promises";
import { createOrder, createOrderPlace } from "../../src/base/common/order.ts";
import { resetSocket } from "../../src/base/common/reset.ts";
import {
  COUNTER_TCP_ACCEPTED,
  COUNTER_TCP_LIMITED,
  COUNTER_TCP_REFUSED,
} from "../../src/base/layout/gen/counters.ts";
import type { Asker } from "./answer.ts";
import { countInThread, expireConnections, idleMs, makeRoom } from "./connection-limits.ts";
import {
  type Connection,
  type ConnectionParts,
  end,
  hasWork,
  retire,
  type State,
  type TrackedConnection,
  touch,
  untrack,
} from "./tracked-connection.ts";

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
const DRAIN_POLL_MS = 50;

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

async function waitUntilEmpty(state: State, ms: number): Promise<void> {
  const deadline = state.now() + ms;
  while (countInThread(state) > 0 && state.now() < deadline) await pause(DRAIN_POLL_MS);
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

function ignore(): void {}
