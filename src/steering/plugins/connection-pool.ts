// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps connections from one round to the next, one for each target, and makes attempts over them.
 *
 * A probe over an open connection costs a third of one over a new connection, and with TLS a
 * quarter. But a working old connection does not prove that new clients can connect. So a new one
 * is opened from time to time, and always after a failure. If the peer has just closed the old
 * connection, that is no sign of bad health, and the same attempt continues over a new one.
 *
 * Invariants
 *   L1  A connection carries at most `requestsPerConnection` requests. Which attempt opens the next
 *       one depends on the hash of the target's key and a count, so that thousands of targets that
 *       were added or recovered together do not all need a handshake in the same round.
 *   L2  A connection is either kept here or used by one attempt.
 *   L3  At most POOL_SIZE_MAX are kept of each protocol. Targets beyond that open a new one each time.
 */
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import type { ProbeTarget } from "../health/types.ts";
import { type Connection, openConnection } from "./connect.ts";
import { attempt, blocked, type ProbeRunner, type ProbeTools, type Settle } from "./probe.ts";

/**
 * Of one protocol. Each has a file descriptor, and with TLS about 60 KiB, with HTTP/2 as well 90 KiB
 * (measured over 1,000 of them).
 */
export const POOL_SIZE_MAX = 4096;
/** Servers close a connection that is idle for longer than about this. */
export const POOL_IDLE_MS_MAX = 60_000;

export interface ReusedConnection {
  /** Whether another request can be made on it. */
  isOpen(): boolean;
  close(): void;
}

/** A protocol that can make several requests on one connection. */
export interface ReusableProtocol<L extends ReusedConnection> {
  /** Its name in ALPN (RFC 7301). */
  readonly alpn: string;
  /** Prepares a connection for requests; a returned string explains why its protocol is wrong. */
  begin(target: ProbeTarget, connection: Connection): L | string;
  /**
   * Makes one request and settles the attempt. `closed` is called instead if the connection was
   * closed before there was an answer.
   */
  ask(
    target: ProbeTarget,
    line: L,
    settle: Settle,
    closed: (error: Error) => void,
    headers: RequestHeaders,
  ): void;
}

export type RequestHeaders = Readonly<Record<string, string>>;

const NO_HEADERS: RequestHeaders = {};

/** Those of the probe, with the values from its files. */
function headersOf({ probe }: ProbeTarget, tools: ProbeTools): RequestHeaders | Error {
  if (probe.secrets === undefined) return probe.headers ?? NO_HEADERS;

  const headers = { ...probe.headers };
  for (const secret of probe.secrets) {
    const value = tools.secretOf(secret);
    if (value instanceof Error) return value;
    headers[secret.header] = value;
  }
  return headers;
}

export function startPooledProbes<L extends ReusedConnection>(
  protocol: ReusableProtocol<L>,
  tools: ProbeTools,
): ProbeRunner {
  const pool = createConnectionPool<{ line: L; connection: Connection } & ReusedConnection>();
  const request = (target: ProbeTarget, headers: RequestHeaders) =>
    attempt(target.probe.timeoutMs, (settle) => {
      let at = pool.take(target);
      let isOver = false;
      let stop = () => {};
      const ask = (reused: boolean) => {
        const { line, connection } = at!;
        settle.shown(connection.certificate);
        settle.asked({ reused });
        const closed = (error: Error) => {
          // What a connection reports after the attempt, or after it was given up, is of no interest.
          if (isOver || at?.line !== line) return;
          if (reused) open();
          else settle.broken(error);
        };
        protocol.ask(target, line, settle, closed, headers);
      };
      const open = () => {
        at?.close();
        at = null;
        stop = openConnection(target, protocol.alpn, tools, settle, (connection) => {
          const line = protocol.begin(target, connection);
          if (typeof line === "string") {
            settle.failed(line);
            return;
          }
          at = { line, connection, isOpen: () => line.isOpen(), close: () => line.close() };
          ask(false);
        });
      };
      if (at === null) open();
      else ask(true);
      return (passed) => {
        isOver = true;
        if (at === null) stop();
        else if (passed) pool.keep(target, at);
        else at.close();
      };
    });
  const run = (target: ProbeTarget) => {
    const headers = headersOf(target, tools);
    if (headers instanceof Error) return Promise.resolve(blocked(headers.message));
    return request(target, headers);
  };
  return { run, retain: pool.retain };
}

export interface ConnectionPool<C extends ReusedConnection> {
  /** The connection to ask over; null if the attempt must open one. To be called once for each. */
  take(target: ProbeTarget): C | null;
  /** After an attempt that passed. */
  keep(target: ProbeTarget, connection: C): void;
  /** Closes those of other targets than these. */
  retain(keys: ReadonlySet<string>): void;
}

interface Row<C> {
  asked: number;
  connection: C | null;
}

export function createConnectionPool<C extends ReusedConnection>(
  max = POOL_SIZE_MAX,
): ConnectionPool<C> {
  const rows = new Map<string, Row<C>>();
  let wanted: ReadonlySet<string> | null = null;
  let count = 0;

  const release = (row: Row<C>): C | null => {
    const { connection } = row;
    if (connection !== null) count -= 1;
    row.connection = null;
    return connection;
  };

  return {
    take({ key, probe }) {
      const row = rows.get(key) ?? { asked: hashOf(key), connection: null };
      rows.set(key, row);
      row.asked += 1;
      const connection = release(row);
      const isDue = row.asked % probe.requestsPerConnection === 0;
      if (connection === null || (connection.isOpen() && !isDue)) return connection;
      connection.close();
      return null;
    },
    keep({ key, probe }, connection) {
      const row = rows.get(key);
      const isWanted = wanted === null || wanted.has(key);
      const isUseful = probe.requestsPerConnection > 1 && probe.intervalMs <= POOL_IDLE_MS_MAX;
      if (row === undefined || row.connection !== null || !isWanted || !isUseful || count >= max) {
        connection.close();
        return;
      }
      row.connection = connection;
      count += 1;
    },
    retain(keys) {
      wanted = keys;
      for (const [key, row] of rows) {
        if (keys.has(key)) continue;
        release(row)?.close();
        rows.delete(key);
      }
    },
  };
}

function hashOf(key: string): number {
  const octets = new TextEncoder().encode(key);
  return mixHash(hashLabel(NAME_HASH_ROOT, octets, 0, octets.length)) >>> 0;
}
