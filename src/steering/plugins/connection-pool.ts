// SPDX-License-Identifier: Apache-2.0
/**
 * Runs probes over reusable connections: one connection for each target is kept from one round of
 * probes to the next.
 *
 * An *attempt* is one probe of one target. It ends through the callbacks of `Settle` (probe.ts).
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
import {
  blockedResult,
  type ProbeRunner,
  type ProbeTools,
  runProbeAttempt,
  type Settle,
} from "./probe.ts";

/**
 * The limit for one protocol. Each connection takes a file descriptor, with TLS about 60 KiB, and
 * with HTTP/2 90 KiB (measured over 1,000 of them).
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
  /** It reads only by `Connection.read`, and needs no stream. */
  readonly readsDirectly?: true;
  /**
   * Prepares a connection for requests, and returns its *line*: the object that sends them. A
   * string explains why the server's protocol is wrong.
   */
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

/** Returns the probe's headers, including those whose values are read from secret files. */
function resolveHeaders({ probe }: ProbeTarget, tools: ProbeTools): RequestHeaders | Error {
  if (probe.secrets === undefined) return probe.headers ?? NO_HEADERS;

  const headers = { ...probe.headers };
  for (const secret of probe.secrets) {
    const value = tools.secretOf(secret);
    if (value instanceof Error) return value;
    headers[secret.header] = value;
  }
  return headers;
}

interface Line<L> extends ReusedConnection {
  readonly line: L;
  readonly connection: Connection;
  /** Kind and port. A redirect changes them, and not the key of the target. */
  readonly origin: string;
}

export function startPooledProbes<L extends ReusedConnection>(
  protocol: ReusableProtocol<L>,
  tools: ProbeTools,
): ProbeRunner {
  const pool = createConnectionPool<Line<L>>();
  const request = (target: ProbeTarget, headers: RequestHeaders) =>
    runProbeAttempt(target.probe.timeoutMs, (settle) => {
      // The connection of this attempt. Null while a new one is being opened.
      let current = pool.take(target);
      const origin = `${target.probe.kind} ${target.port}`;
      let isOver = false;
      let abortConnecting = () => {};

      const sendRequest = (reused: boolean) => {
        const { line, connection } = current!;
        settle.shown(connection.certificate);
        settle.asked({ reused });
        const closed = (error: Error) => {
          // Ignore a connection that closes after the attempt has ended, or after it was replaced.
          if (isOver || current?.line !== line) return;
          // The server may have closed a kept connection while it was idle, so the request is sent
          // once more on a new one. If a new one closes, the attempt fails.
          if (reused) openNewConnection();
          else settle.broken(error);
        };
        protocol.ask(target, line, settle, closed, headers);
      };

      const openNewConnection = () => {
        current?.close();
        current = null;
        abortConnecting = openConnection(
          target,
          protocol.alpn,
          tools,
          settle,
          (connection) => {
            const line = protocol.begin(target, connection);
            if (typeof line === "string") {
              settle.failed(line);
              return;
            }
            current = {
              line,
              connection,
              origin,
              isOpen: () => line.isOpen(),
              close: () => line.close(),
            };
            sendRequest(false);
          },
          protocol.readsDirectly,
        );
      };

      if (current?.origin === origin) sendRequest(true);
      else openNewConnection();

      // When the attempt ends, the connection is kept only if it passed.
      return (passed) => {
        isOver = true;
        if (current === null) abortConnecting();
        else if (passed) pool.keep(target, current);
        else current.close();
      };
    });

  const run = (target: ProbeTarget) => {
    const headers = resolveHeaders(target, tools);
    if (headers instanceof Error) return Promise.resolve(blockedResult(headers.message));
    return request(target, headers);
  };
  return { run, retain: pool.retain };
}

export interface ConnectionPool<C extends ReusedConnection> {
  /**
   * Takes the kept connection, or returns null if a new one must be opened. Call it once for each
   * attempt.
   */
  take(target: ProbeTarget): C | null;
  /** Keeps the connection after an attempt that passed, or closes it if it cannot be kept. */
  keep(target: ProbeTarget, connection: C): void;
  /** Closes the connections of all targets but these. */
  retain(keys: ReadonlySet<string>): void;
}

/** The pool's state for one target. */
interface Row<C> {
  /** Counts the attempts, starting at a hash of the key (L1). */
  asked: number;
  /** Null if none is kept, or while an attempt uses it (L2). */
  connection: C | null;
}

export function createConnectionPool<C extends ReusedConnection>(
  max = POOL_SIZE_MAX,
): ConnectionPool<C> {
  const rows = new Map<string, Row<C>>();
  // The keys of the last call of `retain`. Null before the first, when all targets are wanted.
  let retainedKeys: ReadonlySet<string> | null = null;
  let keptCount = 0;

  // Takes the connection out of its row, without closing it.
  const release = (row: Row<C>): C | null => {
    const { connection } = row;
    if (connection !== null) keptCount -= 1;
    row.connection = null;
    return connection;
  };

  return {
    take({ key, probe }) {
      const row = rows.get(key) ?? { asked: hashKey(key), connection: null };
      rows.set(key, row);
      row.asked += 1;

      const connection = release(row);
      const isDueForRenewal = row.asked % probe.requestsPerConnection === 0;
      if (connection === null || (connection.isOpen() && !isDueForRenewal)) return connection;
      connection.close();
      return null;
    },
    keep({ key, probe }, connection) {
      const row = rows.get(key);
      const isWanted = retainedKeys === null || retainedKeys.has(key);
      const isUseful = probe.requestsPerConnection > 1 && probe.intervalMs <= POOL_IDLE_MS_MAX;
      // The connection is also closed if the target was removed during the attempt, another
      // connection is already kept for it, or the pool is full.
      if (
        row === undefined ||
        row.connection !== null ||
        !isWanted ||
        !isUseful ||
        keptCount >= max
      ) {
        connection.close();
        return;
      }
      row.connection = connection;
      keptCount += 1;
    },
    retain(keys) {
      retainedKeys = keys;
      for (const [key, row] of rows) {
        if (keys.has(key)) continue;
        release(row)?.close();
        rows.delete(key);
      }
    },
  };
}

function hashKey(key: string): number {
  const octets = new TextEncoder().encode(key);
  return mixHash(hashLabel(NAME_HASH_ROOT, octets, 0, octets.length)) >>> 0;
}
