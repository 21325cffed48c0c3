// SPDX-License-Identifier: Apache-2.0
/**
 * Ends the connections that are too many, idle, stalled or too old (connections.ts).
 *
 * A connection without a complete query is idle, even if it sends a byte now and then. When more
 * than half of all connections are in use, idle ones get less time, down to a tenth. When all are
 * in use, a new connection replaces the one that was idle the longest.
 */
import {
  COUNTER_TCP_EVICTED,
  COUNTER_TCP_STALLED,
  COUNTER_TCP_TIMED_OUT,
} from "../../src/base/layout/gen/counters.ts";
import {
  end,
  hasSlowWork,
  LINGER_MS,
  reset,
  retire,
  type State,
  type TrackedConnection,
  touch,
} from "./tracked-connection.ts";

/**
 * The idle timeout while another process takes over. It is longer than the transit of a query that
 * was just sent.
 */
const DRAINED_IDLE_MS = 1000;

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

export const countInThread = ({ all, pump }: State): number => all.size + (pump?.size() ?? 0);
/** Includes the connections of the other threads. */
const countInServer = (state: State): number => countInThread(state) + state.admission.elsewhere();

/**
 * Closes the connection that was idle the longest, if there are too many, and returns whether it
 * did. That is the newest one if all others have slow requests. A thread never closes its only
 * connection.
 */
export function makeRoom(state: State): boolean {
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

/**
 * The current idle timeout: the full one while half of the connections are free, falling to a tenth
 * when none is.
 */
export function idleMs(state: State): number {
  const { limits, isDraining } = state;
  if (isDraining) return Math.min(DRAINED_IDLE_MS, limits.idleMs);

  const usedShare = countInServer(state) / limits.connectionsMax;
  // The slope 1.8 takes the factor from 1 at a share of 0.5 to 0.1 at a share of 1.
  const factor = usedShare <= 0.5 ? 1 : Math.max(0.1, 1 - (usedShare - 0.5) * 1.8);
  return Math.ceil(limits.idleMs * factor);
}

/** Runs periodically, and closes the connections that are too old, idle, stalled or too many. */
export function expireConnections(state: State): void {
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
